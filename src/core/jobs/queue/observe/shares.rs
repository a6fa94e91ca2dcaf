//! What each prefix holds, and its quotas.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::tables::holdings::RANKED;
use crate::model::operation::work::Source;
use crate::model::operation::work::limits::{MAX_SCHEDULES, MAX_SUBSCRIPTIONS};
use crate::model::operation::{Name, QueueId, Resource, prefix_of};

/// Small amounts are not ranked. So at least this many prefixes are compared.
const COMPARED: usize = 64;
/// How many jobs an estimate looks at. The state does not count dead letters by their source.
const SAMPLED: u64 = 16;

/// What one prefix holds of a resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Share {
    /// The prefix.
    pub prefix: Arc<str>,
    /// How much it holds.
    pub held: u64,
    /// Its quota, if it has one.
    pub quota: Option<u64>,
}

/// How a resource is divided.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Shares {
    /// Which one.
    pub resource: Resource,
    /// What all prefixes hold.
    pub used: u64,
    /// What a lone prefix can hold. 0 for the disk, whose size the state does not know.
    pub limit: u64,
    /// Some prefixes, the greatest first.
    pub leading: Vec<Share>,
}

impl Queues {
    /// For each resource the `most` prefixes that hold the most, and those that have quotas or are `wanted`.
    pub fn shares(&self, most: usize, wanted: &[Arc<str>]) -> Vec<Shares> {
        RANKED.into_iter().map(|(resource, _)| self.shares_of(resource, most, wanted)).collect()
    }

    fn shares_of(&self, resource: Resource, most: usize, wanted: &[Arc<str>]) -> Shares {
        let limited = self.quotas.iter().filter(|(_, of, _)| *of == resource).map(|(it, ..)| &**it);
        let leading = self.holdings.leading(resource, most.max(COMPARED));
        let share = |prefix: &str| Share {
            prefix: prefix.into(),
            held: self.holdings.of(prefix).of(resource),
            quota: self.quotas.of(prefix, resource),
        };
        let all: BTreeSet<_> =
            leading.chain(limited).chain(wanted.iter().map(|it| &**it)).collect();
        let mut all: Vec<_> = all.into_iter().map(share).collect();
        all.sort_by_key(|share| Reverse(share.held));
        let is_shown = |(place, it): &(usize, Share)| {
            it.quota.is_some() || it.held > 0 && (*place < most || wanted.contains(&it.prefix))
        };
        let leading = all.into_iter().enumerate().filter(is_shown).map(|(_, it)| it).collect();
        let (used, limit) = match resource {
            Resource::Memory => self.fill(),
            Resource::Queues => (self.queues.len() as u64, self.limits.queues),
            Resource::Jobs => (self.items, self.limits.items),
            Resource::Schedules => (self.schedules.len() as u64, MAX_SCHEDULES as u64),
            Resource::Subscriptions => (self.subscriptions.len() as u64, MAX_SUBSCRIPTIONS as u64),
            Resource::Disk | Resource::Connections | Resource::Waits => (self.size.payload, 0),
        };
        Shares { resource, used, limit, leading }
    }

    /// The quotas that each replica's ports enforce.
    pub(crate) fn quotas_of_callers(&self) -> Vec<(Arc<str>, Resource, u64)> {
        let of_callers = self.quotas.iter().filter(|(_, resource, _)| resource.is_of_callers());
        of_callers.map(|(caller, resource, limit)| (Arc::clone(caller), resource, limit)).collect()
    }

    /// The length of the bodies and headers of a queue, and that of its whole prefix, in bytes. `name` counts if there is no such queue.
    /// Its dead letters count too. Otherwise a queue whose jobs die at once would stay small while it fills the disk.
    pub(crate) fn payloads(&self, (id, name): (Option<QueueId>, &str)) -> [u64; 2] {
        let queue = id.and_then(|id| self.queues.get(&id));
        let prefix = queue.map_or_else(|| prefix_of(name), |queue| queue.name.prefix());
        let own = queue.map_or(0, |queue| queue.size().payload);
        let of_prefix = self.holdings.of(prefix).of(Resource::Disk);
        match queue.and_then(|it| self.letters_of(it)) {
            None => [own, of_prefix],
            Some((place, bytes)) if place.name.prefix() == prefix => [own + bytes, of_prefix],
            Some((_, bytes)) => [own + bytes, of_prefix + bytes],
        }
    }

    /// A queue's dead-letter queue, and about how many bytes of payload it has there.
    fn letters_of(&self, source: &StoredQueue) -> Option<(&StoredQueue, u64)> {
        let place = self.queues.get(&self.find(source.texts()?.dead_queue.as_deref()?)?)?;
        let is_its = |it: &Source| Name::from(&*it.queue) == source.name;
        let bytes = place.estimate(|it| match it.source().is_some_and(is_its) {
            true => it.size().payload,
            false => 0,
        });
        Some((place, bytes.min(place.size().payload)))
    }
}

impl StoredQueue {
    /// About the sum of this over its records, from a sample that ends with the newest one.
    pub(super) fn estimate(&self, amount: impl Fn(&ItemRecord) -> u64) -> u64 {
        let Some(records) = self.work().map(|work| &work.records) else { return 0 };
        let Some((mut from, last)) = records.first_id_after(0).zip(records.last_id()) else {
            return 0;
        };
        let (mut sum, mut count) = (0_u64, 0);
        for left in (1..=SAMPLED).rev() {
            let next = from + last.saturating_sub(from) / left;
            let Some((id, _)) = records.states_from(next).next() else { break };
            sum += records.get(id).map_or(0, |it| amount(&it));
            (from, count) = (id + 1, count + 1);
        }
        sum.saturating_mul(records.len()).checked_div(count).unwrap_or(0)
    }
}
