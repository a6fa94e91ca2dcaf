//! The calls that wait for an answer: first to be multicast, then to be delivered; none past its deadline.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use super::overload::Drain;
use super::unsent::{Packed, Unsent};
use crate::event::{CallId, Effect, Reason, Refusal, Unavailable};
use crate::operation::work::Work;
use crate::operation::{Action, Command, Executed, Operation};
use crate::replica::Replica;
use crate::replica::status::Status;
use crate::types::{Instant, Level, LocalSeq, in_words};

/// Whether an operation may take more than a message and much memory: others are not refused because of those that do.
fn may_be_long(operation: &Operation) -> bool {
    let Command::Work(work) = &operation.command else { return false };
    work.batches().next().is_some() || matches!(**work, Work::SetSchedule { .. })
}

/// The fields of `Event::Call`.
pub(crate) struct Call {
    pub(crate) id: CallId,
    pub(crate) operation: Operation,
    pub(crate) deadline: Instant,
    pub(crate) wait_until: Option<Instant>,
}

impl Replica {
    /// Accepts a call: it stays open until its answer or its deadline.
    pub(in crate::replica) fn open_call(&mut self, now: Instant, call: Call) {
        let Call { id, mut operation, deadline, wait_until } = call;
        self.queues.mark(&mut operation);
        if let Some(until) = wait_until {
            self.may_wait(id, &operation, until);
        }
        if operation.level() > self.queues.level().max(Level::WORK) {
            self.raise_level();
        }
        self.calls.begin(now, id, push_bytes(&operation), deadline);
        self.send_or_hold(now, id, operation);
    }

    /// Makes a call fit to be sent, or says why it is refused at once.
    pub(in crate::replica) fn admit(
        &mut self,
        now: Instant,
        mut call: Call,
    ) -> Result<Call, Refusal> {
        self.strip_unknown_riders(&mut call);
        if let Some(refusal) = self.refusal_of(now, &call) {
            return Err(refusal);
        }
        self.stamp(now, &mut call.operation)?;
        Ok(call)
    }

    /// Until all replicas know riders, a receive goes without them, so that workers go on during an upgrade. Its answer shows
    /// that the acks are still to do, and comes at once: their leases run meanwhile.
    pub(in crate::replica) fn strip_unknown_riders(&self, call: &mut Call) {
        if self.awaits_upgrade(&call.operation).is_some()
            && let Command::Work(work) = &mut call.operation.command
            && let Work::Receive { riders, .. } = Arc::make_mut(work)
            && !std::mem::take(riders).acks.is_empty()
        {
            call.wait_until = None;
        }
    }

    fn refusal_of(&mut self, now: Instant, call: &Call) -> Option<Refusal> {
        let operation = &call.operation;
        let adds_items = may_be_long(operation)
            || matches!(operation.command, Command::Action(Action::Push { .. }));
        let acks =
            || matches!(&operation.command, Command::Work(work) if !work.leases().is_empty());
        Some(if self.lacks_room() == Some(Reason::StorageFull) {
            Refusal::StorageFull
        } else if let Some((reason, detail)) = self.cannot_answer(now) {
            Refusal::Unavailable { reason, sent: false, detail }
        } else if let Some((reason, detail)) = self.awaits_upgrade(operation) {
            Refusal::Unavailable { reason, sent: false, detail }
        } else if adds_items && let Some(refusal) = self.refusal_for_disks(now, acks()) {
            refusal
        } else if call.deadline <= now {
            let waiting_for = "nothing: the deadline had passed when the call arrived".to_owned();
            Refusal::DeadlineExceeded { sent: false, waited: Duration::ZERO, waiting_for }
        } else if may_be_long(operation) && self.calls.unsent.bytes() >= self.config.unsent_bytes {
            self.counters.calls_refused_overloaded += 1;
            Refusal::Backlogged { limit: self.config.unsent_bytes }
        } else if let Some(limit) = self.exceeded_room(operation) {
            self.counters.calls_refused_overloaded += 1;
            Refusal::Backlogged { limit }
        } else if self.calls.waiting() + self.calls.unsent.uploads() >= self.config.max_waiting {
            self.counters.calls_refused_overloaded += 1;
            Refusal::Overloaded { limit: self.config.max_waiting }
        } else {
            return None;
        })
    }

    /// The disk's room for pushes in progress, if this one would exceed it. One push alone always fits.
    fn exceeded_room(&self, operation: &Operation) -> Option<usize> {
        let (more, open) = (push_bytes(operation)?, self.calls.push_bytes);
        Some(self.room_for_pushes()).filter(|room| open > 0 && open + more > *room)
    }

