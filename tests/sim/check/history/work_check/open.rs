//! What calls of unknown outcome may have done, and from when on. A call that began after an answer arrived cannot have
//! affected that answer.

use std::collections::{HashMap, HashSet};

use ftqueue::testing::{IntegerOp, Name};

use crate::check::history::Outcome;
use crate::check::history::both::Both;
use crate::check::history::work::{Asked, Body, Told};

/// When the first call of some kind began, whose outcome is not known.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Since(u64);

impl Default for Since {
    /// Never.
    fn default() -> Self {
        Self(u64::MAX)
    }
}

impl Since {
    fn note(&mut self, began: u64) {
        self.0 = self.0.min(began);
    }

    /// Whether one may have been executed by now.
    pub(super) fn may_be(self, now: u64) -> bool {
        self.0 <= now && self != Self::default()
    }

    /// Whether one may be executed at any time.
    pub(super) fn may_ever_be(self) -> bool {
        self != Self::default()
    }
}

/// What may have been done to a queue.
#[derive(Clone, Default, Debug)]
pub(super) struct OfQueue {
    /// Items were handed out to callers that have not said which.
    pub(super) receives: Since,
    /// Items were popped.
    pub(super) pops: Since,
    /// Items were removed, or the queue was deleted.
    pub(super) removals: Since,
    /// The queue was paused, or went on.
    pub(super) pauses: Since,
    /// Dead items were retried.
    pub(super) retries: Since,
    /// When pushes began, and how many items these and all before have. In order.
    pushes: Vec<(u64, u64)>,
    /// Integers that may have been pushed.
    pub(super) integers: HashSet<i64>,
    /// Items may have been pushed whose bodies nobody told.
    pub(super) is_opaque: bool,
}

/// What may have been done with a lease.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct OfLease {
    /// Its item was acked.
    pub(super) ack: Since,
    /// Its item was given back, or the lease was made shorter.
    pub(super) release: Since,
}

/// All of it.
#[derive(Default)]
pub(super) struct Open {
    queues: Vec<OfQueue>,
    /// The entry for all other queues: nothing was done to them.
    certain: OfQueue,
    leases: HashMap<u64, OfLease>,
    /// Any receives of unknown outcome.
    pub(super) receives: Since,
    /// Items may have been acked with leases that no known call received.
    pub(super) strangers: Since,
    /// Some calls of `FTQueue` use queues whose names the history does not give. They could be any queue.
    pub(super) is_lost: bool,
}

/// The queues' names, each by a number.
#[derive(Default)]
pub(super) struct Names {
    numbers: HashMap<Name, usize>,
    names: Vec<Name>,
}

impl Names {
    /// The number of a name, which is new at its first use.
    pub(super) fn number(&mut self, name: &Name) -> usize {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        self.numbers.insert(name.clone(), self.names.len());
        self.names.push(name.clone());
        self.names.len() - 1
    }

    /// The name with this number.
    pub(super) fn name(&self, number: usize) -> &Name {
        &self.names[number]
    }
}

