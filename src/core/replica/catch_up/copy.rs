//! Copies a member's storage, if a replica outside the view lacks entries that no member still has in memory. The replica
//! asks for a file's first piece, then for its blocks. It keeps what has arrived as long as the source and its snapshot stay
//! the same. The delivered part of the copy then replaces its log.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::copying::Copying;
use super::learner::Fetch;

use crate::core::messages::event::{Copied, Effect, Reason};
use crate::core::messages::wire::{Chunk, CopyPosition, Subject, Transfer};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::log::snapshot::Snapshot;
use crate::core::replica::status::Status;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId, Seq};

/// What a source may need to read from its disk, besides the round trip.
const READ_TIME: Duration = Duration::from_millis(1);

/// No more is requested while more than this many bytes wait to be written.
const MAX_UNKEPT: usize = 4 << 20;

impl Replica {
    /// Whether files of a copy are still needed.
    pub fn is_copying(&self) -> bool {
        self.copies.copying.is_some()
    }

    /// Begins to copy what a member holds, unless that is in progress.
    pub(in crate::core::replica) fn begin_copying(&mut self, now: Instant, source: ReplicaId) {
        // A copy that is being read no longer needs its source.
        let gone = |copying: &Copying| {
            !copying.complete && self.unreachable(copying.source, now).is_some()
        };
        if self.copies.copying.as_ref().is_none_or(gone) {
            tracing::debug!(replica = %self.me.id, peer = %source, "copying from another replica");
            self.copies.copying = Some(Copying::new(source, now));
        }
    }

    /// Asks for the next piece: at the start, when a file has ended, and after a timeout. Abandons a copy
    /// that makes no progress.
    pub(in crate::core::replica) fn ask_for_copy(&mut self, now: Instant) {
        let longest = self.config.longest_repair_wait;
        let wanted = matches!(self.status, Status::Outside(_) | Status::Installing(_))
            && self.copies.unkept <= MAX_UNKEPT
            && self.lacks_space() != Some(Reason::MemoryFull);
        let timeout = self.copies.copying.as_ref().map(|copying| self.timeout_for(copying, now));
        let Some((copying, timeout)) = self.copies.copying.as_mut().zip(timeout) else {
            return;
        };
        let overdue = copying.is_overdue(now, wanted, timeout);
        if copying.complete || !wanted {
            return copying.again.stop();
        }
        if overdue {
            self.give_copy_up();
            if let Status::Installing(install) = &self.status
                && install.needs_copy
            {
                // No entry is fetched before the copy, so nothing else would show that a copy is needed.
                self.begin_copying(now, install.new_view.source);
            }
            return;
        }
        copying.again.start(now);
        let round_trip = self.peers.round_trip_to(copying.source).bound();
        let bounds = (round_trip, longest.max(round_trip));
        if copying.again.take_due(now, bounds, &mut self.jitter) {
            copying.file_has_ended = false;
            self.counters.copy_requests_sent += 1;
            self.outbox.for_one_once(copying.source, Chunk::CopyRequest { at: copying.next });
        }
        self.begin_blocks(now);
    }

    fn begin_blocks(&mut self, now: Instant) {
        let Some(copying) = self.copies.in_progress() else {
            return;
        };
        let fragment_size = self.fragment_size();
        for (at, length) in copying.blocks() {
            let transfer = Transfer { subject: Subject::File(at), length, fragment_size };
            self.incoming.begin(now, copying.source, transfer, 0);
        }
    }

    /// Whether this block of that replica's files is among the next ones to copy.
    pub(in crate::core::replica) fn wants_block(&self, from: ReplicaId, at: CopyPosition) -> bool {
        matches!(self.status, Status::Outside(_) | Status::Installing(_))
            && self.copies.in_progress().is_some_and(|copying| {
                copying.source == from && copying.blocks().any(|(next, _)| next == at)
            })
    }

    /// This many new bytes of a block arrived.
    pub(in crate::core::replica) fn note_copy_progress(&mut self, now: Instant, bytes: usize) {
        self.throttle.received(now, bytes);
        if let Some(copying) = &mut self.copies.copying {
            (copying.progress, copying.file_has_ended) = (now, false);
            // The transfer repairs its own losses. A piece is needed only if the file has gone.
            copying.again.restart(now + self.config.longest_repair_wait);
        }
    }

