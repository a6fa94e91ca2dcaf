//! The groups of a queue, and which of them is served next.
//!
//! A group exists while it has an item that is ready, is leased, or waits for its retry. It has room below the queue's limit of
//! leases for a group. At a limit of 1, a retry also takes that room, so the group stays in order. No function here visits a
//! group that has no room.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::line::{NO_PLACE, Place, Rank};
use crate::queue::digest::Digest;

/// The lowest one is served next: the rank of its first item, then its leases, then its turn.
pub(in crate::queue) type Claim = (Rank, u64, u64);

/// As [`Claim`], with "has retries" in second place. Under each rank and each of those, the groups with room come first. So a
/// change of the limit touches no group.
type Order = (Rank, bool, u32, u64);

/// What an item is to its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::queue) enum Role {
    Ready(Place),
    Leased,
    Retry,
}

/// Turns rise: a group takes the next one when it is created or served. Both are 0 while there is no group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::queue) struct Turns {
    pub(in crate::queue) last: u64,
    /// That of the items without a group.
    pub(in crate::queue) ungrouped: u64,
}

#[derive(Debug, Default)]
pub(in crate::queue) struct Groups {
    groups: BTreeMap<Arc<str>, Group>,
    /// The ready items of all groups. A tree for each group would take several times the memory.
    lines: Lines,
    /// The groups that have ready items.
    order: BTreeMap<Order, Arc<str>>,
    leases: u64,
    pub(in crate::queue) turns: Turns,
}

#[derive(Debug, Default)]
struct Group {
    /// The rank of its first ready item.
    first: Option<Rank>,
    ready: u32,
    leases: u32,
    retries: u32,
    turn: u64,
}

impl Group {
    fn order(&self) -> Option<Order> {
        Some((self.first?, self.retries > 0, self.leases, self.turn))
    }

    fn count(&mut self, role: Role) -> &mut u32 {
        match role {
            Role::Ready(_) => &mut self.ready,
            Role::Leased => &mut self.leases,
            Role::Retry => &mut self.retries,
        }
    }
}

fn has_capacity(has_retries: bool, leases: u32, limit: u32) -> bool {
    limit == 0 || leases < limit && !(limit == 1 && has_retries)
}

impl Groups {
    pub(in crate::queue) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// How many of their items are ready.
    pub(in crate::queue) fn ready(&self) -> u64 {
        self.lines.len() as u64
    }

    /// How many of their items are leased.
    pub(in crate::queue) fn leases(&self) -> u64 {
        self.leases
    }

    /// The ids of their ready items, group by group.
    pub(in crate::queue) fn ids(&self) -> impl Iterator<Item = u64> {
        self.lines.values().copied()
    }

    pub(in crate::queue) fn turn_of(&self, name: &str) -> Option<u64> {
        self.groups.get(name).map(|group| group.turn)
    }

    /// The item of the group with room that has the best claim.
    pub(in crate::queue) fn next(&self, limit: u32) -> Option<(Claim, u64)> {
        let firsts = self.with_capacity(limit).filter_map(|mut class| class.next());
        let claims =
            firsts.map(|(&(rank, _, leases, turn), name)| ((rank, leases.into(), turn), name));
        let (claim, name): (Claim, _) = claims.min()?;
        Some((claim, first_of(&self.lines, name)?.1))
    }

    /// How many items can be handed out, counted up to `most`.
    pub(in crate::queue) fn available(&self, limit: u32, most: u64) -> u64 {
        let mut count = 0;
        for (&(_, _, leases, _), name) in self.with_capacity(limit).flatten() {
            let ready = self.groups.get(name).map_or(0, |group| group.ready);
            count += u64::from(if limit == 0 { ready } else { ready.min(limit - leases) });
            if count >= most {
                return most;
            }
        }
        count
    }

    /// Whether this ready item can be leased without breaking its group's limit or order.
    pub(in crate::queue) fn admits(&self, name: &Arc<str>, id: u64, limit: u32) -> bool {
        self.groups
            .get(name)
            .is_some_and(|group| has_capacity(group.retries > 0, group.leases, limit))
            && (limit != 1 || first_of(&self.lines, name).is_some_and(|(_, first)| first == id))
    }

