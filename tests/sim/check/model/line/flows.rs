//! What a job of the model has saved, and how it waits for its children.

use ftqueue::testing::work::{Children, Content, ResultPage, Save, State};

use super::{Known, Line, PLACES, SHORT};

impl Known {
    /// As they were counted last. None unless it is a parent.
    pub(crate) fn children(&self) -> Option<Children> {
        self.flow.saved.as_ref()?.children
    }

    pub(crate) fn live_children(&self) -> u64 {
        self.children().map_or(0, |it| it.live)
    }

    /// Makes it a parent, if it is none yet. Only that saves it from a later version.
    pub(crate) fn children_mut(&mut self) -> &mut Children {
        self.is_outdated &= self.children().is_some();
        self.flow.saved.get_or_insert_default().children.get_or_insert_default()
    }

    /// Its bytes with those of its checkpoint.
    pub(crate) fn load(&self) -> u64 {
        self.bytes + self.flow.checkpoint().map_or(0, |it| it.body().len() as u64)
    }

    /// Whether it has to stay in its queue.
    pub(super) fn is_tied(&self) -> bool {
        self.flow.parent.is_some() || self.children().is_some() || self.has_open_wait()
    }

    pub(super) fn must_wait(&self) -> bool {
        self.flow.saved.as_ref().and_then(|it| it.wait).is_some_and(|it| self.live_children() > it)
            || self.has_open_wait()
    }

    /// Whether it stands among the jobs that continue a flow.
    pub(super) fn is_begun(&self) -> bool {
        (1..PLACES).contains(&self.place)
    }
}

impl Line {
    /// Gives how many results were dropped.
    pub(crate) fn save(&mut self, id: u64, save: &Save) -> usize {
        let item = self.item(id);
        item.save_signals(save);
        if save.finished_step {
            (item.attempts, item.error, item.ended) = (item.attempts.min(1), None, 0);
        }
        let saved = item.flow.saved.get_or_insert_default();
        (saved.version, saved.lease, saved.wait) = (save.version, save.lease, None);
        saved.checkpoint = save.checkpoint.clone().or_else(|| saved.checkpoint.take());
        saved.progress = save.progress.or(saved.progress);
        saved.allows_siblings |= save.allow_siblings;
        let before = self.results.len();
        self.results.retain(|(of, number), _| *of != id || *number > save.drop_results_through);
        before - self.results.len()
    }

    /// A save ends the job's lease.
    pub(crate) fn begin_wait(&mut self, id: u64, most: Option<u64>, clock: u64) {
        self.skip_overlapping_firing(id);
        if !self.remove_outdated(id) {
            let place = self.place_on_waking(id);
            let item = self.item(id);
            let saved = item.flow.saved.get_or_insert_default();
            (saved.wait, saved.has_waited) = (most, true);
            (item.attempts, item.error, item.ended, item.place) = (0, None, 0, place);
            self.take_back(id, 0, clock);
            self.review_successors(&self.items[&id].clone(), clock);
            if self.items[&id].awaits_children {
                self.remove_overtaken(id);
            }
        }
    }

    fn place_on_waking(&self, id: u64) -> u64 {
        let item = &self.items[&id];
        let is_new = item.flow.saved.as_ref().is_some_and(|it| it.home.is_some());
        let goes_ahead = if item.group.is_some() { self.settings.exempt_wakes } else { is_new };
        if goes_ahead { id } else { item.first_place }
    }

    /// A child or a handler that is ready when it comes stands with the jobs that continue a flow.
    pub(crate) fn go_ahead(&mut self, id: u64) {
        let item = self.item(id);
        let goes_on = item.flow.is_prepaid || item.flow.failure.is_some();
        if goes_on && item.group.is_none() && item.state == State::Ready {
            item.place = id;
        }
    }

