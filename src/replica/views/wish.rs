//! When another view is wanted, and by whom it is proposed (docs/protocol.md, V2).

use std::time::Duration;

use crate::replica::Replica;
use crate::replica::backoff::Jitter;
use crate::replica::catch_up::copying::Copying;
use crate::replica::catch_up::learner::Fetch;
use crate::replica::detector::standing::Standing;
use crate::replica::detector::verdict::Suspicion;
use crate::replica::event::Effect;
use crate::replica::ids::ReplicaSet;
use crate::replica::status::{Change, Status};
use crate::replica::view::View;
use crate::types::{Instant, ReplicaId, Seq, ViewNumber};

/// The longest wait between two own proposals that fail.
const LONGEST_WAIT: Duration = Duration::from_secs(5);

/// The wish for another view.
#[derive(Debug, Default)]
pub(crate) struct Wish {
    /// Since when another view is wanted.
    since: Option<Instant>,
    /// When this replica proposes it, if nobody else does.
    due: Option<Instant>,
    /// Own proposals since the last view whose beginning was delivered.
    failures: u32,
    /// Before this time there is no further own proposal, unless more replicas are connected than these.
    not_before: Instant,
    connected: ReplicaSet,
    /// Whose log was chosen for the last own proposal, where nobody else had it, with the view's number and where it was to begin.
    chosen: Option<(ReplicaId, ViewNumber, Seq)>,
    /// No majority's promises came for an own proposal, for longer than disks that work may take: others are to propose.
    unanswered: bool,
}

impl Wish {
    /// When this replica may propose next.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// No other view is wanted now.
    pub(crate) fn forget(&mut self) {
        (self.since, self.due) = (None, None);
    }

    /// This replica proposes a view: the wait before the next time doubles with each that fails.
    pub(super) fn proposed(
        &mut self,
        now: Instant,
        connected: ReplicaSet,
        view_timeout: Duration,
        jitter: &mut Jitter,
    ) {
        self.failures += 1;
        let doublings = self.failures.saturating_sub(1).min(8);
        let wait = (view_timeout / 4 * (1 << doublings)).min(LONGEST_WAIT);
        self.not_before = now + view_timeout / 4 + jitter.spread(wait);
        self.connected = connected;
        self.forget();
    }

    /// An own proposal is a view now. It begins at a number after the log of a replica that may have that alone.
    pub(super) fn concluded(&mut self, chosen: Option<(ReplicaId, ViewNumber, Seq)>) {
        self.chosen = chosen;
    }

    /// Takes the source, number and start of this replica's last view, if that failed and so did the one before it.
    pub(crate) fn take_failed(&mut self) -> Option<(ReplicaId, ViewNumber, Seq)> {
        self.chosen.take().filter(|_| self.failures > 1)
    }

    /// Whether several own proposals failed since a view worked, the present one counted.
    pub(super) fn keeps_failing(&self) -> bool {
        self.failures > 3
    }

    /// Whether promises came for an own proposal.
    pub(crate) fn answered(&mut self, answered: bool) {
        self.unanswered = !answered;
    }

    /// A view has come to work: the next one that is wanted is another matter, and need not wait for its sake.
    pub(crate) fn fulfilled(&mut self) {
        (self.failures, self.chosen) = (0, None);
        self.not_before = Instant::default();
    }
}

impl Replica {
    /// Proposes a view if one is wanted and it is this replica's part to do so.
    pub(in crate::replica) fn consider_proposing(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        self.view_attention = false;
        if !self.takes_part() || !self.disk_is_checked(now) {
            return self.wish.forget();
        }
        let standing = self.judge(now);
        let Some(reason) = self.wanted_view(now, &standing) else {
            self.wish.forget();
            return;
        };
        match self.time_to_propose(now, &standing) {
            Some(due) if due <= now => self.propose(now, &reason, effects),
            later => self.wish.due = later,
        }
    }

