//! Delivery: committed entries are read once each, in order, and trimmed when nobody needs them.

use crate::core::jobs::service::Message;
use crate::core::messages::entry::{Body, Entry};
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::model::codec::Malformed;
use crate::model::types::Seq;

/// How many entries are trimmed in a turn: more than arrive in one, but too few to delay a call. Once all replicas are back
/// after a long absence, there may be millions (measured: 100 ms).
const TRIMMED_AT_ONCE: usize = 4_096;

/// An entry that this replica cannot execute, while the others can. Without it, its state would differ from theirs for ever.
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
            let Malformed(why) = self.service.state().unreadable()?;
            Some(Unreadable { seq: self.log.delivered_through(), why })
        };
        self.unreadable.or_else(in_pieces)
    }

    /// A view works once its first entry is delivered. `before` is how far the log was delivered earlier.
    pub(super) fn note_if_view_began(&mut self, before: Seq) {
        let start = self.status.ring().view().start;
        if before < start && start <= self.log.delivered_through() {
            self.pending_change.fulfilled();
            self.view_attention = true;
        }
    }

    /// The paused message, or else the next one up to entry `through`. None once the slice is full.
    pub(super) fn next_message_through(&mut self, through: Seq) -> Option<Message> {
        if self.slice_is_full() {
            return None;
        }
        self.slices.paused.take().or_else(|| self.take_undelivered_message(through))
    }

    /// Marks the next message up to entry `through` as delivered, and gives it to the caller, who must execute it.
    /// Delivers the first entries of views on the way. Stops for good at an entry that it cannot read.
    fn take_undelivered_message(&mut self, through: Seq) -> Option<Message> {
        while self.log.delivered_through() < through && self.unreadable().is_none() {
            let seq = self.log.delivered_through().next();
            let entry = self.log.get(seq).expect("what is not delivered is not trimmed").clone();
            match &entry.body {
                Body::View(members, _) => {
                    self.log.delivered(&entry);
                    self.service.state_mut().begin_view(entry.view, members);
                }
                Body::Message { name, payload } => match self.service.read(seq, *name, payload) {
                    Ok(message) => {
                        self.log.delivered(&entry);
                        self.counters.impossible_views += u64::from(message.is_forged);
                        return Some(message);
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

    /// Discards messages that all members hold as entries. Also discards entries that all replicas hold, and old entries
    /// beyond the log's memory limit.
    pub(in crate::core::replica) fn trim(&mut self) {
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
    use crate::core::config::Config;
    use crate::core::messages::entry::Record;
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::model::types::{Incarnation, Instant, ReplicaId, ViewNumber};

    /// Trimming all at once would stall callers.
    #[test]
    fn a_long_log_is_trimmed_bit_by_bit() {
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