    /// Without a group, the jobs that continue a flow and the others share the leases. Logs depend on the hash that breaks ties.
    pub(super) fn or_rival(&self, id: u64) -> u64 {
        let first = &self.items[&id];
        let is_rival = |it: &Known| {
            it.group.is_none()
                && it.state == State::Ready
                && it.priority == first.priority
                && !it.is_begun()
        };
        let rivals = self
            .items
            .iter()
            .filter(|(_, it)| first.group.is_none() && first.is_begun() && is_rival(it));
        let Some((rival, _)) = rivals.min_by_key(|(_, it)| it.place) else { return id };
        let leases = |is_begun| {
            self.of(&None)
                .filter(|it| it.state == State::Leased && it.is_begun() == is_begun)
                .count() as u64
        };
        let hash = [id, *rival].into_iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, word| {
            let mixed = (hash ^ word).wrapping_mul(0x0100_0000_01b3);
            mixed ^ mixed >> 32
        });
        if leases(true) < leases(false) + hash % 2 { id } else { *rival }
    }

    /// Whether a job of a group is ready, and exempt from the group's rate.
    pub(crate) fn has_exempt(&self) -> bool {
        self.items
            .values()
            .any(|it| it.state == State::Ready && it.group.is_some() && it.is_begun())
    }

    /// A run has fewer results than one restart drops.
    pub(super) fn restart(&mut self, id: u64) -> bool {
        let item = self.item(id);
        if item.state != State::Dead
            || item.is_outdated
            || item.children().is_some_and(|it| it.live + it.dead > 0)
        {
            return false;
        }
        item.started = 0;
        if let Some(saved) = &mut item.flow.saved {
            (saved.checkpoint, saved.progress, saved.wait, saved.children) =
                (None, None, None, None);
            (saved.allows_siblings, saved.has_waited) = (false, false);
            saved.mailbox.iter_mut().for_each(|it| (it.wait, it.signals) = (None, Vec::new()));
            self.seen.push("restarted");
        }
        self.results.retain(|(of, _), _| *of != id);
        self.retry(id)
    }

    /// A parent's children were counted. Gives what that has done to it.
    pub(crate) fn follow_children(&mut self, id: u64) -> Option<&'static str> {
        let item = &self.items[&id];
        let what = match item.must_wait() {
            true if item.state == State::Ready => "parent_waits_again",
            false if item.awaits_children => "parent_woken",
            _ => return None,
        };
        self.item(id).place = self.place_on_waking(id);
        self.make_ready(id);
        Some(what)
    }

    pub(super) fn hold_for_children(&mut self, id: u64) {
        let item = self.item(id);
        (item.state, item.awaits_children) = (State::Delayed, true);
        (item.claimed, item.place) = (false, 0);
        let group = item.group.clone();
        self.drop_if_empty(&group);
    }

    pub(crate) fn add_result(&mut self, id: u64, result: Content) {
        let saved = self.item(id).flow.saved.as_mut().expect("a parent has saved");
        saved.last_result += 1;
        let number = saved.last_result;
        self.results.insert((id, number), result);
    }

    /// The results of a run are too short to end a page.
    pub(crate) fn page_of_results(&self, id: u64, after: u64, most: u32) -> Option<ResultPage> {
        let children = self.items.get(&id)?.children().unwrap_or_default();
        let later = self.results.iter().filter(|((of, number), _)| *of == id && *number > after);
        let mut later = later.map(|((_, number), result)| (*number, result.clone()));
        let results = later.by_ref().take(most as usize).collect();
        Some(ResultPage { results, more: later.next().is_some(), children })
    }

    pub(crate) fn has_orphaned_results(&self) -> bool {
        self.results.keys().any(|(parent, _)| !self.items.contains_key(parent))
    }

    /// The checkpoints and results that are kept as stubs.
    pub(crate) fn long_saved_bodies(&self) -> impl Iterator<Item = &[u8]> {
        let checkpoints = self.items.values().filter_map(|it| it.flow.checkpoint());
        let all = checkpoints.chain(self.results.values()).map(Content::body);
        all.filter(|body| body.len() as u64 > SHORT)
    }
}
