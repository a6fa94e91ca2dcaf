//! The groups of a queue, and which of them is served next.
//!
//! A group takes turns while it has an item that is ready, is leased, or waits for its retry. It has room below the queue's limit of
//! leases for a group. At a limit of 1, a retry also takes that room, so the group stays in order. No function here visits a
//! group that has no room. A group that waits for its rate has none either.

use std::sync::Arc;

use super::group_slots::Held;
use super::ready_list::{NO_PLACE, Place, Rank, is_begun};
use crate::core::jobs::packed::{Buffer, Pack, Table};
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;

/// The lowest one is served next: the rank of its first item, then its leases, then its turn.
pub(in crate::core::jobs::queue) type Claim = (Rank, u64, u64);

/// As [`Claim`], with "has retries" in second place. Under each rank and each of those, the groups with room come first. So a
/// change of the limit touches no group.
type Order = (Rank, bool, u32, u64);

/// In an [`Order`], this stands for the leases of a group that waits for its rate. So it comes behind all groups with room.
const THROTTLED: u32 = u32::MAX;

/// What an item is to its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Role {
    Ready(Place),
    Leased,
    /// It waits for its retry, or is stopping after a cancel.
    Retry,
    /// It is not due yet, is dead, or has no place in the group while it waits.
    Idle,
}

/// Turns rise: a group takes the next one when it is created or served. Both are 0 while there is no group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Turns {
    pub(in crate::core::jobs::queue) last: u64,
    /// That of the items without a group.
    pub(in crate::core::jobs::queue) ungrouped: u64,
}

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Groups {
    /// All groups that an item names, so each is counted from its first push on; and those that hold slots.
    pub(super) groups: Table<Arc<str>, Group>,
    /// How many of them have a turn.
    active: u64,
    last_number: u64,
    /// The ready items behind the first of each group, by the group's number. Workers that keep up leave few of those.
    lines: Table<(u64, (Rank, Place)), u64>,
    /// The groups that have ready items.
    order: Table<Order, Head>,
    ready: u64,
    leases: u64,
    /// How many groups in `order` wait for their rate.
    throttled: u64,
    /// What the groups with items count for, and what the slots of all would. In bytes.
    size: u64,
    size_of_slots: u64,
    pub(in crate::core::jobs::queue) turns: Turns,
}

/// A group's number, its first ready item, and how many of its ready items its held slots allow.
type Head = (u64, u64, u32);

/// Where a ready item stands in its group, and its id.
type InLine = ((Rank, Place), u64);

#[derive(Clone, Debug, Default)]
pub(super) struct Group {
    /// It stands for the name in other tables. Replicas can differ in it.
    number: u64,
    /// How many items name it, in any state.
    items: u32,
    ready: u32,
    leases: u32,
    retries: u32,
    first: Option<InLine>,
    /// 0 while it takes no turns.
    turn: u64,
    /// The item that was leased or failed last, while it is leased or waits for its retry; or 0. Only people read it.
    busy: u64,
    held: Option<Held>,
}

impl Pack for Group {
    fn pack(&self, buffer: &mut Buffer) {
        let Self { number, items, ready, leases, retries, first, turn, busy, ref held } = *self;
        (number, (items, ready, leases, retries), first, (turn, busy)).pack(buffer);
        // The end of the value tells whether it is there, so other groups spend no byte on it.
        held.iter().for_each(|held| held.pack(buffer));
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        let (number, (items, ready, leases, retries), first, (turn, busy)) = Pack::unpack(bytes);
        let held = (!bytes.is_empty()).then(|| Held::unpack(bytes));
        Self { number, items, ready, leases, retries, first, turn, busy, held }
    }
}

impl Group {
    fn order(&self) -> Option<Order> {
        let leases = if self.is_throttled() { THROTTLED } else { self.leases };
        self.first.map(|((rank, _), _)| (rank, self.retries > 0, leases, self.turn))
    }

