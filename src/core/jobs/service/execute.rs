//! A delivered message, while its operations are executed. After much work it pauses until the next turn.

use bytes::Bytes;

use super::Service;
use crate::core::messages::event::{CallId, Effect};
use crate::core::panics::{Doing, Place};
use crate::model::codec::Malformed;
use crate::model::operation::{
    Command, Executed, InternalOp, Objection, Operation, decode_message,
};
use crate::model::types::{MessageName, Seq};

/// The operations of one entry.
pub(crate) struct Message {
    seq: Seq,
    pub(crate) name: MessageName,
    /// Whether it has this replica's name, but not its operations. Only a member that lies can have made it.
    pub(crate) is_forged: bool,
    operations: Vec<Operation>,
    /// The call of each operation that has one, if this replica is the origin.
    calls: Vec<Option<CallId>>,
    executed: usize,
    /// How many operations are executed without a pause. Views rely on the configuration to be that of the last delivered
    /// entry.
    urgent: usize,
}

impl Message {
    pub(super) fn read(
        service: &mut Service,
        seq: Seq,
        name: MessageName,
        payload: &Bytes,
    ) -> Result<Self, Malformed> {
        let mut operations = decode_message(payload)?;
        if operations.iter().any(|operation| operation.level() > service.config.level) {
            return Err(Malformed("an operation's tag is unknown"));
        }
        service.state.queues.begin_entry(seq.0);
        service.plant_in_delivery(seq, name, &mut operations);
        let is_own = name.member() == service.me;
        let calls = if is_own { service.calls.delivered(name.local) } else { Vec::new() };
        let is_forged = is_own && calls.len() != operations.len();
        let urgent = operations.iter().rposition(is_about_list).map_or(0, |last| last + 1);
        Ok(Self { seq, name, is_forged, operations, calls, executed: 0, urgent })
    }

    /// Whether all its operations are executed.
    pub(crate) fn is_done(&self) -> bool {
        self.executed == self.operations.len()
    }

    /// The next operation with its place and its call. None at the end, or for a pause.
    fn next(&mut self, wants_pause: bool) -> Option<(&Operation, Place, Option<CallId>)> {
        let at = self.executed;
        let operation = self.operations.get(at).filter(|_| !wants_pause || at < self.urgent)?;
        self.executed += 1;
        let place = Place { entry: self.seq, operation: self.executed };
        Some((operation, place, self.calls.get(at).copied().flatten()))
    }
}

fn is_about_list(operation: &Operation) -> bool {
    matches!(operation.command, Command::Configure(_) | Command::InForce(_))
}

impl Service {
    pub(super) fn execute_slice(
        &mut self,
        message: &mut Message,
        most_steps: u64,
        mut configure: impl FnMut(&Command) -> Option<Result<u64, Objection>>,
        effects: &mut Vec<Effect>,
    ) -> u64 {
        let (origin, before) = (message.name.member(), self.state.queues.steps());
        // Only the replica that was called logs a change, and a restart does not log it again.
        self.state.queues.set_notes_changes(self.notes_changes && origin == self.me);
        while let Some((operation, place, call)) =
            message.next(self.state.queues.steps() - before >= most_steps)
        {
            let _doing = Doing::Executing(place, &operation.command);
            let executed = if is_about_list(operation) {
                configure(&operation.command)
                    .map(|outcome| Executed::configured(self.state.sequence(), outcome))
            } else {
                let executed = self.state.deliver(origin, operation);
                self.image_if_begun();
                // A refill comes after real time, and a test server has none.
                let refills = origin == self.me && self.test_clock.is_none();
                self.refills.follow(&mut self.state.queues, refills);
                self.settle_test(operation);
                executed
            };
            // Only the origin has calls. Some go on, such as a receive that waits for items.
            if let Some(call) = call
                && !self.is_outvoted()
                && let Some(executed) = self.unless_call_goes_on(call, executed, effects)
            {
                self.answer(call, executed, effects);
            }
        }
        self.state.queues.set_notes_changes(false);
        if message.is_done() {
            self.state.queues.end_entry();
            self.note_executed(message);
        }
        self.state.queues.steps() - before
    }

    /// Tells the clock of leases, the calendar and the metrics what a message did.
    fn note_executed(&mut self, message: &Message) {
        let is_own = message.name.member() == self.me;
        for operation in &message.operations {
            let Command::Internal(internal) = &operation.command else { continue };
            if matches!(**internal, InternalOp::Sweep { .. }) {
                self.swept();
            }
            self.note_internal(internal, is_own);
        }
        // Each event counts at one replica, so that those of all can be added up.
        let events = self.state.queues.take_events();
        if is_own {
            self.item_events.add(events);
        }
    }
}
