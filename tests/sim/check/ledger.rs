//! The one order that all replicas must agree on: everything that any replica has delivered so far.

use std::collections::BTreeMap;

use ftqueue::testing::{
    Body, Command, Configuration, Entry, Incarnation, Quorum, ReplicaId, ReplicaSet,
    decode_operations,
};

use super::log::DiskLog;
use super::voters::{Holder, holders_of, is_majority, meets, quorum_of};

/// The first byte of a message that asks for another list.
const CONFIGURE: u8 = 48;

/// The delivered entries. The first replica that delivers a number defines its entry. All others must agree, in every
/// incarnation.
pub(crate) struct Ledger {
    entries: Vec<Entry>,
    /// The last message in the order from each incarnation of each origin.
    last_local: BTreeMap<(ReplicaId, Incarnation), u64>,
    /// The queues' digest by delivered number.
    digests: BTreeMap<u64, u64>,
    /// When each entry was first delivered.
    times: Vec<u64>,
    /// The voters of the first start, and those of the last view in the order.
    first: ReplicaSet,
    quorum: Quorum,
    configuration: Configuration,
}

impl Ledger {
    pub(crate) fn new(first: usize) -> Self {
        let (entries, last_local, digests, times, configuration) = Default::default();
        let first = ReplicaSet::below(first);
        Self {
            entries,
            last_local,
            digests,
            times,
            first,
            quorum: Quorum::of(first),
            configuration,
        }
    }

    /// The voters of the first start.
    pub(crate) fn first(&self) -> ReplicaSet {
        self.first
    }

    /// The voters of the last view in the order.
    pub(crate) fn voters(&self) -> ReplicaSet {
        self.quorum.voters
    }

    /// The configuration that results from the order.
    pub(crate) fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// The order.
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Records the present time for the entries that are new.
    pub(crate) fn note_time(&mut self, now: u64) {
        self.times.resize(self.entries.len(), now);
    }

    /// When an entry was first delivered.
    pub(crate) fn time_of(&self, entry: &Entry) -> u64 {
        self.times[entry.seq.0 as usize - 1]
    }

    /// How many entries any replica has delivered.
    pub(crate) fn last(&self) -> u64 {
        self.entries.len() as u64
    }

    /// Checks the entries after `before` up to `through` that a replica has delivered. A majority of the voters must hold them
    /// durably, and its state must equal that of the others. It has no digest while it is within a message.
    pub(crate) fn delivered(
        &mut self,
        node: usize,
        logs: &[Holder<'_>],
        (before, through): (u64, u64),
        digest: Option<u64>,
    ) {
        let known = self.entries.len();
        for number in before + 1..=through {
            let entry = logs[node].log.get(number).expect("what is delivered is in the log");
            if number > self.last() {
                self.extend(entry.clone());
            } else {
                let known = &self.entries[number as usize - 1];
                assert_eq!(known, entry, "r{node} delivers another #{number}");
            }
        }
        // They were all committed in the last view among them. Its first entry needs the previous voters too.
        for entry in &self.entries[known..] {
            let begins = entry.name().is_none()
                && Some(entry.view) == self.entries.last().map(|last| last.view);
            let quorum = if begins { self.quorum } else { Quorum::of(self.voters()) };
            let holders = holders_of(logs, entry);
            assert!(
                meets(holders, quorum),
                "r{node} delivers {}, which no majority holds: {holders:?} of {quorum:?}",
                entry.seq
            );
        }
        let Some(digest) = digest else { return };
        let known = *self.digests.entry(through).or_insert(digest);
        assert_eq!(known, digest, "r{node} has another state at #{through}");
    }

    /// A snapshot has this state at that number.
    pub(crate) fn check_state(&self, node: usize, number: u64, digest: u64) {
        if let Some(known) = self.digests.get(&number) {
            assert_eq!(*known, digest, "a snapshot of r{node} has another state at #{number}");
        }
    }

    /// A replica whose disk was lost takes part again. A majority must still hold all that was delivered, without the lost disk.
    pub(crate) fn check_all_held(&self, logs: &[Holder<'_>]) {
        self.check_held(logs, (0, u64::MAX));
    }

    /// A log lost or dropped its entries past `after`: what was delivered stays on a majority's disks.
    pub(crate) fn check_held(&self, logs: &[Holder<'_>], (after, until): (u64, u64)) {
        for entry in &self.entries[self.last().min(after) as usize..self.last().min(until) as usize]
        {
            assert!(
                is_majority(holders_of(logs, entry), self.voters()),
                "{} is delivered, and dropped",
                entry.seq
            );
        }
    }

    /// An operator accepts the loss of all that this log lacks. Returns how many operations are left.
    pub(crate) fn lose_what_is_not_in(&mut self, log: &DiskLog) -> u64 {
        let left = self
            .entries
            .iter()
            .take_while(|entry| entry.seq.0 <= log.last() && log.get(entry.seq.0) == Some(entry));
        let left: Vec<_> = left.cloned().collect();
        self.digests.retain(|number, _| *number <= left.len() as u64);
        (self.entries, self.last_local) = Default::default();
        left.into_iter().for_each(|entry| self.extend(entry));
        let payloads = self.entries.iter().filter_map(|entry| match &entry.body {
            Body::Message { payload, .. } => Some(payload),
            Body::View(..) => None,
        });
        let operations = |payload| {
            let all = decode_operations(payload).expect("what was written").into_iter();
            all.filter(|operation| !matches!(operation.command, Command::Internal(_))).count()
        };
        payloads.map(|payload| operations(payload) as u64).sum()
    }

    fn extend(&mut self, entry: Entry) {
        assert_eq!(entry.seq.0, self.last() + 1, "every number is seen");
        if let Some(name) = entry.name() {
            let last = self.last_local.entry((name.origin, name.incarnation)).or_default();
            assert_eq!(name.local.0, *last + 1, "{name} is delivered twice, or out of order");
            *last += 1;
        }
        if let Some(quorum) = quorum_of(&entry, self.first) {
            let is_known = [self.voters(), self.configuration.wanted].contains(&quorum.voters);
            assert!(is_known, "{} has voters that nobody wants: {quorum:?}", entry.view);
            self.quorum = quorum;
        }
        match &entry.body {
            Body::View(_, quorum) => self.configuration.begin_view(entry.view, *quorum),
            // Only few messages can be about the list.
            Body::Message { payload, .. }
                if payload[0] == CONFIGURE || !self.configuration.in_force =>
            {
                for operation in decode_operations(payload).expect("what was written") {
                    self.configuration.execute(entry.view, &operation.command);
                }
            }
            Body::Message { .. } => {}
        }
        self.entries.push(entry);
    }
}
