//! A view that this replica proposes: PREPARE, the promises, NEWVIEW (docs/protocol.md, V3 and V4).

use std::time::Duration;

use super::proposal::{NEVER, Promised, Proposal};
use crate::planted::planted;
use crate::replica::Replica;
use crate::replica::detector::standing::Standing;
use crate::replica::event::Effect;
use crate::replica::ids::{ReplicaSet, by_id};
use crate::replica::status::{Change, Status};
use crate::replica::view::{NewView, View, new_view_chunk};
use crate::types::{Instant, Member, ReplicaId, Seq, ViewNumber};
use crate::wire::{Chunk, LogEnd, MAX_NUMBER};

impl Replica {
    /// Proposes the next view. PREPARE leaves once its own promise is durable.
    pub(super) fn propose(&mut self, now: Instant, reason: &str, effects: &mut Vec<Effect>) {
        let seen = self.promised.max(self.peers.highest_view());
        if seen.round >= MAX_NUMBER {
            // Only a member that lies can have used up all numbers.
            self.counters.impossible_views += 1;
            self.wish.forget();
            return;
        }
        let mut number = ViewNumber { round: seen.round + 1, proposer: self.me.id };
        if planted!(self, ViewNumberTwice) {
            number.round = self.status.view_number().round + 1;
        }
        self.note_accusation(now);
        self.judge_last_proposal(now);
        let Standing { connected, excluded, unable, .. } = self.judge(now);
        tracing::debug!(replica = %self.me.id, view = %number, reason, "proposing a view");
        self.counters.views_proposed += 1;
        self.wish.proposed(now, connected, self.config.view_timeout, &mut self.jitter);
        let proposal = Proposal::new(self.config.replicas, excluded, unable);
        self.enter_changing(now, number, Some(proposal), effects);
        if planted!(self, PrepareBeforeSync) {
            self.promise_is_durable(now, effects);
        }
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

    /// Its proposal's number is durable: now it may be known.
    pub(super) fn send_prepare(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let log = self.log_end();
        let (me, due) = (self.me, now + self.peers.round_trip());
        let Status::Changing(change) = &mut self.status else {
            return;
        };
        let Some(proposal) = &mut change.proposal else {
            return;
        };
        let number = change.number;
        proposal.promises[me.id.index()] = Some(Promised { incarnation: me.incarnation, log });
        proposal.repeat.restart(due);
        proposal.prepared = now;
        self.outbox.for_all(Chunk::Prepare { number });
        self.conclude(now, effects);
    }

    /// A replica promised.
    pub(in crate::replica) fn on_promise(
        &mut self,
        now: Instant,
        from: Member,
        number: ViewNumber,
        log: LogEnd,
        effects: &mut Vec<Effect>,
    ) {
        if !self.disk_checked_by(from.id) {
            // It is asked again.
            return;
        }
        if planted!(self, SecondNewView) && self.plant_second_new_view(from, number) {
            return;
        }
        if matches!(&self.status, Status::Installing(install) if install.new_view.view.number == number)
        {
            return self.on_ready(now, from, &log, effects);
        }
        let Status::Changing(change) = &mut self.status else {
            return;
        };
        let (Some(proposal), true) = (&mut change.proposal, change.number == number) else {
            return;
        };
        if log.last.0 >= MAX_NUMBER || log.last_view >= number {
            // No log is that long, nor of a view that is only proposed.
            self.counters.impossible_views += 1;
            return;
        }
        proposal.promises[from.id.index()] = Some(Promised { incarnation: from.incarnation, log });
        self.begin_grace(now, from.id);
        self.conclude(now, effects);
    }

    /// Starts that wait once a majority has promised. It is longer if that majority could not form a view that lasts.
    fn begin_grace(&mut self, now: Instant, from: ReplicaId) {
        let Status::Changing(Change { proposal: Some(proposal), .. }) = &self.status else {
            return;
        };
        if proposal.count() < self.quorum.size() {
            return;
        }
        let ids = self.replicas();
        let promised = ids.filter(|id| proposal.promises[id.index()].is_some());
        let promised: ReplicaSet = promised.collect();
        let able = promised - proposal.unable;
        let Standing { links, failed_joins, .. } = self.judge(now);
        let heard = self.peers.promised_since(from).unwrap_or(now).max(proposal.prepared);
        let sync_took = now.since(heard) + self.config.heartbeat_interval;
        let (grace, longer) = (self.grace(failed_joins, sync_took), self.config.view_timeout * 3);
        let grace = if links.best_set(promised).is_empty() {
            // Some of them do not hear each other: their view would not last.
            grace.max(longer)
        } else if links.best_set(able).is_empty() {
            longer
        } else {
            grace
        };
        self.wish.answered(true);
        if let Status::Changing(Change { proposal: Some(proposal), .. }) = &mut self.status
            && !proposal.waited
        {
            proposal.grace = proposal.grace.min(proposal.prepared + grace);
        }
    }

    /// Repeats PREPARE, or goes on with the promises that there are.
    pub(in crate::replica) fn watch_proposal(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let bounds = self.backoff_bounds(self.peers.round_trip());
        let Status::Changing(change) = &mut self.status else {
            return;
        };
        let Some(proposal) = &mut change.proposal else {
            return;
        };
        let number = change.number;
        if proposal.repeat.take_due(now, bounds, &mut self.jitter) {
            for (id, promise) in by_id(&proposal.promises) {
                if promise.is_none() {
                    self.outbox.for_one(id, Chunk::Prepare { number });
                }
            }
        }
        if proposal.count() < self.quorum.size()
            && now.since(proposal.prepared) > self.config.ack_timeout / 2
        {
            // As is known of no disk that works: promises do not get here.
            self.wish.answered(false);
        }
        if proposal.grace <= now {
            // What is waited for from here on is a majority, by what arrives.
            (proposal.grace, proposal.waited) = (NEVER, true);
        }
        self.conclude(now, effects);
    }

    /// Sends NEWVIEW, once, if a majority has promised and nobody else is worth waiting for.
    fn conclude(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let Status::Changing(change) = &self.status else {
            return;
        };
        let Some(proposal) = &change.proposal else {
            return;
        };
        let needed = if planted!(self, MinorityPromises) { 1 } else { self.quorum.size() };
        if !change.durable && !planted!(self, PrepareBeforeSync) || proposal.count() < needed {
            return;
        }
        let standing = self.judge(now);
        let wanted = standing.connected - standing.leaving - proposal.excluded;
        let waits = !proposal.waited && !planted!(self, MinorityPromises);
        if waits && wanted.iter().any(|id| proposal.promises[id.index()].is_none()) {
            return;
        }
        let Some(new_view) = self.choose(now, change.number, proposal, standing.fit) else {
            return;
        };
        let chunk = new_view_chunk(&new_view);
        self.wish.concluded(sole_source(proposal, &new_view));
        if new_view.view.contains(self.me.id, self.me.incarnation) {
            self.install(now, new_view, effects);
            if matches!(&self.status, Status::Changing(_)) {
                // Only a promise that lies makes a log that this replica's own cannot follow.
                return self
                    .enter_outside(now, "the chosen log lacks entries that were delivered here");
            }
        } else {
            self.enter_outside_of(
                now,
                new_view.view.number,
                "its own proposal does not include it",
            );
        }
        // Once: the proposal is over.
        self.outbox.for_all(chunk);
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
