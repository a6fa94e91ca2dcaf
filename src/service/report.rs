//! What the runtime asks of the service directly, bypassing the protocol.

use super::Service;
use super::cluster::Cluster;
use super::space::usage::Usage;
use crate::queue::{Activity, ItemEvents, Queues};
use crate::types::Instant;

/// What the service says of itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceReport {
    /// The sequence of the last executed operation; 0 before the first.
    pub sequence: u64,
    /// How many calls are not answered yet.
    pub open_calls: usize,
    /// How full the replica is.
    pub usage: Usage,
    /// Whether pushes are refused because no majority has enough disk space.
    pub disks_refuse_pushes: bool,
    /// What this replica's calls and ticks did to items since the start.
    pub item_events: ItemEvents,
}

impl ServiceReport {
    pub(crate) fn of(service: &Service, cluster: &impl Cluster, now: Instant) -> Self {
        Self {
            sequence: service.state.sequence(),
            open_calls: service.calls.open(),
            usage: service.usage(cluster),
            disks_refuse_pushes: service.refusal_for_disks(cluster, now, false).is_some(),
            item_events: service.item_events,
        }
    }
}

impl Service {
    /// The queues as of the last executed operation.
    pub fn queues(&self) -> &Queues {
        &self.state.queues
    }

    /// What happened in the queues since this was asked last.
    pub(crate) fn take_activity(&mut self) -> Activity {
        self.state.queues.take_activity()
    }

    /// Sets whether earlier answers still wait for their callers. Further answers then carry only stubs, since no bound
    /// would count their bodies.
    pub fn set_answers_wait(&mut self, answers_wait: bool) {
        self.answers_wait = answers_wait;
    }
}
