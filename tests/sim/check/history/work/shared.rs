//! Which queues the calls of both services use. `FTQueue` knows queues by ids, `Queues` by names.

use std::collections::{HashMap, HashSet};

use ftqueue::testing::{Answer, IntegerOp, Name, QueueId};

use super::{Asked, Call, Told};
use crate::check::history::{self, Outcome};

/// What the calls of `Queues` mean for those of `FTQueue`.
#[derive(Default)]
pub(crate) struct Shared {
    /// Whether there are any.
    any: bool,
    /// Whether some may have taken any number of positions in the order: those that may wait.
    pub(crate) waits: bool,
    names: HashMap<QueueId, Name>,
    used: HashSet<Name>,
}

impl Shared {
    pub(crate) fn of(calls: &[history::Call], work: &[Call]) -> Self {
        let mut shared = Self { any: !work.is_empty(), ..Self::default() };
        if !shared.any {
            return shared;
        }
        for call in calls {
            if let (IntegerOp::Create { label }, Some(Answer::Queue(id)))
            | (IntegerOp::Id { label }, Some(Answer::Label(Some(id)))) =
                (call.action, call.answer())
            {
                shared.names.insert(id, Name::Label(label));
            }
        }
        for call in work {
            if let Outcome::Executed { result: Told::Queues(queues), .. } = &call.outcome {
                let named = queues.iter().filter_map(|queue| Some((queue.id?, queue.name.clone())));
                shared.names.extend(named);
            }
            match &call.action {
                Asked::Other { queues, .. } => shared.used.extend(queues.iter().cloned()),
                Asked::Receive { queues, waits, .. } => {
                    shared.waits |= waits;
                    shared.used.extend(queues.iter().cloned());
                }
                asked => shared.used.extend(asked.named().cloned()),
            }
        }
        shared
    }

    /// Whether calls of `Queues` use a queue that has this id for `FTQueue`, or may.
    pub(crate) fn has(&self, id: QueueId) -> bool {
        self.any && self.names.get(&id).is_none_or(|name| self.used.contains(name))
    }

    /// Whether calls of `Queues` use the queue of this name: `ListQueues` only looks.
    pub(crate) fn uses(&self, name: &Name) -> bool {
        self.used.contains(name)
    }

    /// The name of the queue with this id, if the history tells it.
    pub(crate) fn name(&self, id: QueueId) -> Option<&Name> {
        self.names.get(&id)
    }

    /// The labels of the queues that calls of `Queues` use.
    pub(crate) fn labels(&self) -> impl Iterator<Item = i64> {
        self.used.iter().filter_map(|name| match name {
            Name::Label(label) => Some(*label),
            Name::Text(_) => None,
        })
    }

    /// Whether there may be queues that no call of `FTQueue` made.
    pub(crate) fn makes_queues(&self) -> bool {
        self.any
    }
}

impl Asked {
    /// The one queue that the call names.
    pub(crate) fn named(&self) -> Option<&Name> {
        match self {
            Self::Push { queue, .. }
            | Self::Set { queue, .. }
            | Self::Delete { queue }
            | Self::ListItems { queue, .. }
            | Self::Remove { queue, .. }
            | Self::Retry { queue, .. } => Some(queue),
            _ => None,
        }
    }
}
