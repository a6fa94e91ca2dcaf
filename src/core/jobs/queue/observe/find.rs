//! What a replica can tell of items from its own state, outside the order of operations. Each function takes a bounded time.

use std::sync::Arc;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::ready_list::NO_PLACE;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::filter::{Death, Filter};
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_TOUCHED};
use crate::model::operation::work::task::NO_TASK;
use crate::model::operation::work::{Cause, Item, Link, State};

/// How many blocked groups of a queue are compared.
const BLOCKED: usize = 16;

/// A group whose ready items wait for the retry of one that has failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct BlockedGroup {
    pub name: Arc<str>,
    /// The id of the item that has failed.
    pub blocker: u64,
    /// Since when the first item behind it waits, in milliseconds since 1970.
    pub waits_since: u64,
}

impl StoredQueue {
    /// Whether an item has the filter's task. None if only its long body can tell.
    fn has_task(&self, item: &Item, filter: &Filter) -> Option<bool> {
        let Some(wanted) = &filter.task else { return Some(true) };
        if **wanted == *NO_TASK {
            let has_none = item.content.task_mark().is_none();
            return (!has_none || item.content.stub().is_none()).then_some(has_none);
        }
        self.ready().tasks.has((item.id, &item.content), wanted.as_bytes())
    }

    /// The ids above `after` of all items with the filter's key, in order. None if it has no key, or too many items have that.
    fn holders_after(&self, after: u64, filter: &Filter) -> Option<Vec<u64>> {
        let key = filter.key.as_deref().filter(|it| !it.is_empty())?;
        let mut ids = Some(self.with_key(key)).filter(|it| it.len() < MAX_TOUCHED)?;
        ids.retain(|id| *id > after);
        ids.sort_unstable();
        Some(ids)
    }

    /// Among the first blocked groups, the one whose items have waited longest.
    pub(in crate::core::jobs::queue) fn blocked_group(&self) -> Option<BlockedGroup> {
        let limit = self.settings().max_leased_per_group;
        let (groups, work) = (self.groups().filter(|_| limit == 1)?, self.work()?);
        let since = |id| Some((self.waits_since(id, &work.records.value(id)?)?, id));
        let blocker = |id| groups.blocker_of(&work.records.group_of(id)?, limit);
        // A cancelled job holds its group only for some seconds.
        let has_failed =
            |id: &u64| blocker(*id).and_then(|it| self.record(it)?.stop_end()).is_none();
        let behind = groups.behind_retries().take(BLOCKED).filter(has_failed);
        let (waits_since, id) = behind.filter_map(since).min()?;
        let name = work.records.group_of(id)?;
        Some(BlockedGroup { blocker: blocker(id).unwrap_or(0), name, waits_since })
    }
}

impl Queues {
    /// Looks at up to 1,000 items after an id. Gives those that the filter allows before [`Filter::allows_content`], and the id after
    /// which the search goes on. `with_bodies` keeps them to what one answer can have. None if there is no such queue.
    pub(crate) fn find_items(
        &self,
        name: &Name,
        filter: &Filter,
        after: u64,
        with_bodies: bool,
    ) -> Option<(Vec<Item>, Option<u64>)> {
        let queue = self.named(name)?;
        let (ids, looked_through) = match queue.holders_after(after, filter) {
            Some(ids) => (ids, None),
            None => queue.ids_after(after, filter.states.single()),
        };
        let parent = filter
            .parent
            .as_ref()
            .and_then(|(name, id)| Some(Link { queue: self.find(name)?, id: *id }));
        // So the search for a flow takes no time in the queues that have none of it.
        if filter.parent.is_some() && parent.is_none_or(|it| !queue.has_child_of(it))
            || filter.has_children && queue.flows().is_none_or(|flows| flows.saved.is_empty())
        {
            return Some((Vec::new(), None));
        }
        let (mut found, mut bytes, mut last) = (Vec::new(), 0, None);
        let has_died_so = |id: &u64| {
            filter.death == Death::default()
                || queue.record(*id).is_some_and(|it| filter.death.allows(it.cause(), it.source()))
        };
        for item in ids.into_iter().filter(has_died_so).filter_map(|id| queue.item(id, self.clock))
        {
            let may_have_task = queue.has_task(&item, filter) != Some(false);
            let has_parent =
                parent.is_none() || parent == item.flow.as_ref().and_then(|it| it.parent);
            let (id, is_allowed) =
                (item.id, may_have_task && has_parent && filter.allows_item(&item));
            bytes += if with_bodies && is_allowed {
                item.content.full_len()
            } else {
                item.content.len()
            };
            if let Some(last) = last.replace(id).filter(|_| bytes > MAX_ANSWER) {
                return Some((found, Some(last)));
            }
            found.extend(is_allowed.then(|| item.without_checkpoint()));
        }
        Some((found, looked_through))
    }