    pub(super) fn head(&self) -> Option<Head> {
        let allowed = self.ready.min(self.allowed_by_rate());
        self.first.map(|(_, id)| (self.number, id, allowed))
    }

    /// Whether it has ready items that wait for its rate.
    fn is_throttled(&self) -> bool {
        self.ready > 0 && self.allowed_by_rate() == 0
    }

    fn allowed_by_rate(&self) -> u32 {
        let is_exempt = self.first.is_some_and(|((_, place), _)| is_begun(place));
        self.held.as_ref().map_or(u32::MAX, |held| held.left.max(is_exempt.into()))
    }

    /// While a snapshot is read, the turn comes before the first item.
    fn has_items(&self) -> bool {
        self.items > 0 || self.turn > 0
    }

    fn count(&mut self, role: Role) -> Option<&mut u32> {
        match role {
            Role::Ready(_) => Some(&mut self.ready),
            Role::Leased => Some(&mut self.leases),
            Role::Retry => Some(&mut self.retries),
            Role::Idle => None,
        }
    }
}

/// Where the groups begin that follow those with this rank, and with or without retries.
fn after_class((rank, has_retries): (Rank, bool)) -> Order {
    if has_retries { (rank + 1, false, 0, 0) } else { (rank, true, 0, 0) }
}

fn has_capacity(has_retries: bool, leases: u32, limit: u32) -> bool {
    limit == 0 && leases != THROTTLED || leases < limit && !(limit == 1 && has_retries)
}

