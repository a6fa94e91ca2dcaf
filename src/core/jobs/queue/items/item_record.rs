//! An item that was handed out, or has options, and where it stands until it is done, removed or deleted.

use std::sync::Arc;
use std::time::Duration;

use super::details::Details;
use super::error::{Error, Streak};
use super::ready_list::{Place, Rank, begun_place};
use super::scopes::Key;
use super::value::Value;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::Name;
use crate::model::operation::work::filter::Cause;
use crate::model::operation::work::{
    Children, Failure, Flow, Item, Life, Link, Mailbox, Past, Saved, Source, State,
};

/// An item that was handed out, or has options.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) struct ItemRecord {
    pub(in crate::core::jobs::queue) value: Value,
    /// Its last hand-out; 0 before the first.
    pub(in crate::core::jobs::queue) lease: u64,
    /// How long that lease was, in seconds.
    pub(in crate::core::jobs::queue) seconds: u32,
    /// How many hand-outs count.
    pub(in crate::core::jobs::queue) attempts: u32,
    /// Its place in the line, or the last one that it had.
    pub(in crate::core::jobs::queue) place: Place,
    pub(in crate::core::jobs::queue) state: ItemState,
    pub(in crate::core::jobs::queue) error: Error,
    /// None if it has no options, no name of a worker, no past and no flow.
    pub(in crate::core::jobs::queue) details: Option<Box<Details>>,
}

/// Where a record's item stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum ItemState {
    /// In the line. If its lease ended by itself, its worker can still ack or renew it.
    Ready { claimed: bool },
    /// With a worker, until the clock shows `until`. Renewals keep `since`, the [`short`] time of the hand-out. That is
    /// for the metrics alone: it is in no snapshot or digest, so replicas can differ in it.
    ///
    /// It `is_outdated` if a later version was pushed meanwhile. This attempt is then its last.
    Leased { until: u64, since: u32, is_outdated: bool },
    /// It joins the line when the clock shows this, or at its [`calendar_time`].
    Delayed { until: u64 },
    /// It joins the line when the calendar shows this.
    NotDue { due: u64 },
    /// It joins the line once enough of its children have ended, its wait for a signal is over, and no job blocks it.
    Waiting,
    /// It stays until it is retried or removed. `since` is the tick at which it died, or 0 if its queue then kept dead items
    /// for ever. If it `waits`, each tick tries to store its handler, or else to move it to the dead queue.
    ///
    /// It has a `stop` if it was cancelled, and can still run. `since` is then always its tick.
    Dead { since: u64, waits: bool, stop: Option<Stop> },
}

/// What follows when a cancelled job has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Stop {
    /// It stays dead.
    Plain = 1,
    /// It is removed, because a later version was pushed.
    Outdated = 2,
}

impl Stop {
    /// The state of its job in snapshots and digests, from 14 to 17.
    pub(in crate::core::jobs::queue) fn kind(self, waits: bool) -> u8 {
        12 + 2 * self as u8 + u8::from(waits)
    }

    pub(in crate::core::jobs::queue) fn of(number: u64) -> Option<Self> {
        [Self::Plain, Self::Outdated].into_iter().find(|it| *it as u64 == number)
    }
}

impl ItemState {
    pub(in crate::core::jobs::queue) fn for_callers(self, life: &Life) -> State {
        match self {
            Self::Dead { .. } if life.retry.is_some() => State::Delayed,
            Self::Ready { .. } => State::Ready,
            Self::Leased { .. } => State::Leased,
            Self::Delayed { .. } | Self::NotDue { .. } | Self::Waiting => State::Delayed,
            Self::Dead { .. } => State::Dead,
        }
    }
}

impl ItemRecord {
    /// Of an item that was never handed out.
    pub(in crate::core::jobs::queue) fn unleased(
        value: Value,
        place: Place,
        state: ItemState,
        details: Option<Box<Details>>,
    ) -> Self {
        Self { value, lease: 0, seconds: 0, attempts: 0, place, state, error: Error::None, details }
    }

