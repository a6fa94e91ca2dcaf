//! Planted bugs of the ring. Each does what a step would refuse to do, so the steps need no branches for them. Only tests
//! turn them on.

use crate::core::messages::event::Effect;
use crate::core::messages::wire::Chunk;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, LocalSeq, MessageName, Quorum, ReplicaSet, Seq};

impl Replica {
    /// Numbers, delivers or answers against the rules.
    pub(in crate::core::replica) fn plant_in_ring(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if !planted!(any in self) || !self.status.is_member() {
            return;
        }
        if let Some((seq, name)) = self.wrong_numbering() {
            self.note_own_numbering(now, seq, name);
            self.outbox.for_all(Chunk::Sequence { first: seq, names: vec![name] });
        }
        if let Some(through) = self.early_commit() {
            let before = self.log.delivered_through();
            self.deliver_through(through.min(self.log.ordered_through()), effects);
            self.note_if_view_began(before);
            self.follow_up(now);
        }
        if planted!(self, AnswerBeforeDelivery) {
            let local = self.status.ring().order.own_numbered_through();
            self.service.plant_early_answers(local, effects);
        }
    }

    /// Acks too early.
    pub(in crate::core::replica) fn plant_in_ack(&mut self) {
        if let Some(through) = self.early_ack()
            && self.status.ring_mut().acks.announce(through).is_some()
        {
            self.outbox.for_all(Chunk::Ack { through, reply: false });
        }
    }

    /// Whether it counts the acks of the wrong replicas. The simulator must find that, not an assertion of the replica.
    pub(in crate::core::replica) fn plants_wrong_voters(&self) -> bool {
        planted!(self, CommitWithoutBefore)
            || planted!(self, CommitByBefore)
            || planted!(self, CountAnyAck)
    }

    fn early_commit(&self) -> Option<Seq> {
        let ring = self.status.ring();
        let Quorum { voters, before } = ring.view().quorum;
        let has_begun = self.log.delivered_through() >= ring.view().start;
        if planted!(self, MajorityOfMembers) {
            Some(ring.acks.held_by(ring.view().members.len() / 2 + 1, ReplicaSet::ANY))
        } else if planted!(self, CommitWithoutBefore) {
            Some(ring.acks.held_by(voters.majority(), voters))
        } else if planted!(self, CommitByBefore) && has_begun {
            Some(ring.acks.held_by(before.majority(), before))
        } else if planted!(self, CountAnyAck) && has_begun {
            Some(ring.acks.held_by(voters.majority(), ReplicaSet::ANY))
        } else {
            planted!(self, DeliverAtMinority).then(|| self.log.durable_through())
        }
    }

    fn wrong_numbering(&self) -> Option<(Seq, MessageName)> {
        let ring = self.status.ring();
        let seq = self.log.ordered_through().next();
        let name = self.next_unnumbered_message().filter(|_| seq > ring.order.highest_seq())?;
        let has_second = self.messages.get(name.origin, name.local.next()).is_some();
        let is_passive = ring.view().passive.contains(self.me.id);
        let local = match ring.view().sequencer_of(seq) == self.me.id {
            false if planted!(self, NumberOutOfTurn) => name.local,
            false if planted!(self, PassiveTakesTurn) && is_passive => name.local,
            true if planted!(self, BreakOriginOrder) && has_second => name.local.next(),
            true if planted!(self, NumberTwice) && name.local.0 > 1 && seq.0.is_multiple_of(50) => {
                LocalSeq(name.local.0 - 1)
            }
            _ => return None,
        };
        Some((seq, MessageName { local, ..name }))
    }

    fn early_ack(&self) -> Option<Seq> {
        let ring = self.status.ring();
        if planted!(self, AckBeforeSync) {
            Some(self.log.ordered_through())
        } else if planted!(self, AckBeforeStart) {
            Some(ring.view().start)
        } else {
            planted!(self, AckUnheld).then(|| ring.order.highest_seq())
        }
    }
}
