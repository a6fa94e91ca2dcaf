//! The order of a queue's ready items that have no group: by priority, then by place.
//!
//! The line has two stores. Plain items that were never handed out stand in [`PlainRuns`], by their ids. All others have
//! a record, so the line keeps only their places. [`ReadyList::ids`] merges the two.
//!
//! From level 5 on, the jobs that continue a flow have places ahead of all others. `order.rs` lets the two parts take turns.

use super::plain_runs::PlainRuns;
use super::tasks::Tasks;
use super::value::Value;
use crate::core::jobs::packed::Table;
use crate::model::codec::Malformed;

/// A place in the line. A new item has (its id, 0). An item that joins the end again has the last id that was given out,
/// and a number that rises.
pub(in crate::core::jobs::queue) type Place = (u64, u64);

/// The opposite of a priority: the lowest one is handed out first.
pub(in crate::core::jobs::queue) type Rank = i8;

/// The place of a delayed item that will join the end of the line.
pub(in crate::core::jobs::queue) const NO_PLACE: Place = (0, 0);

/// The place of a child, a woken job or a handler. In a group it means that the job is exempt from the group's rate.
pub(super) fn begun_place(id: u64) -> Place {
    (0, id)
}

/// Whether [`begun_place`] has made it.
pub(super) fn is_begun(place: Place) -> bool {
    place.0 == 0 && place != NO_PLACE
}

/// The entry that an item of a run would have among those with a record.
fn as_returned(id: u64) -> ((Rank, Place), u64) {
    ((0, (id, 0)), id)
}

/// The ready items of a queue that have no group. It also gives out the ids and places of those that have one.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct ReadyList {
    /// Ids below this one were given out.
    next_id: u64,
    plain_runs: PlainRuns,
    /// Boxed, because queues of integers never need it.
    returned: Option<Box<Returned>>,
    /// Of all items, in any state. They are here because each change of an item has the line at hand.
    pub(in crate::core::jobs::queue) tasks: Tasks,
}

#[derive(Clone, Debug, Default)]
struct Returned {
    ids: Table<(Rank, Place), u64>,
    /// How many items have joined the end again.
    joined: u64,
}

impl ReadyList {
    /// An empty line. Its next item gets this id, and so many items have joined its end again.
    pub(in crate::core::jobs::queue) fn new(next_id: u64, joined: u64) -> Self {
        let returned = (joined > 0).then(|| Box::new(Returned { joined, ..Returned::default() }));
        Self { next_id, plain_runs: PlainRuns::default(), returned, tasks: Tasks::default() }
    }

    /// How many items stand in it.
    pub(in crate::core::jobs::queue) fn len(&self) -> u64 {
        self.plain_runs.len() + self.returned.as_ref().map_or(0, |it| it.ids.len())
    }

    /// The ranks and ids of its items, in their order.
    pub(in crate::core::jobs::queue) fn ids(&self) -> impl Iterator<Item = (Rank, u64)> {
        let mut returned = self.returned.iter().flat_map(|returned| returned.ids.iter()).peekable();
        let mut plain_runs = self.plain_runs.ids().map(as_returned).peekable();
        std::iter::from_fn(move || {
            let earlier =
                returned.next_if(|first| plain_runs.peek().is_none_or(|other| first < other));
            earlier.or_else(|| plain_runs.next()).map(|((rank, _), id)| (rank, id))
        })
    }

    /// Its first item. If that continues a flow: also the first one of the same rank that does not.
    pub(super) fn first(&self) -> Option<(Rank, u64, Option<u64>)> {
        let (ids, plain) = (self.returned.as_ref().map(|it| &it.ids), self.plain_runs.first_id());
        let first_of =
            |returned: Option<_>| returned.into_iter().chain(plain.map(as_returned)).min();
        let ((rank, place), id) = first_of(ids.and_then(Table::first))?;
        let rival = ids.filter(|_| is_begun(place));
        let rival = rival.and_then(|ids| first_of(ids.iter_from(&(rank, (1, 0))).next()));
        Some((rank, id, rival.filter(|((its, _), _)| *its == rank).map(|(_, id)| id)))
    }

