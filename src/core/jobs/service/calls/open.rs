//! The calls that wait for an answer: first to be multicast, then to be delivered. None waits past its deadline.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::admit::{Call, push_bytes};
use super::overload::Drain;
use super::unsent::{Packed, Unsent};
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{CallId, Effect, Refusal, Unavailable};
use crate::model::operation::Executed;
use crate::model::types::{Instant, Level, LocalSeq};

impl Service {
    /// Accepts a call: it stays open until its answer or its deadline.
    pub(in crate::core::jobs::service) fn open_call(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        call: Call,
        effects: &mut Vec<Effect>,
    ) {
        let Call { id, mut operation, deadline, wait_until } = call;
        self.state.queues.mark(&mut operation);
        if let Some(until) = wait_until {
            self.may_wait(id, &operation, until);
        }
        if operation.level() > self.state.level().max(Level::PREVIOUS) {
            self.raise_for_all(cluster);
        }
        self.calls.begin(now, id, push_bytes(&operation), deadline);
        if self.park_untried(now, id, &operation) {
            return effects.push(Effect::Waits { call: id });
        }
        let awaited = self.queues_that_await(&operation);
        self.send_or_hold(cluster, now, id, operation);
        awaited.iter().for_each(|name| self.wake_ahead(cluster, now, name));
    }

    /// Answers a call, unless its caller has given up.
    pub(in crate::core::jobs::service) fn answer(
        &mut self,
        call: CallId,
        mut executed: Executed,
        effects: &mut Vec<Effect>,
    ) {
        let sent = self.calls.start_of_leases(call, &executed);
        if !self.calls.end(call) {
            return self.give_back_unheard(&executed);
        }
        // The API then need not ask for the bodies that are in memory.
        if !self.answers_wait {
            self.state.queues.bodies().complete(&mut executed);
        }
        effects.push(Effect::Answer { call, result: Ok(executed), sent });
    }

    /// Refuses the calls of this replica's messages through `local`. A copy includes their effects, but not their answers.
    pub(in crate::core::jobs::service) fn refuse_copied_calls(
        &mut self,
        local: LocalSeq,
        effects: &mut Vec<Effect>,
    ) {
        for call in self.calls.forget_through(local) {
            self.parked.remove(call);
            if self.calls.end(call) {
                let detail = "its operation was executed while this replica was away".to_owned();
                let refusal =
                    Refusal::Unavailable { reason: Unavailable::NoView, sent: true, detail };
                effects.push(Effect::Answer { call, result: Err(refusal), sent: None });
            }
        }
    }

    /// Refuses the calls whose deadline has come. One that was not multicast never will be.
    pub(in crate::core::jobs::service) fn refuse_overdue_calls(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.calls.first_deadline().is_none_or(|deadline| now < deadline) {
            return;
        }
        let (unsent_for, sent_for) =
            (cluster.describe_unsent(now), cluster.describe_undelivered(now));
        let minority = cluster.lacks_majority(now);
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
            self.refused.overdue += 1;
        }
    }

    /// If this replica cannot answer, refuses the calls that were not multicast, which loses nothing. A call that was
    /// multicast may still be delivered, and waits for its deadline.
    pub(in crate::core::jobs::service) fn refuse_unsent_calls(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.calls.waiting() == 0 && self.parked.len() == 0 {
            return;
        }
        let Some((reason, detail)) = cluster.cannot_answer(now).filter(|_| !cluster.is_leaving())
        else {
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

    /// A removed replica is never a member again. Soon after its last view it learns of no more deliveries, so its open
    /// calls would only wait for their deadlines. So would those of a replica that was outvoted.
    pub(in crate::core::jobs::service) fn refuse_hopeless_calls(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.calls.open() == 0 {
            return;
        }
        let removed = cluster.removed_for_good(now).map(|why| (Unavailable::Removed, why));
        let outvoted = || self.is_outvoted().then(|| cluster.cannot_answer(now)).flatten();
        let Some((reason, detail)) = removed.or_else(outvoted) else { return };
        for Overdue { call, sent, .. } in self.calls.take_overdue(Instant(u64::MAX)) {
            let sent = sent || self.parked.has_acked(call);
            self.parked.remove(call);
            let refusal =
                Refusal::Unavailable { reason: reason.clone(), sent, detail: detail.clone() };
            effects.push(Effect::Answer { call, result: Err(refusal), sent: None });
        }
    }
}

/// A call that is not answered yet.
#[derive(Debug)]
struct Open {
    push_bytes: Option<usize>,
    since: Instant,
    deadline: Instant,
    /// When its operation was last multicast.
    sent: Option<Instant>,
}

/// A call that has ended without an answer.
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
    /// This replica's undelivered messages in order, with the call of each operation that has one. A call may already be
    /// refused; its operation is executed anyway.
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

    /// The length of all open pushes, in bytes.
    pub(super) fn push_bytes(&self) -> usize {
        self.push_bytes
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
        only_short: bool,
    ) -> Vec<u8> {
        let Packed { mut payload, calls, .. } = self.unsent.pack(limit, only_short);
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

    /// The calls of a delivered message of this replica, in the order of its operations. It is the oldest undelivered
    /// message, unless a member lies.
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

    /// Removes and returns the calls of this replica's messages through `local`, which were delivered elsewhere.
    pub(crate) fn forget_through(&mut self, local: LocalSeq) -> Vec<CallId> {
        let mut calls = Vec::new();
        while self.sent.front().is_some_and(|(first, _)| *first <= local) {
            calls.extend(self.sent.pop_front().into_iter().flat_map(|(_, of_message)| of_message));
        }
        calls.into_iter().flatten().collect()
    }

    /// How many messages of this replica are not delivered yet.
    pub(crate) fn sent_messages(&self) -> usize {
        self.sent.len()
    }

    /// The calls of an undelivered message of this replica.
    pub(crate) fn of_message(&self, local: LocalSeq) -> Vec<CallId> {
        let sent = self.sent.iter().find(|(sent, _)| *sent == local);
        sent.into_iter().flat_map(|(_, calls)| calls.iter().flatten().copied()).collect()
    }

    /// Ends a call; false if it was refused before. An operation that was not multicast never will be.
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
