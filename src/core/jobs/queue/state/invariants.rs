//! What holds in the whole state between two operations. `items/invariants.rs` has what holds within one queue.

use std::collections::BTreeMap;

use super::Queues;
use super::totals::Tally;
use crate::core::jobs::queue::items::StoredQueue;
use crate::model::operation::Resource;
use crate::model::operation::work::Link;

impl Queues {
    /// Checks the invariants. It reads every item, so only tests and the simulator call it.
    ///
    /// # Panics
    /// With the invariant that does not hold.
    pub fn check_invariants(&self) {
        self.queues.values().for_each(StoredQueue::check_invariants);
        self.check_totals();
        self.check_leases();
        self.check_parents();
        // A deleted queue keeps its bodies until it is freed.
        let all = self.queues.values().chain(self.deleted.values());
        self.bodies.check_invariants(all.flat_map(StoredQueue::stubs));
    }

    /// Names, sums and rankings follow from the queues. They differ if a change has bypassed [`Self::change`].
    fn check_totals(&self) {
        let mut fresh = Self::new(self.limits);
        for (&id, queue) in self.queues.iter() {
            assert!((1..=self.last_id).contains(&id), "a queue's id was given out");
            assert!(fresh.enter(id, &queue.name), "no two queues have the same name");
            fresh.settle((id, &queue.name), Tally::default(), Tally::of(queue));
        }
        assert!(self.names == fresh.names && self.labels == fresh.labels, "names find queues");
        let sums = |it: &Self| (it.items, it.by_state, it.records, it.size);
        assert_eq!(sums(self), sums(&fresh), "the totals are those of the queues");
        assert!(self.due == fresh.due, "each queue is listed by the tick that it waits for");
        assert!(self.cleanings == fresh.cleanings, "each queue is listed by its next cleaning");
        assert!(self.timers == fresh.timers, "each queue is listed by its next timer");
        assert!(self.removals == fresh.removals, "each queue is listed by its next removal");
        assert!(self.letters == fresh.letters, "each queue with waiting dead letters is listed");
        assert!(self.rankings == fresh.rankings, "the queues are ranked by their sizes");
        for prefix in self.queues.values().map(|queue| queue.name.prefix()) {
            // Its memory includes that of schedules and subscriptions, which `fresh` lacks.
            let held = |it: &Self| {
                let held = it.holdings.of(prefix);
                (
                    held.flows,
                    [Resource::Queues, Resource::Jobs, Resource::Disk].map(|it| held.of(it)),
                )
            };
            assert_eq!(held(self), held(&fresh), "a prefix holds what its queues hold");
        }
    }

    /// The last lease of each item finds that item, until it is freed. No other lease finds any.
    fn check_leases(&self) {
        let mut count = 0;
        for (&queue, stored) in self.queues.iter().chain(self.deleted.iter()) {
            let records = stored.work().into_iter().flat_map(|work| work.records.iter());
            for (id, record) in records.filter(|(_, record)| record.lease > 0) {
                assert!(record.lease <= self.last_lease, "a lease was given out");
                assert_eq!(
                    self.leases.get(record.lease),
                    Some((queue, id)),
                    "a lease finds its item"
                );
                count += 1;
            }
        }
        assert_eq!(self.leases.queues().count(), count, "a lease leaves with its item");
    }

    /// A parent counts the live and the dead children that exist. Those of deleted queues count until it is told.
    fn check_parents(&self) {
        assert!(!self.untold.has_shifts(), "parents have learnt of each change");
        assert!(self.news.is_empty(), "all news are on the agenda");
        let with_flows = || self.queues.iter().filter_map(|(id, it)| Some((*id, it, it.flows()?)));
        let mut children = BTreeMap::<Link, (u64, u64)>::new();
        let mut add = |parent, (live, dead): (u32, u32)| {
            let sums = children.entry(parent).or_default();
            *sums = (sums.0 + u64::from(live), sums.1 + u64::from(dead));
        };
        for (queue, _, flows) in with_flows() {
            for (parent, counts) in flows.by_parent.iter() {
                let first = self.untold.queues_of(parent, queue).next();
                assert_eq!(first, Some(queue), "a parent finds each queue with its children");
                add(parent, counts);
            }
        }
        self.untold.deleted().for_each(|(_, parent, counts)| add(parent, counts));
        for (queue, stored, flows) in with_flows() {
            for id in flows.saved.keys() {
                let counted = stored.record(id).and_then(|it| it.children()).unwrap_or_default();
                let existing = children.get(&Link { queue, id }).copied().unwrap_or_default();
                assert_eq!((counted.live, counted.dead), existing, "a parent counts its children");
            }
        }
    }
}