    /// Its first item that has a record.
    pub(in crate::core::jobs::queue) fn first_returned(&self) -> Option<(Rank, u64)> {
        self.returned.as_ref()?.ids.first().map(|((rank, _), id)| (rank, id))
    }

    /// Gives out an id, which is at least `least_id`.
    pub(in crate::core::jobs::queue) fn new_id(&mut self, least_id: u64) -> u64 {
        let id = self.next_id.max(least_id);
        self.next_id = id + 1;
        id
    }

    /// Whether a new content would begin a further run in [`PlainRuns`].
    pub(in crate::core::jobs::queue) fn would_begin_run(&self, least_id: u64) -> bool {
        self.plain_runs.would_begin_run(self.next_id.max(least_id))
    }

    /// Appends a new item without options. Gives its id, which is at least `least_id`.
    pub(in crate::core::jobs::queue) fn push(&mut self, value: Value, least_id: u64) -> u64 {
        let id = self.new_id(least_id);
        self.plain_runs.push(id, value);
        id
    }

    /// Takes out an item that was never handed out. Gives the place that it had, too.
    pub(in crate::core::jobs::queue) fn take_from_run(
        &mut self,
        id: u64,
    ) -> Option<(Place, Value)> {
        self.plain_runs.remove(id).map(|value| ((id, 0), value))
    }

    /// A new place behind all others.
    pub(in crate::core::jobs::queue) fn place_at_end(&mut self) -> Place {
        let returned = self.returned.get_or_insert_default();
        returned.joined += 1;
        (self.next_id - 1, returned.joined)
    }

    /// An item with a record takes a place. False if another item had it.
    pub(in crate::core::jobs::queue) fn enter(
        &mut self,
        rank: Rank,
        place: Place,
        id: u64,
    ) -> bool {
        self.returned.get_or_insert_default().ids.insert(&(rank, place), &id)
    }

    /// An item with a record leaves its place.
    pub(in crate::core::jobs::queue) fn leave(&mut self, rank: Rank, place: Place) {
        if let Some(returned) = &mut self.returned {
            returned.ids.remove(&(rank, place));
        }
    }

    /// No record remembers a place any more, so places count from the start again.
    pub(in crate::core::jobs::queue) fn forget_places(&mut self) {
        self.returned = None;
    }

    /// The items, which are integers that were never handed out, get the ids from 1 on.
    pub(in crate::core::jobs::queue) fn renumber(&mut self) {
        self.plain_runs.renumber();
        self.next_id = self.plain_runs.len() + 1;
    }

    /// The items that were never handed out, to be read by id.
    pub(in crate::core::jobs::queue) fn plain_runs(&self) -> &PlainRuns {
        &self.plain_runs
    }

    /// Ids below this one were given out.
    pub(in crate::core::jobs::queue) fn next_id(&self) -> u64 {
        self.next_id
    }

    /// How many items have joined the end again.
    pub(in crate::core::jobs::queue) fn joined(&self) -> u64 {
        self.returned.as_ref().map_or(0, |returned| returned.joined)
    }

    /// The invariants: `fresh` was built from the records alone, and has counted the tasks of all items.
    pub(super) fn check_against(&self, fresh: &Self) {
        let none = Table::default();
        let [own, its] = [self, fresh].map(|it| it.returned.as_ref().map_or(&none, |it| &it.ids));
        assert!(own == its, "each ready record without a group has its place in the line");
        self.tasks.check_against(&fresh.tasks);
    }

    /// Appends an item from a snapshot.
    ///
    /// # Errors
    /// If its id was not given out, or does not rise.
    pub(in crate::core::jobs::queue) fn restore(
        &mut self,
        id: u64,
        value: Value,
    ) -> Result<(), Malformed> {
        if id <= self.plain_runs.last_id().unwrap_or(0) {
            return Err(Malformed("items are out of order"));
        }
        if id >= self.next_id {
            return Err(Malformed("an item's id was not given out"));
        }
        self.plain_runs.push(id, value);
        Ok(())
    }
}
