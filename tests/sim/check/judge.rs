//! What each operation of the order must be answered.
//!
//! The model says that for as long as it can. It does not know the life cycle of 0.7.0. From the first operation that this can
//! change, a fresh state machine executes the order instead. That still finds each replica, snapshot and copy that differs.

use std::collections::BTreeMap;

use ftqueue::testing::{
    Command, Executed, Incarnation, IntegerOp, Level, Limits, Member, Operation, Queues, Rejection,
    ReplicaId, Reply,
};

use super::model::Model;

type Outcome = Result<Reply, Rejection>;

pub(super) struct Judge {
    model: Model,
    limits: Limits,
    /// The operations that the model has judged. Most runs need no state machine, so it catches up only when it takes over.
    judged: Vec<Operation>,
    state: Option<Queues>,
    /// What that has answered last.
    last: Option<Executed>,
}

impl Judge {
    pub(super) fn new(limits: Limits) -> Self {
        Self { model: Model::default(), limits, judged: Vec::new(), state: None, last: None }
    }

    /// Takes the next operation. If it is a call that is executed, [`Self::call`] or [`Self::act`] must follow.
    pub(super) fn follow(&mut self, operation: &Operation) {
        if self.state.is_none() && !self.model.can_judge(&operation.command) {
            let state = self.state.insert(Queues::new(self.limits));
            self.judged.iter().for_each(|it| drop(deliver(state, it)));
        }
        let Some(state) = &mut self.state else {
            if let Command::Internal(internal) = &operation.command {
                self.model.internal(internal);
            }
            return self.judged.push(operation.clone());
        };
        self.last = deliver(state, operation);
        for content in self.last.iter_mut().flat_map(Executed::contents_mut) {
            if let Some(stub) = content.stub() {
                *content = state.bodies().loose(stub).expect("its body lives").clone();
            }
        }
    }

    /// The answer to a call of `Queues`. If that only repeats an earlier one, also gives that one's sequence.
    pub(super) fn call(&mut self, operation: &Operation, sequence: u64) -> (Outcome, Option<u64>) {
        match (self.last.take(), &operation.command) {
            (Some(it), _) => (it.result, it.duplicate.then_some(it.sequence)),
            (None, Command::Job(work)) => {
                let (result, repeats) = self.model.call(work, operation.terms(), sequence);
                (result.map(Reply::Job), repeats)
            }
            (None, other) => unreachable!("{other:?} is no call of Queues"),
        }
    }

    pub(super) fn act(&mut self, action: IntegerOp) -> Outcome {
        match self.last.take() {
            Some(executed) => executed.result,
            None => self.model.act(action).map(Reply::Integer),
        }
    }

    /// How often the model has seen rare things, and who has judged the run's end.
    pub(super) fn into_seen(mut self) -> BTreeMap<&'static str, u64> {
        let by = match self.state {
            Some(_) => "judged_by_replay",
            None if self.model.level < Level::V0_7 => "judged_by_model_before_rise",
            None => "judged_by_model",
        };
        self.model.seen.insert(by, 1);
        self.model.seen
    }
}

/// Executes an operation on a state machine without a replica.
pub(super) fn deliver(state: &mut Queues, operation: &Operation) -> Option<Executed> {
    state.deliver(Member { id: ReplicaId(0), incarnation: Incarnation(1) }, operation)
}
