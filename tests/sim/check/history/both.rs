//! The calls of both services in one order.

use ftqueue::testing::history::{Call, Findings, Others, Placed, Tried};
use ftqueue::testing::{Answer, IntegerOp, Rejection};

use super::work::{self, Asked, Shared, Told};

/// A history of both services, in which no two calls are tries of one name. An index counts the calls of `FTQueue` first.
pub(crate) struct Both<'a> {
    pub(crate) calls: Tried<'a, IntegerOp, Result<Answer, Rejection>>,
    pub(crate) work: Tried<'a, Asked, Told>,
    pub(crate) shared: Shared,
    /// How many calls of `FTQueue` the history has, with all tries.
    recorded: usize,
}

impl<'a> Both<'a> {
    pub(crate) fn of(calls: &'a [Call], work: &'a [work::Call]) -> Self {
        let (shared, recorded) = (Shared::of(calls, work), calls.len());
        Self { calls: Tried::of(calls), work: Tried::of(work), shared, recorded }
    }

    /// All executed calls, in order. The witness check reports what is wrong with that order.
    pub(crate) fn order(&self) -> Vec<Placed> {
        let work = Vec::from_iter(self.executed_work());
        Placed::in_order(&self.calls.calls, &work, &mut Findings::default())
    }

    fn executed_work(&self) -> impl Iterator<Item = Placed> {
        self.work.calls.iter().zip(self.calls.calls.len()..).filter_map(|(call, index)| {
            let reads = matches!(call.action, Asked::ListQueues | Asked::ListItems { .. });
            Placed::of(index, call, reads)
        })
    }

    /// What the checks of the seven calls must know of the calls of `Queues`.
    pub(crate) fn others(&self) -> Others {
        let named = |placed: Placed| Placed { index: self.origin(placed.index), ..placed };
        let queue = |call: &Call| match call.action {
            IntegerOp::Create { .. } | IntegerOp::Id { .. } => None,
            IntegerOp::Destroy { queue }
            | IntegerOp::Push { queue, .. }
            | IntegerOp::Pop { queue }
            | IntegerOp::Top { queue }
            | IntegerOp::Size { queue } => self.shared.has(queue).then_some(queue),
        };
        Others {
            executed: self.executed_work().map(named).collect(),
            begun: self.work.begun().collect(),
            waits: self.shared.waits,
            makes_queues: self.shared.makes_queues(),
            labels: self.shared.labels().collect(),
            queues: self.calls.calls.iter().filter_map(queue).collect(),
        }
    }

    /// Which call of the history one of these is.
    pub(crate) fn origin(&self, index: usize) -> usize {
        match index.checked_sub(self.calls.calls.len()) {
            None => self.calls.origin(index),
            Some(index) => self.recorded + self.work.origin(index),
        }
    }
}