    /// What it counts for towards the limits.
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        let record = if self.has_options() { Size::default() } else { Self::overhead(&self.value) };
        self.pushed_size() + record + self.changing_size()
    }

    /// What it counts for towards `max_bytes` if it is dead, or waits for a handler; otherwise 0.
    pub(super) fn dead_payload(&self) -> u64 {
        if self.is_dead() || self.behind_handler().is_some() { self.size().payload } else { 0 }
    }

    /// What it counted for when it was pushed, or moved here.
    pub(in crate::core::jobs::queue) fn pushed_size(&self) -> Size {
        let Some(details) = &self.details else { return self.value.size() };
        self.value.size()
            + details.options_size()
            + self.past().map(Size::of_move).unwrap_or_default()
            + self.parent().map(Size::of_link).unwrap_or_default()
            + self.failure().map(Size::of_failure).unwrap_or_default()
    }

    /// The part of its size that can change: its notes, what a lease adds, and what it has saved.
    pub(in crate::core::jobs::queue) fn changing_size(&self) -> Size {
        let (error, worker) = (self.error.told_text(), self.worker().map(|name| &**name));
        let size = match self.state {
            ItemState::Leased { .. } => {
                Size::of_lease(error, worker, [self.group(), self.key()])
                    + self.past().map(Size::of_leased_past).unwrap_or_default()
            }
            _ if self.first_time() > 0 => Size::of_notes_with_time(error, worker),
            _ => Size::of_notes(error, worker),
        };
        match (self.flow(), self.state) {
            (None, _) => size,
            (Some(flow), ItemState::Leased { .. }) => {
                size + self.saved_size() + Size::of_leased_flow(flow)
            }
            (Some(_), _) => size + self.saved_size(),
        }
    }

    pub(in crate::core::jobs::queue) fn saved_size(&self) -> Size {
        self.saved().map_or_else(|| self.prepaid_size(), Size::of_saved)
    }

    /// What a child or a handler has paid ahead.
    pub(in crate::core::jobs::queue) fn prepaid_size(&self) -> Size {
        if self.flow().is_some_and(|it| it.is_prepaid) { Size::PREPAID } else { Size::default() }
    }

    /// Whether it has notes, which can be dropped for lack of memory: an error's text, a worker's name or a first time.
    pub(in crate::core::jobs::queue) fn has_notes(&self) -> bool {
        let has_texts = self.error.told_text().is_some() || self.worker().is_some();
        (has_texts || self.first_time() > 0) && !matches!(self.state, ItemState::Leased { .. })
    }

    pub(in crate::core::jobs::queue) fn has_options(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.has_options)
    }

    pub(in crate::core::jobs::queue) fn group(&self) -> Option<&Arc<str>> {
        self.details.as_ref()?.group.as_ref()
    }

    pub(in crate::core::jobs::queue) fn key(&self) -> Option<&Arc<str>> {
        self.details.as_ref()?.key.as_ref()
    }

    pub(in crate::core::jobs::queue) fn scoped_key(&self) -> Option<Key> {
        self.details.as_ref()?.scoped_key()
    }

    /// Whether it has the option `replace`.
    pub(in crate::core::jobs::queue) fn replaces(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.replaces)
    }

    /// When its own `max_age` removes it, in milliseconds since 1970.
    pub(in crate::core::jobs::queue) fn removal(&self) -> Option<u64> {
        self.details.as_ref().filter(|details| details.has_max_age)?;
        let Value::Content(content) = &self.value else { return None };
        content.numeric_options().removal(content.push_time())
    }

    pub(in crate::core::jobs::queue) fn rank(&self) -> Rank {
        self.details.as_ref().map_or(0, |details| details.rank)
    }

    /// Whether its time to live ended while it was leased.
    pub(in crate::core::jobs::queue) fn has_expired(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.has_expired)
    }

    pub(in crate::core::jobs::queue) fn is_superseded(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.is_superseded)
    }

    pub(in crate::core::jobs::queue) fn set_superseded(&mut self, is_superseded: bool) {
        self.details.iter_mut().for_each(|details| details.is_superseded = is_superseded);
    }

    /// The name of the worker that got it last.
    pub(in crate::core::jobs::queue) fn worker(&self) -> Option<&Arc<str>> {
        self.details.as_ref()?.worker.as_ref()
    }

    pub(in crate::core::jobs::queue) fn set_worker(&mut self, worker: Option<Arc<str>>) {
        if worker.is_some() || self.details.is_some() {
            self.change_details(|details| details.worker = worker);
        }
    }

    pub(in crate::core::jobs::queue) fn past(&self) -> Option<&Past> {
        self.details.as_ref()?.past.as_deref()
    }

    pub(in crate::core::jobs::queue) fn flow(&self) -> Option<&Flow> {
        self.details.as_ref()?.flow.as_deref()
    }

    /// The caller must not leave it empty.
    pub(in crate::core::jobs::queue) fn flow_mut(&mut self) -> &mut Flow {
        self.details.get_or_insert_default().flow.get_or_insert_default()
    }

    /// Completes a record from its bytes. Those have no expiry, because that follows from the content and the flow.
    pub(in crate::core::jobs::queue) fn restore_flow(&mut self, flow: Flow) {
        let details = self.details.get_or_insert_default();
        let first_push = flow.life.as_ref().and_then(|it| it.first_push);
        if let Some((first_push, _)) = first_push.zip(details.expires) {
            let content = self.value.content();
            details.expires =
                content.numeric_options().expiry_after(first_push, content.push_time());
        }
        details.flow = Some(Box::new(flow));
    }

    pub(in crate::core::jobs::queue) fn parent(&self) -> Option<Link> {
        self.flow()?.parent
    }

    pub(in crate::core::jobs::queue) fn saved(&self) -> Option<&Saved> {
        self.flow()?.saved.as_deref()
    }

    pub(in crate::core::jobs::queue) fn mailbox(&self) -> Option<&Mailbox> {
        self.saved()?.mailbox.as_deref()
    }

    /// The death that it handles.
    pub(in crate::core::jobs::queue) fn failure(&self) -> Option<&Failure> {
        self.flow()?.failure.as_deref()
    }

    pub(in crate::core::jobs::queue) fn owes_handler(&self) -> bool {
        self.flow().is_some_and(|flow| flow.owes_handler)
    }

    /// It no longer owes a handler.
    pub(in crate::core::jobs::queue) fn clear_debt(&mut self) {
        if self.owes_handler() {
            self.change_flow(|flow| flow.owes_handler = false);
        }
    }

    #[inline]
    pub(in crate::core::jobs::queue) fn life(&self) -> &Life {
        self.flow().and_then(|flow| flow.life.as_deref()).unwrap_or(&Life::NONE)
    }

    pub(in crate::core::jobs::queue) fn change_life(&mut self, change: impl FnOnce(&mut Life)) {
        let mut life = *self.life();
        change(&mut life);
        if life != *self.life() {
            self.change_flow(|flow| flow.life = (life != Life::NONE).then(|| Box::new(life)));
        }
    }

    fn change_flow(&mut self, change: impl FnOnce(&mut Flow)) {
        self.change_details(|details| {
            change(details.flow.get_or_insert_default());
            details.flow.take_if(|flow| **flow == Flow::default());
        });
    }

    /// Unlike [`Self::state`], this also holds while its retry waits.
    pub(in crate::core::jobs::queue) fn is_dead(&self) -> bool {
        matches!(self.state, ItemState::Dead { .. })
    }

    /// The place that it takes when it is stored with this id, and is ready.
    pub(super) fn first_place(&self, id: u64) -> Place {
        let goes_on = self.flow().is_some_and(|it| it.is_prepaid || it.failure.is_some());
        if goes_on && self.group().is_none() { begun_place(id) } else { (id, 0) }
    }

    /// None unless it is a parent.
    pub(in crate::core::jobs::queue) fn children(&self) -> Option<Children> {
        self.saved()?.children
    }

    /// Whether its next attempt continues an earlier one.
    pub(in crate::core::jobs::queue) fn resumes(&self) -> bool {
        self.saved().is_some_and(|it| it.checkpoint.is_some() || it.children.is_some())
    }

    pub(in crate::core::jobs::queue) fn has_live_children(&self) -> bool {
        self.children().is_some_and(|children| children.live > 0)
    }

    /// Whether it is a child or a parent, or waits for a signal. Those never go to another queue.
    pub(in crate::core::jobs::queue) fn is_tied(&self) -> bool {
        self.parent().is_some() || self.children().is_some() || self.must_wait()
    }

    pub(in crate::core::jobs::queue) fn must_wait(&self) -> bool {
        self.saved().is_some_and(Saved::must_wait)
    }

    /// Where it died, if it is a dead letter.
    pub(in crate::core::jobs::queue) fn source(&self) -> Option<&Source> {
        self.past()?.source.as_ref()
    }

    /// Why it died, if it is dead or a dead letter. A worker's error never counts as a cancellation, whatever it says.
    pub(in crate::core::jobs::queue) fn cause(&self) -> Option<Cause> {
        self.death().filter(|_| self.life().retry.is_none())
    }

    /// The same, also while its retry waits.
    pub(in crate::core::jobs::queue) fn death(&self) -> Option<Cause> {
        match self.error {
            Error::Outdated(_) => Some(Cause::Cancelled),
            _ if !self.is_dead() => self.source().map(|_| Cause::Failed),
            Error::Cancelled | Error::CancelledAfter(_) => Some(Cause::Cancelled),
            Error::Expired | Error::ExpiredAfterLease | Error::ExpiredAfter(_) => {
                Some(Cause::Expired)
            }
            _ => Some(Cause::Failed),
        }
    }

    pub(in crate::core::jobs::queue) fn is_dead_of_failure(&self) -> bool {
        self.state() == State::Dead && self.cause() == Some(Cause::Failed)
    }

    pub(in crate::core::jobs::queue) fn set_past(&mut self, past: Past) {
        self.change_details(|it| it.past = (past != Past::default()).then(|| Box::new(past)));
    }

    fn first_time(&self) -> u64 {
        self.past().map_or(0, |past| past.first_time)
    }

    /// 0 forgets it.
    pub(in crate::core::jobs::queue) fn set_first_time(&mut self, first_time: u64) {
        if first_time != self.first_time() {
            self.set_past(Past { first_time, ..self.past().cloned().unwrap_or_default() });
        }
    }

    /// It is about to be handed out at this time, or 0 if that is not known. A time stays only while its attempt counts.
    pub(in crate::core::jobs::queue) fn note_hand_out(&mut self, time: u64) {
        let was_tried = self.attempts > 0 || self.past().is_some_and(|it| it.source.is_some());
        if !was_tried || self.first_time() == 0 {
            self.set_first_time(time);
        }
    }

    fn change_details(&mut self, change: impl FnOnce(&mut Details)) {
        change(self.details.get_or_insert_default());
        self.details.take_if(|it| {
            !it.has_options && it.worker.is_none() && it.past.is_none() && it.flow.is_none()
        });
    }

    /// What a record adds to the size of this value.
    pub(in crate::core::jobs::queue) fn overhead(value: &Value) -> Size {
        Size::of_record(matches!(value, Value::Integer(_)))
    }

    /// Whether a worker that has this lease may still finish.
    pub(in crate::core::jobs::queue) fn is_claimed_by(&self, lease: u64) -> bool {
        self.lease == lease
            && matches!(self.state, ItemState::Leased { .. } | ItemState::Ready { claimed: true })
    }

    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        let Self { value, lease, seconds, attempts, place, state, error, details } = self;
        value.add_to(digest);
        let (kind, until) = match state {
            ItemState::Ready { claimed } => (u64::from(*claimed), 0),
            ItemState::Leased { until, is_outdated: true, .. } => (13, *until),
            ItemState::Leased { until, .. } => (2, *until),
            ItemState::Delayed { until } => (3, *until),
            ItemState::Dead { since, waits, stop: Some(stop) } => {
                (stop.kind(*waits).into(), *since)
            }
            ItemState::Dead { since, waits, .. } => (if *waits { 6 } else { 4 }, *since),
            ItemState::NotDue { due } => (5, *due),
            ItemState::Waiting => (8, 0),
        };
        let words = [*lease, (*seconds).into(), (*attempts).into(), place.0, place.1, kind, until];
        words.into_iter().for_each(|word| digest.add(word));
        match error {
            Error::None => digest.add(0),
            Error::LeaseEnded(Streak::One) => digest.add(1),
            Error::Told(error) => digest.add_bytes(error.as_bytes()),
            Error::NotKept => digest.add(2),
            Error::Expired => digest.add(3),
            Error::ExpiredAfterLease => digest.add(4),
            Error::Cancelled => digest.add(6),
            Error::LeaseEnded(Streak::Several) => digest.add(7),
            Error::LeaseEnded(Streak::Zero) => digest.add(8),
            Error::BehindFlow => digest.add(9),
            Error::BehindKey => digest.add(12),
            Error::BehindStop => digest.add(13),
            Error::KeyHeld(id) => [18, *id].into_iter().for_each(|word| digest.add(word)),
            Error::BehindHandler(id) => [10, *id].into_iter().for_each(|word| digest.add(word)),
            Error::Outdated(error) => {
                digest.add(11);
                digest.add_bytes(error.as_bytes());
            }
            Error::CancelledAfter(error) => {
                digest.add(14);
                digest.add_bytes(error.as_bytes());
            }
            Error::ExpiredAfter(error) => {
                digest.add(5);
                digest.add_bytes(error.as_bytes());
            }
        }
        if let Some(details) = details {
            details.add_to(digest);
        }
    }

    /// Its item as callers see it.
    pub(in crate::core::jobs::queue) fn item(&self, queue: Name, id: u64, clock: u64) -> Item {
        let delay_end = match self.state {
            ItemState::Delayed { until } => calendar_time(until),
            _ => None,
        };
        let until = match self.state {
            _ if delay_end.is_some() => 0,
            ItemState::Leased { until, .. } | ItemState::Delayed { until } => until,
            ItemState::Ready { .. }
            | ItemState::NotDue { .. }
            | ItemState::Waiting
            | ItemState::Dead { .. } => 0,
        };
        let mut flow = self.details.as_ref().and_then(|details| details.flow.clone());
        flow.iter_mut().flat_map(|it| &mut it.saved).for_each(|saved| saved.drop_untrusted());
        Item {
            queue,
            id,
            lease: self.lease,
            content: self.value.content(),
            attempts: self.attempts,
            last_error: self.error.text(),
            suspect: self.error.is_suspect(),
            max_attempts: None,
            state: self.state(),
            time_left: Duration::from_secs(until.saturating_sub(clock + 1).min(u32::MAX.into())),
            delay_end,
            expires: self.details.as_ref().and_then(|details| details.expires),
            worker: self.worker().cloned(),
            past: self.details.as_ref().and_then(|details| details.past.clone()),
            flow,
            waits_for: 0,
            is_outdated: self.is_superseded(),
            dead_checkpoint: None,
            dead_archive: 0,
        }
    }

    pub(in crate::core::jobs::queue) fn state(&self) -> State {
        self.state.for_callers(self.life())
    }
}

/// When something ends that lasts for so many seconds from now on: the next tick may follow at once, so one more.
pub(in crate::core::jobs::queue) fn end_of(clock: u64, seconds: u32) -> u64 {
    clock + u64::from(seconds) + 1
}

/// A delay that the calendar ends has its time plus this, in place of a tick. No clock gets this far, so both kinds share
/// one state and one index.
pub(in crate::core::jobs::queue) const BY_CALENDAR: u64 = 1 << 40;

/// When the calendar ends a delay with this `until`, in milliseconds since 1970. None if a tick does.
pub(in crate::core::jobs::queue) fn calendar_time(until: u64) -> Option<u64> {
    until.checked_sub(BY_CALENDAR)
}

/// The low bits of the clock. They fit into a record's padding, and are enough for differences of 136 years.
pub(in crate::core::jobs::queue) fn short(clock: u64) -> u32 {
    u32::try_from(clock & u64::from(u32::MAX)).unwrap_or_default()
}
