//! One rule serves memory and disk. A replica that lacks space steps aside while a majority of the others has space. Otherwise
//! it stays, and pushes are refused: first those of the prefix that holds the most, at last all.

use std::time::Duration;

use crate::core::jobs::queue::largest_state;
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{Reason, Refusal, Space};
use crate::core::messages::wire::SpaceReport;
use crate::core::planted::planted;
use crate::model::operation::InternalOp;
use crate::model::types::{Instant, ReplicaId, ReplicaSet};

/// How soon a limit is sent again: it can get lost with a view.
const LIMIT_INTERVAL: Duration = Duration::from_secs(1);

/// Machines of one size differ by some megabytes. So a state can be this much too large for a memory, without consequences.
pub(in crate::core::jobs::service) fn slack(memory: u64) -> u64 {
    memory / 32
}

impl Service {
    /// How full this replica is.
    pub(in crate::core::jobs::service) fn own_space_report(
        &self,
        cluster: &impl Cluster,
    ) -> SpaceReport {
        SpaceReport {
            memory: self.config.memory,
            state: self.state.queues.state_memory(),
            bodies: self.state.queues.bodies().bytes(),
            is_short: self.disk_is_short(cluster),
            is_tight: self.disk_is_tight(cluster),
            disk_limit: self.own_disk_limit(),
        }
    }

    /// Storage tells how much space there is.
    pub(in crate::core::jobs::service) fn on_space(&mut self, space: Space) {
        self.space_usage.space = Some(space);
        self.judge_disk();
    }

    pub(in crate::core::jobs::service) fn judge_disk(&mut self) {
        let Some(space) = self.space_usage.space else { return };
        // A quarter more ends the shortage, so that it does not come and go with each write.
        let needed =
            self.reserve() + if self.space_usage.is_short { self.reserve() / 4 } else { 0 };
        let is_short = space.free < needed && !planted!(self, NoReserve);
        self.space_usage.most_payload = if is_short { self.payload_on_disk() } else { 0 };
        if std::mem::replace(&mut self.space_usage.is_short, is_short) == is_short {
            return;
        }
        let (replica, free) = (self.me.id, space.free);
        match is_short {
            true => {
                tracing::warn!(%replica, free, "the disk is nearly full: 'ftqueue status' shows what takes the space")
            }
            false => tracing::info!(%replica, free, "the disk is no longer nearly full"),
        }
    }

    /// How many bytes of pushes can be in progress here before the disk is tight. Each voter may have as many, and each byte
    /// goes to the log and to a file.
    pub(in crate::core::jobs::service) fn space_for_pushes(&self, cluster: &impl Cluster) -> usize {
        let Some(Space { size, free, .. }) = self.space_usage.space else { return usize::MAX };
        let space =
            free.saturating_add(self.log_reserve(size) / 2).saturating_sub(self.reserve_to_drain());
        usize::try_from(space).unwrap_or(usize::MAX) / (2 * cluster.quorum().voters.len())
    }

    /// Whether half of the log's part of the reserve is gone too.
    pub(super) fn disk_is_tight(&self, cluster: &impl Cluster) -> bool {
        let is_tight =
            |space: Space| space.free + self.log_reserve(space.size) / 2 < self.reserve_to_drain();
        self.space_usage.is_short && self.space_usage.space.is_some_and(is_tight)
            || cluster.cannot_spill()
    }

    /// Whether its disk is nearly full.
    pub(in crate::core::jobs::service) fn disk_is_short(&self, cluster: &impl Cluster) -> bool {
        self.space_usage.is_short || cluster.cannot_spill()
    }

    /// Whether a job can save its first long checkpoint. That can use an eighth of the log's reserve.
    pub(in crate::core::jobs::service) fn has_space_to_begin(&self) -> bool {
        let has_space = |it: Space| {
            it.free.saturating_add(self.log_reserve(it.size) / 8) >= self.reserve_to_drain()
        };
        self.space_usage.space.is_none_or(has_space)
    }

