//! The log in memory: entries in order, without gaps. Entries through `trimmed_through` are delivered, and only storage has
//! them.

use super::boundaries::Boundaries;
use super::incarnations::Incarnations;
use super::last_names::LastNames;
use super::weights::Weights;
use crate::core::blocks::Blocks;
use crate::core::messages::entry::{Body, Configuration, Entry};
use crate::model::operation::{Command, Configure, Objection};
use crate::model::types::{Member, Quorum, Seq, ViewNumber};

/// Entries `trimmed_through + 1 ..= ordered_through`.
#[derive(Debug, Default)]
pub(crate) struct Log {
    entries: Blocks<Entry>,
    /// What the entries take in memory, roughly, in bytes.
    memory: usize,
    weights: Weights,
    /// Entries through this one are no longer held in memory.
    trimmed_through: Seq,
    /// Entries through this one are durable here: what an ack says.
    durable_through: Seq,
    /// Entries through this one are executed. Never more than what is committed and held.
    delivered_through: Seq,
    /// Each origin's last delivered message.
    delivered_names: LastNames,
    boundaries: Boundaries,
    /// Each origin's last message in the log.
    last_names: LastNames,
    /// What is known of the replicas' incarnations, from entries (even dropped ones) and from fences.
    incarnations: Incarnations,
    /// As of the delivered entries.
    configuration: Configuration,
}

impl Log {
    /// A durable log whose entries through `delivered` are not in memory, followed by `entries`. `names` has each origin's
    /// last delivered message.
    pub(super) fn with(
        delivered: Seq,
        boundaries: Boundaries,
        names: &LastNames,
        entries: Blocks<Entry>,
        incarnations: Incarnations,
        configuration: Configuration,
    ) -> Self {
        let mut last_names = names.clone();
        entries.iter().filter_map(Entry::name).for_each(|name| last_names.note(name));
        let mut weights = Weights::default();
        entries.iter().for_each(|entry| weights.append(entry));
        Self {
            weights,
            memory: entries.iter().map(Entry::memory).sum(),
            trimmed_through: delivered,
            delivered_through: delivered,
            delivered_names: names.clone(),
            durable_through: Seq(delivered.0 + entries.len() as u64),
            entries,
            boundaries,
            last_names,
            incarnations,
            configuration,
        }
    }

    /// The last entry's number.
    pub(crate) fn ordered_through(&self) -> Seq {
        Seq(self.trimmed_through.0 + self.entries.len() as u64)
    }

    /// The last number through which all entries are durable here.
    pub(crate) fn durable_through(&self) -> Seq {
        self.durable_through
    }

    /// The last delivered entry's number.
    pub(crate) fn delivered_through(&self) -> Seq {
        self.delivered_through
    }

    /// Each origin's last delivered message.
    pub(crate) fn delivered_names(&self) -> &LastNames {
        &self.delivered_names
    }

    /// Notes that the next entry is delivered.
    pub(crate) fn delivered(&mut self, entry: &Entry) {
        assert_eq!(entry.seq, self.delivered_through.next(), "entries are delivered in order");
        self.delivered_through = entry.seq;
        match entry.body {
            Body::Message { name, .. } => self.delivered_names.note(name),
            Body::View(_, quorum) => self.configuration.begin_view(entry.view, quorum),
        }
    }

    /// The view of the last delivered entry.
    pub(crate) fn delivered_view(&self) -> ViewNumber {
        self.boundaries.view_at(self.delivered_through).unwrap_or(ViewNumber::NONE)
    }

    /// Executes a command of that entry which is about the list of replicas.
    pub(crate) fn configure(&mut self, command: &Command) -> Option<Result<u64, Objection>> {
        self.configuration.execute(self.delivered_view(), command)
    }

    /// The configuration as of the delivered entries.
    pub(crate) fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// No configuration of the whole log has a higher number.
    pub(crate) fn highest_configuration(&self) -> u64 {
        let undelivered = self.delivered_through.0 + 1..=self.ordered_through().0;
        let configures = undelivered.filter_map(|seq| self.get(Seq(seq))).filter(|entry| {
            matches!(&entry.body, Body::Message { payload, .. } if payload.first() == Some(&Configure::TAG))
        });
        self.configuration.number + configures.count() as u64
    }