    /// Refuses the calls whose deadline has come. One that was not multicast never will be.
    pub(in crate::replica) fn refuse_overdue_calls(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.calls.first_deadline().is_none_or(|deadline| now < deadline) {
            return;
        }
        let (unsent_for, sent_for) = (self.describe_unsent(now), self.describe_undelivered(now));
        let minority = self.lacks_majority(now);
        for overdue in self.calls.take_overdue(now) {
            self.parked.remove(overdue.call);
            let waiting_for = if overdue.sent { sent_for.clone() } else { unsent_for.clone() };
            let waited = now.since(overdue.since);
            let refusal = match minority.clone() {
                Some((reason, detail)) => {
                    Refusal::Unavailable { reason, sent: overdue.sent, detail }
                }
                None => Refusal::DeadlineExceeded { sent: overdue.sent, waited, waiting_for },
            };
            effects.push(Effect::Answer { call: overdue.call, result: Err(refusal), sent: None });
            self.counters.calls_overdue += 1;
        }
    }

    /// Refuses the calls that were not multicast, where this replica cannot answer: nothing of them is lost by that. What
    /// was multicast may be delivered still, and waits for its deadline.
    pub(in crate::replica) fn refuse_unsent_calls(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.calls.waiting() == 0 && self.parked.len() == 0 {
            return;
        }
        let Some((reason, detail)) = self.cannot_answer(now).filter(|_| !self.leaving) else {
            return;
        };
        self.refuse_parked((reason.clone(), detail.clone()), effects);
        for call in self.calls.take_waiting() {
            let sent = self.parked.has_acked(call);
            self.parked.remove(call);
            let (reason, detail) = (reason.clone(), detail.clone());
            let refusal = Refusal::Unavailable { reason, sent, detail };
            effects.push(Effect::Answer { call, result: Err(refusal), sent: None });
        }
    }

    /// A removed replica is never a member again. So what it has multicast, and has not learnt to be delivered soon after its last
    /// view, would only wait for its deadline.
    pub(in crate::replica) fn refuse_calls_if_removed(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.calls.open() == 0
            || !matches!(self.status, Status::Outside(_))
            || now.since(self.status_since) < self.config.heartbeat_interval * 2
        {
            return;
        }
        let Some(detail) = self.describe_removal() else { return };
        for Overdue { call, sent, .. } in self.calls.take_overdue(Instant(u64::MAX)) {
            let sent = sent || self.parked.has_acked(call);
            self.parked.remove(call);
            let refusal =
                Refusal::Unavailable { reason: Unavailable::Removed, sent, detail: detail.clone() };
            effects.push(Effect::Answer { call, result: Err(refusal), sent: None });
        }
    }

    /// What a call that was not multicast waits for.
    fn describe_unsent(&self, now: Instant) -> String {
        format!(
            "its turn to be sent, after {} messages of this replica that have no number yet; they wait for {}",
            self.unnumbered(),
            self.describe_turn(now)
        )
    }

    /// What a call that was multicast waits for.
    fn describe_undelivered(&self, now: Instant) -> String {
        let committed = self.marks().committed;
        if self.unnumbered() > 0 {
            self.describe_turn(now)
        } else if self.log.ordered_through() < self.highest_seq() {
            format!("entry {}, which this replica lacks", self.log.ordered_through().next().0)
        } else {
            format!(
                "acks of entry {} by {} replicas",
                committed.next().0,
                self.quorum().voters.majority()
            )
        }
    }

    fn describe_turn(&self, now: Instant) -> String {
        let seq = self.highest_seq().next();
        match self.status.view() {
            None => "the next view".to_owned(),
            Some(view) => {
                let sequencer = view.sequencer_of(seq);
                let heard = match self.peers.unheard_for(sequencer, now) {
                    Some(unheard) => format!("last heard {} ms ago", unheard.as_millis()),
                    None => "this replica itself".to_owned(),
                };
                format!("{} to give out number {} ({heard})", in_words(&[sequencer]), seq.0)
            }
        }
    }
}

/// The length of a push. None for other operations.
fn push_bytes(operation: &Operation) -> Option<usize> {
    may_be_long(operation).then(|| operation.known_len().unwrap_or(0))
}

/// A call that is not answered yet.
#[derive(Debug)]
struct Open {
    push_bytes: Option<usize>,
    since: Instant,
    deadline: Instant,
    /// When its operation was multicast, the last one if there were several.
    sent: Option<Instant>,
}

/// A call that waits no longer, without an answer.
struct Overdue {
    pub(super) call: CallId,
    pub(super) since: Instant,
    /// Whether its operation was multicast.
    pub(super) sent: bool,
}

/// All calls that are not answered yet.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    pub(crate) unsent: Unsent,
    pub(super) drain: Drain,
    /// The calls of this replica's messages that are not delivered yet, in the order of the messages: one for each operation
    /// that is a call's. A call may be refused already; its operation is executed all the same.
    sent: VecDeque<(LocalSeq, Vec<Option<CallId>>)>,
    open: BTreeMap<CallId, Open>,
    deadlines: BTreeSet<(Instant, CallId)>,
    /// The length of all open pushes.
    push_bytes: usize,
}

