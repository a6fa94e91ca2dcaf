//! Long work is cut into slices, so that heartbeats, acks and callers get their turn between them.
//!
//! A slice ends with each [`Replica::settle`]. It is measured in steps, which the service counts, because the core has no clock.
//! Delivery pauses once `Config::slice` steps are taken, even within a message. Only an operation is never cut, and the
//! service bounds its steps.

use super::Replica;
use crate::core::jobs::service::Message;
use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::model::types::{Instant, LocalSeq, Seq};

#[derive(Default)]
pub(crate) struct Slices {
    /// The steps of this incarnation, and how many of them were taken before this slice.
    pub(super) steps: u64,
    steps_before: u64,
    /// Whether the last slice was used up.
    was_full: bool,
    /// The last delivered message, if some of its operations are not executed yet.
    pub(super) paused: Option<Message>,
    /// A state that is no longer needed, until the runtime takes it.
    old_state: Option<Box<dyn Send>>,
}

impl Replica {
    /// Whether it needs another turn at once, even without an event. Other tasks of the thread should run first.
    pub fn has_work_left(&self) -> bool {
        self.slices.was_full || self.service.pending().needs_turn
    }

    /// Whether the state lacks some operations of the last delivered entry.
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

    /// How many more steps this slice can take.
    pub(super) fn rest_of_slice(&self) -> u64 {
        let slice = if planted!(self, DeliverWithoutPause) { u64::MAX } else { self.config.slice };
        slice.saturating_sub(self.slices.steps - self.slices.steps_before)
    }

    pub(super) fn slice_is_full(&self) -> bool {
        self.rest_of_slice() == 0
    }

    /// Whether committed operations may be waiting for a later slice.
    pub(super) fn is_behind(&self) -> bool {
        self.slices.was_full || self.slice_is_full()
    }

    /// Whether a message of this replica may be waiting for a later slice. It is not lost then, and repeating it would only
    /// add work.
    pub(super) fn waits_for_slice(&self, local: LocalSeq) -> bool {
        let paused = self.slices.paused.as_ref().map(|message| message.name);
        let is_paused = paused.is_some_and(|name| name.member() == self.me && name.local == local);
        is_paused || self.is_behind() && self.own_delivered() < local
    }

    /// Goes on where the last slice ended. For a member, the ring does that, unless the message was finished out of turn.
    pub(super) fn resume_delivery(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        if self.slices.was_full && self.status.is_member() {
            self.follow_up(now);
        } else if self.slices.was_full {
            self.deliver_through(Seq(0), effects);
            self.deliver_learned(now, effects);
        }
    }

    /// Delivers without a pause. Afterwards the state is that of the last delivered entry.
    pub(super) fn deliver_at_once(&mut self, through: Seq, effects: &mut Vec<Effect>) {
        let slice = std::mem::replace(&mut self.config.slice, u64::MAX);
        self.deliver_through(through, effects);
        self.config.slice = slice;
        self.slices.steps_before = self.slices.steps;
    }

    /// Lets the service do its background work, and begins the next slice.
    pub(super) fn end_slice(&mut self, now: Instant) {
        self.slices.was_full = self.slice_is_full();
        self.slices.steps += self.service.end_turn(now, self.log.delivered_through());
        self.slices.steps_before = self.slices.steps;
    }
}
