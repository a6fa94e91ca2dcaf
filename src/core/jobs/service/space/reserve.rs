//! A disk must always have room for a second snapshot: only that frees the log and the bodies of finished jobs. The reserve
//! keeps pushes out of that room. The disk limit bounds all else that makes a state grow, such as errors.

use std::time::Duration;

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{Refusal, Space};
use crate::model::operation::{InternalOp, Operation};
use crate::model::types::Instant;

/// The least time between two changes of the limit.
const INTERVAL: Duration = Duration::from_millis(100);
/// Workers need leases even if other files have taken the whole disk. So the limit is at least this, in bytes.
const LEAST_LIMIT: u64 = 2 << 20;
/// A new limit is lower than it must be by this part, so that not every write changes it.
const MARGIN: u64 = 16;

impl Service {
    /// How much of the disk must stay free, in bytes: space for snapshots, and for the log between them.
    pub(in crate::core::jobs::service) fn reserve(&self) -> u64 {
        let sizes = self.state.queues.snapshot_sizes();
        self.reserve_for(sizes.now, sizes.growing)
    }

    /// The part of that which queues need if they only drain.
    pub(super) fn reserve_to_drain(&self) -> u64 {
        let sizes = self.state.queues.snapshot_sizes();
        self.reserve_for(sizes.now, sizes.drained)
    }

    /// Whether the disk is tight only because of log entries that the next snapshot replaces.
    pub(in crate::core::jobs::service) fn awaits_snapshot(&self, cluster: &impl Cluster) -> bool {
        let Some(Space { size, free, log, .. }) = self.space_usage.space else { return false };
        let sizes = self.state.queues.snapshot_sizes();
        let needed = 2 * sizes.drained + self.log_reserve(size) / 2;
        self.disk_is_tight(cluster) && !cluster.cannot_spill() && free.saturating_add(log) >= needed
    }

    /// Whether the disk is tight, but the next snapshot leaves a quarter of the log's reserve to acks. A replica with more
    /// space cannot tell how much the others have left.
    pub(in crate::core::jobs::service) fn is_tight_but_fits_snapshot(
        &self,
        cluster: &impl Cluster,
    ) -> bool {
        self.disk_is_tight(cluster) && self.fits_snapshot()
    }

    pub(super) fn fits_snapshot(&self) -> bool {
        let next = self.state.queues.snapshot_sizes().now;
        self.space_usage.space.is_some_and(|it| {
            it.free >= next.saturating_sub(it.unfinished) + self.log_reserve(it.size) / 4
        })
    }

    /// The next snapshot must fit beside the log's files. Two later ones must fit in their place.
    fn reserve_for(&self, next: u64, later: u64) -> u64 {
        let Some(Space { size, log, unfinished, .. }) = self.space_usage.space else { return 0 };
        // Bodies can go to a file while a snapshot in progress holds them too. Its end frees that space, so they count once.
        let for_log = self.log_reserve(size);
        let doubled = self.config.body_file_bytes().min(for_log / 3);
        (next + doubled).saturating_sub(unfinished).max((2 * later + doubled).saturating_sub(log))
            + (for_log - doubled)
    }

    pub(super) fn log_reserve(&self, disk_size: u64) -> u64 {
        self.config.log_bytes.min(disk_size / 8)
    }

    /// The M for which this disk holds two snapshots, if that is less than the agreed memory.
    pub(super) fn own_disk_limit(&self) -> Option<u64> {
        let (Space { size, free, log, .. }, queues) = (self.space_usage.space?, &self.state.queues);
        let (for_log, memory) = (self.log_reserve(size) / 2, queues.memory_limit()?);
        let room = free.saturating_add(log).saturating_sub(for_log);
        let limit = queues.limit_for(room / 2).max(LEAST_LIMIT).max(for_log / 2);
        (limit < memory).then_some(limit)
    }

    /// The first member keeps the state's disk limit a little below what a majority of the voters has room for.
    pub(in crate::core::jobs::service) fn send_disk_limit(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
    ) {
        if cluster.rank() != Some(0)
            || !self.has_risen()
            || now < self.space_usage.next_disk_limit
            || self.calls.unsent.has_internal()
        {
            return;
        }
        let Some(most) = self.of_majority(cluster, now, |it| it.disk_limit.unwrap_or(u64::MAX))
        else {
            return;
        };
        let limit = self.state.queues.disk_limit().unwrap_or(u64::MAX);
        if !(most - most / MARGIN * 2..=most).contains(&limit) {
            let memory = if most == u64::MAX { 0 } else { most - most / MARGIN };
            self.calls.unsent.add_internal(InternalOp::DiskLimit { memory });
            self.space_usage.next_disk_limit = now + INTERVAL;
        }
    }

    /// Answers give way last to a lack of disk space. So if they fill the disks, only requests that drain can add more.
    pub(in crate::core::jobs::service) fn refusal_of_answer(
        &self,
        cluster: &impl Cluster,
        now: Instant,
        operation: &Operation,
    ) -> Option<Refusal> {
        let (size, queues) = (self.space_usage.space?.size, &self.state.queues);
        if operation.request.is_none()
            || queues.answers_memory() <= (self.log_reserve(size) / 8).max(LEAST_LIMIT / 8)
        {
            return None;
        }
        self.refusal_for_disks(cluster, now, true).filter(|_| queues.only_adds_answer(operation))
    }
}
