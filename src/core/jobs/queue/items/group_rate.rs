//! `rate_per_group`: each group has the slots of `slots.rs` for itself.
//!
//! They are in the group's row, which stays until they are free, also without jobs. Their memory counts from the group's first
//! push on, so a full queue drains at its rate.
//!
//! Each change of the setting begins an **era**. A group enters it as a queue enters a new rate, so a spent burst stays spent.
//! Cleaning does that in steps. Before level 5, the group's slots are freed instead.

use std::sync::Arc;

use super::Now;
use super::group_slots::Held;
use super::groups::Groups;
use super::indexes::shift_entry;
use super::rate_limit::Rate;
use super::slots::{Slots, Taken};
use super::work_state::WorkState;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::frozen;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::Settings;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::{QueueId, RatedGroup, SlotBatch};

impl WorkState {
    /// Whether groups count for the memory of their slots.
    pub(in crate::core::jobs::queue) fn rates_groups(&self) -> bool {
        self.group_rate
            .as_ref()
            .is_some_and(|it| self.settings.max_per_group > 0 || !it.ends.is_empty())
    }

    /// What the queue counts for more while they do.
    pub(in crate::core::jobs::queue) fn size_of_group_rate(&self) -> Size {
        self.size_of_group_rate_with(&self.settings)
    }

    /// The same under other settings.
    pub(in crate::core::jobs::queue) fn size_of_group_rate_with(
        &self,
        settings: &Settings,
    ) -> Size {
        let (groups, each) = (self.all_groups(), Rate::size_of_group_burst(settings).lean);
        // The bursts of an earlier rate can take more than the groups pay now.
        let held = self.group_rate.as_ref().map_or(0, |it| it.size_of_bursts);
        let bursts =
            Size { lean: held.max(each * groups.map_or(0, Groups::rows)), ..Size::default() };
        let size = Size::GROUP_RATE + groups.map(Groups::size_of_slots).unwrap_or_default();
        if each > 0 || held > 0 { size + Size::BURST + bursts } else { size }
    }

    /// The setting has changed.
    pub(super) fn begin_era(&mut self, now: Now) {
        self.group_rate.get_or_insert_default().era += 1;
        (0..MAX_TOUCHED).for_each(|_| self.carry_over_oldest(now));
    }

    /// A group of the earliest era enters the present one, if any is left.
    pub(super) fn carry_over_oldest(&mut self, now: Now) {
        if let Some(name) = self.oldest_group().filter(|_| self.has_earlier_era()) {
            self.carry_over(&name, now);
        }
    }

    fn carry_over(&mut self, name: &Arc<str>, now: Now) {
        let era = self.group_rate.as_ref().map_or(0, |it| it.era);
        let Some(Held { mut slots, .. }) = self.held_by(name).filter(|it| it.era < era) else {
            return;
        };
        let rate =
            Rate::of_group(&self.settings).filter(|_| !frozen::frees_slots_of_groups(now.level));
        let held = rate.and_then(|rate| {
            slots.change_rate(rate, now.clock);
            Held::of(era, slots, rate)
        });
        self.hold(name, held);
    }

    /// An item of this group is handed out.
    pub(super) fn take_group_slot(&mut self, name: Arc<str>, now: Now, lease: Option<u64>) {
        if !frozen::frees_slots_of_groups(now.level) && self.has_earlier_era() {
            self.carry_over(&name, now);
        }
        let change = self.change_slots(&name, |slots, rate| slots.take(rate, now.clock, lease));
        if let Some((rate, change)) = self.group_rate.as_mut().zip(change) {
            rate.taken.push((name, change));
        }
    }

    /// A job of this group is handed out without a slot. So it must not give back that of another.
    pub(super) fn pass_group_slots(&mut self, name: &Arc<str>) {
        self.change_slots(name, |slots, _| slots.burst.forget_leases());
    }

    /// The delivery with this lease never began.
    pub(super) fn give_back_slots(&mut self, group: Option<Arc<str>>, lease: u64) {
        self.slots.give_back(Rate::of_queue(&self.settings), lease);
        if let Some(name) = group {
            self.change_slots(&name, |slots, rate| slots.give_back(rate, lease));
        }
    }

    /// Adds the slots that groups took since the last time to `all`.
    pub(in crate::core::jobs::queue) fn drain_taken(
        &mut self,
        queue: QueueId,
        all: &mut Vec<Taken>,
    ) {
        let Some((state, rate)) = self.group_rate.as_mut().zip(Rate::of_group(&self.settings))
        else {
            return;
        };
        for (name, [before, after]) in std::mem::take(&mut state.taken) {
            let group = Some(RatedGroup { era: state.era, name });
            all.extend(
                after.taken_since(&before, rate, queue).next().map(|it| Taken { group, ..it }),
            );
        }
    }