    /// When this replica proposes the view that it wants; none if it leaves that to others.
    fn time_to_propose(&mut self, now: Instant, standing: &Standing) -> Option<Instant> {
        let willing = !self.leaving && !self.own_disk.is_full() && !self.disk_hangs();
        if !willing || !standing.can_form_view {
            return None;
        }
        let newer = self.peers.highest_view() > self.promised;
        if self.wish.unanswered && newer && self.others_agree(now) {
            // Others are agreeing on a newer view, and announce it before their promises are durable. A proposal now
            // would overtake theirs. Heartbeats show when they are done.
            return None;
        }
        let since = *self.wish.since.get_or_insert(now);
        let rank = self.rank(standing);
        // Each replica of a lower rank gets the time to propose first.
        let mut due = since + self.config.proposal_delay.max(self.distance()) * rank;
        if self.wish.connected.includes(standing.connected) {
            due = due.max(self.wish.not_before);
        }
        Some(due)
    }

    /// The shortest wait for other replicas. The settings are for a local network, and too short for a long distance.
    pub(in crate::replica) fn distance(&self) -> Duration {
        (self.peers.round_trip() * 2).min(self.config.view_timeout / 2)
    }

    /// Why another view is wanted, if one is.
    fn wanted_view(&mut self, now: Instant, standing: &Standing) -> Option<String> {
        match self.status {
            Status::Member(_) => self.reason_of_member(now, standing),
            Status::Changing(_) => self.reason_while_changing(now, standing),
            Status::Installing(_) => self.reason_while_installing(now, standing),
            Status::Outside(_) => self.reason_outside(now, standing),
        }
    }

    /// A member wants a view without a suspect, or with more replicas.
    fn reason_of_member(&mut self, now: Instant, standing: &Standing) -> Option<String> {
        if let Some(&(id, suspicion)) = standing.suspects.first() {
            if suspicion == Suspicion::Withholds {
                self.note_withheld(now, id);
            }
            return Some(format!("{id} is suspected: {suspicion}"));
        }
        if !self.may_grow(self.status.ring().view(), now) {
            return None;
        }
        if let Some(joins) = standing.joins {
            return Some(format!("{joins} wants to join"));
        }
        let larger = standing.larger?;
        (now.since(self.status_since) > self.config.view_timeout)
            .then(|| format!("{} replicas hear each other", larger.len()))
    }

    /// The view that this replica promised has not come in time. If another one works, the replica goes outside instead.
    fn reason_while_changing(&mut self, now: Instant, standing: &Standing) -> Option<String> {
        let Status::Changing(change) = &mut self.status else {
            return None;
        };
        if self.peers.hears_in(change.number, now, self.config.silence) {
            change.formed_at.get_or_insert(now);
        }
        let Status::Changing(change) = &self.status else {
            return None;
        };
        // What others said first in that view may be here before NEWVIEW is.
        let is_told = change.formed_at.is_some_and(|at| now.since(at) <= self.config.view_timeout);
        let patience = change.patience(&self.config, self.promise_time.last());
        if is_told || now.since(self.status_since) <= patience {
            return None;
        }
        if standing.hears_working_view {
            // A view that works declines proposals from outside, but adds a replica that has caught up.
            self.enter_outside(now, "the proposed view failed, and another one works");
            return None;
        }
        (!self.is_in_progress(change, now, standing))
            .then(|| format!("view {} failed", change.number))
    }

    /// The entries that this replica lacks for its view do not come. If the view works, the replica goes outside instead.
    fn reason_while_installing(&mut self, now: Instant, standing: &Standing) -> Option<String> {
        let Status::Installing(install) = &self.status else {
            return None;
        };
        let number = install.new_view.view.number;
        if !self.cannot_install(now) {
            return None;
        }
        self.judge_source(now);
        if standing.hears_working_view {
            self.enter_outside(
                now,
                "the view went on without this replica, which could not install it",
            );
            return None;
        }
        Some(format!("view {number} cannot be installed"))
    }