impl Groups {
    /// Whether none takes turns.
    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.active == 0
    }

    /// What the groups count for, besides their items.
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        Size { lean: self.size, ..Size::default() }
    }

    /// What they count for more in a queue with `rate_per_group`.
    pub(super) fn size_of_slots(&self) -> Size {
        Size { lean: self.size_of_slots, ..Size::default() }
    }

    /// How many have items, or hold slots.
    pub(super) fn rows(&self) -> u64 {
        self.groups.len()
    }

    /// Whether any has items, or holds slots.
    pub(super) fn has_rows(&self) -> bool {
        !self.groups.is_empty()
    }

    /// Of the groups with ready items: how many wait for their rate, and how many do not.
    pub(in crate::core::jobs::queue) fn throttled(&self) -> [u64; 2] {
        [self.throttled, self.order.len() - self.throttled]
    }

    pub(super) fn held_by(&self, name: &Arc<str>) -> Option<Held> {
        self.groups.get(name)?.held
    }

    /// Replaces the slots that a group holds, and gives those from before.
    pub(super) fn hold(&mut self, name: &Arc<str>, mut held: Option<Held>) -> Option<Held> {
        self.change(name, |_, group| std::mem::swap(&mut group.held, &mut held));
        held
    }

    /// How many of their items are ready.
    pub(in crate::core::jobs::queue) fn ready(&self) -> u64 {
        self.ready
    }

    /// How many of their items are leased.
    pub(in crate::core::jobs::queue) fn leases(&self) -> u64 {
        self.leases
    }

    /// How many items name a group.
    pub(in crate::core::jobs::queue) fn items_of(&self, name: &Arc<str>) -> u32 {
        self.groups.get(name).map_or(0, |group| group.items)
    }

    /// The ids of their ready items, group by group. That visits no group without any.
    pub(in crate::core::jobs::queue) fn ids(&self) -> impl Iterator<Item = u64> {
        self.ids_behind(self.order.iter().map(|(_, head)| head))
    }

    pub(super) fn ids_behind(
        &self,
        heads: impl Iterator<Item = Head>,
    ) -> impl Iterator<Item = u64> {
        heads.flat_map(|(number, first, _)| {
            std::iter::once(first).chain(self.lines.under(&number).map(|(_, id)| id))
        })
    }

    /// 0 if it takes no turns.
    pub(in crate::core::jobs::queue) fn turn_of(&self, name: &Arc<str>) -> u64 {
        self.groups.get(name).map_or(0, |group| group.turn)
    }

    /// The item of the group with room that has the best claim.
    pub(in crate::core::jobs::queue) fn next(&self, limit: u32) -> Option<(Claim, u64)> {
        let mut best: Option<(Claim, u64)> = None;
        let mut first = self.order.first();
        // Only the first group of a class can be the best, and no later rank can.
        while let Some(((rank, has_retries, leases, turn), (_, id, _))) = first
            && best.is_none_or(|((its, ..), _)| its == rank)
        {
            if has_capacity(has_retries, leases, limit) {
                best = best.into_iter().chain([((rank, leases.into(), turn), id)]).min();
                // At a limit of 1, a group with a retry has no room.
                if limit == 1 {
                    break;
                }
            }
            first = self.order.iter_from(&after_class((rank, has_retries))).next();
        }
        best
    }

    /// The id of a group's first ready item, if its rate allows one. Its leases do not count.
    pub(in crate::core::jobs::queue) fn first_id_of(&self, name: &Arc<str>) -> Option<u64> {
        self.groups.get(name).filter(|group| !group.is_throttled())?.first.map(|(_, id)| id)
    }

    /// How many items of a group are leased.
    pub(in crate::core::jobs::queue) fn leases_of(&self, name: &Arc<str>) -> u32 {
        self.groups.get(name).map_or(0, |group| group.leases)
    }

    /// How many items of a group are leased, or wait for their retry.
    pub(in crate::core::jobs::queue) fn begun_of(&self, name: &Arc<str>) -> usize {
        self.groups.get(name).map_or(0, |group| group.leases + group.retries) as usize
    }

    /// The ids of a group's ready items of one rank, in their order.
    pub(in crate::core::jobs::queue) fn line_of(
        &self,
        name: &Arc<str>,
        rank: Rank,
    ) -> impl Iterator<Item = u64> + use<'_> {
        let Group { number, first, .. } = self.groups.get(name).unwrap_or_default();
        let first = first.filter(|((its, _), _)| *its == rank).map(|(_, id)| id);
        let rest = self.lines.iter_from(&(number, (rank, NO_PLACE)));
        first.into_iter().chain(rest.map_while(move |((group, (its, _)), id)| {
            ((group, its) == (number, rank)).then_some(id)
        }))
    }

    /// How many items can be handed out, counted up to `most`. No group gives more than its rate has `slots`.
    pub(in crate::core::jobs::queue) fn available(&self, limit: u32, slots: u32, most: u64) -> u64 {
        let mut count = 0;
        for ((_, _, leases, _), (.., ready)) in self.with_capacity(limit).flatten() {
            let ready = ready.min(slots);
            count += u64::from(if limit == 0 { ready } else { ready.min(limit - leases) });
            if count >= most {
                return most;
            }
        }
        count
    }

    /// How many ready items can be leased before their groups have `each` leases, counted up to `most`. Groups that wait for their
    /// rate give none.
    pub(in crate::core::jobs::queue) fn ready_below(
        &self,
        each: u32,
        limit: u32,
        most: usize,
    ) -> usize {
        let is_below = move |(order, _): &(Order, Head)| order.2 < each;
        let mut count = 0;
        for ((_, _, leases, _), (number, ..)) in
            self.with_capacity(limit).flat_map(|class| class.take_while(is_below))
        {
            let room = ((each - leases) as usize).min(most - count);
            count += 1 + self.lines.under(&number).take(room - 1).count();
            if count == most {
                break;
            }
        }
        count
    }

    /// Whether this ready item can be leased without breaking its group's limit or order.
    pub(in crate::core::jobs::queue) fn admits(
        &self,
        name: &Arc<str>,
        id: u64,
        limit: u32,
    ) -> bool {
        self.groups.get(name).is_some_and(|group| {
            has_capacity(group.retries > 0, group.leases, limit)
                && (limit != 1 || group.first.is_some_and(|(_, first)| first == id))
        })
    }

    /// The id of an item that takes a group's capacity, if the group has none left.
    pub(in crate::core::jobs::queue) fn blocker_of(
        &self,
        name: &Arc<str>,
        limit: u32,
    ) -> Option<u64> {
        let group = self.groups.get(name).filter(|group| group.busy > 0)?;
        (!has_capacity(group.retries > 0, group.leases, limit)).then_some(group.busy)
    }

    /// The first ready item of each group that has a retry. Within a rank, those that were served longest ago come first.
    pub(in crate::core::jobs::queue) fn behind_retries(&self) -> impl Iterator<Item = u64> {
        let rank_from = |rank: Rank| Some(self.order.iter_from(&(rank, false, 0, 0)).next()?.0.0);
        let ranks = std::iter::successors(rank_from(Rank::MIN), move |rank| rank_from(rank + 1));
        ranks.flat_map(|rank| {
            let rest = self.order.iter_from(&(rank, true, 0, 0));
            rest.map_while(move |(order, (_, id, _))| (order.0 == rank).then_some(id))
        })
    }

    /// The groups with room: in their order, for each rank with and without retries.
    fn with_capacity(
        &self,
        limit: u32,
    ) -> impl Iterator<Item = impl Iterator<Item = (Order, Head)>> {
        let class_from = |from: Order| {
            let (first, _) = self.order.iter_from(&from).next()?;
            Some((first.0, first.1))
        };
        let first = class_from((Rank::MIN, false, 0, 0));
        let classes = std::iter::successors(first, move |class| class_from(after_class(*class)));
        classes.map(move |class @ (rank, has_retries)| {
            let rest = self.order.iter_from(&(rank, has_retries, 0, 0));
            rest.take_while(move |(it, _)| {
                (it.0, it.1) == class && has_capacity(has_retries, it.2, limit)
            })
        })
    }

    /// A group is served, or the items without one: it goes behind the others.
    pub(in crate::core::jobs::queue) fn serve(&mut self, name: Option<&Arc<str>>) {
        if self.is_empty() {
            return;
        }
        self.turns.last += 1;
        let turn = self.turns.last;
        match name {
            Some(name) => self.change(name, |_, group| group.turn = turn),
            None => self.turns.ungrouped = turn,
        }
    }

    /// An item changes its role; None is outside the queue. If it `is_served`, this includes [`Self::serve`].
    pub(in crate::core::jobs::queue) fn shift(
        &mut self,
        name: &Arc<str>,
        (rank, id): (Rank, u64),
        roles: [Option<Role>; 2],
        is_served: bool,
    ) {
        let [before, after] = roles;
        if before == after {
            return;
        }
        self.leases += u64::from(after == Some(Role::Leased));
        self.leases -= u64::from(before == Some(Role::Leased));
        self.change(name, |groups, group| {
            group.items = group.items + u32::from(after.is_some()) - u32::from(before.is_some());
            before.and_then(|role| group.count(role)).into_iter().for_each(|count| *count -= 1);
            after.and_then(|role| group.count(role)).into_iter().for_each(|count| *count += 1);
            if let Some(Role::Ready(place)) = before {
                groups.leave_line(group, (rank, place));
            }
            if let Some(Role::Ready(place)) = after {
                groups.enter_line(group, ((rank, place), id));
            }
            if matches!(after, Some(Role::Leased | Role::Retry)) {
                group.busy = id;
            } else if group.busy == id {
                group.busy = 0;
            }
            if [group.ready, group.leases, group.retries] == [0; 3] {
                group.turn = 0;
            } else if group.turn == 0 || is_served {
                groups.turns.last += 1;
                group.turn = groups.turns.last;
            }
        });
    }

    /// Gives a group of a snapshot this turn, unless it has one. An item that takes turns must follow.
    pub(in crate::core::jobs::queue) fn restore(&mut self, name: &Arc<str>, turn: u64) {
        if self.turn_of(name) == 0 {
            self.change(name, |_, group| group.turn = turn);
        }
    }

    fn enter_line(&mut self, group: &mut Group, new: InLine) {
        self.ready += 1;
        if let Some((place, id)) = group.first.map(|first| first.max(new)) {
            self.lines.insert(&(group.number, place), &id);
        }
        group.first = Some(group.first.map_or(new, |first| first.min(new)));
    }

    fn leave_line(&mut self, group: &mut Group, place: (Rank, Place)) {
        self.ready -= 1;
        if group.first.take_if(|(first, _)| *first == place).is_none() {
            self.lines.remove(&(group.number, place));
        } else if group.ready > 0 {
            group.first = self.lines.pop_under(&group.number);
        }
    }

    /// Changes a group. Creates it before, or drops it afterwards. `change` sees no other group.
    fn change(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Self, &mut Group)) {
        let mut groups = std::mem::take(&mut self.groups);
        groups.update(name, |group| {
            let mut group = group.unwrap_or_else(|| {
                self.size_of_slots += Size::of_slots(name).lean;
                self.last_number += 1;
                Group { number: self.last_number, ..Group::default() }
            });
            self.follow(name, &mut group, change);
            let stays = group.has_items() || group.held.is_some();
            if !stays {
                self.size_of_slots -= Size::of_slots(name).lean;
            }
            stays.then_some(group)
        });
        self.groups = groups;
    }

    /// Keeps the order and the totals in step with the change of a group.
    fn follow(
        &mut self,
        name: &str,
        group: &mut Group,
        change: impl FnOnce(&mut Self, &mut Group),
    ) {
        let (order, was_active, had_items) = (group.order(), group.turn > 0, group.has_items());
        self.throttled -= u64::from(group.is_throttled());
        change(self, group);
        self.throttled += u64::from(group.is_throttled());
        self.order.shift(&[order, group.order()], &group.head().unwrap_or_default());
        self.active = self.active + u64::from(group.turn > 0) - u64::from(was_active);
        if was_active && self.is_empty() {
            self.turns = Turns::default();
        }
        match (had_items, group.has_items()) {
            (false, true) => self.size += Size::of_group(name).lean,
            (true, false) => self.size -= Size::of_group(name).lean,
            _ => {}
        }
    }

    /// The invariants: `fresh` was built from the records alone, so it has other turns and numbers, and holds no slots.
    pub(super) fn check_against(&self, fresh: &Self) {
        let counts = |it: &Group| (it.items, it.ready, it.leases, it.retries, it.first);
        let (mut with_items, mut in_order, mut throttled, mut slots) = (0, 0, 0, 0);
        for (name, group) in self.groups.iter() {
            let its = fresh.groups.get(&name).unwrap_or_default();
            assert_eq!(counts(&group), counts(&its), "a group counts its items by their roles");
            assert!(
                self.lines.under(&group.number).eq(fresh.lines.under(&its.number)),
                "a group's line has its ready items behind the first"
            );
            assert!(group.items > 0 || group.held.is_some(), "a group has items or holds slots");
            assert_eq!(
                group.turn > 0,
                its.turn > 0,
                "a group has a turn unless all items are idle"
            );
            assert!(group.turn <= self.turns.last, "a group's turn was given out");
            let head = group.order().and_then(|order| self.order.get(&order));
            assert_eq!(head, group.head(), "each group with a ready item is in the order");
            with_items += u64::from(group.items > 0);
            in_order += u64::from(head.is_some());
            throttled += u64::from(group.is_throttled());
            slots += Size::of_slots(&name).lean;
        }
        assert_eq!(with_items, fresh.groups.len(), "each group that an item names exists");
        assert_eq!(self.order.len(), in_order, "the order has no other group");
        let totals = |it: &Self| [it.active, it.ready, it.leases, it.lines.len(), it.size];
        assert_eq!(totals(self), totals(fresh), "the totals are those of the groups");
        assert_eq!([self.throttled, self.size_of_slots], [throttled, slots], "so are their slots");
    }

    /// Adds what the records do not have.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        let turns = self.groups.iter().map(|(_, group)| group.turn);
        turns.filter(|turn| *turn > 0).for_each(|turn| digest.add(turn));
    }
}
