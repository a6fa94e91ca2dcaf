//! Delivery: committed entries are read once each, in order, and trimmed when nobody needs them.

use bytes::Bytes;

use crate::codec::Malformed;
use crate::entry::{Body, Entry};
use crate::event::CallId;
use crate::operation::{Command, Executed, Operation, Upkeep, decode_message};
use crate::replica::Replica;
use crate::replica::status::Status;
use crate::types::{MessageName, Seq};

/// How many entries are trimmed in a turn: more than come in one, and none waits for it. Once all replicas are back after a
/// long log there may be millions (measured: 100 ms).
const TRIMMED_AT_ONCE: usize = 4_096;

/// An entry that this replica cannot execute, while the others can. Without it, its queues would differ from theirs for ever.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Unreadable {
    /// The entry.
    pub seq: Seq,
    /// What is wrong with it: lower case, no full stop.
    pub why: &'static str,
}

/// A delivered message, while its operations are executed.
pub(in crate::replica) struct Delivery {
    pub(in crate::replica) name: MessageName,
    operations: Vec<Operation>,
    /// For each operation of an own message, its call, if it has one.
    calls: Vec<Option<CallId>>,
    executed: usize,
    /// So many are executed without a pause. Views rely on the configuration to be that of the last delivered entry.
    urgent: usize,
}

impl Delivery {
    /// The next operation with its call. None at the end, or for a pause.
    pub(super) fn next(&mut self, wants_pause: bool) -> Option<(&Operation, Option<CallId>)> {
        let at = self.executed;
        let operation = self.operations.get(at).filter(|_| !wants_pause || at < self.urgent)?;
        self.executed += 1;
        Some((operation, self.calls.get(at).copied().flatten()))
    }
}

impl Replica {
    /// The entry that this replica cannot read, if it reached one. From then on it delivers nothing, and must end without
    /// carrying out its pending effects: they may lack what is in that entry.
    pub fn unreadable(&self) -> Option<Unreadable> {
        let in_pieces = || {
            let Malformed(why) = self.queues.unreadable()?;
            Some(Unreadable { seq: self.log.delivered_through(), why })
        };
        self.unreadable.or_else(in_pieces)
    }

    /// A view works once its first entry is delivered. `before` is how far the log was delivered earlier.
    pub(super) fn note_if_view_began(&mut self, before: Seq) {
        let start = self.status.ring().view().start;
        if before < start && start <= self.log.delivered_through() {
            self.wish.fulfilled();
            self.view_attention = true;
        }
    }

    /// The paused message, or else the next one up to entry `through`. None once the slice is full.
    pub(super) fn next_delivery(&mut self, through: Seq) -> Option<Delivery> {
        if self.slice_is_full() {
            return None;
        }
        self.slices.paused.take().or_else(|| {
            let (name, operations) = self.take_undelivered_message(through)?;
            let calls = self.take_calls_of(name, &operations);
            let configures =
                |it: &Operation| matches!(it.command, Command::Configure(_) | Command::InForce(_));
            let urgent = operations.iter().rposition(configures).map_or(0, |last| last + 1);
            Some(Delivery { name, operations, calls, executed: 0, urgent })
        })
    }

    /// Keeps a message for the next slice, unless all its operations are executed.
    pub(super) fn end_or_pause(&mut self, delivery: Delivery) {
        if delivery.executed < delivery.operations.len() {
            self.slices.paused = Some(delivery);
        } else {
            self.note_executed(delivery.name, &delivery.operations);
        }
    }

    /// Marks the next message up to entry `through` as delivered, and gives its operations, which the caller must execute.
    /// Delivers the first entries of views on the way. Stops for good at an entry that it cannot read.
    fn take_undelivered_message(&mut self, through: Seq) -> Option<(MessageName, Vec<Operation>)> {
        while self.log.delivered_through() < through && self.unreadable().is_none() {
            let seq = self.log.delivered_through().next();
            let entry = self.log.get(seq).expect("what is not delivered is not trimmed").clone();
            match &entry.body {
                Body::View(members, _) => {
                    self.log.delivered(&entry);
                    self.queues.begin_view(entry.view, members);
                }
                Body::Message { name, payload } => match self.read(payload) {
                    Ok(mut operations) => {
                        self.log.delivered(&entry);
                        self.plant_in_delivery(seq, *name, &mut operations);
                        return Some((*name, operations));
                    }
                    Err(Malformed(why)) => {
                        self.counters.unreadable_payloads += 1;
                        self.unreadable = Some(Unreadable { seq, why });
                    }
                },
            }
        }
        None
    }

