//! Which replica proposes a view that is wanted, and when (docs/internals/protocol.md, V2).

use std::time::Duration;

use crate::replica::Replica;
use crate::replica::backoff::Jitter;
use crate::replica::detector::health::PeerHealth;
use crate::replica::view::View;
use crate::types::{Instant, ReplicaId, ReplicaSet, Seq, ViewNumber};

/// The longest wait between two own proposals that fail.
const LONGEST_WAIT: Duration = Duration::from_secs(5);

/// The wish for another view.
#[derive(Debug, Default)]
pub(crate) struct PendingViewChange {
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

impl PendingViewChange {
    /// When this replica may propose next.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Sets the timer for this replica's proposal; none if it leaves that to others.
    pub(super) fn wait_until(&mut self, due: Option<Instant>) {
        self.due = due;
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
    /// When this replica proposes the view that it wants; none if it leaves that to others.
    pub(super) fn time_to_propose(&mut self, now: Instant, health: &PeerHealth) -> Option<Instant> {
        let willing = !self.leaving && self.lacks_space().is_none() && !self.disk_hangs();
        if !willing || !self.quorum().all().contains(self.me.id) || !health.can_form_view {
            return None;
        }
        let newer = self.peers.highest_view() > self.promised;
        if self.pending_change.unanswered && newer && self.others_agree(now) {
            // Others are agreeing on a newer view, and announce it before their promises are durable. A proposal now
            // would overtake theirs. Heartbeats show when they are done.
            return None;
        }
        let since = *self.pending_change.since.get_or_insert(now);
        let rank = self.rank(health);
        // Each replica of a lower rank gets the time to propose first.
        let mut due = since + self.config.proposal_delay.max(self.distance()) * rank;
        if self.pending_change.connected.includes(health.connected) {
            due = due.max(self.pending_change.not_before);
        }
        Some(due)
    }

    /// The shortest wait for other replicas. The settings are for a local network, and too short for a long distance.
    pub(in crate::replica) fn distance(&self) -> Duration {
        (self.peers.round_trip() * 2).min(self.config.view_timeout / 2)
    }

    /// Whether others are agreeing on a view, for no longer than that may take. Their disks may be slow, and a proposal from
    /// outside would begin it again.
    pub(super) fn others_agree(&self, now: Instant) -> bool {
        let timeout = self.config.view_timeout * 2 + self.promise_time.last() * 2;
        let among = (ReplicaSet::ANY - self.withholding(now), self.quorum());
        self.peers.hears_change(now, self.config.silence, now - timeout, among)
    }

    /// How many replicas propose before this one. The best connected set goes first, in id order; while there is a view,
    /// only its members count. A replica whose proposals failed goes last, since promises may not reach it.
    fn rank(&self, health: &PeerHealth) -> u32 {
        let among = self.status.view().map_or(ReplicaSet::ANY, View::set);
        let order = (health.links.best_set(among) & self.quorum().all()) - health.leaving;
        let place = order.iter().position(|id| id == self.me.id);
        let rank = place.unwrap_or_else(|| order.len() + self.me.id.index());
        let last = self.pending_change.failures > 0 || self.pending_change.unanswered;
        let behind = if last { order.len() } else { 0 };
        u32::try_from(rank + behind).expect("few replicas")
    }
}
