//! The indexes of a queue's records. They follow from the records: [`Indexes::shift`] is told of every move.

use super::dead::{Dead, Listing, Prospect};
use super::groups::{Groups, Role};
use super::item_record::{ItemRecord, ItemState};
use super::keys::{Hold, KeyRole, Keys};
use super::ready_list::{NO_PLACE, Place, ReadyList, is_begun};
use super::scopes::Key;
use crate::core::jobs::packed::{Pack, Table};
use crate::core::jobs::tree::TreeSet;

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Indexes {
    /// The items that are leased, and those whose retry is delayed: by their `until`, and id.
    pub(in crate::core::jobs::queue) leased: TreeSet<(u64, u64)>,
    pub(in crate::core::jobs::queue) delayed: Table<(u64, u64)>,
    pub(in crate::core::jobs::queue) dead: Dead,
    /// How many of the leased ones have no group: those that do not continue a flow, and those that do.
    pub(super) ungrouped_leases: [u32; 2],
    /// The items that have notes, by their last leases: the oldest come first.
    pub(in crate::core::jobs::queue) noted: Table<u64, u64>,
    /// Only while there are items with options, kept keys, or groups that hold slots.
    pub(in crate::core::jobs::queue) of_options: Option<Box<OptionIndexes>>,
}

/// The indexes that options need.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct OptionIndexes {
    /// How many items have options.
    pub(in crate::core::jobs::queue) items: u64,
    pub(in crate::core::jobs::queue) groups: Groups,
    pub(in crate::core::jobs::queue) keys: Keys,
    /// By the calendar's time, and id.
    pub(in crate::core::jobs::queue) due_times: Table<(u64, u64)>,
    pub(in crate::core::jobs::queue) expiries: Table<(u64, u64)>,
    pub(in crate::core::jobs::queue) removals: Table<(u64, u64)>,
}

/// All that can change of a record and that the indexes depend on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::core::jobs::queue) struct Position {
    state: ItemState,
    place: Place,
    /// Only while that is still to come.
    expires: Option<u64>,
    /// When its own `max_age` removes it. None while it is leased, owes its failure handler, or is being removed.
    removal: Option<u64>,
    /// Its last lease.
    lease: u64,
    has_notes: bool,
    still_runs: bool,
    owes_handler: bool,
    prospect: Prospect,
    /// None without a key.
    key: Option<(Hold, KeyRole)>,
}

impl Position {
    pub(in crate::core::jobs::queue) fn of(record: &ItemRecord) -> Self {
        let is_over = record.has_expired() || matches!(record.state, ItemState::Dead { .. });
        let expires = record.details.as_ref().and_then(|it| it.expires).filter(|_| !is_over);
        let ItemRecord { state, place, lease, .. } = *record;
        let (life, owes_handler) = (record.life(), record.owes_handler());
        let prospect = match (life.leaves, life.retry) {
            (Some(_), _) => Prospect::Leaves,
            (None, Some(_)) => Prospect::Returns,
            (None, None) => Prospect::Stays,
        };
        let stays =
            matches!(state, ItemState::Leased { .. }) || owes_handler || life.leaves.is_some();
        let removal = if stays { None } else { record.removal() };
        Self {
            state,
            place,
            expires,
            removal,
            lease,
            has_notes: record.has_notes(),
            still_runs: record.still_runs(),
            owes_handler,
            prospect,
            key: record.key().map(|_| (Hold::of(record), KeyRole::of(record))),
        }
    }

    /// What the item is to its group.
    pub(in crate::core::jobs::queue) fn role(self) -> Role {
        match self.state {
            ItemState::Ready { .. } => Role::Ready(self.place),
            ItemState::Leased { .. } => Role::Leased,
            ItemState::Delayed { .. } | ItemState::Dead { stop: Some(_), .. }
                if self.place != NO_PLACE =>
            {
                Role::Retry
            }
            ItemState::Delayed { .. }
            | ItemState::NotDue { .. }
            | ItemState::Waiting
            | ItemState::Dead { .. } => Role::Idle,
        }
    }

    pub(in crate::core::jobs::queue) fn key_role(self) -> Option<KeyRole> {
        self.key.map(|(_, role)| role)
    }

    fn noted(self) -> Option<u64> {
        self.has_notes.then_some(self.lease)
    }

    fn due(self) -> Option<u64> {
        if let ItemState::NotDue { due } = self.state { Some(due) } else { None }
    }
}