    /// See `InternalOp::RefillGroup`.
    pub(in crate::core::jobs::queue) fn refill_group(
        &mut self,
        group: &RatedGroup,
        batch: SlotBatch,
        count: u64,
    ) {
        if self.group_rate.as_ref().is_some_and(|it| it.era == group.era) {
            self.change_slots(&group.name, |slots, _| slots.refill(batch, count));
        }
    }

    /// The next tick that frees slots of the present era, and their group.
    pub(in crate::core::jobs::queue) fn next_group_end(&self) -> Option<(u64, Arc<str>)> {
        let rate = self.group_rate.as_ref()?;
        rate.ends.under(&rate.era).next().map(|(end, ())| end)
    }

    /// That tick has come.
    pub(in crate::core::jobs::queue) fn end_group_slots(&mut self) {
        if let Some((tick, name)) = self.next_group_end() {
            self.change_slots(&name, |slots, _| slots.end(tick));
        }
    }

    /// Whether a group still holds slots of an earlier era.
    pub(in crate::core::jobs::queue) fn has_earlier_era(&self) -> bool {
        self.group_rate
            .as_ref()
            .is_some_and(|it| it.ends.first_prefix().is_some_and(|era| era < it.era))
    }

    /// Frees all slots of a group of the earliest era. False if no group holds any.
    pub(in crate::core::jobs::queue) fn free_oldest_group(&mut self) -> bool {
        self.oldest_group().is_some_and(|name| self.hold(&name, None).is_some())
    }

    fn oldest_group(&self) -> Option<Arc<str>> {
        self.group_rate.as_ref()?.ends.keys().next().map(|(_, (_, name))| name)
    }

    /// The groups that hold slots.
    pub(in crate::core::jobs::queue) fn held_by_groups(
        &self,
    ) -> impl Iterator<Item = (Arc<str>, Held)> {
        let ends = self.group_rate.iter().flat_map(|it| it.ends.keys());
        ends.filter_map(|(_, (_, name))| self.held_by(&name).map(|held| (name, held)))
    }

    pub(super) fn held_by(&self, name: &Arc<str>) -> Option<Held> {
        let mut held = self.all_groups()?.held_by(name)?;
        held.slots.burst = self.group_rate.as_ref()?.bursts.get(name).cloned().unwrap_or_default();
        Some(held)
    }

    /// Replaces what a group holds, and gives what it held before.
    pub(in crate::core::jobs::queue) fn hold(
        &mut self,
        name: &Arc<str>,
        held: Option<Held>,
    ) -> Option<Held> {
        let end = |it: Option<&Held>| Some((it?.era, (it?.slots.next_end()?, name.clone())));
        let (rate, new_end) = (self.group_rate.get_or_insert_default(), end(held.as_ref()));
        let burst = held.as_ref().map(|it| it.slots.burst.clone()).unwrap_or_default();
        rate.size_of_bursts += Size::of_group_burst(burst.batches().len()).lean;
        let old = match burst.batches() {
            [] if !rate.bursts.contains_key(name) => None,
            [] => rate.bursts.remove(name),
            _ => rate.bursts.insert(Arc::clone(name), burst),
        };
        let old = old.unwrap_or_default();
        rate.size_of_bursts -= Size::of_group_burst(old.batches().len()).lean;
        let mut before = self.indexes.of_options.get_or_insert_default().groups.hold(name, held);
        self.indexes.tidy();
        if let Some(before) = &mut before {
            before.slots.burst = old;
        }
        shift_entry(&mut rate.ends, [end(before.as_ref()), new_end], &());
        before
    }

    pub(super) fn add_group_rate_to(&self, digest: &mut Digest) {
        self.group_rate.iter().for_each(|it| digest.add(it.era));
        for (name, Held { era, left, slots }) in self.held_by_groups() {
            digest.add_bytes(name.as_bytes());
            let numbers = slots.numbers();
            numbers.chain([era, left.into()]).for_each(|word| digest.add(word));
        }
    }

    /// Gives the group's slots before and after. None if groups have no limit.
    fn change_slots(
        &mut self,
        name: &Arc<str>,
        change: impl FnOnce(&mut Slots, Rate),
    ) -> Option<[Slots; 2]> {
        let (rate, era) = (Rate::of_group(&self.settings)?, self.group_rate.as_ref()?.era);
        let before =
            self.held_by(name).filter(|it| it.era == era).map(|it| it.slots).unwrap_or_default();
        let mut slots = before.clone();
        change(&mut slots, rate);
        if slots != before {
            self.hold(name, Held::of(era, slots.clone(), rate));
        }
        Some([before, slots])
    }

    /// Also if none of them takes turns.
    fn all_groups(&self) -> Option<&Groups> {
        self.indexes.of_options.as_ref().map(|of_options| &of_options.groups)
    }
}
