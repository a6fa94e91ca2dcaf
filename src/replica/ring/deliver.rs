//! Delivery: committed entries go to the queues in order, once each; own calls are answered.

use crate::codec::Malformed;
use crate::entry::{Body, Entry};
use crate::planted::planted;
use crate::queue::{self, Command, Operation, Upkeep};
use crate::replica::Replica;
use crate::replica::event::Effect;
use crate::replica::status::Status;
use crate::types::{Member, Seq};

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

    /// Delivers every entry that is committed in this view, held and next. Says whether it delivered any.
    pub(in crate::replica) fn deliver(&mut self, effects: &mut Vec<Effect>) -> bool {
        let ring = self.status.ring();
        let view = ring.view();
        let start = view.start;
        let mut committed = ring.acks.committed_through();
        if planted!(self, DeliverAtMinority) {
            committed = self.log.durable_through();
        }
        if planted!(self, MajorityOfMembers) {
            committed = ring.acks.held_by(view.members.len() / 2 + 1);
        }
        let before = self.log.delivered_through();
        self.deliver_through(committed.min(self.log.ordered_through()), effects);
        if before < start && start <= self.log.delivered_through() {
            // The view works: a majority holds its beginning, and all before it.
            self.wish.fulfilled();
            self.view_attention = true;
        }
        before < self.log.delivered_through()
    }

    /// Delivers every entry up to `through` that is not delivered yet, and can be read.
    pub(in crate::replica) fn deliver_through(&mut self, through: Seq, effects: &mut Vec<Effect>) {
        while self.log.delivered_through() < through && self.unreadable().is_none() {
            let seq = self.log.delivered_through().next();
            let entry = self.log.get(seq).expect("what is not delivered is not trimmed").clone();
            let operations = match &entry.body {
                Body::Message { payload, .. } => self.read(payload),
                Body::View(_) => Ok(Vec::new()),
            };
            let operations = match operations {
                Ok(operations) => operations,
                Err(Malformed(why)) => {
                    self.counters.unreadable_payloads += 1;
                    self.unreadable = Some(Unreadable { seq, why });
                    return;
                }
            };
            self.log.delivered(&entry);
            if planted!(self, DeliverGap) && seq.0.is_multiple_of(100) {
                continue;
            }
            self.apply(&entry, operations, effects);
        }
    }

    /// The operations of a message.
    fn read(&self, payload: &[u8]) -> Result<Vec<Operation>, Malformed> {
        let operations = queue::decode_operations(payload)?;
        let is_work = |operation: &Operation| matches!(operation.command, Command::Work(_));
        if !self.config.knows_work && operations.iter().any(is_work) {
            return Err(Malformed("an operation's tag is unknown"));
        }
        Ok(operations)
    }

    /// Applies an entry's operations to the queues; the origin answers its callers.
    fn apply(&mut self, entry: &Entry, mut operations: Vec<Operation>, effects: &mut Vec<Effect>) {
        let name = match &entry.body {
            Body::Message { name, .. } => name,
            Body::View(members) => return self.queues.begin_view(entry.view, members),
        };
        let own = name.origin == self.me.id && name.incarnation == self.me.incarnation;
        let calls = if own { self.calls.delivered(name.local) } else { Vec::new() };
        if own && calls.len() != operations.len() {
            // A member that lies can have made an entry of this replica's name.
            self.counters.impossible_views += 1;
        }
        if planted!(self, ExecuteAgain) || planted!(self, NoteOwnNames) && !own {
            operations.iter_mut().for_each(|operation| operation.request = None);
        }
        let origin = Member { id: name.origin, incarnation: name.incarnation };
        let mut calls = calls.into_iter().filter(|_| own);
        for operation in &operations {
            let executed = self.queues.deliver(origin, operation);
            if let Command::Upkeep(upkeep) = &operation.command
                && matches!(**upkeep, Upkeep::Sweep { .. })
            {
                self.swept();
            }
            match (calls.next().flatten(), executed) {
                (Some(call), Some(executed)) => self.answer_or_park(call, executed, effects),
                // A view came between its pieces.
                (Some(call), None) => self.calls.uploads.begin_again(call),
                (None, _) => {}
            }
        }
        // Each event counts at one replica, so that those of all can be added up.
        let events = self.queues.take_events();
        if own {
            self.item_events.add(events);
        }
    }

    /// Discards what nobody needs any more: messages that all members hold as entries, and entries that all N hold,
    /// or that take more memory than past ones may.
    pub(in crate::replica) fn trim(&mut self) {
        let mut past = self.log.delivered_through().min(self.log.durable_through());
        let mut in_all = Seq(0);
        if let Status::Member(ring) = &mut self.status {
            let held = ring.acks.held_by_members().min(self.log.delivered_through());
            while ring.messages_trimmed_through < held {
                ring.messages_trimmed_through = ring.messages_trimmed_through.next();
                let entry = self.log.get(ring.messages_trimmed_through);
                if let Some(name) = entry.and_then(Entry::name) {
                    self.messages.trim(name.origin, name.local);
                }
            }
            in_all = ring.acks.stable_through();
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
            replica.replay(Record::Append(Entry { seq, view, body: Body::View(Vec::new()) }));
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