    /// The groups with room: in their order, for each rank with and without retries.
    fn with_capacity(
        &self,
        limit: u32,
    ) -> impl Iterator<Item = impl Iterator<Item = (&Order, &Arc<str>)>> {
        let class_from = |(rank, has_retries): (Rank, bool)| {
            let (first, _) = self.order.range((rank, has_retries, 0, 0)..).next()?;
            Some((first.0, first.1))
        };
        let classes = std::iter::successors(class_from((Rank::MIN, false)), move |&class| {
            class_from(if class.1 { (class.0 + 1, false) } else { (class.0, true) })
        });
        classes.map(move |(rank, has_retries)| {
            let class = (rank, has_retries, 0, 0)..=(rank, has_retries, u32::MAX, u64::MAX);
            self.order
                .range(class)
                .take_while(move |(it, _)| has_capacity(has_retries, it.2, limit))
        })
    }

    /// A group is served, or the items without one: it goes behind the others.
    pub(in crate::queue) fn serve(&mut self, name: Option<&Arc<str>>) {
        if self.groups.is_empty() {
            return;
        }
        self.turns.last += 1;
        let turn = self.turns.last;
        match name {
            Some(name) => self.change(name, |group, _| group.turn = turn),
            None => self.turns.ungrouped = turn,
        }
    }

    /// An item changes its role; None is outside the group.
    pub(in crate::queue) fn shift(
        &mut self,
        name: &Arc<str>,
        (rank, id): (Rank, u64),
        roles: [Option<Role>; 2],
    ) {
        let [before, after] = roles;
        if before == after {
            return;
        }
        if before.is_none() && !self.groups.contains_key(name) {
            self.turns.last += 1;
            self.restore(name, self.turns.last);
        }
        self.leases += u64::from(after == Some(Role::Leased));
        self.leases -= u64::from(before == Some(Role::Leased));
        self.change(name, |group, lines| {
            before.into_iter().for_each(|role| *group.count(role) -= 1);
            after.into_iter().for_each(|role| *group.count(role) += 1);
            if let Some(Role::Ready(place)) = before {
                lines.remove(&(Arc::clone(name), rank, place));
            }
            if let Some(Role::Ready(place)) = after {
                lines.insert((Arc::clone(name), rank, place), id);
            }
            group.first = first_of(lines, name).map(|(rank, _)| rank);
        });
    }

    /// Creates a group with this turn, unless it exists. Its first item must follow.
    pub(in crate::queue) fn restore(&mut self, name: &Arc<str>, turn: u64) {
        self.groups.entry(Arc::clone(name)).or_insert_with(|| Group { turn, ..Group::default() });
    }

    /// Changes a group, and its place in the order. Drops it if that leaves it empty.
    fn change(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Group, &mut Lines)) {
        let Some(group) = self.groups.get_mut(name) else { return };
        if let Some(order) = group.order() {
            self.order.remove(&order);
        }
        change(group, &mut self.lines);
        if let Some(order) = group.order() {
            self.order.insert(order, Arc::clone(name));
        }
        if [group.ready, group.leases, group.retries] == [0; 3] {
            self.groups.remove(name);
            if self.groups.is_empty() {
                self.turns = Turns::default();
            }
        }
    }

    /// Adds what the records do not have.
    pub(in crate::queue) fn add_to(&self, digest: &mut Digest) {
        self.groups.values().for_each(|group| digest.add(group.turn));
    }
}

type Lines = BTreeMap<(Arc<str>, Rank, Place), u64>;

/// The rank and the id of a group's first ready item.
fn first_of(lines: &Lines, name: &Arc<str>) -> Option<(Rank, u64)> {
    let ((its, rank, _), id) = lines.range((Arc::clone(name), Rank::MIN, NO_PLACE)..).next()?;
    (its == name).then_some((*rank, *id))
}
