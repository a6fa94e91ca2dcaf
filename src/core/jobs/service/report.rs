//! What the runtime asks of the service directly, bypassing the protocol.

use std::ops::Range;
use std::time::Duration;

use super::Service;
use super::cluster::Cluster;
use super::compare::report::ComparisonReport;
use super::space::usage::Usage;
use crate::core::jobs::queue::{
    Action, Activity, AddedTracebacks, Change, Family, Holder, ItemEvents, Queues, Recording,
    Shares,
};
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::Position;
use crate::model::types::{Instant, Level, ReplicaId, Seq};

/// A report names so many prefixes for each resource.
const LEADING: usize = 3;

/// What the service says of itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceReport {
    /// The sequence of the last executed operation; 0 before the first.
    pub sequence: u64,
    /// How many calls are not answered yet.
    pub open_calls: usize,
    /// How full the replica is.
    pub usage: Usage,
    /// Whether pushes to large queues are refused because no majority has enough disk space.
    pub disks_refuse_pushes: bool,
    /// The queue that takes the most memory.
    pub memory_holder: Option<Holder>,
    /// The queue with the most payload.
    pub disk_holder: Option<Holder>,
    /// The queues with one prefix that take the most memory, once half of it is taken.
    pub memory_family: Option<Family>,
    /// The same for the disk.
    pub disk_family: Option<Family>,
    /// Which prefixes hold the most of each resource, and those that have quotas.
    pub shares: Vec<Shares>,
    /// The length of all bodies and headers, in bytes.
    pub payload_bytes: u64,
    /// Whether small queues take pushes, even if the memory is full for large ones.
    pub small_queues_fit_memory: bool,
    /// The same for the disks.
    pub small_queues_fit_disks: bool,
    /// What this replica's calls and ticks did to items since the start.
    pub item_events: ItemEvents,
    /// For how long idempotency keys are remembered. None if all are that were used since this replica began to serve.
    pub idempotency_window: Option<Duration>,
    /// Whether the replicas have the same state.
    pub comparison: ComparisonReport,
    /// The level of the state.
    pub level: Level,
    /// The replicas that keep it from rising to the highest.
    pub level_waits_for: Vec<ReplicaId>,
    /// Whether this replica was told to hold the upgrade.
    pub holds_upgrade: bool,
}

impl ServiceReport {
    pub(crate) fn of(service: &Service, cluster: &impl Cluster, now: Instant) -> Self {
        let (queues, usage) = (service.queues(), service.usage(cluster));
        // The search for a family looks at many queues.
        let memory_fills = usage.items_memory > usage.items_memory_limit / 2;
        let disk_fills = usage.disk_free.saturating_sub(usage.disk_reserve) < usage.disk_size / 2;
        Self {
            sequence: service.state.sequence(),
            open_calls: service.calls.open(),
            usage,
            disks_refuse_pushes: service.refusal_for_disks(cluster, now, false).is_some(),
            memory_holder: queues.holder_of_memory(),
            disk_holder: queues.holder_of_disk(),
            memory_family: memory_fills.then(|| queues.family_of_memory()).flatten(),
            disk_family: disk_fills.then(|| queues.family_of_disk()).flatten(),
            shares: queues.shares(LEADING, &[]),
            payload_bytes: queues.payload(),
            small_queues_fit_memory: queues.small_queues_fit_memory(),
            small_queues_fit_disks: service.small_queues_fit_disks(cluster, now),
            item_events: service.item_events,
            idempotency_window: service.key_window.age(queues.keys_forgotten_through(), now),
            comparison: ComparisonReport::of(service, cluster),
            level: service.state.level(),
            level_waits_for: service.replicas_below(cluster, Level::HIGHEST),
            holds_upgrade: service.config.holds_upgrade,
        }
    }
}

impl Service {
    /// The queues as of the last executed operation.
    pub fn queues(&self) -> &Queues {
        &self.state.queues
    }

    /// How many calls are not answered yet.
    pub fn open_calls(&self) -> usize {
        self.calls.open()
    }

    /// What happened in the queues since this was asked last.
    pub(crate) fn take_activity(&mut self) -> Activity {
        self.state.queues.take_activity()
    }

    /// See [`Queues::drain_events`].
    pub(crate) fn drain_events(
        &mut self,
        recording: Recording,
        delivered_through: Seq,
        take: impl FnOnce(Range<Position>, &[u8], &[(QueueId, u64)]),
    ) {
        self.state.queues.drain_events(recording, delivered_through.0, take);
    }

    /// See [`Queues::take_actions`].
    pub(crate) fn take_actions(&mut self) -> Vec<Action> {
        self.state.queues.take_actions()
    }

    /// See [`Queues::take_tracebacks`].
    pub(crate) fn take_tracebacks(&mut self) -> Vec<AddedTracebacks> {
        self.state.queues.take_tracebacks()
    }

    /// What this replica's calls did to settings and schedules, since this was asked last. The first time, nothing.
    pub(crate) fn take_changes(&mut self) -> Vec<Change> {
        self.notes_changes = true;
        self.state.queues.take_changes()
    }

    /// How much of the disk must stay free, in bytes.
    pub(crate) fn disk_reserve(&self) -> u64 {
        self.reserve()
    }

    /// Sets whether earlier answers still wait for their callers. Further answers then carry only stubs, since no bound
    /// would count their bodies.
    pub fn set_answers_wait(&mut self, answers_wait: bool) {
        self.answers_wait = answers_wait;
    }
}
