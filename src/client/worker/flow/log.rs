//! Reads the entries of a flow forward: which one a call takes, and what follows from those behind the cursor.

use std::collections::{BTreeSet, HashSet};
use std::ops::Range;

use super::entry::{Call, Entry};
use super::store::Store;
use crate::client::worker::results::LONGEST;
use crate::client::worker::saver::NO_SPACE;
use crate::client::{Children, Job, WaitState};

/// The error of a failed join has these words.
pub(super) const FAILED: &str = "of its children failed";

/// The error of a wait for this signal that has timed out.
pub(super) fn timeout_of(name: &str) -> String {
    format!("the wait for the signal '{name}' has timed out")
}

/// Whether the job was retried after this wait's timeout. The error of a join can quote that of a child.
fn has_died_of(job: &Job, wait: &Entry) -> bool {
    wait.timed_out
        && job.attempts == 1
        && job.last_error.contains(&timeout_of(&wait.call.name))
        && !job.last_error.contains(FAILED)
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) store: Store,
    /// Such a checkpoint is the function's own business, as long as it makes no call.
    is_foreign: bool,
    cursor: usize,
    passed: HashSet<Call>,
    /// As of the latest response.
    pub(super) children: Children,
    /// The labels since the previous join or fold, also those of spawns that were passed over.
    pub(super) labels: Range<u64>,
    /// Those of the previous join or fold.
    pub(super) through: u64,
    pub(super) bad: u64,
    pub(super) skipped: u64,
    pub(super) unjoined: Unjoined,
    /// Whether later runs read the results so far again.
    pub(super) keeps_results: bool,
    /// By number.
    pub(super) read_signals: BTreeSet<u64>,
    /// The length of the checkpoint for which the previous run found no space.
    pub(super) lacked: Option<usize>,
}

/// The spawns that this run has made since its last join.
#[derive(Default)]
pub(super) struct Unjoined {
    /// Those of each spawn.
    pub(super) labels: Vec<Range<u64>>,
    /// Those of the join before the first one.
    pub(super) through: u64,
    pub(super) skipped: u64,
    /// The failures of the joins that were passed over since.
    pub(super) failures: u64,
}

impl Log {
    pub(super) fn of(job: &Job, archive: &[u8]) -> Self {
        let store = Store::decode(job.saved().map_or(&[], |it| &it.checkpoint), archive);
        let (is_foreign, mut store) = (store.is_none(), store.unwrap_or_default());
        // A retry waits again. With the saved timeout, the job would only die again.
        if store.entries.last().is_some_and(|it| has_died_of(job, it)) {
            store.take_back(store.entries.len() - 1);
        }
        let lacked = job.last_error.split_once(NO_SPACE).and_then(|(_, it)| it.split_once(' '));
        Self {
            is_foreign,
            store,
            children: job.children().unwrap_or_default(),
            lacked: lacked.and_then(|(bytes, _)| bytes.parse().ok()).map(|it| LONGEST.min(it)),
            ..Self::default()
        }
    }

    /// Whether an earlier run has come further. During a call: whether it has an entry.
    pub(super) fn replays(&self) -> bool {
        self.cursor < self.store.entries.len()
    }

    pub(super) fn has_finished_step(&self) -> bool {
        let is_one =
            |it: &Entry| it.call.is_step() || it.call.is_wait() || it.call.kind == "failed";
        self.store.entries.iter().any(is_one)
    }

    /// Moves the cursor to the call's entry, and gives that. At the end of the log it gives a new one.
    ///
    /// # Errors
    /// Says why the job must wait for other code.
    pub(super) fn seek(&mut self, call: &Call) -> Result<Entry, String> {
        if self.find(|it| call.takes(it)) {
            self.forget_outdated_verdict();
        } else if self.is_foreign {
            return Err(format!(
                "{call} finds a checkpoint of another format, or without its archive"
            ));
        } else if self.passed.contains(call) && !call.name.is_empty() {
            return Err(format!(
                "code changed: {call} comes later than in an earlier run. Restore the order, or choose it by `if job.added(\"NAME\")`"
            ));
        } else if let Some(Entry { call: saved, .. }) = self.store.entries.get(self.cursor) {
            let name = if call.name.is_empty() { &call.kind } else { &call.name };
            let (difference, gone) = (
                format!("code changed: {call} has no place before the saved {saved}"),
                &saved.name,
            );
            return Err(match &*saved.kind {
                "added" => format!(
                    "{difference}. Deploy code that has the guard `if job.added(\"{gone:.100}\")` again"
                ),
                _ => format!(
                    "{difference}. If the first is new, put it inside `if job.added(\"{name:.100}\")`. If the second was removed, keep it inside `if !job.added(\"without {gone:.100}\")`"
                ),
            });
        }
        let saved = self.store.entries.get(self.cursor).cloned();
        Ok(saved.unwrap_or_else(|| Entry { call: call.clone(), ..Entry::default() }))
    }

