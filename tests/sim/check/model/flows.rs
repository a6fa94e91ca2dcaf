//! The flows of the model. It counts live and dead children by searching all queues, and calls the missing ones removed.

use ftqueue::testing::Rejection;
use ftqueue::testing::work::{JobOp, JobReply, Link, Save, State, Whose};

use super::line::Known;
use super::terms::BEYOND;
use super::{Batch, Model};

const LEASE_LOST: Rejection = Rejection::LeaseLost { place: 0 };

impl Model {
    pub(super) fn save(
        &mut self,
        save: &Save,
        batches: &[Batch<'_>],
    ) -> Result<JobReply, Rejection> {
        let (link, job) = self.jobs().find(|(_, it)| it.lease == save.lease).ok_or(LEASE_LOST)?;
        let (job, saved) = (job.clone(), job.flow.saved.clone().unwrap_or_default());
        if saved.version > 0 && (saved.lease, saved.version) == (save.lease, save.version) {
            self.hit("save_repeated", true);
            self.hit("save_repeated_after_its_lease", !job.runs());
            return Ok(JobReply::Saved(saved.children.unwrap_or_default().into(), true));
        }
        if !job.runs() {
            return Err(LEASE_LOST);
        }
        if save.version != saved.version + 1 {
            return Err(Rejection::WrongVersion { saved: saved.version });
        }
        let writes = save.checkpoint.is_some()
            || !batches.is_empty()
            || save.read_signal > 0
            || save.wait_for.is_some();
        if writes || job.flow.saved.is_none() {
            self.job(link).unwrap().settle_in(link.queue);
        }
        if !batches.is_empty() {
            // From here on, not even its own children can replace it.
            self.job(link).unwrap().children_mut();
            self.has_parents = true;
        }
        if let [(queue, [_], _)] = batches
            && self.find(queue) == Some(link.queue)
            && job.live_children() == 0
        {
            self.leeway = self.leeway.map(|_| BEYOND);
        }
        self.child_batches = u8::MAX;
        let ids = self.store(&[], batches).inspect_err(|_| {
            *self.job(link).unwrap() = job.clone();
            self.hit("children_refused", true);
        })?;
        batches.iter().zip(&ids).for_each(|((queue, ..), ids)| self.adopt(link, queue, ids));
        let (clock, dropped) = (self.clock, self.at(link.queue).save(link.id, save));
        self.note_use(link.queue);
        self.count_children();
        if save.wait.is_some() || save.wait_for.is_some() {
            self.at(link.queue).begin_wait(link.id, save.wait, clock);
        }
        let children = self.job(link).and_then(|it| it.children()).unwrap_or_default();
        self.hit("saved", true);
        self.hit("saved_late", job.state != State::Leased);
        self.hit("results_dropped", dropped > 0);
        self.hit("children_nested", job.flow.parent.is_some() && !batches.is_empty());
        Ok(JobReply::Saved(children.into(), false))
    }

    pub(super) fn list_results(
        &self,
        whose: &Whose,
        after: u64,
        most: u32,
    ) -> Result<JobReply, Rejection> {
        let (queue, id) = match whose {
            Whose::Lease(lease) => self.holder(*lease).ok_or(LEASE_LOST)?,
            Whose::Job(queue, id) => (self.find(queue).ok_or(Rejection::NameNotFound)?, *id),
        };
        let page = self.queues[&queue].page_of_results(id, after, most);
        Ok(JobReply::Results(page.ok_or(Rejection::ItemNotFound)?.into()))
    }

    /// Stores the batches of a commit, and gives its results and siblings to the parents.
    pub(super) fn commit(
        &mut self,
        work: &JobOp,
        batches: &[Batch<'_>],
    ) -> Result<Vec<Vec<u64>>, Rejection> {
        let JobOp::Finish { acks, pushes, for_parents, .. } = work else {
            return self.store(work.leases(), batches);
        };
        let holders = self.holders_to_ack(acks)?;
        let parents =
            Vec::from_iter(holders.iter().map(|(at, id)| self.queues[at].items[id].flow.parent));
        let allows = |it: &mut Known| it.flow.saved.as_ref().is_some_and(|it| it.allows_siblings);
        if for_parents.siblings != 0
            && !parents[0].is_some_and(|it| self.job(it).is_none_or(allows))
        {
            return Err(Rejection::SiblingsNotAllowed);
        }
        self.child_batches = for_parents.siblings;
        let ids = self.store(acks, batches)?;
        for place in (0..pushes.len()).filter(|place| for_parents.siblings >> place & 1 == 1) {
            self.adopt(parents[0].unwrap(), &pushes[place].queue, &ids[place]);
            self.hit("siblings_added", true);
        }
        for (place, result) in &for_parents.results {
            let parent = parents[usize::from(*place)].filter(|it| self.job(*it).is_some());
            if let Some(parent) = parent {
                self.at(parent.queue).add_result(parent.id, result.clone());
            }
            self.hit(if parent.is_some() { "result_kept" } else { "result_discarded" }, true);
        }
        Ok(ids)
    }

    /// Parents learn of changes at the end of each operation, and after the acks of a receive.
    pub(super) fn counted<T>(&mut self, change: impl FnOnce(&mut Self) -> T) -> T {
        let result = change(self);
        self.end_operation();
        result
    }

    pub(super) fn end_operation(&mut self) {
        self.pass_on_all_dead();
        self.queues.values_mut().for_each(|line| line.send_handlers(self.clock));
        self.count_children();
        for what in Vec::from_iter(self.queues.values_mut().flat_map(|it| it.seen.drain(..))) {
            self.hit(what, true);
        }
    }

    pub(super) fn count_children(&mut self) {
        if !self.has_parents {
            return;
        }
        let acked = Vec::from_iter(self.queues.values_mut().flat_map(|it| it.acked_for.drain(..)));
        let replaced =
            Vec::from_iter(self.queues.values_mut().flat_map(|it| it.replaced_for.drain(..)));
        let parents = self.jobs().filter_map(|(link, it)| Some((link, it.children()?)));
        for (link, before) in Vec::from_iter(parents) {
            let stored = || self.jobs().filter(|(_, it)| it.flow.parent == Some(link));
            let mut now = before;
            now.dead = stored().filter(|(_, it)| it.state == State::Dead).count() as u64;
            now.live = stored().count() as u64 - now.dead;
            now.done += acked.iter().filter(|it| **it == link).count() as u64;
            now.skipped += replaced.iter().filter(|it| **it == link).count() as u64;
            self.hit("child_replaced", now.skipped > before.skipped);
            let parent = self.job(link).unwrap();
            now.removed = parent.started - now.live - now.dead - now.done - now.skipped;
            *parent.children_mut() = now;
            self.hit("child_died", now.dead > before.dead);
            self.hit("child_retried", now.dead < before.dead && now.live > before.live);
            self.hit("child_removed", now.removed > before.removed);
            if let Some(what) = self.at(link.queue).follow_children(link.id) {
                self.hit(what, true);
            }
        }
    }

    /// Jobs that were just pushed become children. A skipped one has the id 0.
    fn adopt(&mut self, link: Link, queue: &str, ids: &[u64]) {
        for id in ids {
            let line = self.line(queue).unwrap();
            if let Some(child) = line.items.get_mut(id) {
                (child.flow.parent, child.flow.is_prepaid) = (Some(link), true);
                line.go_ahead(*id);
            }
            if let Some(parent) = self.job(link) {
                parent.started += 1;
                parent.children_mut().skipped += u64::from(*id == 0);
            }
            self.hit(if *id == 0 { "child_skipped" } else { "child_started" }, true);
        }
    }

    fn jobs(&self) -> impl Iterator<Item = (Link, &Known)> {
        self.queues.iter().flat_map(|(queue, line)| {
            line.items.iter().map(|(id, it)| (Link { queue: *queue, id: *id }, it))
        })
    }

    fn job(&mut self, link: Link) -> Option<&mut Known> {
        self.queues.get_mut(&link.queue)?.items.get_mut(&link.id)
    }
}