    /// The operations of a message.
    fn read(&self, payload: &Bytes) -> Result<Vec<Operation>, Malformed> {
        let operations = decode_message(payload)?;
        if operations.iter().any(|operation| operation.level() > self.config.level) {
            return Err(Malformed("an operation's tag is unknown"));
        }
        Ok(operations)
    }

    /// Executes an operation of the last delivered entry. Gives its caller's answer, if it has one.
    pub(super) fn execute(&mut self, name: MessageName, operation: &Operation) -> Option<Executed> {
        match &operation.command {
            command @ (Command::Configure(_) | Command::InForce(_)) => {
                self.log.configure(command).map(|outcome| self.configured(outcome))
            }
            _ => {
                let executed = self.counting(|queues| queues.deliver(name.member(), operation));
                let is_own = name.member() == self.me;
                self.refills.note(self.queues.drain_taken().filter(|_| is_own));
                executed
            }
        }
    }

    /// For each operation of an own message, its call, if it has one. Empty for the messages of others.
    fn take_calls_of(
        &mut self,
        name: MessageName,
        operations: &[Operation],
    ) -> Vec<Option<CallId>> {
        if name.member() != self.me {
            return Vec::new();
        }
        let calls = self.calls.delivered(name.local);
        if calls.len() != operations.len() {
            // A member that lies can have made an entry of this replica's name.
            self.counters.impossible_views += 1;
        }
        calls
    }

    /// Tells the clock of leases, the calendar and the metrics what a message did.
    fn note_executed(&mut self, name: MessageName, operations: &[Operation]) {
        for operation in operations {
            let Command::Upkeep(upkeep) = &operation.command else { continue };
            if matches!(**upkeep, Upkeep::Sweep { .. }) {
                self.swept();
            }
            self.note_upkeep(upkeep, name.member() == self.me);
        }
        // Each event counts at one replica, so that those of all can be added up.
        let events = self.queues.take_events();
        if name.member() == self.me {
            self.item_events.add(events);
        }
    }

    /// Discards what nobody needs any more: messages that all members hold as entries, and entries that all replicas hold,
    /// or that take more memory than past ones may.
    pub(in crate::replica) fn trim(&mut self) {
        let mut past = self.log.delivered_through().min(self.log.durable_through());
        let (mut in_all, all) = (Seq(0), self.known());
        if let Status::Member(ring) = &mut self.status {
            let held = ring.acks.held_by_members().min(self.log.delivered_through());
            while ring.messages_trimmed_through < held {
                ring.messages_trimmed_through = ring.messages_trimmed_through.next();
                let entry = self.log.get(ring.messages_trimmed_through);
                if let Some(name) = entry.and_then(Entry::name) {
                    self.messages.trim(name.origin, name.local);
                }
            }
            in_all = ring.acks.held_by_all(all);
            // Members may still ask for the messages of entries past those that all of them hold.
            past = past.min(held);
        }
        for _ in 0..TRIMMED_AT_ONCE {
            let trimmed = self.log.trimmed_through();
            let goes = trimmed < in_all || self.log.memory() > self.config.log_memory;
            if trimmed >= past || !goes {
                break;
            }
            self.log.trim_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::entry::Record;
    use crate::types::{Incarnation, Instant, ReplicaId, ViewNumber};
    use crate::wire::{ClusterId, ClusterKey};

    /// All at once would stall whoever calls meanwhile.
    #[test]
    fn a_long_log_is_let_go_of_bit_by_bit() {
        let mut config = Config::new(ReplicaId(0), 3).unwrap();
        config.log_memory = 0;
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let view = ViewNumber { round: 1, proposer: ReplicaId(0) };
        let last = 2 * TRIMMED_AT_ONCE as u64 + 1;
        for seq in (1..=last).map(Seq) {
            replica.replay(Record::Append(Entry { seq, view, body: Body::View(Vec::new(), None) }));
        }
        replica.replay(Record::Delivered(Seq(last)));
        let mut trimmed = vec![replica.log.trimmed_through().0];
        for _ in 0..3 {
            replica.trim();
            trimmed.push(replica.log.trimmed_through().0);
        }
        assert_eq!(trimmed, [last / 2, last - 1, last, last]);
    }
}
