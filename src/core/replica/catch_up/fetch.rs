//! Fetches the entries that a replica lacks of a log that was announced to it, and serves such fetches. An entry with the
//! right number and view is the right entry, no matter which replica sends it.

use super::copying::Copying;
use super::learner::{Fetch, WINDOW};
use crate::core::messages::entry::{Entry, Record};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::Chunk;
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::model::types::{Instant, ReplicaId, Seq, ViewNumber};

/// How much may be fetched and not yet durable, by weight.
const MAX_UNWRITTEN: u64 = 1_024;

impl Replica {
    /// An entry arrived.
    pub(in crate::core::replica) fn on_entry(
        &mut self,
        now: Instant,
        from: ReplicaId,
        entry: Entry,
        effects: &mut Vec<Effect>,
    ) {
        if !self.wants_entry(entry.seq, entry.view) {
            return;
        }
        // A long one was counted by its fragments.
        self.note_fetch_progress(now, from, entry.memory().min(self.config.max_datagram));
        let ordered = self.log.ordered_through();
        let Some(fetch) = self.fetch_mut() else { return };
        for entry in fetch.take(ordered, entry) {
            if entry.view < self.log.last_view() {
                self.counters.impossible_views += 1;
                return;
            }
            self.counters.entries_fetched += 1;
            self.log.append(entry.clone());
            self.write(Record::Append(entry), effects);
        }
        self.deliver_learned(now, effects);
        self.try_to_begin_view(now, effects);
    }

    /// Whether this entry is among the next ones to fetch.
    pub(in crate::core::replica) fn wants_entry(&self, seq: Seq, view: ViewNumber) -> bool {
        let fetch = match &self.status {
            Status::Installing(install) if !install.needs_copy => Some(&install.fetch),
            Status::Outside(learner) => learner.fetch.as_ref(),
            _ => None,
        };
        fetch.is_some_and(|fetch| fetch.lacks(self.log.ordered_through(), seq, view))
    }

    /// This many new bytes of entries arrived. While bytes keep arriving, the rest may still be in flight.
    pub(in crate::core::replica) fn note_fetch_progress(
        &mut self,
        now: Instant,
        from: ReplicaId,
        bytes: usize,
    ) {
        let due = now + self.peers.round_trip_to(from).bound();
        self.throttle.received(now, bytes);
        if let Some(fetch) = self.fetch_mut() {
            fetch.progress = now;
            fetch.again.restart(due);
        }
    }

    /// Asks for missing entries: at the start, when all requested ones have arrived, and after a timeout.
    pub(in crate::core::replica) fn ask_for_entries(&mut self, now: Instant) {
        let next = self.log.ordered_through().next();
        let Some(source) = fetch_of(&mut self.status).map(|fetch| fetch.source) else {
            return;
        };
        let holders = self.holders(source, now);
        // Entries stay in memory until they are written and executed. So the fetch waits for a slow or full disk, and for a
        // slow processor.
        let mut done = self.log.durable_through();
        if self.is_behind() {
            done = done.min(self.log.delivered_through());
        }
        let unwritten = self.log.weights().between(done, self.log.ordered_through());
        let behind = self.cannot_learn() || unwritten > MAX_UNWRITTEN;
        let waits_for_disk = behind && !self.cannot_learn() && !self.disk_hangs();
        let longest = self.config.longest_repair_wait;
        let jitter = &mut self.jitter;
        let Some(fetch) = fetch_of(&mut self.status) else {
            return;
        };
        if waits_for_disk {
            // That is not the source's fault.
            fetch.progress = now;
        }
        if next > fetch.last || behind {
            fetch.again.stop();
            fetch.asked_through = Seq(0);
            return;
        }
        if next > fetch.asked_through {
            fetch.again.restart(now);
        }
        let holder = holders.get(fetch.again.attempt() as usize % holders.len().max(1)).copied();
        let round_trip = holder.map_or(longest, |id| self.peers.round_trip_to(id).bound());
        let due = fetch.again.take_due(now, (round_trip, longest.max(round_trip)), jitter);
        let (Some(holder), true) = (holder, due) else {
            return;
        };
        let to = Seq((next.0 + WINDOW - 1).min(fetch.last.0));
        fetch.asked_through = to;
        self.counters.fetches_sent += 1;
        self.outbox.for_one(holder, Chunk::Fetch { from: next, to });
    }

    /// The replicas that may have entries: all connected ones, the source first. The replica that is being copied has said
    /// that it has none in memory. Replicas whose copies failed come last, because an answer can start the next copy.
    fn holders(&self, source: ReplicaId, now: Instant) -> Vec<ReplicaId> {
        let copied_from =
            self.copies.copying.as_ref().map(Copying::source).filter(|id| *id != source);
        let mut holders = self.copies.sources.in_order(self.connected(now).iter().collect());
        holders.retain(|id| *id != self.me.id && Some(*id) != copied_from);
        holders.sort_by_key(|id| *id != source);
        holders
    }

    /// Another replica lacks entries. It gets those that are in memory, within the resend budget, or is told to copy.
    pub(in crate::core::replica) fn on_fetch(
        &mut self,
        now: Instant,
        from: ReplicaId,
        first: Seq,
        last: Seq,
    ) {
        if first <= self.log.trimmed_through() {
            self.summarize(from, first);
            return;
        }
        let last = last.min(self.log.ordered_through()).min(Seq(first.0 + WINDOW - 1));
        for seq in (first.0..=last.0).map(Seq) {
            if self.budget_is_spent(now) {
                self.counters.resends_held_back += 1;
                return;
            }
            let entry = self.log.get(seq).expect("what is between its ends is held");
            self.resend.spend();
            self.counters.entries_sent += 1;
            self.outbox.for_one(from, self.entry_chunk(entry));
        }
    }

    fn fetch_mut(&mut self) -> Option<&mut Fetch> {
        fetch_of(&mut self.status)
    }

    /// When to ask for entries again.
    pub(in crate::core::replica) fn fetch_due(&self) -> Option<Instant> {
        match &self.status {
            Status::Installing(install) => install.fetch.due(),
            Status::Outside(learner) => learner.due(),
            _ => None,
        }
    }
}

fn fetch_of(status: &mut Status) -> Option<&mut Fetch> {
    match status {
        Status::Installing(install) => Some(&mut install.fetch),
        Status::Outside(learner) => learner.fetch.as_mut(),
        _ => None,
    }
}
