//! Planted bugs of the service. Only tests turn them on.

use super::Service;
use crate::core::messages::event::{CallId, Effect, Event};
use crate::core::planted::planted;
use crate::model::operation::{Answer, Command, Executed, IntegerOp, Operation, Reply};
use crate::model::types::{LocalSeq, MessageName, Seq};

impl Service {
    /// Answers a read without ordering it. Says whether it did.
    pub(crate) fn plant_in_call(&self, event: &Event, effects: &mut Vec<Effect>) -> bool {
        if planted!(self, ReadLocally)
            && let Event::Call { call, operation, .. } = event
            && matches!(operation.command, Command::Integer(IntegerOp::Size { .. }))
        {
            effects.push(self.early_answer(*call, Answer::Size(0)));
            return true;
        }
        false
    }

    /// Answers the calls of a message that is not delivered yet.
    pub(crate) fn plant_early_answers(&mut self, local: LocalSeq, effects: &mut Vec<Effect>) {
        for call in self.calls.of_message(local) {
            if self.calls.end(call) {
                effects.push(self.early_answer(call, Answer::Pushed));
            }
        }
    }

    /// Skips a message's operations, or forgets their request names.
    pub(super) fn plant_in_delivery(
        &self,
        seq: Seq,
        name: MessageName,
        operations: &mut Vec<Operation>,
    ) {
        if planted!(self, DeliverGap) && seq.0.is_multiple_of(100) && name.member() != self.me {
            operations.clear();
        }
        if planted!(self, ExecuteAgain) || planted!(self, NoteOwnNames) && name.member() != self.me
        {
            operations.iter_mut().for_each(|operation| operation.request = None);
        }
    }

    /// Makes this replica differ from the others in its memory, where only a comparison shows it.
    #[cfg(feature = "planted-bugs")]
    pub fn plant_difference(&mut self, in_effects: bool) {
        match &mut self.state.tally.effects {
            Some(hash) if in_effects => *hash ^= 1,
            _ => self.state.queues.plant_difference(),
        }
    }

    fn early_answer(&self, call: CallId, answer: Answer) -> Effect {
        let sequence = self.state.sequence() + 1;
        let executed = Executed { sequence, duplicate: false, result: Ok(Reply::Integer(answer)) };
        Effect::Answer { call, result: Ok(executed), sent: None }
    }
}
