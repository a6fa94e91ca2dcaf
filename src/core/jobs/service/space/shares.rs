//! Which pushes can use the reserve of a disk: the more its prefix holds, the less of it a push gets.
//!
//! Large queues stop before the first checkpoints of jobs do, and small queues after them. All leave the rest to commits, so backlogs drain.

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::Space;
use crate::model::operation::QueueId;
use crate::model::types::Instant;

/// A small queue has at most this part of all queues' payload. So a disk that other files have filled makes no exception.
const SMALL_OF_PAYLOAD: u64 = 100;
/// It also has at most this part of the log's reserve, so that it cannot make the disk tight by itself.
const SMALL_OF_RESERVE: u64 = 8;
/// People are told that small queues take pushes only if these can hold so many bytes.
const USEFUL_PAYLOAD: u64 = 1 << 10;
/// How many thousandths of the log's reserve a push can use if its prefix holds nothing, and how many fewer if that holds all.
const FOR_SMALL: [u64; 2] = [250, 60];
const FOR_LARGE: [u64; 2] = [100, 200];

/// A queue's id, or the name of one that does not exist yet.
type Queue<'a> = (Option<QueueId>, &'a str);

impl Service {
    /// Whether a queue can take so many bytes more while the disks are short.
    pub(in crate::core::jobs::service) fn has_share_of_disk(
        &self,
        queue: Queue<'_>,
        more: u64,
    ) -> bool {
        let [_, of_prefix] = self.state.queues.payloads(queue);
        // If only other replicas are short, this one cannot tell how much is left there.
        let is_near = |space: Space| space.free < self.reserve() + self.reserve() / 4;
        self.is_small_on_disk(queue, more)
            || self.space_usage.space.is_some_and(is_near)
                && self.leaves(self.reserve(), FOR_LARGE, of_prefix + more)
    }

    /// Whether it can because it is small, even with them.
    pub(in crate::core::jobs::service) fn is_small_on_disk(
        &self,
        queue: Queue<'_>,
        more: u64,
    ) -> bool {
        let [own, of_prefix] = self.state.queues.payloads(queue);
        // An empty body takes space too.
        own + more.max(1) <= self.small_payload()
            && self.leaves(self.reserve_to_drain(), FOR_SMALL, of_prefix)
    }

    /// Whether the small queues of some prefixes take pushes, even if the disks are short.
    pub(in crate::core::jobs::service) fn small_queues_fit_disks(
        &self,
        cluster: &impl Cluster,
        now: Instant,
    ) -> bool {
        self.small_payload() >= USEFUL_PAYLOAD
            && self.leaves(self.reserve_to_drain(), FOR_SMALL, 0)
            && self.refusal_for_disks(cluster, now, true).is_none()
    }

    /// The payload of all queues, in bytes. Removed jobs count while the disk stays short: their space comes seconds later, and a purge
    /// of the largest prefix must not make the next one the largest meanwhile.
    pub(super) fn payload_on_disk(&self) -> u64 {
        self.state.queues.payload().max(self.space_usage.most_payload)
    }

    /// The most payload that a small queue has, in bytes.
    fn small_payload(&self) -> u64 {
        let size = self.space_usage.space.map_or(u64::MAX, |space| space.size);
        (self.payload_on_disk() / SMALL_OF_PAYLOAD).min(self.log_reserve(size) / SMALL_OF_RESERVE)
    }

    /// Whether the disk has as much of a reserve left as a prefix must leave that holds so many bytes.
    fn leaves(&self, reserve: u64, [most, less]: [u64; 2], held: u64) -> bool {
        let Some(Space { size, free, .. }) = self.space_usage.space else { return true };
        let part = held.saturating_mul(less).checked_div(self.payload_on_disk()).unwrap_or(less);
        most.checked_sub(part.min(less)).is_some_and(|thousandths| {
            free.saturating_add(self.log_reserve(size) / 1_000 * thousandths) >= reserve
        })
    }
}
