//! The lists in which a queue's records stand. They follow from the records: [`Lists::shift`] is told of every move.

use std::collections::BTreeSet;

use super::dead::Dead;
use super::groups::{Groups, Role};
use super::keys::Keys;
use super::line::{Place, ReadyList};
use super::record::{ItemState, Record};

#[derive(Debug, Default)]
pub(in crate::queue) struct Lists {
    /// The items that are leased, and those whose retry is delayed: by the tick at which that ends, and id.
    pub(in crate::queue) leased: BTreeSet<(u64, u64)>,
    pub(in crate::queue) delayed: BTreeSet<(u64, u64)>,
    pub(in crate::queue) dead: Dead,
    /// Only while there are items with options, or kept keys.
    pub(in crate::queue) indexes: Option<Box<Indexes>>,
}

/// The lists that options need.
#[derive(Debug, Default)]
pub(in crate::queue) struct Indexes {
    /// How many items have options.
    pub(in crate::queue) items: u64,
    pub(in crate::queue) groups: Groups,
    pub(in crate::queue) keys: Keys,
    /// By the calendar's time, and id.
    pub(in crate::queue) due_times: BTreeSet<(u64, u64)>,
    pub(in crate::queue) expiries: BTreeSet<(u64, u64)>,
}

/// All that can change of a record and that the lists depend on.
#[derive(Clone, Copy)]
pub(in crate::queue) struct Position {
    state: ItemState,
    place: Place,
    /// Only while that is still to come.
    expires: Option<u64>,
}

impl Position {
    pub(in crate::queue) fn of(record: &Record) -> Self {
        let is_over = record.has_expired() || matches!(record.state, ItemState::Dead { .. });
        let expires = record.details.as_ref().and_then(|it| it.expires).filter(|_| !is_over);
        Self { state: record.state, place: record.place, expires }
    }

    /// What the item is to its group.
    pub(in crate::queue) fn role(self) -> Option<Role> {
        match self.state {
            ItemState::Ready { .. } => Some(Role::Ready(self.place)),
            ItemState::Leased { .. } => Some(Role::Leased),
            ItemState::Delayed { .. } => Some(Role::Retry),
            ItemState::NotDue { .. } | ItemState::Dead { .. } => None,
        }
    }

    fn due(self) -> Option<u64> {
        if let ItemState::NotDue { due } = self.state { Some(due) } else { None }
    }
}

impl Lists {
    /// An item moves from one position to another; None is outside the queue. False if another item has its new place.
    pub(in crate::queue) fn shift(
        &mut self,
        line: &mut ReadyList,
        (id, record): (u64, &Record),
        positions @ [before, after]: [Option<Position>; 2],
    ) -> bool {
        let is_in_line = record.group().is_none();
        match before.map(|before| (before.state, before.place)) {
            Some((ItemState::Ready { .. }, place)) if is_in_line => {
                line.leave(record.rank(), place)
            }
            Some((ItemState::Leased { until, .. }, _)) => drop(self.leased.remove(&(until, id))),
            Some((ItemState::Delayed { until }, _)) => drop(self.delayed.remove(&(until, id))),
            Some((ItemState::Dead { since }, _)) => drop(self.dead.remove(since, id)),
            _ => {}
        }
        if record.has_options() {
            self.indexes.get_or_insert_default().shift(id, record, positions);
            self.tidy();
        }
        match after.map(|after| (after.state, after.place)) {
            Some((ItemState::Ready { .. }, place)) if is_in_line => {
                line.enter(record.rank(), place, id)
            }
            Some((ItemState::Leased { until, .. }, _)) => self.leased.insert((until, id)),
            Some((ItemState::Delayed { until }, _)) => self.delayed.insert((until, id)),
            Some((ItemState::Dead { since }, _)) => self.dead.insert(since, id),
            _ => true,
        }
    }

    /// The groups, if there are any.
    pub(in crate::queue) fn groups(&self) -> Option<&Groups> {
        self.indexes.as_ref().map(|indexes| &indexes.groups).filter(|groups| !groups.is_empty())
    }

    pub(in crate::queue) fn keys(&self) -> Option<&Keys> {
        self.indexes.as_ref().map(|indexes| &indexes.keys)
    }

    /// Forgets the oldest kept key. False if there is none.
    pub(in crate::queue) fn forget_key(&mut self) -> bool {
        let had_one = self.indexes.as_mut().is_some_and(|indexes| indexes.keys.forget_oldest());
        self.tidy();
        had_one
    }

    fn tidy(&mut self) {
        self.indexes.take_if(|indexes| indexes.items == 0 && indexes.keys.kept().next().is_none());
    }
}

impl Indexes {
    fn shift(
        &mut self,
        id: u64,
        record: &Record,
        positions @ [before, after]: [Option<Position>; 2],
    ) {
        self.items = self.items + u64::from(after.is_some()) - u64::from(before.is_some());
        if let Some(group) = record.group() {
            self.groups.shift(group, (record.rank(), id), positions.map(|it| it?.role()));
        }
        if let Some(key) = record.key() {
            self.keys.shift(key, id, positions.map(|it| Some(it?.state)));
        }
        shift_timer(&mut self.due_times, id, positions.map(|it| it?.due()));
        shift_timer(&mut self.expiries, id, positions.map(|it| it?.expires));
    }
}

/// Moves the entry of an item or a queue in a list by time; None is outside the list.
pub(in crate::queue) fn shift_timer<T: Ord + Copy>(
    timers: &mut BTreeSet<(u64, T)>,
    id: T,
    [before, after]: [Option<u64>; 2],
) {
    if before != after {
        if let Some(time) = before {
            timers.remove(&(time, id));
        }
        timers.extend(after.map(|time| (time, id)));
    }
}