    /// A block is whole.
    pub(in crate::core::replica) fn on_block(
        &mut self,
        now: Instant,
        at: CopyPosition,
        bytes: Bytes,
        effects: &mut Vec<Effect>,
    ) {
        if let Some(Copying { source, file: Some((length, last)), .. }) = self.copies.copying {
            self.on_copy(now, source, (at, length, last), bytes, effects);
        }
    }

    /// How long to wait for a source that sends nothing. If there is another source, the timeout is as long as the copy has
    /// taken so far, since starting again costs no more than that.
    fn timeout_for(&self, copying: &Copying, now: Instant) -> Duration {
        let longest = self.config.view_timeout * 5;
        // Its disk may be slow, and so may all others. Once all sources were tried, each gets more time.
        let untried = |id: &ReplicaId| *id != copying.source && !self.copies.sources.is_last(*id);
        let members = || self.peers.members_heard(now, self.config.silence);
        let least = match &self.status {
            // A view waits for this replica, and the view's source is known to have everything.
            Status::Installing(install) if install.new_view.source != copying.source => {
                self.config.silence.max(self.distance())
            }
            Status::Outside(_) if members().iter().any(untried) => self.config.view_timeout,
            _ => return longest,
        };
        copying.progress.since(copying.begun).clamp(least, longest)
    }

    /// A piece of a copy came.
    pub(in crate::core::replica) fn on_copy(
        &mut self,
        now: Instant,
        from: ReplicaId,
        (at, length, last_segment): (CopyPosition, u64, u64),
        bytes: Bytes,
        effects: &mut Vec<Effect>,
    ) {
        let due = now + self.peers.round_trip_to(from).bound() + READ_TIME;
        let Some(copying) = &mut self.copies.copying else {
            return;
        };
        if copying.source != from || copying.complete {
            return;
        }
        if copying.take(now, at, length, last_segment, bytes) {
            self.counters.copy_pieces_taken += 1;
        }
        for (at, bytes) in copying.to_keep.drain(..) {
            self.copies.unkept += bytes.len();
            effects.push(Effect::KeepCopied { at, bytes });
        }
        // While pieces keep arriving, the rest may still be in flight.
        copying.again.restart(if copying.file_has_ended { now } else { due });
        if copying.complete {
            copying.again.stop();
            let copied = Copied { snapshot: copying.next.snapshot, segments: copying.segments() };
            self.copies.read_from = Some(from);
            effects.push(Effect::ReadCopy(Arc::new(copied)));
        }
    }

    /// The missing entries arrived by other means before the copy did.
    pub(super) fn stop_copying(&mut self) {
        // A copy that is being read takes memory, and the next copy would add to that.
        self.copies.copying.take_if(|copying| !copying.complete);
    }

    /// The copy could not be read, or does not arrive. It is requested again, from other replicas first.
    pub(in crate::core::replica) fn give_copy_up(&mut self) {
        let Some(copying) = self.copies.copying.take() else {
            return;
        };
        let source = copying.source;
        tracing::info!(replica = %self.me.id, peer = %source, "copying failed; retrying from another replica");
        self.copies.sources.gave_nothing(source);
        if let Status::Outside(learner) = &mut self.status {
            // A parallel fetch was no quicker, so the members are asked again, in their new order.
            learner.fetch = None;
        }
    }

    /// Replaces this replica's log with what a member had delivered, according to a copy.
    ///
    /// The old log's undelivered entries are dropped too. They lie below the copy's end, so they are either in the copy or
    /// from a log that was never chosen.
    pub fn take_over(&mut self, now: Instant, copy: Snapshot, effects: &mut Vec<Effect>) {
        self.copies.copied = Some(copy);
        self.take_over_copied(now, effects);
        // The copy can have a later configuration.
        self.follow_configuration(now);
    }

