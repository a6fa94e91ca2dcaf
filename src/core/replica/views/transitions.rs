//! From one status to another. Only the `enter_*` functions change it, each with its reason.

use super::proposal::Proposal;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::catch_up::learner::{Fetch, Learner};
use crate::core::replica::log::boundaries::Boundaries;
use crate::core::replica::ring::state::Ring;
use crate::core::replica::status::{Change, Install, Status};
use crate::core::replica::view::NewView;
use crate::model::types::{Instant, ReplicaSet, Seq, ViewNumber};

impl Replica {
    /// Takes no part in any view from now on, until one is formed that names this replica.
    pub(in crate::core::replica) fn enter_outside(&mut self, now: Instant, reason: &str) {
        self.leave_ring(now, Status::Outside(Learner::default()), reason);
    }

    /// The same, since a view was formed without it.
    pub(super) fn enter_outside_of(&mut self, now: Instant, view: ViewNumber, reason: &str) {
        self.leave_ring(now, Status::Outside(Learner::of_view(view)), reason);
    }

    /// Follows the write of a promise: from now on nothing of an earlier view is numbered, appended, acked or delivered.
    pub(super) fn enter_changing(
        &mut self,
        now: Instant,
        number: ViewNumber,
        proposal: Option<Proposal>,
    ) {
        assert!(self.takes_part(), "a disk that is new or lost takes no part");
        let (write, reason) =
            (self.writes.last(), if proposal.is_some() { "own" } else { "asked" });
        let proposer_incarnation = self.peers.incarnation_of(number.proposer);
        let (durable, formed_at) = (false, None);
        let change = Change { number, proposer_incarnation, write, durable, proposal, formed_at };
        self.leave_ring(now, Status::Changing(change), reason);
    }

    /// From now on it fetches what it lacks of the chosen log.
    pub(super) fn enter_installing(&mut self, now: Instant, new_view: NewView) {
        assert!(
            planted!(self, InstallAgain)
                || matches!(&self.status, Status::Changing(change) if change.number == new_view.view.number),
            "only the promised view is installed"
        );
        let chosen = Boundaries::of(&new_view.boundaries);
        let last = Seq(new_view.view.start.0 - 1);
        let fetch = Fetch::new(chosen, last, new_view.source, now);
        let ready = self.waits_for_majority(&new_view).then_some(ReplicaSet::EMPTY);
        self.promise_time.agreed(now.since(self.status_since));
        let install = Install { new_view, fetch, needs_copy: false, ready };
        self.leave_ring(now, Status::Installing(install), "told");
    }

    /// Becomes a member of a view whose first entry is in the log.
    pub(super) fn enter_member(&mut self, now: Instant, ring: Box<Ring>) {
        let view = ring.view();
        assert!(self.status.installs(view.number), "a view is installed before");
        assert!(view.members.contains(&self.me), "a view names its members' incarnations");
        assert_eq!(self.log.last_view(), view.number, "the log ends in the view");
        if self.log.delivered_through() >= view.start {
            // The log was copied from a member, so the view works already.
            self.pending_change.fulfilled();
        }
        self.copies.abandon();
        self.detector.forget_stall();
        self.counters.views_installed += 1;
        self.note_absent(now, ring.view());
        self.note_attempt_to_change(now);
        self.enter(now, Status::Member(ring), "the chosen log is complete");
        self.detector.hurry_heartbeat(now);
    }

    /// Stops taking part in the ring.
    fn leave_ring(&mut self, now: Instant, status: Status, reason: &str) {
        self.outbox.clear();
        self.resend.begin_view();
        self.sync_time.reset();
        self.enter(now, status, reason);
    }

    fn enter(&mut self, now: Instant, status: Status, reason: &str) {
        let promised = self.promised;
        let new_view =
            status.new_view().map(|new_view| new_view.view.to_string()).unwrap_or_default();
        tracing::debug!(replica = %self.me.id, from = self.status.name(), to = status.name(),
            %promised, view = new_view, reason, "status");
        if let Status::Member(ring) = std::mem::replace(&mut self.status, status) {
            self.past_ring = Some(ring);
        }
        self.status_since = now;
        self.view_attention = true;
        self.assess_readiness(now);
    }
}
