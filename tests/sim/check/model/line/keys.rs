//! Which keys of a queue are taken.

use std::time::Duration;

use ftqueue::testing::work::{ItemOptions, KeyStatus, State};

use super::{Known, Line};

impl Known {
    /// Whether it holds its key as a job that runs, or as one that waits. A job that resumes counts as running.
    pub(super) fn holds_key(&self, runs: bool) -> bool {
        self.state != State::Dead && (self.runs() || self.resumes() || self.awaits_children) == runs
    }

    pub(crate) fn options(&self) -> ItemOptions {
        self.content.options()
    }

    /// Whether a dead job was neither cancelled nor has expired.
    pub(crate) fn has_failed(&self) -> bool {
        let error = self.error.as_deref().unwrap_or_default();
        !error.starts_with("cancelled")
            && !self.is_outdated_handler()
            && !(self.has_expired && error.starts_with("expired"))
    }

    pub(super) fn resumes(&self) -> bool {
        self.flow.checkpoint().is_some() || self.children().is_some()
    }
}

/// A key and its scope.
pub(crate) type Key<'a> = (&'a str, Option<&'a str>);

/// A key that is kept: the tick of its ack or push, the id of that push, and whether its job had `replace`.
pub(super) type Kept = (u64, Option<u64>, bool);

pub(crate) fn key_of(options: &ItemOptions) -> Option<Key<'_>> {
    Some((options.key.as_deref()?, options.key_scope.as_deref()))
}

/// Whether two jobs share their key.
pub(crate) fn meet((key, scope): Key<'_>, (other, its): Key<'_>) -> bool {
    key == other && (scope.is_none() || its.is_none() || scope == its)
}

impl Line {
    pub(crate) fn is_taken(&self, key: Key<'_>, replaces: bool) -> bool {
        let KeyStatus { holder, kept_for } = self.status_for(key, 0, replaces);
        holder.is_some() || kept_for.is_some()
    }

    /// Whether a push with these options is skipped.
    pub(crate) fn skips(&self, new: &ItemOptions) -> bool {
        let Some(key) = key_of(new).filter(|key| self.is_taken(*key, new.replace.is_some())) else {
            return false;
        };
        let replaces = |id| self.items[&id].content.options().replace.is_some();
        let is_held = self.newest(key, false).is_some()
            || self.newest(key, true).is_some_and(|id| !replaces(id));
        let is_for_versions = (self.settings.key_window > 0 || !is_held)
            && self.kept(key).iter().all(|(.., replaces)| *replaces);
        new.replace.is_none() || self.replaceable(key).is_none() && !is_for_versions
    }

    /// The job that a call means by this key.
    pub(crate) fn named(&self, key: Key<'_>) -> Option<u64> {
        let dead = self.with_key(key).into_iter().rfind(|it| self.items[it].state == State::Dead);
        let all = [self.newest(key, false), self.newest(key, true), dead].into_iter().flatten();
        all.filter(|id| key.1.is_none() || !self.items[id].is_superseded).max()
    }

    /// A job with this id and key is `done`, or else the key is freed: here, or in the `source` of dead letters.
    pub(crate) fn supersede(&mut self, done: Option<u64>, key: Key<'_>, source: Option<&str>) {
        let newest = match source {
            Some(_) => self.newest(key, false).filter(|id| self.items[id].source() == source),
            None => self.with_key(key).into_iter().rfind(|it| self.items[it].state == State::Dead),
        };
        let Some(id) = newest else { return };
        let job = self.item(id);
        let died_as = job.source_id().filter(|_| source.is_some()).unwrap_or(id);
        job.is_superseded &= done.is_some();
        if job.scope.as_deref() == key.1 && done.is_some_and(|it| died_as < it) {
            job.is_superseded = true;
            self.seen.push("superseded");
        }
    }

    /// Whether the newest waiting job with this key is a superseded letter that died after this one, in the same queue.
    pub(crate) fn has_superseded_letter_after(&self, letter: &Known, key: Key<'_>) -> bool {
        self.newest(key, false).map(|id| &self.items[&id]).is_some_and(|it| {
            it.is_superseded
                && it.source() == letter.source()
                && it.source_id() > letter.source_id()
        })
    }

    pub(crate) fn keeps_keys(&self) -> bool {
        self.settings.keep_keys > 0 && self.settings.key_window == 0
    }