    /// One item with its checkpoint, which [`Self::find_items`] leaves out.
    pub(crate) fn whole_item(&self, name: &Name, id: u64) -> Option<Item> {
        self.named(name)?.item(id, self.clock)
    }

    /// Why a dead job or a dead letter has died.
    pub(crate) fn cause_of(&self, name: &Name, id: u64) -> Option<Cause> {
        self.named(name)?.record(id)?.cause()
    }

    /// The ids of up to 1,000 leased jobs of a queue.
    pub(crate) fn running(&self, name: &Name) -> Vec<u64> {
        let leased =
            self.named(name).and_then(StoredQueue::work).map(|it| it.indexes.leased.iter());
        leased.into_iter().flatten().take(MAX_TOUCHED).map(|(_, id)| *id).collect()
    }

    /// Every later job of a queue has this id or a higher one; 0 if there is no such queue.
    pub(crate) fn next_id_of(&self, name: &Name) -> u64 {
        self.named(name).map_or(0, |it| it.ready().next_id())
    }

    /// Whether [`Filter::allows_content`] can still refuse one of the items that were just found.
    pub(crate) fn needs_contents(&self, name: &Name, filter: &Filter, found: &[Item]) -> bool {
        let is_unsure =
            |queue: &StoredQueue| found.iter().any(|it| queue.has_task(it, filter).is_none());
        !filter.headers.is_empty()
            || filter.body.is_some()
            || self.named(name).is_some_and(is_unsure)
    }

    /// The id of an item that takes a group's capacity, if the group has none left.
    pub(crate) fn blocker_of(&self, name: &Name, group: &Arc<str>) -> Option<u64> {
        let queue = self.named(name)?;
        queue.groups()?.blocker_of(group, queue.settings().max_leased_per_group)
    }

    /// An item's place in its group's line; zeros if it has none.
    pub(crate) fn place_in_group(&self, name: &Name, id: u64) -> (u64, u64) {
        let record = self.named(name).and_then(|queue| queue.record(id));
        record
            .filter(|it| it.group().is_some() && it.state() != State::Dead)
            .map_or(NO_PLACE, |it| it.place)
    }

    /// The queue of the item that had this lease last, if that item was cancelled since.
    pub(crate) fn cancelled_in(&self, lease: u64) -> Option<&Name> {
        let (queue, id) = self.leases.get(lease)?;
        let queue = self.queues.get(&queue)?;
        // The error stays through a retry, until the next attempt fails. A wait for the stop or the handler replaces it, and that
        // worker must stop whatever its job died of.
        let record = queue.record(id).filter(|record| !record.is_claimed_by(lease))?;
        matches!(record.error, Error::Cancelled | Error::BehindStop | Error::BehindHandler(_))
            .then_some(&queue.name)
    }

    /// Whether a lease was given out, and no longer counts.
    pub(crate) fn is_lost(&self, lease: u64) -> bool {
        let record =
            self.leases.get(lease).and_then(|(queue, id)| self.queues.get(&queue)?.record(id));
        lease <= self.last_lease && record.is_none_or(|record| !record.is_claimed_by(lease))
    }

    /// Every later hand-out has this lease or a higher one.
    pub(crate) fn next_lease(&self) -> u64 {
        self.last_lease + 1
    }
}