impl Open {
    /// `handed`: all leases that somebody is known to have got, in order.
    pub(super) fn new(both: &Both<'_>, names: &mut Names, handed: &[u64]) -> Self {
        let mut open = Self::default();
        let mut strange = Since::default();
        for call in both.work.calls.iter() {
            // Only Push and Ack are executed once however often they are tried.
            let is_again = call.tries.count > 1
                && !matches!(call.action, Asked::Push { .. } | Asked::Ack { .. });
            if let (Asked::Ack { leases }, Outcome::Executed { result: Told::Lost(lost), .. }) =
                (&call.action, &call.outcome)
                && leases
                    .iter()
                    .any(|lease| handed.binary_search(lease).is_err() && !lost.contains(lease))
            {
                strange.note(call.invoked);
            }
            // A receive acks at some time before its answer, and a commit that was tried twice can say that its own acks were lost.
            if let Asked::Receive { acks, .. } | Asked::Other { acks, .. } = &call.action
                && call.outcome != Outcome::NotExecuted
            {
                acks.iter().for_each(|lease| open.lease_mut(*lease).ack.note(call.invoked));
                if acks.iter().any(|lease| handed.binary_search(lease).is_err()) {
                    strange.note(call.invoked);
                }
            }
            if !call.is_unknown() && !is_again {
                continue;
            }
            if matches!(call.action, Asked::Receive { .. }) {
                open.receives.note(call.invoked);
            }
            if let Asked::Ack { leases } = &call.action
                && leases.iter().any(|lease| handed.binary_search(lease).is_err())
            {
                strange.note(call.invoked);
            }
            open.note(&call.action, call.invoked, names);
        }
        for call in both.calls.calls.iter() {
            let (IntegerOp::Push { queue, .. }
            | IntegerOp::Pop { queue }
            | IntegerOp::Destroy { queue }) = call.action
            else {
                continue;
            };
            let Some(name) = both.shared.name(queue) else {
                open.is_lost = true;
                continue;
            };
            if !call.is_unknown() {
                continue;
            }
            let queue = names.number(name);
            let of = open.queue_mut(queue);
            match call.action {
                IntegerOp::Push { item, .. } => of.push(call.invoked, &[Body::Integer(item)]),
                IntegerOp::Pop { .. } => of.pops.note(call.invoked),
                _ => of.removals.note(call.invoked),
            }
        }
        if open.receives.may_ever_be() {
            open.strangers = strange;
        }
        for of in &mut open.queues {
            of.add_up();
        }
        open
    }

    fn note(&mut self, asked: &Asked, began: u64, names: &mut Names) {
        match asked {
            Asked::Push { queue, items } => self.queue_mut(names.number(queue)).push(began, items),
            Asked::Receive { queues, .. } => {
                for queue in queues {
                    self.queue_mut(names.number(queue)).receives.note(began);
                }
            }
            Asked::Ack { leases } => {
                leases.iter().for_each(|lease| self.lease_mut(*lease).ack.note(began));
            }
            // A renewal for the same duration does not shorten the lease.
            Asked::Renew { lasts: None, .. }
            | Asked::ListQueues
            | Asked::ListItems { .. }
            | Asked::Other { .. } => {}
            Asked::Renew { leases, .. } | Asked::Release { leases, .. } => {
                leases.iter().for_each(|lease| self.lease_mut(*lease).release.note(began));
            }
            Asked::Set { queue, pauses } => {
                if *pauses {
                    self.queue_mut(names.number(queue)).pauses.note(began);
                }
            }
            Asked::Delete { queue } | Asked::Remove { queue, .. } => {
                self.queue_mut(names.number(queue)).removals.note(began);
            }
            Asked::Retry { queue, .. } => {
                self.queue_mut(names.number(queue)).retries.note(began);
            }
        }
    }

    fn queue_mut(&mut self, queue: usize) -> &mut OfQueue {
        if self.queues.len() <= queue {
            self.queues.resize(queue + 1, OfQueue::default());
        }
        &mut self.queues[queue]
    }

    fn lease_mut(&mut self, lease: u64) -> &mut OfLease {
        self.leases.entry(lease).or_default()
    }

    /// What may have been done to a queue.
    pub(super) fn queue(&self, queue: usize) -> &OfQueue {
        self.queues.get(queue).unwrap_or(&self.certain)
    }

    /// What may have been done with a lease.
    pub(super) fn lease(&self, lease: u64) -> OfLease {
        self.leases.get(&lease).copied().unwrap_or_default()
    }
}

impl OfQueue {
    fn push(&mut self, began: u64, items: &[Body]) {
        self.pushes.push((began, items.len() as u64));
        for body in items {
            match body {
                Body::Integer(item) => drop(self.integers.insert(*item)),
                Body::Unknown => self.is_opaque = true,
                Body::Other(_) => {}
            }
        }
    }

    fn add_up(&mut self) {
        self.pushes.sort_unstable();
        let mut all = 0;
        for (_, count) in &mut self.pushes {
            all += *count;
            *count = all;
        }
    }

    /// How many items may have been pushed by now.
    pub(super) fn pushed(&self, now: u64) -> u64 {
        let begun = self.pushes.partition_point(|(began, _)| *began <= now);
        begun.checked_sub(1).map_or(0, |last| self.pushes[last].1)
    }
}
