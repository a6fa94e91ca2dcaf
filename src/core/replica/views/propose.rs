//! The proposer's checks and timers: which promises it takes, and how long it waits for more (docs/internals/protocol.md, V3
//! and V4).

use std::time::Duration;

use super::proposal::{NEVER, Promised, Proposal};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, LogEnd, MAX_NUMBER};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::detector::health::PeerHealth;
use crate::core::replica::status::{Change, Status};
use crate::core::replica::view::{NewView, View};
use crate::model::types::{Instant, Member, ReplicaId, Seq, ViewNumber};

impl Replica {
    /// The round after the highest that this replica has promised or heard of.
    pub(super) fn next_round(&mut self) -> Option<u64> {
        let mut seen = self.promised.max(self.peers.highest_view());
        if planted!(self, ViewNumberTwice) {
            seen = self.status.view_number();
        }
        if seen.round >= MAX_NUMBER {
            // Only a member that lies can have used up all numbers.
            self.counters.impossible_views += 1;
            self.pending_change.forget();
            return None;
        }
        Some(seen.round + 1)
    }

    /// Records the attempt, and makes a proposal that has no promises yet.
    pub(super) fn begin_proposal(
        &mut self,
        now: Instant,
        number: ViewNumber,
        reason: &str,
    ) -> Proposal {
        self.note_accusation(now);
        self.judge_last_proposal(now);
        let PeerHealth { connected, excluded, unable, passive, .. } = self.judge(now);
        tracing::debug!(replica = %self.me.id, view = %number, reason, "proposing a view");
        self.counters.views_proposed += 1;
        self.counters.views_proposed_for_turns += u64::from(passive.is_some());
        self.pending_change.proposed(now, connected, self.config.view_timeout, &mut self.jitter);
        Proposal::new(excluded, unable)
    }

    /// This replica's proposal, if the promise is for it and can count.
    pub(super) fn proposal_answered_by(
        &mut self,
        from: Member,
        number: ViewNumber,
        log: &LogEnd,
    ) -> Option<&mut Proposal> {
        if !self.disk_checked_by(from.id) {
            // It is asked again.
            return None;
        }
        let Status::Changing(change) = &mut self.status else {
            return None;
        };
        let proposal = change.proposal.as_mut().filter(|_| change.number == number)?;
        if log.last.0 >= MAX_NUMBER || log.last_view >= number {
            // No log is that long, nor of a view that is only proposed.
            self.counters.impossible_views += 1;
            return None;
        }
        Some(proposal)
    }

    /// This replica's proposal, if a majority has promised and nobody else is worth waiting for.
    pub(super) fn proposal_done_waiting(&self, now: Instant) -> Option<(ViewNumber, &Proposal)> {
        let (number, proposal) = self.status.proposal()?;
        if !self.has_enough_promises(now, proposal) {
            return None;
        }
        let health = self.judge(now);
        let of_use = self.quorum().all() | self.holders_of_all(now);
        let wanted = (health.connected & of_use) - health.leaving - proposal.excluded;
        let has_all = proposal.promised().includes(wanted);
        let needed = (self.needed_at_start(now) - proposal.excluded) | self.awaited_at_start(now);
        (proposal.promised().includes(needed) && (has_all || proposal.waited))
            .then_some((number, proposal))
    }

    /// How long after PREPARE to wait for promises beyond a majority's. It covers two syncs as slow as `sync_took`, and
    /// doubles with failed attempts to join, since each attempt stops all members.
    fn grace(&self, failed_joins: u32, sync_took: Duration) -> Duration {
        let doublings = failed_joins.min(8);
        let grace = self.config.promise_grace * (1 << doublings);
        let disks = if planted!(self, HastyProposer) { Duration::ZERO } else { sync_took * 2 };
        let most = self.config.ack_timeout - self.config.view_timeout;
        (grace.min(self.config.view_timeout / 2).max(self.distance()) + disks).min(most)
    }

    /// Starts that wait once a majority has promised. It is longer if that majority could not form a view that lasts.
    pub(super) fn limit_wait_for_rest(&mut self, now: Instant, from: ReplicaId) {
        let Status::Changing(Change { proposal: Some(proposal), .. }) = &self.status else {
            return;
        };
        if !self.has_enough_promises(now, proposal) {
            return;
        }
        let able = proposal.promised() - proposal.unable;
        let PeerHealth { links, failed_joins, .. } = self.judge(now);
        let heard = self.peers.promised_since(from).unwrap_or(now).max(proposal.prepared);
        // A single voter is a majority by itself. It knows only how long its own disk took.
        let took = if from == self.me.id { self.promise_time.last() } else { now.since(heard) };
        let sync_took = took + self.config.heartbeat_interval;
        let failed_joins = failed_joins.max(self.failed_changes());
        let (grace, longer) = (self.grace(failed_joins, sync_took), self.config.view_timeout * 3);
        // Some of them cannot do a member's work, or do not hear each other: their view might not last.
        let grace = if links.best_set(able).is_empty() { grace.max(longer) } else { grace };
        self.pending_change.answered(true);
        if let Status::Changing(Change { proposal: Some(proposal), .. }) = &mut self.status
            && !proposal.waited
        {
            proposal.grace = proposal.grace.min(proposal.prepared + grace);
        }
    }

    /// Repeats PREPARE, or goes on with the promises that there are.
    pub(in crate::core::replica) fn watch_proposal(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let (bounds, known) = (self.backoff_bounds(self.peers.round_trip()), self.known());
        let is_answered =
            self.status.proposal().is_some_and(|(_, own)| self.has_enough_promises(now, own));
        let Status::Changing(change) = &mut self.status else {
            return;
        };
        let Some(proposal) = &mut change.proposal else {
            return;
        };
        let number = change.number;
        if proposal.repeat.take_due(now, bounds, &mut self.jitter) {
            for id in (known - proposal.promised()).iter() {
                self.outbox.for_one(id, Chunk::Prepare { number });
            }
        }
        if !is_answered && now.since(proposal.prepared) > self.config.ack_timeout / 2 {
            // No working disk takes this long, so the promises do not reach this replica.
            self.pending_change.answered(false);
        }
        if proposal.grace <= now {
            // From now on a majority suffices, and only arriving promises end the wait.
            (proposal.grace, proposal.waited) = (NEVER, true);
        }
        self.try_to_announce(now, effects);
    }

    /// Remembers whose log was chosen, in case the view fails because of it.
    pub(super) fn note_chosen(&mut self, new_view: &NewView) {
        let proposal = self.status.proposal();
        self.pending_change
            .concluded(proposal.and_then(|(_, proposal)| sole_source(proposal, new_view)));
    }
}

/// The source, with the view and its start, if only it has the whole chosen log: it may be unable to send it (V8).
fn sole_source(proposal: &Proposal, new_view: &NewView) -> Option<(ReplicaId, ViewNumber, Seq)> {
    let last_view = new_view.boundaries.last().map_or(ViewNumber::NONE, |last| last.view);
    let has_all = |promised: &&Promised| {
        promised.log.last.next() == new_view.view.start && promised.log.last_view == last_view
    };
    let alone = proposal.promises.iter().flatten().filter(has_all).count() == 1;
    let View { number, start, .. } = new_view.view;
    alone.then_some((new_view.source, number, start))
}