    /// Does that as soon as the status allows. During a change of view it waits: a promise must report the log that it was
    /// made with.
    pub(in crate::core::replica) fn take_over_copied(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if matches!(self.status, Status::Changing(_)) {
            return;
        }
        let Some(mut copy) = self.copies.copied.take() else {
            return;
        };
        assert!(!self.has_new_disk(), "who has a new disk learns nothing");
        if copy.exceeds(self.datagrams.replicas()) {
            // The source can have fenced a new replica before its files show that change as delivered. This one learns of it soon.
            self.counters.impossible_views += u64::from(copy.exceeds(MAX_SLOTS));
            return self.give_copy_up();
        }
        let repairs = self.must_replace_state();
        // In this order: the verdict on the source can be among those entries.
        if repairs && !copy.deliver_as_far_as(&self.log) || self.is_of_outvoted(&copy) {
            self.discard(copy);
            return self.give_copy_up();
        }
        self.copies.copying = None;
        if planted!(self, CopyUndelivered) {
            copy.deliver_all();
        }
        copy.forget_undelivered();
        match &self.status {
            Status::Member(_) | Status::Changing(_) => return self.discard(copy),
            Status::Outside(_) => {}
            Status::Installing(install) => {
                let view = &install.new_view.view;
                let begun = copy.delivered_through() >= view.start;
                let is_of_view = !begun || copy.last_view() == Some(view.number);
                if copy.promised() > self.promised || !is_of_view {
                    self.enter_outside(now, "the view went on during the copy");
                } else if !begun && !copy.agrees_with(&install.fetch.log) {
                    // No correct replica chooses a log that lacks delivered entries.
                    self.counters.impossible_views += 1;
                    return;
                }
            }
        }
        let through = copy.delivered_through();
        // If this replica's log has the copy's last entry, the missing entries arrived by other means.
        let own = self.log.boundaries().view_at(through);
        if through <= self.log.ordered_through() && (own.is_none() || own == copy.last_view()) {
            if !repairs {
                return self.discard(copy);
            }
            // The later entries may have been acked.
            copy.append_rest_of(&self.log);
        }
        // The rest of a paused message has calls to answer, and bodies that the copy can lack.
        self.deliver_at_once(Seq(0), effects);
        self.counters.copies_taken += 1;
        self.copies.sources.forgive();
        tracing::debug!(replica = %self.me.id, %through, "installing the copy");
        if !planted!(self, LearnWithoutPromise) {
            // Before the copy counts, this replica must promise to take part in no view below the source's.
            copy.raise_promise(self.promised);
        }
        copy.keep(self.own_disk.state(), self.log.incarnations(), self.own_disk.first_disks());
        // First, so that the copy keeps the bodies that were healed since.
        copy.miss(self.take_damage_of_copy());
        if !planted!(self, CopyDropsOwnBodies) {
            let undelivered = self.log.delivered_through().0 + 1..=self.log.ordered_through().0;
            let undelivered = undelivered.filter_map(|seq| self.log.get(Seq(seq)));
            copy.keep_bodies_of(self.service.state_mut(), undelivered);
        }
        let replacement = copy.make_replacement();
        self.begin_with(copy);
        self.write_replacement(Arc::new(replacement), effects);
        if repairs {
            self.copies.difference.replaced_by = self.writes.last();
        }
        let own = self.own_delivered();
        self.service.on_copy(own, effects);
        self.last_local = self.last_local.max(own);
        self.view_attention = true;
        self.watch_learner(now);
        // A parallel fetch continued the old log, so it must start again.
        match &mut self.status {
            Status::Installing(install) => {
                let Fetch { log, last, source, .. } = &install.fetch;
                install.fetch = Fetch::new(log.clone(), *last, *source, now);
                // If the copy has delivered entries of the view itself, it has the whole chosen log.
                let begun = through >= install.new_view.view.start;
                install.needs_copy = !begun && install.fetch.log.view_at(through).is_none();
            }
            Status::Outside(learner) => learner.fetch = None,
            Status::Changing(_) | Status::Member(_) => unreachable!("none of them takes over"),
        }
        self.try_to_begin_view(now, effects);
    }

    /// Whether the missing entries can only be copied, because a member said that it holds none below `held_from`. A replica
    /// that lacked space copies too: the entries contain every push that it missed, and would fill it up before their acks
    /// come.
    pub(super) fn must_copy(&self, through: Seq, held_from: Seq) -> bool {
        let next = self.log.ordered_through().next();
        next <= through && (next < held_from || self.service.headroom().needs_copy)
    }
}
