//! From one status to another. Only the `enter_*` functions change it, each with its reason.

use super::proposal::Proposal;
use crate::entry::{Body, Entry, Record};
use crate::planted::planted;
use crate::replica::Replica;
use crate::replica::catch_up::learner::{Fetch, Learner};
use crate::replica::event::Effect;
use crate::replica::ids::ReplicaSet;
use crate::replica::log::boundaries::Boundaries;
use crate::replica::status::{Change, Install, Status};
use crate::replica::view::NewView;
use crate::types::{Instant, Seq, ViewNumber};

impl Replica {
    /// Takes no part in any view from now on, until one is formed that names this replica.
    pub(in crate::replica) fn enter_outside(&mut self, now: Instant, reason: &str) {
        self.leave_ring(now, Status::Outside(Learner::default()), reason);
    }

    /// The same, since a view was formed without it.
    pub(super) fn enter_outside_of(&mut self, now: Instant, view: ViewNumber, reason: &str) {
        self.leave_ring(now, Status::Outside(Learner::of_view(view)), reason);
    }

    /// Promises `number`: from now on nothing of an earlier view is numbered, appended, acked or delivered.
    pub(super) fn enter_changing(
        &mut self,
        now: Instant,
        number: ViewNumber,
        proposal: Option<Proposal>,
        effects: &mut Vec<Effect>,
    ) {
        assert!(self.takes_part(), "a disk that is new or lost takes no part");
        self.raise_promise(now, number, effects);
        let (write, reason) =
            (self.writes.last(), if proposal.is_some() { "own" } else { "asked" });
        let proposer_incarnation = self.peers.incarnation_of(number.proposer);
        let (durable, formed_at) = (false, None);
        let change = Change { number, proposer_incarnation, write, durable, proposal, formed_at };
        self.leave_ring(now, Status::Changing(change), reason);
    }

    /// Makes the log the chosen one as far as it is held: drops what the chosen one has not.
    pub(super) fn enter_installing(
        &mut self,
        now: Instant,
        new_view: NewView,
        common: Option<Seq>,
        effects: &mut Vec<Effect>,
    ) {
        assert!(
            planted!(self, InstallAgain)
                || matches!(&self.status, Status::Changing(change) if change.number == new_view.view.number),
            "only the promised view is installed"
        );
        if let Some(common) = common {
            assert!(
                common >= self.log.delivered_through(),
                "what is delivered is in every chosen log"
            );
            self.drop_after(common, effects);
        }
        let needs_copy = common.is_none();
        let chosen = Boundaries::of(&new_view.boundaries);
        let last = Seq(new_view.view.start.0 - 1);
        let fetch = Fetch::new(chosen, last, new_view.source, now);
        let ready = self.waits_for_majority(&new_view).then_some(ReplicaSet::EMPTY);
        self.promise_time.agreed(now.since(self.status_since));
        self.leave_ring(
            now,
            Status::Installing(Install { new_view, fetch, needs_copy, ready }),
            "told",
        );
    }

    /// Becomes a member. Normally the log equals the chosen one, and this appends the entry that begins the view. A log
    /// that was copied from a member can have that entry already, and later ones that the member had delivered.
    pub(super) fn enter_member(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let Status::Installing(install) = &self.status else {
            unreachable!("a view is installed before");
        };
        let new_view = install.new_view.clone();
        let view = &new_view.view;
        assert!(view.contains(self.me.id, self.me.incarnation), "a view names its members' lives");
        let next = self.log.ordered_through().next();
        assert!(next >= view.start, "the log reaches the start");
        if next == view.start {
            let body = Body::View(view.members.clone());
            let entry = Entry { seq: view.start, view: view.number, body };
            self.log.append(entry.clone());
            self.write(Record::Append(entry), effects);
        } else {
            assert_eq!(self.log.last_view(), view.number, "what follows the start is the view's");
            assert!(self.log.delivered_through() >= view.start, "only what is delivered is copied");
            self.wish.fulfilled();
        }
        self.copies.abandon();
        let ring = self.begin_ring(new_view);
        self.detector.forget_stall();
        self.counters.views_installed += 1;
        self.note_absent(now, ring.view());
        self.enter(now, Status::Member(ring), "the chosen log is complete");
        self.detector.hurry_heartbeat(now);
    }

    /// Takes no part in the ring any more.
    fn leave_ring(&mut self, now: Instant, status: Status, reason: &str) {
        self.outbox.clear();
        self.resend.begin_view();
        self.sync_time.begin_anew();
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
