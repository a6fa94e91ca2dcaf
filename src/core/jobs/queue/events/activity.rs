//! What happened in which queue, and which worker asked for which. No part of the state: it is noted only once somebody has
//! asked for it, and no answer depends on it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::model::operation::{Name, QueueId};

/// How many queues an [`Activity`] names at most, and how many pairs of a queue and a worker.
pub(crate) const MOST_ACTIVE: usize = 10_000;

/// What happened to items, counted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ItemEvents {
    /// They were pushed, by either service.
    pub pushed: u64,
    /// They were acked, or popped.
    pub done: u64,
    /// An attempt failed, and its worker said so.
    pub failed: u64,
    /// A lease ended that nobody had renewed.
    pub leases_ended: u64,
    /// They became dead.
    pub died: u64,
    /// Their time to live ended while they waited, and they count as dead too. Or `max_age` or `max_idle` removed them.
    pub expired: u64,
    /// They were not stored, because their keys were taken.
    pub skipped: u64,
    /// They were not stored, because their queue was at a limit.
    pub refused: u64,
    /// They were published, and a lossy subscription lost them.
    pub dropped: u64,
    /// A schedule pushed them.
    pub fired: u64,
    /// Their acks were refused, because a queue of their follow-ups was at a limit or a quota.
    pub held_up: u64,
    /// Signals that their jobs had not read when they were acked.
    pub unread_signals: u64,
}

impl ItemEvents {
    /// Adds what happened since.
    pub fn add(&mut self, since: Self) {
        let Self {
            pushed,
            done,
            failed,
            leases_ended,
            died,
            expired,
            skipped,
            refused,
            dropped,
            fired,
            held_up,
            unread_signals,
        } = since;
        self.pushed += pushed;
        self.done += done;
        self.failed += failed;
        self.leases_ended += leases_ended;
        self.died += died;
        self.expired += expired;
        self.skipped += skipped;
        self.refused += refused;
        self.dropped += dropped;
        self.fired += fired;
        self.held_up += held_up;
        self.unread_signals += unread_signals;
    }
}

/// What all calls did since the last look, whichever replica was called.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// In all queues.
    pub total: ItemEvents,
    pub queues: Vec<(Name, ItemEvents)>,
    /// How many attempts began, in the queues that have a rate.
    pub begun: Vec<(Name, u64)>,
    /// The queues that workers asked for, and their names. A worker without one has the empty name.
    pub asks: Vec<(Name, Arc<str>)>,
}

/// The same, as it is cheap to note.
#[derive(Debug, Default)]
pub(in crate::core::jobs::queue) struct Noted {
    total: ItemEvents,
    queues: BTreeMap<QueueId, ItemEvents>,
    begun: BTreeMap<QueueId, u64>,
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

    /// So many attempts begin in a queue that has a rate.
    pub(in crate::core::jobs::queue) fn begin(&mut self, queue: QueueId, count: u64) {
        if self.begun.len() < MOST_ACTIVE || self.begun.contains_key(&queue) {
            *self.begun.entry(queue).or_default() += count;
        }
    }

    /// A worker asks for the items of these queues.
    pub(in crate::core::jobs::queue) fn ask(
        &mut self,
        queues: &[Box<str>],
        worker: Option<&Arc<str>>,
    ) {
        let name = worker.map_or("", |name| name);
        for queue in queues {
            let is_known = self.asks.get(queue).is_some_and(|workers| workers.contains(name));
            if !is_known && self.pairs < MOST_ACTIVE {
                let workers = self.asks.entry(queue.clone()).or_default();
                workers.insert(worker.cloned().unwrap_or_default());
                self.pairs += 1;
            }
        }
    }

    /// It leaves out the counts of queues that have no name any more.
    pub(in crate::core::jobs::queue) fn into_activity(
        self,
        name_of: impl Fn(QueueId) -> Option<Name>,
    ) -> Activity {
        let named = |(id, events)| Some((name_of(id)?, events));
        let begun = |(id, count)| Some((name_of(id)?, count));
        let pairs = |(queue, workers): (Box<str>, BTreeSet<Arc<str>>)| {
            let queue = Name::from(&*queue);
            workers.into_iter().map(move |worker| (queue.clone(), worker))
        };
        Activity {
            total: self.total,
            queues: self.queues.into_iter().filter_map(named).collect(),
            begun: self.begun.into_iter().filter_map(begun).collect(),
            asks: self.asks.into_iter().flat_map(pairs).collect(),
        }
    }
}
