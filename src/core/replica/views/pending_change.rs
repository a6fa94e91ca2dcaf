//! Which replica proposes a view that is wanted, and when (docs/internals/protocol.md, V2).

use std::time::Duration;

use crate::core::replica::Replica;
use crate::core::replica::backoff::Jitter;
use crate::core::replica::detector::health::PeerHealth;
use crate::core::replica::view::View;
use crate::model::types::{Instant, ReplicaId, ReplicaSet, Seq, ViewNumber};

/// The longest wait between two failing proposals of this replica.
const LONGEST_WAIT: Duration = Duration::from_secs(5);

/// The state of a change of view that this replica wants.
#[derive(Debug, Default)]
pub(crate) struct PendingViewChange {
    /// Since when another view is wanted.
    since: Option<Instant>,
    /// When this replica proposes it, if nobody else does.
    due: Option<Instant>,
    /// This replica's proposals since the last view whose first entry was delivered.
    failures: u32,
    /// This replica proposes nothing before `not_before`, unless it connects to a replica that is not in `connected`.
    not_before: Instant,
    connected: ReplicaSet,
    /// The source, view number and start of this replica's last proposal, if only that source had the chosen log.
    chosen: Option<(ReplicaId, ViewNumber, Seq)>,
    /// No majority answered this replica's proposal, for longer than working disks can take. Others should propose instead.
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

    /// This replica's proposal became a view. `chosen` is set if only the source had the chosen log.
    pub(super) fn concluded(&mut self, chosen: Option<(ReplicaId, ViewNumber, Seq)>) {
        self.chosen = chosen;
    }

    /// Takes the source, number and start of this replica's last view, if that failed and so did the one before it.
    pub(crate) fn take_failed(&mut self) -> Option<(ReplicaId, ViewNumber, Seq)> {
        self.chosen.take().filter(|_| self.failures > 1)
    }

    /// Whether this replica made several proposals since a view last worked, counting the present one.
    pub(super) fn keeps_failing(&self) -> bool {
        self.failures > 3
    }

    /// Notes whether a majority answered this replica's proposal.
    pub(crate) fn answered(&mut self, answered: bool) {
        self.unanswered = !answered;
    }

    /// A view works now. Earlier failures no longer delay the next proposal.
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
    pub(in crate::core::replica) fn distance(&self) -> Duration {
        (self.peers.round_trip() * 2).min(self.config.view_timeout / 2)
    }

    /// Whether others are agreeing on a view, and are not overdue. Their disks may be slow, and a proposal from outside
    /// would make them start again.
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
        let position = order.iter().position(|id| id == self.me.id);
        let rank = position.unwrap_or_else(|| order.len() + self.me.id.index());
        let last = self.pending_change.failures > 0 || self.pending_change.unanswered;
        let behind = if last { order.len() } else { 0 };
        u32::try_from(rank + behind).expect("few replicas")
    }
}