impl Calls {
    fn begin(&mut self, now: Instant, call: CallId, push_bytes: Option<usize>, deadline: Instant) {
        self.push_bytes += push_bytes.unwrap_or(0);
        self.deadlines.insert((deadline, call));
        let known = self.open.insert(call, Open { push_bytes, since: now, deadline, sent: None });
        assert!(known.is_none(), "a call has its own id");
    }

    /// How many callers' operations wait to be multicast.
    pub(crate) fn waiting(&self) -> usize {
        self.unsent.len()
    }

    /// A call's deadline, if it is a push that was never multicast.
    pub(super) fn deadline_of_unsent_push(&self, call: CallId) -> Option<Instant> {
        self.open
            .get(&call)
            .filter(|open| open.push_bytes.is_some() && open.sent.is_none())
            .map(|open| open.deadline)
    }

    /// Whether a call is not answered yet.
    pub(super) fn is_open(&self, call: CallId) -> bool {
        self.open.contains_key(&call)
    }

    /// When the leases and delays in an answer began at the earliest: when its operation was multicast. None if it has none.
    pub(crate) fn start_of_leases(&self, call: CallId, answer: &Executed) -> Option<Instant> {
        if answer.tells_times() { self.open.get(&call)?.sent } else { None }
    }

    /// How many calls are not answered yet.
    pub(crate) fn open(&self) -> usize {
        self.open.len()
    }

    /// Makes message `local`, of at most `limit` bytes, from operations that wait.
    pub(crate) fn pack(
        &mut self,
        now: Instant,
        local: LocalSeq,
        limit: usize,
        level: Level,
        only_short: bool,
    ) -> Vec<u8> {
        let Packed { mut payload, calls, .. } = self.unsent.pack(limit, level, only_short);
        // The log counts its memory by lengths.
        payload.shrink_to_fit();
        self.drain.note_sent(payload.len());
        for call in calls.iter().flatten() {
            self.open.get_mut(call).expect("a waiting call is open").sent = Some(now);
        }
        assert!(!calls.is_empty(), "every operation fits into a message");
        self.sent.push_back((local, calls));
        payload
    }

    /// The calls of an own message that is delivered, in the order of its operations: the next one's, where nobody
    /// lies.
    pub(crate) fn delivered(&mut self, local: LocalSeq) -> Vec<Option<CallId>> {
        while self.sent.front().is_some_and(|(first, _)| *first < local) {
            self.sent.pop_front();
        }
        match self.sent.front() {
            Some((first, _)) if *first == local => {
                self.sent.pop_front().map(|(_, calls)| calls).unwrap_or_default()
            }
            _ => Vec::new(),
        }
    }

    /// The calls of own messages through `local`, which were delivered elsewhere; they are forgotten.
    pub(crate) fn forget_through(&mut self, local: LocalSeq) -> Vec<CallId> {
        let mut calls = Vec::new();
        while self.sent.front().is_some_and(|(first, _)| *first <= local) {
            calls.extend(self.sent.pop_front().into_iter().flat_map(|(_, of_message)| of_message));
        }
        calls.into_iter().flatten().collect()
    }

    /// How many own messages are not delivered yet.
    pub(crate) fn sent_messages(&self) -> usize {
        self.sent.len()
    }

    /// The calls of an own message that is not delivered yet.
    pub(crate) fn of_message(&self, local: LocalSeq) -> Vec<CallId> {
        let sent = self.sent.iter().find(|(sent, _)| *sent == local);
        sent.into_iter().flat_map(|(_, calls)| calls.iter().flatten().copied()).collect()
    }

    /// Ends a call; false where it was refused before. An operation that was not multicast never will be.
    pub(crate) fn end(&mut self, call: CallId) -> bool {
        self.remove(call).is_some()
    }

    fn remove(&mut self, call: CallId) -> Option<Open> {
        self.unsent.forget(call);
        let open = self.open.remove(&call)?;
        self.deadlines.remove(&(open.deadline, call));
        self.push_bytes -= open.push_bytes.unwrap_or(0);
        Some(open)
    }

    /// The next deadline of a call.
    pub(crate) fn first_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    fn take_overdue(&mut self, now: Instant) -> Vec<Overdue> {
        let mut overdue = Vec::new();
        while let Some(&(deadline, call)) = self.deadlines.first()
            && deadline <= now
        {
            let open = self.remove(call).expect("a call with a deadline is open");
            overdue.push(Overdue { call, since: open.since, sent: open.sent.is_some() });
        }
        overdue
    }

    /// Ends all calls that wait to be multicast.
    fn take_waiting(&mut self) -> Vec<CallId> {
        self.unsent.calls().into_iter().filter(|call| self.end(*call)).collect()
    }
}