    /// Whether another job has used the key of one that died here with this id.
    pub(crate) fn has_used_key_of(&self, id: u64, job: &Known) -> bool {
        let options = job.options();
        let Some(key) = key_of(&options).filter(|_| self.keeps_keys()) else { return false };
        let dead = self.with_key(key).into_iter().rfind(|it| self.items[it].state == State::Dead);
        self.skips(&options)
            || options.replace.is_none()
                && (job.is_superseded
                    || dead.is_some_and(|it| {
                        it > id
                            && (self.items[&it].has_failed()
                                || self.items[&it].had_failed
                                || self.items[&it].is_superseded)
                    }))
    }

    pub(crate) fn key_status(&self, key: Key<'_>, clock: u64) -> KeyStatus {
        self.status_for(key, clock, false)
    }

    fn kept(&self, key: Key<'_>) -> Vec<Kept> {
        let all = self.kept_keys.iter();
        all.filter(|((name, scope), _)| meet((name, scope.as_deref()), key))
            .map(|(_, it)| *it)
            .collect()
    }

    /// A job that sleeps or waits for a signal holds its key, except against a push that replaces.
    fn status_for(&self, key: Key<'_>, clock: u64, replaces: bool) -> KeyStatus {
        let running =
            self.with_key(key).into_iter().rev().filter(|id| self.items[id].holds_key(true));
        let waiter = running.take(16).find(|id| !replaces && self.items[id].awaited().is_some());
        let seconds = self.key_seconds();
        let kept = self.kept(key).into_iter().max().filter(|_| seconds > 0);
        let holder = if self.settings.key_window > 0 {
            kept.and_then(|(_, pushed, _)| pushed)
        } else {
            let running = self.newest(key, true).filter(|_| seconds > 0);
            self.newest(key, false).or(running).or(waiter)
        };
        let left = |since: u64| Duration::from_secs((since + seconds).saturating_sub(clock));
        KeyStatus { holder, kept_for: kept.map(|(since, ..)| left(since)) }
    }

    /// Gives in how many scopes it was kept.
    pub(crate) fn free_key(&mut self, key: Key<'_>) -> u32 {
        let before = self.kept_keys.len();
        self.kept_keys.retain(|(name, scope), _| !meet((name, scope.as_deref()), key));
        (before - self.kept_keys.len()) as u32
    }

    /// A kept key skips a firing only while a job with it lives.
    pub(crate) fn free_for_firing(&mut self, key: Key<'_>) {
        let has_ended = self.with_key(key).iter().all(|id| self.items[id].state == State::Dead);
        if self.key_seconds() > 0 && has_ended {
            self.free_key(key);
        }
    }

    /// Gives how many. A run has fewer than one operation frees.
    pub(crate) fn free_keys(&mut self) -> u32 {
        std::mem::take(&mut self.kept_keys).len() as u32
    }

    /// The item that a push with this key and `replace` removes. Once a window is over, none is in its way.
    pub(crate) fn replaceable(&self, key: Key<'_>) -> Option<u64> {
        let can_go = |id: &u64| self.items[id].content.options().replace.is_some();
        self.newest(key, false).filter(|id| self.is_taken(key, true) && can_go(id))
    }

    /// The earlier versions of a new item that run, those that wait, or else the dead ones, the newest first. With a `source`,
    /// they are its dead letters.
    pub(crate) fn versions(
        &self,
        new: &ItemOptions,
        runs: Option<bool>,
        source: Option<&str>,
    ) -> Vec<u64> {
        let mut ids = key_of(new)
            .filter(|_| new.replace.is_some())
            .map_or(Vec::new(), |key| self.with_key(key));
        ids.retain(|id| {
            runs.map_or(self.items[id].state == State::Dead, |it| self.items[id].holds_key(it))
        });
        let is_reached = |id: &u64| {
            let old = self.items[id].content.options();
            let rests = runs.is_none() || self.items[id].awaited().is_some();
            self.items[id].children().is_none_or(|it| it.live == 0 && rests)
                && old.replace.is_some()
                && [&None, &old.topic].contains(&&new.topic)
                && [None, self.items[id].source()].contains(&source)
        };
        let most = if source.is_some() { usize::MAX } else { 16 };
        ids.into_iter().rev().take(most).filter(is_reached).collect()
    }

