//! Work on many items is cut into slices, so that heartbeats, acks and callers get their turn between them.
//!
//! A slice ends with each [`Replica::settle`]. It is measured in steps, because the core has no clock: a step is an operation,
//! or an item that it touches. Delivery pauses once `Config::slice` steps are taken, even within a message. Only an operation
//! is never cut, and it touches at most `MAX_TOUCHED` items.

use std::time::Duration;

use super::Replica;
use super::ring::deliver::Delivery;
use crate::event::Effect;
use crate::planted::planted;
use crate::queue::Queues;
use crate::types::{Instant, LocalSeq, Seq};

/// Nobody waits for the freeing of deleted queues. So after each slice it rests so many times as long as that took: on a slow or
/// busy machine it is slow too, and leaves the processor to others.
const REST: u32 = 3;
/// The bounds of that rest. The process can have been paused.
const SHORTEST_REST: Duration = Duration::from_millis(1);
const LONGEST_REST: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Slices {
    /// The steps of this incarnation, and how many of them were taken before this slice.
    steps: u64,
    steps_before: u64,
    /// Whether the last slice was used up.
    was_full: bool,
    /// The last delivered message, if some of its operations are not executed yet.
    pub(super) paused: Option<Delivery>,
    /// When the last slice began, if it left deleted items. The next turn shows how long it took.
    freed_at: Option<Instant>,
    next_freeing: Instant,
    /// A state that is no longer needed, until the runtime takes it.
    old_state: Option<Box<dyn Send>>,
}

impl Replica {
    /// Whether it needs another turn at once, even without an event. Other tasks of the thread should run first.
    pub fn has_work_left(&self) -> bool {
        self.slices.was_full || self.slices.freed_at.is_some()
    }

    /// Whether the queues lack some operations of the last delivered entry.
    pub fn is_within_message(&self) -> bool {
        self.slices.paused.is_some()
    }

    /// How many steps this incarnation has taken. The simulator lets time pass for them.
    pub fn steps(&self) -> u64 {
        self.slices.steps
    }

    /// Gives a whole state that is no longer needed. It can take seconds to drop, so another thread should do that.
    pub(crate) fn take_old_state(&mut self) -> Option<Box<dyn Send>> {
        self.slices.old_state.take()
    }

    /// Keeps something for [`Self::take_old_state`].
    pub(super) fn discard(&mut self, state: impl Send + 'static) {
        self.slices.old_state = Some(Box::new(state));
    }

    /// Works on the queues, and counts the steps.
    pub(super) fn counting<T>(&mut self, work: impl FnOnce(&mut Queues) -> T) -> T {
        let before = self.queues.steps();
        let done = work(&mut self.queues);
        self.slices.steps += self.queues.steps() - before;
        done
    }

    pub(super) fn slice_is_full(&self) -> bool {
        self.slices.steps - self.slices.steps_before >= self.config.slice
            && !planted!(self, DeliverWithoutPause)
    }

    /// Whether committed operations may be waiting for a later slice.
    pub(super) fn is_behind(&self) -> bool {
        self.slices.was_full || self.slice_is_full()
    }

    /// Whether an own message may be waiting for a later slice. It is not lost then, and to repeat it would only add work.
    pub(super) fn waits_for_slice(&self, local: LocalSeq) -> bool {
        let paused = self.slices.paused.as_ref().map(|delivery| delivery.name);
        let is_paused = paused.is_some_and(|name| name.member() == self.me && name.local == local);
        is_paused || self.is_behind() && self.own_delivered() < local
    }

    /// Goes on where the last slice ended. For a member, the ring does that, unless the message was finished out of turn.
    pub(super) fn resume_delivery(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        if self.slices.was_full && self.status.is_member() {
            self.serve_workers(now);
        } else if self.slices.was_full {
            self.deliver_through(Seq(0), effects);
            self.deliver_learned(now, effects);
        }
    }

    /// Delivers without a pause. Afterwards the queues are those of the last delivered entry.
    pub(super) fn deliver_at_once(&mut self, through: Seq, effects: &mut Vec<Effect>) {
        let slice = std::mem::replace(&mut self.config.slice, u64::MAX);
        self.deliver_through(through, effects);
        self.config.slice = slice;
        self.slices.steps_before = self.slices.steps;
    }

    /// Frees some items of deleted queues if it is time, and begins the next slice.
    pub(super) fn end_slice(&mut self, now: Instant) {
        self.slices.was_full = self.slice_is_full();
        if let Some(began) = self.slices.freed_at.take() {
            let rest = (now.since(began) * REST).clamp(SHORTEST_REST, LONGEST_REST);
            self.slices.next_freeing = now + rest;
        } else if self.freeing_due().is_some_and(|due| due <= now) {
            let most = if planted!(self, FreeWithoutPause) { u64::MAX } else { self.config.slice };
            self.counting(|queues| queues.free_deleted(most));
            self.slices.freed_at = self.queues.has_deleted().then_some(now);
        }
        self.slices.steps_before = self.slices.steps;
    }

    /// When more items of deleted queues are freed.
    pub(super) fn freeing_due(&self) -> Option<Instant> {
        let rests = self.queues.has_deleted() && self.slices.freed_at.is_none();
        rests.then_some(self.slices.next_freeing)
    }
}
