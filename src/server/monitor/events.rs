//! What happened lately.

use std::cmp::Reverse;
use std::collections::VecDeque;

use super::history::wall_clock;
use crate::model::operation::Name;
use crate::net::proto::Event;

/// How many events an answer has at most, and how many of the cluster are kept.
const SHOWN: usize = 50;
/// How many events of queues are kept.
const OF_QUEUES: usize = 500;

/// The last events, newest first. Those of queues have a list of their own, so that they cannot push out the others.
#[derive(Default)]
pub(super) struct Events {
    cluster: VecDeque<Event>,
    queues: VecDeque<(Name, Event)>,
}

fn event(kind: &str, text: &str) -> Event {
    Event { time_ms: wall_clock(), kind: kind.into(), text: text.into(), ..Event::default() }
}

impl Events {
    pub(super) fn of_cluster(&mut self, replica: Option<u32>, kind: &str, text: &str) {
        self.cluster.truncate(SHOWN - 1);
        self.cluster.push_front(Event { replica, ..event(kind, text) });
    }

    pub(super) fn of_queue(&mut self, queue: &Name, kind: &str, text: &str) {
        self.queues.truncate(OF_QUEUES - 1);
        let event = Event { queue: queue.to_string(), ..event(kind, text) };
        self.queues.push_front((queue.clone(), event));
    }

    /// The same for something that began at this time. If that already has an event, its text is replaced.
    pub(super) fn since(&mut self, queue: &Name, kind: &str, time_ms: u64, text: &str) {
        self.queues.retain(|(of, it)| (of, &*it.kind, it.time_ms) != (queue, kind, time_ms));
        let place = self.queues.partition_point(|(_, it)| it.time_ms > time_ms);
        let event = Event { queue: queue.to_string(), time_ms, ..event(kind, text) };
        self.queues.insert(place, (queue.clone(), event));
        self.queues.truncate(OF_QUEUES);
    }

    /// The last events of the queues that are `wanted`.
    pub(super) fn about(&self, wanted: impl Fn(&Name) -> bool) -> Vec<Event> {
        let events = self.queues.iter().filter(|(queue, _)| wanted(queue));
        events.map(|(_, event)| event.clone()).take(SHOWN).collect()
    }

    /// The same with those of the cluster. Up to half of the list is kept for these.
    pub(super) fn with_cluster(&self, wanted: impl Fn(&Name) -> bool) -> Vec<Event> {
        let mut events = self.about(wanted);
        events.truncate(SHOWN - self.cluster.len().min(SHOWN / 2));
        events.extend(self.cluster.iter().cloned());
        events.sort_by_key(|event| Reverse(event.time_ms));
        events.truncate(SHOWN);
        events
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_events_of_queues_do_not_hide_one_of_the_cluster() {
        let mut events = Events::default();
        events.of_cluster(Some(1), "replica_down", "");
        (0..2_000).for_each(|n| events.of_queue(&Name::Label(n), "paused", ""));
        let shown = events.with_cluster(|_| true);
        assert_eq!((shown.len(), events.queues.len()), (SHOWN, OF_QUEUES));
        assert!(shown.iter().any(|event| event.kind == "replica_down"));
    }
}
