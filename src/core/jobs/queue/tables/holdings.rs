//! What the queues of each prefix hold together. It follows from the queues, so no snapshot has it.

use std::sync::Arc;

use crate::core::jobs::queue::size::Size;
use crate::core::jobs::tree::{Tree, TreeSet};
use crate::model::operation::Resource;

/// What prefixes hold, in the order of [`Resource`]. Each is ranked in such steps, so that most operations change no ranking.
pub(in crate::core::jobs::queue) const RANKED: [(Resource, u64); 6] = [
    (Resource::Memory, 64 << 10),
    (Resource::Disk, 64 << 10),
    (Resource::Queues, 16),
    (Resource::Schedules, 1),
    (Resource::Jobs, 1 << 10),
    (Resource::Subscriptions, 1),
];

/// What some queues hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Held {
    /// In the order of [`RANKED`].
    amounts: [u64; 6],
    /// The part of the memory that is for flows, in bytes.
    pub(in crate::core::jobs::queue) flows: u64,
}

impl Held {
    /// Of queues with this size.
    pub(in crate::core::jobs::queue) fn of_queues(size: Size, queues: u64, jobs: u64) -> Self {
        Self { amounts: [size.with_leases(), size.payload, queues, 0, jobs, 0], flows: size.flows }
    }

    /// Of schedules and subscriptions with this size.
    pub(in crate::core::jobs::queue) fn of_rules(
        size: Size,
        schedules: usize,
        subscriptions: usize,
    ) -> Self {
        Self { amounts: [size.lean, 0, 0, schedules as u64, 0, subscriptions as u64], flows: 0 }
    }

    /// 0 for what only callers hold.
    pub(in crate::core::jobs::queue) fn of(self, resource: Resource) -> u64 {
        self.amounts.get(resource as usize).copied().unwrap_or(0)
    }

    fn shift(&mut self, [before, after]: [Self; 2]) {
        for ((sum, before), after) in self.amounts.iter_mut().zip(before.amounts).zip(after.amounts)
        {
            *sum = *sum + after - before;
        }
        self.flows = self.flows + after.flows - before.flows;
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Holdings {
    /// Only prefixes that hold something.
    by_prefix: Tree<Arc<str>, Held>,
    /// For each resource, the prefixes that hold a step or more, the greatest first.
    rankings: [TreeSet<(u64, Arc<str>)>; 6],
}

impl Holdings {
    pub(in crate::core::jobs::queue) fn of(&self, prefix: &str) -> Held {
        self.by_prefix.get(prefix).copied().unwrap_or_default()
    }

    /// A part of what a prefix holds has changed.
    pub(in crate::core::jobs::queue) fn shift(
        &mut self,
        prefix: &str,
        parts @ [old, new]: [Held; 2],
    ) {
        if old == new {
            return;
        }
        let held = match self.by_prefix.get_mut(prefix) {
            Some(held) => held,
            None => self.by_prefix.get_or_default(&prefix.into()),
        };
        let before = *held;
        held.shift(parts);
        let after = *held;
        if after == Held::default() {
            self.by_prefix.remove(prefix);
        }
        for (ranking, (resource, step)) in self.rankings.iter_mut().zip(RANKED) {
            let [before, after] = [before, after].map(|it| it.of(resource) >> step.ilog2());
            if before != after {
                ranking.remove(&(!before, prefix.into()));
                if after > 0 {
                    ranking.insert((!after, prefix.into()));
                }
            }
        }
    }

    /// About `most` prefixes that hold the most of something, and as many others. They are in no order, and can come twice.
    pub(in crate::core::jobs::queue) fn leading(
        &self,
        resource: Resource,
        most: usize,
    ) -> impl Iterator<Item = &Arc<str>> {
        let ranked = self.rankings.get(resource as usize).into_iter().flat_map(TreeSet::iter);
        ranked.map(|(_, prefix)| prefix).take(most).chain(self.by_prefix.keys().take(most))
    }

    #[cfg(test)]
    pub(in crate::core::jobs::queue) fn all(&self) -> Vec<(Arc<str>, Held)> {
        self.by_prefix.iter().map(|(prefix, held)| (Arc::clone(prefix), *held)).collect()
    }
}