    /// The refusal of a push, if disks are too full for one. One that can use some of the reserve is refused only once they
    /// are tight.
    pub(in crate::core::jobs::service) fn refusal_for_disks(
        &self,
        cluster: &impl Cluster,
        now: Instant,
        can_use_reserve: bool,
    ) -> Option<Refusal> {
        let is_full =
            |report: SpaceReport| if can_use_reserve { report.is_tight } else { report.is_short };
        let voters = cluster.quorum().voters;
        let short = (cluster.connected(now) & voters)
            .filter(|id| self.known_space_report(cluster, id).is_some_and(is_full));
        (!short.is_empty() && !voters.has_majority_in(cluster.able(now) - short))
            .then(|| Refusal::DisksShort { replicas: short.iter().collect() })
    }

    /// None for a replica that has told nothing.
    pub(in crate::core::jobs::service) fn known_space_report(
        &self,
        cluster: &impl Cluster,
        id: ReplicaId,
    ) -> Option<SpaceReport> {
        if id == self.me.id {
            Some(self.own_space_report(cluster))
        } else {
            self.space_usage.told[id.index()]
        }
    }

    pub(in crate::core::jobs::service) fn consider_stepping_aside(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
    ) {
        let own = self.own_space_report(cluster);
        // The fullest state that this replica may have to catch up with.
        let sources =
            cluster.sources(now).iter().filter_map(|id| self.known_space_report(cluster, id));
        let (ahead, is_member) =
            (sources.max_by_key(|report| report.state).unwrap_or(own), cluster.rank().is_some());
        let holds = |memory: u64, slack: u64| ahead.state <= largest_state(memory) + slack;
        let has_capacity = |report: SpaceReport| !report.is_short && holds(report.memory, 0);
        let others = cluster.able(now) - ReplicaSet::of(self.me.id);
        let others =
            others.filter(|id| self.known_space_report(cluster, id).is_some_and(has_capacity));
        let slack = if self.space_usage.aside.is_some() { 0 } else { slack(own.memory) };
        // A copy is read beside the state that it replaces.
        let largest = largest_state(own.memory);
        let is_crowded = !is_member && own.state > largest + slack && ahead.state > largest / 2;
        let lack = match holds(own.memory, slack) && !is_crowded {
            true => own.is_short.then_some(Reason::StorageFull),
            false => Some(Reason::MemoryFull),
        };
        // Even if it is needed, it cannot help by dying of a state that is far larger than its own.
        let is_outgrown =
            lack == Some(Reason::MemoryFull) && ahead.state > own.state + own.memory / 16;
        let is_spare = cluster.quorum().is_met_by(others) && !planted!(self, NeverStepAside);
        let aside = lack.filter(|_| is_spare || is_outgrown);
        let held = |report: SpaceReport| report.state + report.bodies;
        self.space_usage.learns_to_free =
            aside == Some(Reason::StorageFull) && held(ahead) < held(own) / 4 * 3;
        self.space_usage.was_outgrown =
            aside == Some(Reason::MemoryFull) || self.space_usage.was_outgrown && !is_member;
        self.space_usage.aside = aside;
    }

    /// The most of something that a majority of the voters has, among those that are connected.
    pub(in crate::core::jobs::service) fn of_majority(
        &self,
        cluster: &impl Cluster,
        now: Instant,
        amount: fn(SpaceReport) -> u64,
    ) -> Option<u64> {
        let voters = cluster.quorum().voters;
        let mut amounts: Vec<u64> = (cluster.connected(now) & voters)
            .iter()
            .filter_map(|id| self.known_space_report(cluster, id).map(amount))
            .collect();
        amounts.sort_unstable_by(|one, other| other.cmp(one));
        amounts.get(voters.majority() - 1).copied()
    }

    /// The first member keeps the state's limit at the memory that a majority of the voters has.
    pub(in crate::core::jobs::service) fn send_limit(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
    ) {
        if cluster.rank() != Some(0) || !self.has_risen() || now < self.space_usage.next_limit {
            return;
        }
        if let Some(memory) = self.of_majority(cluster, now, |it| it.memory).filter(|it| *it > 0)
            && self.state.queues.memory_limit() != Some(memory)
        {
            self.calls.unsent.add_internal(InternalOp::Limit { memory });
            self.space_usage.next_limit = now + LIMIT_INTERVAL;
        }
    }
}
