//! What happened in which queue, and which worker asked for which. No part of the state: it is noted only once somebody has
//! asked for it, and no answer depends on it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::core::jobs::queue::{ItemEvents, Queues};
use crate::model::operation::{Name, QueueId};

/// How many queues an [`Activity`] names at most, and how many pairs of a queue and a worker.
pub(crate) const MOST_ACTIVE: usize = 10_000;

/// What all calls did since the last look, whichever replica was called.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// In all queues.
    pub total: ItemEvents,
    pub queues: Vec<(Name, ItemEvents)>,
    /// The queues that workers asked for, and their names. A worker without one has the empty name.
    pub asks: Vec<(Name, Arc<str>)>,
}

/// The same, as it is cheap to note.
#[derive(Debug, Default)]
pub(in crate::core::jobs::queue) struct Noted {
    total: ItemEvents,
    queues: BTreeMap<QueueId, ItemEvents>,
    asks: BTreeMap<Box<str>, BTreeSet<Arc<str>>>,
    pairs: usize,
}

impl Noted {
    pub(in crate::core::jobs::queue) fn count(
        &mut self,
        queue: QueueId,
        count: impl Fn(&mut ItemEvents),
    ) {
        count(&mut self.total);
        if self.queues.len() < MOST_ACTIVE || self.queues.contains_key(&queue) {
            count(self.queues.entry(queue).or_default());
        }
    }
}

impl Queues {
    /// A worker asks for the items of these queues.
    pub(in crate::core::jobs::queue) fn note_ask(
        &mut self,
        queues: &[Box<str>],
        worker: Option<&Arc<str>>,
    ) {
        let Some(noted) = &mut self.noted else { return };
        let name = worker.map_or("", |name| name);
        for queue in queues {
            let is_known = noted.asks.get(queue).is_some_and(|workers| workers.contains(name));
            if !is_known && noted.pairs < MOST_ACTIVE {
                let workers = noted.asks.entry(queue.clone()).or_default();
                workers.insert(worker.cloned().unwrap_or_default());
                noted.pairs += 1;
            }
        }
    }

    /// What happened since this was asked last. The first time, nothing.
    pub(crate) fn take_activity(&mut self) -> Activity {
        let Noted { total, queues, asks, .. } =
            self.noted.replace(Noted::default()).unwrap_or_default();
        let named = |(id, events)| Some((self.queues.get(&id)?.name.clone(), events));
        let pairs = |(queue, workers): (Box<str>, BTreeSet<Arc<str>>)| {
            let queue = Name::from(&*queue);
            workers.into_iter().map(move |worker| (queue.clone(), worker))
        };
        Activity {
            total,
            queues: queues.into_iter().filter_map(named).collect(),
            asks: asks.into_iter().flat_map(pairs).collect(),
        }
    }
}
