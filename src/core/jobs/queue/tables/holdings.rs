//! What the queues of each prefix hold together. It follows from the queues, so no snapshot has it.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use crate::core::jobs::queue::size::Size;
use crate::core::jobs::tree::{Tree, TreeSet};
use crate::model::operation::{Name, Resource};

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
    /// Memory, disk, queues and jobs.
    amounts: [u64; 4],
    /// Schedules and subscriptions. Each queue can have a prefix of its own, and has paid for no more than this.
    rules: [u32; 2],
    /// The part of the memory that is for flows, in bytes.
    pub(in crate::core::jobs::queue) flows: u64,
    /// The same for leases.
    pub(in crate::core::jobs::queue) leases: u64,
}

impl Held {
    /// Of queues with this size.
    pub(in crate::core::jobs::queue) fn of_queues(size: Size, queues: u64, jobs: u64) -> Self {
        let amounts = [size.with_leases(), size.payload, queues, jobs];
        Self { amounts, rules: [0; 2], flows: size.flows, leases: size.leases }
    }

    /// Of schedules and subscriptions with this size.
    pub(in crate::core::jobs::queue) fn of_rules(
        size: Size,
        schedules: usize,
        subscriptions: usize,
    ) -> Self {
        let rules = [schedules, subscriptions].map(|it| u32::try_from(it).unwrap_or(u32::MAX));
        Self { amounts: [size.lean, 0, 0, 0], rules, ..Self::default() }
    }

    /// 0 for what only callers hold.
    pub(in crate::core::jobs::queue) fn of(self, resource: Resource) -> u64 {
        let ([memory, disk, queues, jobs], [schedules, subscriptions]) = (self.amounts, self.rules);
        match resource {
            Resource::Memory => memory,
            Resource::Disk => disk,
            Resource::Queues => queues,
            Resource::Jobs => jobs,
            Resource::Schedules => schedules.into(),
            Resource::Subscriptions => subscriptions.into(),
            Resource::Connections | Resource::Waits => 0,
        }
    }

    fn shift(&mut self, [before, after]: [Self; 2]) {
        for ((sum, before), after) in self.amounts.iter_mut().zip(before.amounts).zip(after.amounts)
        {
            *sum = *sum + after - before;
        }
        for ((sum, before), after) in self.rules.iter_mut().zip(before.rules).zip(after.rules) {
            *sum = *sum + after - before;
        }
        self.flows = self.flows + after.flows - before.flows;
        self.leases = self.leases + after.leases - before.leases;
    }
}

/// A prefix as a part of some queue's name. No queue has paid for a copy of it.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Prefix(Arc<str>, Range<u32>);

impl Prefix {
    pub(super) fn of(queue: &Name) -> Self {
        let Name::Text(name) = queue else { return Self::default() };
        let (prefix, short) = (queue.prefix(), |it| u32::try_from(it).unwrap_or(0));
        let start = name.find(prefix).unwrap_or(0);
        Self(Arc::clone(name), short(start)..short(start + prefix.len()))
    }

    pub(in crate::core::jobs::queue) fn as_str(&self) -> &str {
        self.0.get(self.1.start as usize..self.1.end as usize).unwrap_or_default()
    }
}

impl From<&str> for Prefix {
    fn from(prefix: &str) -> Self {
        Self(prefix.into(), 0..u32::try_from(prefix.len()).unwrap_or(0))
    }
}

impl Borrow<str> for Prefix {
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl Ord for Prefix {
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_str().cmp(other.as_str())
    }
}

impl PartialOrd for Prefix {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Prefix {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for Prefix {}

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Holdings {
    /// Only prefixes that hold something.
    by_prefix: Tree<Prefix, Held>,
    /// For each resource, the prefixes that hold a step or more, the greatest first.
    rankings: [TreeSet<(u64, Prefix)>; 6],
}

impl Holdings {
    pub(in crate::core::jobs::queue) fn of(&self, prefix: &str) -> Held {
        self.by_prefix.get(prefix).copied().unwrap_or_default()
    }

    /// A part of what a queue's prefix holds has changed.
    pub(in crate::core::jobs::queue) fn shift(
        &mut self,
        queue: &Name,
        parts @ [old, new]: [Held; 2],
    ) {
        if old == new {
            return;
        }
        let prefix = queue.prefix();
        let held = match self.by_prefix.get_mut(prefix) {
            Some(held) => held,
            None => self.by_prefix.get_or_default(&Prefix::of(queue)),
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
                ranking.remove(&(!before, Prefix::of(queue)));
                if after > 0 {
                    ranking.insert((!after, Prefix::of(queue)));
                }
            }
        }
    }

    /// About `most` prefixes that hold the most of something, and as many others. They are in no order, and can come twice.
    pub(in crate::core::jobs::queue) fn leading(
        &self,
        resource: Resource,
        most: usize,
    ) -> impl Iterator<Item = &str> {
        let ranked = self.rankings.get(resource as usize).into_iter().flat_map(TreeSet::iter);
        ranked
            .map(|(_, prefix)| prefix)
            .take(most)
            .chain(self.by_prefix.keys().take(most))
            .map(Prefix::as_str)
    }

    #[cfg(test)]
    pub(in crate::core::jobs::queue) fn all(&self) -> Vec<(&str, Held)> {
        self.by_prefix.iter().map(|(prefix, held)| (prefix.as_str(), *held)).collect()
    }
}
