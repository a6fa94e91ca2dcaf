//! Whether new work fits the quotas of its prefix.
//!
//! No quota refuses children, or what a worker adds for a job of the same prefix, or of one that is at its own quota. So such a prefix still drains.

use std::collections::{BTreeMap, BTreeSet};

use super::Frozen;
use crate::core::jobs::queue::admission::questions::{Arrival, Load};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection, Resource, is_internal, prefix_of};

impl Frozen<'_> {
    /// Refuses jobs beyond a quota. Their call acks jobs of the queues `acked`, and removes what is `leaving`.
    pub(super) fn admit_to_quotas<'a>(
        &self,
        arrivals: impl Iterator<Item = &'a Arrival<'a>>,
        acked: impl Iterator<Item = QueueId>,
        leaving: &[(QueueId, Load)],
    ) -> Result<(), Rejection> {
        if self.contents.quotas.is_empty() {
            return Ok(());
        }
        let draining: BTreeSet<_> = acked.map(|queue| self.prefix_of(queue)).collect();
        let mut sums = BTreeMap::<&str, (Size, BTreeSet<&str>)>::new();
        for &Arrival { name: queue, queue: id, batch, load: Load { size, .. }, .. } in arrivals {
            let prefix = prefix_of(queue);
            if draining.contains(prefix) {
                continue;
            }
            let (comes, new) = sums.entry(prefix).or_default();
            *comes += size;
            if draining.iter().any(|source| self.admit_size_to_quota(source, *comes, 0).is_err()) {
                return Ok(());
            }
            new.extend((id.is_none() && !is_internal(queue)).then_some(queue));
            let goes = leaving.iter().filter(|(queue, _)| self.prefix_of(*queue) == prefix);
            let more = comes.beyond(goes.map(|(_, load)| load.size).sum());
            self.admit_size_to_quota(prefix, more, batch)?;
            self.admit_to_quota((prefix, Resource::Queues), new.len() as u64, batch)?;
        }
        Ok(())
    }

    /// Workers make the queues for their results, so no quota refuses those.
    pub(super) fn admit_queue_to_quota(&self, name: &str) -> Result<(), Rejection> {
        self.admit_to_quota((prefix_of(name), Resource::Queues), (!is_internal(name)).into(), 0)
    }

    /// Refuses what takes a prefix beyond its quota of memory or disk.
    pub(super) fn admit_size_to_quota(
        &self,
        prefix: &str,
        more: Size,
        batch: u8,
    ) -> Result<(), Rejection> {
        self.admit_to_quota((prefix, Resource::Memory), more.lean, batch)?;
        self.admit_to_quota((prefix, Resource::Disk), more.payload, batch)
    }

    /// The same for so much more of one resource.
    pub(super) fn admit_to_quota(
        &self,
        (prefix, resource): (&str, Resource),
        more: u64,
        batch: u8,
    ) -> Result<(), Rejection> {
        match self.contents.quotas.of(prefix, resource) {
            Some(limit)
                if more > 0 && self.contents.holdings.of(prefix).of(resource) + more > limit =>
            {
                Err(Rejection::OverQuota { batch, resource, limit })
            }
            _ => Ok(()),
        }
    }
}