    /// The voters of the last entry's view; none for the replicas of the first start. Once the view's first entry is
    /// delivered, its change is over.
    pub(crate) fn quorum(&self) -> Option<Quorum> {
        let start = self.boundaries.last_start().filter(|start| *start > self.delivered_through);
        match start.and_then(|start| self.get(start)) {
            Some(Entry { body: Body::View(_, quorum), .. }) => *quorum,
            _ => (!self.configuration.is_first()).then_some(Quorum::of(self.configuration.voters)),
        }
    }

    /// The last number through which entries are no longer held in memory.
    pub(crate) fn trimmed_through(&self) -> Seq {
        self.trimmed_through
    }

    /// What the entries in memory take, roughly, in bytes.
    pub(crate) fn memory(&self) -> usize {
        self.memory
    }

    /// What the entries count for in bounds.
    pub(crate) fn weights(&self) -> &Weights {
        &self.weights
    }

    /// The last entry's view; `NONE` for an empty log.
    pub(crate) fn last_view(&self) -> ViewNumber {
        self.boundaries.last_view()
    }

    /// Where views begin in the log.
    pub(crate) fn boundaries(&self) -> &Boundaries {
        &self.boundaries
    }

    /// Each origin's last message in the log.
    pub(crate) fn last_names(&self) -> &LastNames {
        &self.last_names
    }

    /// What is known of the replicas' incarnations.
    pub(crate) fn incarnations(&self) -> &Incarnations {
        &self.incarnations
    }

    /// A replica's promises before this incarnation no longer count. Returns whether that is new.
    pub(crate) fn raise_fence(&mut self, member: Member) -> bool {
        self.incarnations.raise_fence(member)
    }

    /// Appends the next entry.
    pub(crate) fn append(&mut self, entry: Entry) {
        assert_eq!(entry.seq, self.ordered_through().next(), "the log has no gaps");
        assert!(entry.view >= self.last_view(), "views in a log rise");
        self.boundaries.append(entry.seq, entry.view);
        if let Some(name) = entry.name() {
            self.last_names.note(name);
        }
        self.incarnations.note(&entry);
        self.memory += entry.memory();
        self.weights.append(&entry);
        self.entries.push_back(entry);
    }

    /// Drops all entries past `after`.
    pub(crate) fn drop_after(&mut self, after: Seq) {
        assert!(after >= self.delivered_through, "what is delivered is never dropped");
        while self.ordered_through() > after {
            let dropped = self.entries.pop_back().expect("what is not delivered is in memory");
            self.memory -= dropped.memory();
        }
        self.durable_through = self.durable_through.min(after);
        self.boundaries.drop_after(after);
        self.weights.drop_after(after);
        self.last_names = self.delivered_names.clone();
        for seq in self.delivered_through.0 + 1..=after.0 {
            let entry = self.get(Seq(seq)).expect("what is not delivered is in memory");
            if let Some(name) = entry.name() {
                self.last_names.note(name);
            }
        }
    }

    /// For a planted bug: overwrites each origin's last message.
    #[cfg(feature = "planted-bugs")]
    pub(crate) fn count_as_numbered(&mut self, names: &LastNames) {
        self.last_names = names.clone();
    }

    /// An entry that is held.
    pub(crate) fn get(&self, seq: Seq) -> Option<&Entry> {
        let index = seq.0.checked_sub(self.trimmed_through.0 + 1)?;
        self.entries.get(usize::try_from(index).ok()?)
    }

    /// Notes that the entries through `through` are durable here.
    pub(crate) fn synced(&mut self, through: Seq) {
        assert!(through <= self.ordered_through(), "only what was appended can be synced");
        self.durable_through = self.durable_through.max(through);
    }

    /// Marks the whole log as not durable, because it has just replaced another.
    pub(super) fn nothing_durable(&mut self) {
        self.durable_through = Seq(0);
    }

    /// Discards the first entry.
    pub(crate) fn trim_first(&mut self) {
        let Some(first) = self.entries.pop_front() else {
            return;
        };
        assert!(first.seq <= self.durable_through, "what is trimmed is durable");
        self.memory -= first.memory();
        self.trimmed_through = first.seq;
        self.boundaries.trim(first.seq);
        self.weights.trim(first.seq);
    }
}
