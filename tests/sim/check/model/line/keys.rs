//! Which keys of a queue are taken.

use std::time::Duration;

use ftqueue::testing::work::{ItemOptions, KeyStatus, State};

use super::{Known, Line};

impl Known {
    /// Whether it holds its key as a job that runs, or as one that waits. A job that resumes counts as running.
    pub(super) fn holds_key(&self, runs: bool) -> bool {
        self.state != State::Dead && (self.runs() || self.resumes() || self.awaits_children) == runs
    }

    pub(super) fn resumes(&self) -> bool {
        self.flow.checkpoint().is_some() || self.children().is_some()
    }
}

impl Line {
    pub(crate) fn is_taken(&self, key: &str, replaces: bool) -> bool {
        let KeyStatus { holder, kept_for } = self.status_for(key, 0, replaces);
        holder.is_some() || kept_for.is_some()
    }

    pub(crate) fn key_status(&self, key: &str, clock: u64) -> KeyStatus {
        self.status_for(key, clock, false)
    }

    /// A job that sleeps or waits for a signal holds its key, except against a push that replaces.
    fn status_for(&self, key: &str, clock: u64, replaces: bool) -> KeyStatus {
        let running =
            self.with_key(key).into_iter().rev().filter(|id| self.items[id].holds_key(true));
        let waiter = running.take(16).find(|id| !replaces && self.items[id].awaited().is_some());
        let seconds = self.key_seconds();
        let kept = self.kept_keys.get(key).filter(|_| seconds > 0);
        let holder = if self.settings.key_window > 0 {
            kept.and_then(|(_, pushed)| *pushed)
        } else {
            let running = self.newest(key, true).filter(|_| seconds > 0);
            self.newest(key, false).or(running).or(waiter)
        };
        let left = |since: u64| Duration::from_secs((since + seconds).saturating_sub(clock));
        KeyStatus { holder, kept_for: kept.map(|(since, _)| left(*since)) }
    }

    pub(crate) fn free_key(&mut self, key: &str) -> bool {
        self.kept_keys.remove(key).is_some()
    }

    /// Gives how many. A run has fewer than one operation frees.
    pub(crate) fn free_keys(&mut self) -> u32 {
        std::mem::take(&mut self.kept_keys).len() as u32
    }

    /// The item that a push with this key and `replace` removes. Once a window is over, none is in its way.
    pub(crate) fn replaceable(&self, key: &str) -> Option<u64> {
        let can_go = |id: &u64| self.items[id].content.options().replace.is_some();
        self.newest(key, false).filter(|id| self.is_taken(key, true) && can_go(id))
    }

    /// The earlier versions of a new item that run, or those that wait, the newest first.
    pub(crate) fn versions(&self, new: &ItemOptions, runs: bool) -> Vec<u64> {
        let mut ids =
            new.replace.and(new.key.as_ref()).map_or(Vec::new(), |key| self.with_key(key));
        ids.retain(|id| self.items[id].holds_key(runs));
        let is_reached = |id: &u64| {
            let old = self.items[id].content.options();
            self.items[id].children().is_none()
                && old.replace.is_some()
                && [&None, &old.topic].contains(&&new.topic)
        };
        ids.into_iter().rev().take(16).filter(is_reached).collect()
    }

    /// An item is about to be stored. Gives whether an earlier version goes on running.
    pub(crate) fn outdate(&mut self, new: &ItemOptions) -> bool {
        let mut any_runs = false;
        for id in [self.versions(new, false), self.versions(new, true)].concat() {
            if self.items[&id].state == State::Leased {
                (self.item(id).is_outdated, any_runs) = (true, true);
            } else {
                self.remove(id);
            }
        }
        any_runs
    }

    pub(super) fn remove_outdated(&mut self, id: u64) -> bool {
        self.items[&id].is_outdated && self.remove(id)
    }

    /// An item was pushed.
    pub(crate) fn open_window(&mut self, id: u64, clock: u64) {
        if self.settings.key_window > 0 {
            self.kept_keys.extend(self.items[&id].key.clone().map(|key| (key, (clock, Some(id)))));
        }
    }

    /// An item is done.
    pub(super) fn keep_key(&mut self, id: u64, clock: u64) {
        if self.settings.keep_keys > 0 && self.settings.key_window == 0 {
            self.kept_keys.extend(self.items[&id].key.clone().map(|key| (key, (clock, None))));
        }
    }

    /// For how long keys are kept.
    pub(super) fn key_seconds(&self) -> u64 {
        match self.settings.key_window {
            0 => self.settings.keep_keys.into(),
            window => window.into(),
        }
    }

    /// Among the items with this key that run, or among those that wait.
    fn newest(&self, key: &str, runs: bool) -> Option<u64> {
        self.with_key(key).into_iter().rfind(|id| self.items[id].holds_key(runs))
    }
}
