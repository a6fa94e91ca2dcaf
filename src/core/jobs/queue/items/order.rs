//! Which item a queue hands out next, and how many its limits allow.

use std::sync::Arc;

use super::StoredQueue;
use super::item_record::ItemRecord;
use super::rate_limit::Rate;
use super::ready_list::Rank;
use super::value::Value;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::limits::MAX_TOUCHED;

/// A ready item, and what its hand-out takes.
pub(in crate::core::jobs::queue) struct Offer {
    pub(in crate::core::jobs::queue) id: u64,
    /// Of the answer, without a checkpoint.
    pub(in crate::core::jobs::queue) bytes: usize,
    /// What it then counts for, besides what it counts for now.
    pub(in crate::core::jobs::queue) needs: Size,
}

impl StoredQueue {
    /// The id of the item that is next, and what it holds. Limits of the whole queue do not count here.
    pub(in crate::core::jobs::queue) fn first(&self) -> Option<(u64, Value)> {
        let id = self.choose(self.first_ungrouped())?;
        let value = self.ready().plain_runs().get(id).or_else(|| self.work()?.records.value(id))?;
        Some((id, value))
    }

    /// The same while a group can be giving a run. The run ends when that group has nothing ready, or reaches its rate.
    pub(in crate::core::jobs::queue) fn next_of(
        &self,
        run: &mut Option<Arc<str>>,
    ) -> Option<Offer> {
        let id = run.as_ref().and_then(|name| self.groups()?.first_id_of(name));
        if id.is_none() {
            *run = None;
        }
        self.offer(id.or_else(|| self.choose(self.first_ungrouped()))?)
    }

    fn offer(&self, id: u64) -> Option<Offer> {
        let (bytes, needs) = match self.ready().plain_runs().get(id) {
            Some(value) => (value.full_len(), ItemRecord::overhead(&value)),
            None => (self.work()?.records.full_len(id)?, Size::default()),
        };
        Some(Offer { id, bytes, needs })
    }

    /// The group of an item that was just handed out, if the group had no lease before.
    pub(in crate::core::jobs::queue) fn run_begun_by(&self, id: u64) -> Option<Arc<str>> {
        let name = self.work()?.records.group_of(id)?;
        (self.groups()?.leases_of(&name) == 1).then_some(name)
    }

    /// As [`Self::first`], among the items that have a record.
    pub(in crate::core::jobs::queue) fn first_with_record(&self) -> Option<Offer> {
        self.offer(self.choose(self.ready().first_returned())?)
    }

    /// Flows that have begun and the other jobs share the workers: the side with fewer leases is next. So early flows finish
    /// early, and no flow holds up a later job. A hash breaks ties, because a turn would be one more thing to store.
    fn first_ungrouped(&self) -> Option<(Rank, u64)> {
        let (rank, first, rival) = self.ready().first()?;
        let Some((rival, work)) = rival.zip(self.work()) else { return Some((rank, first)) };
        let [of_others, of_flows] = work.indexes.ungrouped_leases.map(u64::from);
        let mut hash = Digest::new();
        [first, rival].into_iter().for_each(|id| hash.add(id));
        Some((rank, if of_flows < of_others + hash.finish() % 2 { first } else { rival }))
    }

    /// The items without a group compete as one group that always has room.
    fn choose(&self, ungrouped: Option<(Rank, u64)>) -> Option<u64> {
        let Some(groups) = self.groups() else { return ungrouped.map(|(_, id)| id) };
        let leases = self.leased() - groups.leases();
        let ungrouped = ungrouped.map(|(rank, id)| ((rank, leases, groups.turns.ungrouped), id));
        let grouped = groups.next(self.settings().max_leased_per_group);
        ungrouped.into_iter().chain(grouped).min().map(|(_, id)| id)
    }

    /// How many hand-outs the limits of the whole queue allow now.
    pub(in crate::core::jobs::queue) fn allowance(&self) -> u64 {
        match self.work() {
            None => u64::MAX,
            Some(work) if work.settings.paused => 0,
            Some(work) => self.free_leases().min(work.allowed_by_rate()),
        }
    }

    pub(in crate::core::jobs::queue) fn free_leases(&self) -> u64 {
        match self.settings().max_leased {
            0 => u64::MAX,
            most => u64::from(most).saturating_sub(self.leased() + self.still_running()),
        }
    }

    /// How many items can be handed out now. Those of groups are counted up to [`MAX_TOUCHED`].
    pub(in crate::core::jobs::queue) fn available(&self) -> u64 {
        let (allowance, limit) = (self.allowance(), self.settings().max_leased_per_group);
        let most = allowance.min(MAX_TOUCHED as u64);
        let slots = Rate::of_group(self.settings()).map_or(u32::MAX, Rate::slots);
        allowance.min(
            self.ready().len() + self.groups().map_or(0, |it| it.available(limit, slots, most)),
        )
    }

    /// [`Self::available`], unless that takes a look at groups.
    pub(in crate::core::jobs::queue) fn available_at_a_glance(&self) -> Option<u64> {
        let allowance = self.allowance();
        let is_plain = allowance == 0 || self.groups().is_none_or(|groups| groups.ready() == 0);
        is_plain.then(|| allowance.min(self.ready().len()))
    }

    /// Whether an item whose lease has ended can be leased again by a renewal.
    pub(in crate::core::jobs::queue) fn admits_late_renewal(
        &self,
        id: u64,
        record: &ItemRecord,
    ) -> bool {
        let (group, limit) =
            (record.group().zip(self.groups()), self.settings().max_leased_per_group);
        self.free_leases() > 0 && group.is_none_or(|(name, groups)| groups.admits(name, id, limit))
    }

    pub(in crate::core::jobs::queue) fn leased(&self) -> u64 {
        self.work().map_or(0, |work| work.indexes.leased.len() as u64)
    }
}
