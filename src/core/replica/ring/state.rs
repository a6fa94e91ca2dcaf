//! What a member keeps for one view. It begins with the view, so nothing of an earlier view can count in it.

use super::commit::Acks;
use super::order::Order;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::repair::handover::Handover;
use crate::core::replica::repair::nack::Gaps;
use crate::core::replica::view::{NewView, View};
use crate::model::types::{LocalSeq, MAX_SLOTS, ReplicaId, Seq};

/// A member's state in its view.
#[derive(Debug)]
pub(crate) struct Ring {
    pub(crate) new_view: NewView,
    pub(crate) order: Order,
    pub(crate) acks: Acks,
    pub(crate) gaps: Gaps,
    pub(crate) handover: Handover,
    /// This replica's last message that left before it was full.
    pub(super) last_partial: LocalSeq,
    /// The messages of the entries through this one are trimmed.
    pub(super) messages_trimmed_through: Seq,
}

impl Ring {
    pub(crate) fn view(&self) -> &View {
        &self.new_view.view
    }

    /// The other members that have not acked `seq`.
    pub(crate) fn lacking_ack_of(&self, seq: Seq, me: ReplicaId) -> Vec<ReplicaId> {
        let others =
            self.new_view.view.members.iter().map(|member| member.id).filter(|id| *id != me);
        others.filter(|id| self.acks.of(*id) < seq).collect()
    }
}

impl Replica {
    /// Makes the state for a view whose first entry is in the log.
    pub(in crate::core::replica) fn begin_ring(&mut self, new_view: NewView) -> Box<Ring> {
        let view = &new_view.view;
        let mut last_in_log = vec![LocalSeq(0); MAX_SLOTS];
        for member in &view.members {
            let (id, incarnation) = (member.id, member.incarnation);
            let last = self.log.last_names().of(id, incarnation);
            last_in_log[id.index()] = last;
            // Own messages are kept until they are delivered: their entries may be dropped by then.
            let own = self.log.delivered_names().of(id, incarnation);
            let past = if id == self.me.id { own } else { last };
            self.messages.begin(*member, past);
        }
        // A log has only messages that this incarnation sent, unless a member lies. Even then, no local number is used
        // twice.
        self.last_local =
            self.last_local.max(last_in_log[self.me.id.index()]).max(self.own_delivered());
        let before = Seq(view.start.0 - 1);
        let mut acks = Acks::new(view.quorum, view.set(), before, self.log.delivered_through());
        if let Some(earlier) = self.past_ring.take()
            && planted!(self, CountEarlierAcks)
        {
            acks.keep_earlier(&earlier.acks, self.me.id);
        }
        let end = self.log.ordered_through();
        Box::new(Ring {
            new_view,
            order: Order::new(self.me.id, end, &last_in_log),
            acks,
            gaps: Gaps::default(),
            handover: Handover::default(),
            last_partial: self.last_local,
            messages_trimmed_through: end,
        })
    }

    /// The state of the present view or, between views, of the last one.
    pub(in crate::core::replica) fn latest_ring(&self) -> Option<&Ring> {
        self.status.as_member().or(self.past_ring.as_deref())
    }

    /// The highest number known to be given out in that view.
    pub(in crate::core::replica) fn highest_seq(&self) -> Seq {
        self.latest_ring().map_or(Seq(0), |ring| ring.order.highest_seq())
    }
}