    /// No view works, or none adds this replica.
    fn reason_outside(&self, now: Instant, standing: &Standing) -> Option<String> {
        let Status::Outside(learner) = &self.status else {
            return None;
        };
        let lasts = now.since(self.status_since);
        // At a start the others may be a moment late.
        let all = standing.connected.len() == self.config.replicas;
        if !all && lasts < self.config.view_timeout / 5 {
            return None;
        }
        let progress = learner.fetch.as_ref().map(Fetch::progress);
        let learns_nothing_for = now.since(progress.unwrap_or_default().max(self.status_since));
        if !standing.hears_working_view {
            return (!self.others_agree(now)).then(|| "it hears no view that works".to_owned());
        }
        // A promise that is in progress for an own view delays that for a view which would take this replica in.
        let patience = self.config.view_timeout * 5 + self.promise_time.last() * 8;
        (learns_nothing_for > patience && self.copies.in_progress().is_none())
            .then(|| "it was not added to the view for too long".to_owned())
    }

    /// Whether what is lacking of a view's log has not come for too long.
    fn cannot_install(&self, now: Instant) -> bool {
        let Status::Installing(install) = &self.status else {
            return false;
        };
        let copying = self.copies.in_progress().map_or(self.status_since, Copying::progress);
        let progress = install.fetch.progress().max(copying);
        now.since(progress.max(self.status_since)) > self.config.view_timeout
    }

    /// Whether replicas can be added to a view. It should first deliver its beginning; but if that takes longer than a few
    /// syncs, it may need just those replicas. The majority's disks count here: this replica's may be far faster.
    pub(super) fn may_grow(&self, view: &View, now: Instant) -> bool {
        let patience = self.config.view_timeout + self.promise_time.of_all() * 3;
        self.log.delivered_through() >= view.start || now.since(self.status_since) > patience
    }

    /// Whether a promised view only needs more time: its proposer still runs, a majority has promised it, and their syncs
    /// are not overdue.
    pub(super) fn is_in_progress(
        &self,
        change: &Change,
        now: Instant,
        standing: &Standing,
    ) -> bool {
        if let Some(own) = change.proposal.as_ref().filter(|own| own.count() >= self.quorum.size())
        {
            return own.is_in_grace();
        }
        let said = |id: ReplicaId| {
            self.peers.promised_by(id) == change.number
                && self.peers.view_of(id) == ViewNumber::NONE
        };
        let promised = |id: &ReplicaId| {
            *id == self.me.id
                || said(*id)
                || change.proposal.as_ref().is_some_and(|own| own.promises[id.index()].is_some())
        };
        let proposer = change.number.proposer;
        let proposes = proposer == self.me.id
            || (standing.connected - standing.leaving).contains(proposer)
                && said(proposer)
                && self.peers.incarnation_of(proposer) == change.proposer_incarnation;
        proposes
            && standing.connected.iter().filter(promised).count() >= self.quorum.size()
            && now.since(self.status_since) <= self.config.ack_timeout
    }

    /// Whether others are agreeing on a view, for no longer than that may take. Their disks may be slow, and a proposal from
    /// outside would begin it again.
    fn others_agree(&self, now: Instant) -> bool {
        let patience = self.config.view_timeout * 2 + self.promise_time.last() * 2;
        let among = (ReplicaSet::ANY - self.withholding(now), self.quorum.size());
        self.peers.hears_change(now, self.config.silence, now - patience, among)
    }

    /// How many replicas propose before this one. The best connected set goes first, in id order; while there is a view,
    /// only its members count. A replica whose proposals failed goes last, since promises may not reach it.
    fn rank(&self, standing: &Standing) -> u32 {
        let among = self.status.view().map_or(ReplicaSet::ANY, View::set);
        let order = standing.links.best_set(among) - standing.leaving;
        let place = order.iter().position(|id| id == self.me.id);
        let rank = place.unwrap_or_else(|| order.len() + self.me.id.index());
        let last = self.wish.failures > 0 || self.wish.unanswered;
        let behind = if last { order.len() } else { 0 };
        u32::try_from(rank + behind).expect("few replicas")
    }
}