    /// Passes over the entries before the next one of this sort, if there is one.
    pub(super) fn find(&mut self, is_it: impl Fn(&Entry) -> bool) -> bool {
        let ahead = self.store.entries[self.cursor..].iter().position(is_it);
        (0..ahead.unwrap_or(0)).for_each(|_| self.pass());
        ahead.is_some()
    }

    /// Passes over the entry at the cursor.
    pub(super) fn pass(&mut self) {
        let entry = self.store.entries[self.cursor].clone();
        self.labels.end += entry.labelled();
        if entry.call.kind == "join" {
            self.keeps_results |= !self.labels.is_empty();
            self.unjoined.failures += entry.failures();
        }
        if entry.failed.is_some() {
            self.joined(&entry);
        }
        let Call { kind, name } = &entry.call;
        self.passed.insert(Call::new(if kind == "failed" { "step" } else { kind }, name));
        self.cursor += 1;
    }

    /// A wait ahead that has got a signal. A function that returns before it would drop that, or has taken it for another wait.
    pub(super) fn signalled_ahead(&self, job: &Job) -> Option<&Call> {
        let wait = job.saved().and_then(|it| it.wait_for.as_ref());
        let is_woken = wait.is_some_and(|it| it.state == WaitState::Signalled);
        let has_signal = |it: &&Entry| {
            it.call.is_wait() && (it.sender.is_some() || is_woken && !it.is_finished())
        };
        // The handler of a dead letter is seldom the function that saved its log.
        let mut ahead = self.store.entries[self.cursor..].iter().filter(|_| job.source().is_none());
        ahead.find(has_signal).map(|it| &it.call)
    }

    /// The open call has taken the entry at the cursor, if there is one.
    pub(super) fn advance(&mut self) {
        self.cursor += usize::from(self.replays());
    }

    /// Whether this run is in the branch that the `count`th `added` of this name guards.
    pub(super) fn added(&mut self, name: &str, count: u64) -> bool {
        let entry = Entry::new("added", name, count);
        if !self.find(|it| it.call == entry.call && it.value == entry.value) {
            if self.replays() {
                // Code without the guard can have made the call.
                let is_it = |it: &Entry| {
                    it.call.name == name && !it.call.is_wait() && it.call.kind != "added"
                };
                return self.store.entries[self.cursor..].iter().any(is_it);
            }
            self.store.push(entry);
        }
        self.advance();
        true
    }

    /// A join or fold judges again if its failed children were retried, and only steps have relied on it.
    fn forget_outdated_verdict(&mut self) {
        if let [entry, later @ ..] = &self.store.entries[self.cursor..]
            && entry.failures() > 0
            && (self.children.live > 0 || self.children.failed() < entry.bad)
            && later.iter().all(|it| it.call.is_step() || it.call.kind == "added")
        {
            let unjudged = Entry { failed: None, excused: 0, ..entry.clone() };
            self.store.take_back(self.cursor);
            if unjudged.call.kind == "fold" {
                self.store.push(unjudged);
            }
        }
    }

    /// This run has made this spawn or fold.
    pub(super) fn spawned(&mut self, entry: &Entry) {
        if self.unjoined.labels.is_empty() {
            self.begin_unjoined();
        }
        let start = self.labels.end;
        self.labels.end += entry.labelled();
        self.unjoined.labels.push(start..self.labels.end);
    }

    /// The joins so far no longer matter to the next one.
    pub(super) fn begin_unjoined(&mut self) {
        self.unjoined =
            Unjoined { through: self.through, skipped: self.skipped, ..Unjoined::default() };
    }

    /// This join or fold covers all children so far. A stored entry can lack the count of skipped ones.
    pub(super) fn joined(&mut self, entry: &Entry) {
        self.skipped = entry.skipped.unwrap_or_else(|| self.children.skipped.min(entry.bad));
        (self.through, self.bad, self.labels.start) = (entry.through, entry.bad, self.labels.end);
    }
}
