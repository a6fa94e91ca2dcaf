//! The callers that wait for the replica's answers.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use tokio::sync::oneshot;

use super::handle::{Departures, Stopped, WaitsSince};
use crate::core::replica::CallId;
use crate::model::operation::Executed;
use crate::model::types::Instant;

/// Where a call's answer goes.
type Answered = oneshot::Sender<Result<Executed, Stopped>>;

/// The calls that wait for their answers.
#[derive(Default)]
pub(super) struct Calls {
    last: u64,
    pub(super) waiting: HashMap<CallId, Answered>,
    /// The calls that can wait for items, and when to check next whether their callers have gone.
    pub(super) may_wait: BTreeMap<CallId, WaitsSince>,
    next_look: Instant,
    departures: Departures,
}

/// How often, at most, all calls that wait for items are searched for callers that have gone.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

impl Calls {
    pub(super) fn new(departures: Departures) -> Self {
        Self { departures, ..Self::default() }
    }

    /// Registers a call, and returns a new unique id for it.
    pub(super) fn enter(&mut self, answer: Answered) -> CallId {
        self.last += 1;
        let call = CallId(self.last);
        self.waiting.insert(call, answer);
        call
    }

    /// Answers a call. Returns the answer if its caller has gone.
    pub(super) fn answer(
        &mut self,
        call: CallId,
        result: Result<Executed, Stopped>,
    ) -> Result<(), Result<Executed, Stopped>> {
        self.may_wait.remove(&call);
        // A caller that has gone was removed; the replica may have answered before it was told.
        match self.waiting.remove(&call) {
            Some(answer) => answer.send(result),
            None => Err(result),
        }
    }

    /// Ends all calls with an unknown outcome.
    pub(super) fn give_up_all(&mut self) {
        self.waiting.clear();
        self.may_wait.clear();
    }

    /// Removes and returns the calls that wait for items and whose callers have gone.
    pub(super) fn take_gone(&mut self, now: Instant) -> Vec<CallId> {
        if now < self.next_look || !self.departures.take() {
            return Vec::new();
        }
        self.next_look = now + LOOK_INTERVAL;
        let is_gone =
            |call: &&CallId| self.waiting.get(call).is_none_or(|answer| answer.is_closed());
        let gone: Vec<CallId> = self.may_wait.keys().filter(is_gone).copied().collect();
        for call in &gone {
            self.may_wait.remove(call);
            self.waiting.remove(call);
        }
        gone
    }
}