impl Indexes {
    /// An item moves from one position to another; None is outside the queue. False if another item has its new place.
    pub(in crate::core::jobs::queue) fn shift(
        &mut self,
        ready: &mut ReadyList,
        (id, record): (u64, &ItemRecord),
        positions @ [before, after]: [Option<Position>; 2],
    ) -> bool {
        if before == after {
            return true;
        }
        shift_entry(&mut self.noted, positions.map(|it| it?.noted()), &id);
        let is_in_line = record.group().is_none();
        self.dead.shift_running(positions.map(|it| it.is_some_and(|it| it.still_runs)));
        match before.map(|before| (before.state, before.place)) {
            Some((ItemState::Ready { .. }, place)) if is_in_line => {
                ready.leave(record.rank(), place)
            }
            Some((ItemState::Leased { until, .. }, place)) => {
                *self.leases_beside(place) -= u32::from(is_in_line);
                self.leased.remove(&(until, id));
            }
            Some((ItemState::Delayed { until }, _)) => drop(self.delayed.remove(&(until, id))),
            Some((ItemState::Dead { since, .. }, _)) => self.dead.remove(since, id),
            _ => {}
        }
        if before.is_some() != after.is_some() {
            for former in record.former_ids() {
                self.dead.shift_former(former, id, positions.map(|it| it.is_some()));
            }
        }
        if record.has_options() {
            self.of_options.get_or_insert_default().shift(id, record, positions);
            self.tidy();
        }
        let Some(Position { state, place, prospect, owes_handler, .. }) = after else {
            return true;
        };
        match state {
            ItemState::Ready { .. } if is_in_line => ready.enter(record.rank(), place, id),
            ItemState::Leased { until, .. } => {
                *self.leases_beside(place) += u32::from(is_in_line);
                self.leased.insert((until, id))
            }
            ItemState::Delayed { until } => self.delayed.insert(&(until, id), &()),
            ItemState::Dead { since: tick, waits, stop } => {
                let is_stopping = stop.is_some();
                self.dead.insert(id, Listing { tick, prospect, waits, owes_handler, is_stopping })
            }
            _ => true,
        }
    }

    fn leases_beside(&mut self, place: Place) -> &mut u32 {
        let [of_others, of_flows] = &mut self.ungrouped_leases;
        if is_begun(place) { of_flows } else { of_others }
    }

    /// The groups, if there are any.
    pub(in crate::core::jobs::queue) fn groups(&self) -> Option<&Groups> {
        self.of_options
            .as_ref()
            .map(|of_options| &of_options.groups)
            .filter(|groups| !groups.is_empty())
    }

    pub(in crate::core::jobs::queue) fn keys(&self) -> Option<&Keys> {
        self.of_options.as_ref().map(|of_options| &of_options.keys)
    }

    /// Forgets the first kept key from this tick on. False if there is none.
    pub(in crate::core::jobs::queue) fn forget_key(&mut self, tick: u64) -> bool {
        let had_one = self
            .of_options
            .as_mut()
            .is_some_and(|of_options| of_options.keys.kept.forget_from(tick));
        self.tidy();
        had_one
    }

    /// Forgets a kept key. Gives in how many scopes it was kept.
    pub(in crate::core::jobs::queue) fn free_key(&mut self, key: &Key) -> usize {
        let count = self.of_options.as_mut().map_or(0, |it| it.keys.kept.free(key));
        self.tidy();
        count
    }

    /// The invariants: `fresh` was built from the records alone.
    pub(super) fn check_against(&self, fresh: &Self) {
        assert!(self.leased == fresh.leased, "each leased item is listed by its lease's end");
        assert!(self.delayed == fresh.delayed, "each delayed item is listed by its delay's end");
        assert!(self.dead == fresh.dead, "each dead item is listed");
        assert!(self.noted == fresh.noted, "each item with notes is listed by its lease");
        assert_eq!(self.ungrouped_leases, fresh.ungrouped_leases, "leases are counted");
        let none = OptionIndexes::default();
        let [own, fresh] = [self, fresh].map(|it| it.of_options.as_deref().unwrap_or(&none));
        assert_eq!(own.items, fresh.items, "the items with options are counted");
        assert!(own.due_times == fresh.due_times, "each item that is not due is listed");
        assert!(own.expiries == fresh.expiries, "each item that can still expire is listed");
        assert!(own.removals == fresh.removals, "each item that its age can remove is listed");
        own.groups.check_against(&fresh.groups);
        own.keys.check_against(&fresh.keys);
    }

    pub(super) fn tidy(&mut self) {
        self.of_options.take_if(|of_options| {
            of_options.items == 0
                && of_options.keys.kept.is_empty()
                && !of_options.groups.has_rows()
        });
    }
}

impl OptionIndexes {
    fn shift(
        &mut self,
        id: u64,
        record: &ItemRecord,
        positions @ [before, after]: [Option<Position>; 2],
    ) {
        self.items = self.items + u64::from(after.is_some()) - u64::from(before.is_some());
        if let Some(group) = record.group() {
            // Only a hand-out gives an item another lease.
            let is_served = before.zip(after).is_some_and(|(old, new)| old.lease != new.lease);
            let roles = positions.map(|it| it.map(Position::role));
            self.groups.shift(group, (record.rank(), id), roles, is_served);
        }
        if let Some(key) = record.scoped_key() {
            self.keys.shift(&key, id, positions.map(|it| it?.key));
            if before.is_some() != after.is_some() {
                self.keys.shift_letter_frozen((id, record), positions.map(|it| it.is_some()));
            }
        }
        shift_entry(&mut self.due_times, positions.map(|it| Some((it?.due()?, id))), &());
        shift_entry(&mut self.expiries, positions.map(|it| Some((it?.expires?, id))), &());
        shift_entry(&mut self.removals, positions.map(|it| Some((it?.removal?, id))), &());
    }
}

/// Moves an entry to another key; None is outside the table.
pub(super) fn shift_entry<K: Pack + PartialEq, V: Pack>(
    table: &mut Table<K, V>,
    keys: [Option<K>; 2],
    value: &V,
) {
    if keys[0] != keys[1] {
        table.shift(&keys, value);
    }
}