    /// An item is about to be stored. Gives whether an earlier version goes on running.
    pub(crate) fn outdate(&mut self, new: &ItemOptions, source: Option<&str>) -> bool {
        let holds = [Some(false), Some(true), None].into_iter();
        let mut any_runs = false;
        for id in Vec::from_iter(holds.flat_map(|runs| self.versions(new, runs, source))) {
            self.seen.extend(source.map(|_| "letter_replaced"));
            self.seen.extend((self.items[&id].state == State::Dead).then_some("dead_replaced"));
            if self.items[&id].state == State::Leased || self.outlasts_replacement(id) {
                self.undo_retry(id);
                (self.item(id).is_outdated, any_runs) = (true, true);
            } else {
                self.replace(id);
            }
        }
        any_runs
    }

    /// Whether a follow-up of these jobs is skipped, because a later version came while they ran.
    pub(crate) fn is_stale_follow_up(
        &self,
        acked: impl Iterator<Item = u64>,
        new: &ItemOptions,
    ) -> bool {
        let is_own = |id: &u64| {
            let old = self.items[id].options();
            old.replace.and(new.replace).is_some() && key_of(&old) == key_of(new)
        };
        let Some(own) = acked.filter(is_own).max() else { return false };
        new.topic.is_none() && (self.items[&own].is_outdated || self.has_later_version(own))
    }

    fn has_later_version(&self, id: u64) -> bool {
        let old = self.items[&id].options();
        let is_later = |it: u64| {
            let (new, past) = (self.items[&it].options(), &self.items[&it].past);
            let is_moved = past.move_time > 0 || past.source.is_some();
            it > id
                && new.replace.is_some()
                && !is_moved
                && [&None, &old.topic].contains(&&new.topic)
        };
        let all = key_of(&old)
            .filter(|_| old.replace.is_some())
            .map_or(Vec::new(), |key| self.with_key(key));
        [false, true].into_iter().any(|runs| {
            all.iter()
                .rev()
                .filter(|it| self.items[it].holds_key(runs))
                .take(16)
                .any(|it| is_later(*it))
        })
    }

    /// A job has failed, snoozed or begun to rest. A parent without live children then gives way to a later version.
    pub(super) fn remove_overtaken(&mut self, id: u64) {
        let job = &self.items[&id];
        if job.children().is_some_and(|it| it.live == 0)
            && !(job.state == State::Dead && self.is_handled(id))
            && self.has_later_version(id)
        {
            self.seen.push("parent_overtaken");
            self.owed.retain(|it| *it != id);
            self.just_died.retain(|it| *it != id);
            // Its own parent never sees its death.
            self.item(id).state = State::Ready;
            self.replace(id);
        }
    }

    pub(super) fn remove_outdated(&mut self, id: u64) -> bool {
        self.items[&id].is_outdated && self.replace(id)
    }

    /// A later version takes an item's place.
    pub(crate) fn replace(&mut self, id: u64) -> bool {
        let parent =
            self.items.get(&id).filter(|it| it.state != State::Dead).and_then(|it| it.flow.parent);
        self.replaced_for.extend(parent);
        self.remove(id)
    }

    /// An item was pushed.
    pub(crate) fn open_window(&mut self, id: u64, clock: u64) {
        if self.settings.key_window > 0 {
            self.keep(id, clock, Some(id));
        }
    }

    /// An item is done.
    pub(super) fn keep_key(&mut self, id: u64, clock: u64) {
        if self.keeps_keys() {
            self.keep(id, clock, None);
        }
    }

    fn keep(&mut self, id: u64, clock: u64, pushed: Option<u64>) {
        let ItemOptions { key, key_scope, replace, .. } = self.items[&id].content.options();
        let replaces = replace.is_some();
        self.kept_keys.extend(key.map(|key| ((key, key_scope), (clock, pushed, replaces))));
    }

    /// For how long keys are kept.
    pub(super) fn key_seconds(&self) -> u64 {
        match self.settings.key_window {
            0 => self.settings.keep_keys.into(),
            window => window.into(),
        }
    }

    /// Among the items with this key that run, or among those that wait.
    fn newest(&self, key: Key<'_>, runs: bool) -> Option<u64> {
        self.with_key(key).into_iter().rfind(|id| self.items[id].holds_key(runs))
    }
}
