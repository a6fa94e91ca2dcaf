//! The dead items of a queue, by id and by the tick at which they died. Also its dead letters and those that have returned, by their former ids.

use crate::core::jobs::packed::Table;
use crate::model::operation::work::limits::MAX_TOUCHED;

#[derive(Clone, PartialEq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Dead {
    /// Those whose tick is 0. A queue that keeps dead items for ever has no others, and needs no second table.
    undated: Table<u64>,
    dated: Table<u64>,
    by_tick: Table<(u64, u64)>,
    /// Few queues ever have any.
    rare: Option<Box<Rare>>,
}

#[derive(Clone, PartialEq, Debug, Default)]
struct Rare {
    /// Those that wait for room, for their handlers or in the dead queue; and those of them that owe handlers.
    waiting: Table<u64>,
    owing: Table<u64>,
    /// Those that are stopping, by tick.
    stopping: Table<(u64, u64)>,
    /// How many cancelled jobs a worker may still run. It includes those that were retried since.
    running: u64,
    /// Those that are about to be removed, and those whose retries wait. The tables above have neither.
    leaving: Table<u64>,
    returning: Table<u64>,
    /// The dead letters and the jobs that were some, by their former ids.
    former: Table<(u64, u64)>,
}

impl Rare {
    fn is_empty(&self) -> bool {
        [&self.waiting, &self.leaving, &self.returning].into_iter().all(Table::is_empty)
            && self.stopping.is_empty()
            && self.former.is_empty()
            && self.running == 0
    }
}

/// What comes next for a dead item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Prospect {
    Stays,
    Leaves,
    Returns,
}

/// All of a dead item that decides where it is listed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Listing {
    pub(super) tick: u64,
    pub(super) prospect: Prospect,
    pub(super) waits: bool,
    pub(super) owes_handler: bool,
    pub(super) is_stopping: bool,
}

impl Dead {
    /// How many callers see as dead.
    pub(in crate::core::jobs::queue) fn len(&self) -> u64 {
        self.undated.len() + self.dated.len() + self.rare.as_ref().map_or(0, |it| it.leaving.len())
    }

    /// The others.
    pub(in crate::core::jobs::queue) fn returning(&self) -> Option<&Table<u64>> {
        Some(&self.rare.as_ref()?.returning)
    }

    pub(super) fn insert(&mut self, id: u64, listing: Listing) -> bool {
        let Listing { tick, prospect, waits, owes_handler, is_stopping } = listing;
        if is_stopping {
            self.rare.get_or_insert_default().stopping.insert(&(tick, id), &());
        }
        if waits {
            self.rare.get_or_insert_default().waiting.insert(&id, &());
        }
        if waits && owes_handler {
            self.rare.get_or_insert_default().owing.insert(&id, &());
        }
        match (prospect, tick) {
            (Prospect::Leaves, _) => self.rare.get_or_insert_default().leaving.insert(&id, &()),
            (Prospect::Returns, _) => self.rare.get_or_insert_default().returning.insert(&id, &()),
            (Prospect::Stays, 0) => self.undated.insert(&id, &()),
            (Prospect::Stays, _) => {
                self.dated.insert(&id, &()) && self.by_tick.insert(&(tick, id), &())
            }
        }
    }

    pub(super) fn remove(&mut self, tick: u64, id: u64) {
        self.rare.take_if(|it| {
            for table in [&mut it.waiting, &mut it.owing, &mut it.leaving, &mut it.returning] {
                table.remove(&id);
            }
            it.stopping.remove(&(tick, id));
            it.is_empty()
        });
        match tick {
            0 => self.undated.remove(&id),
            _ => self.dated.remove(&id) && self.by_tick.remove(&(tick, id)),
        };
    }

    /// The lowest id of those that wait for room, from this one on.
    pub(in crate::core::jobs::queue) fn waiting_from(&self, id: u64) -> Option<u64> {
        Some(self.rare.as_ref()?.waiting.iter_from(&id).next()?.0)
    }

    /// The first one whose handler waits for room.
    pub(in crate::core::jobs::queue) fn first_owing(&self) -> Option<u64> {
        Some(self.rare.as_ref()?.owing.first()?.0)
    }

    /// The tick and the id of each item that is stopping, the oldest first.
    pub(in crate::core::jobs::queue) fn stopping(&self) -> impl Iterator<Item = (u64, u64)> {
        self.rare.iter().flat_map(|it| it.stopping.keys())
    }

    pub(in crate::core::jobs::queue) fn first_stopping(&self) -> Option<(u64, u64)> {
        Some(self.rare.as_ref()?.stopping.first()?.0)
    }

    /// How many were cancelled, and may still run.
    pub(super) fn running(&self) -> u64 {
        self.rare.as_ref().map_or(0, |it| it.running)
    }

    /// A job changes. It was among those before, and is so now, or not.
    pub(super) fn shift_running(&mut self, [ran, runs]: [bool; 2]) {
        if ran != runs {
            let rare = self.rare.get_or_insert_default();
            rare.running = rare.running + u64::from(runs) - u64::from(ran);
            self.rare.take_if(|it| it.is_empty());
        }
    }

    /// A job with a former id comes or goes.
    pub(super) fn shift_former(&mut self, former: u64, id: u64, is_here: [bool; 2]) {
        let table = &mut self.rare.get_or_insert_default().former;
        table.shift(&is_here.map(|it| it.then_some((former, id))), &());
        self.rare.take_if(|it| it.is_empty());
    }

    /// The present ids of the jobs that had this one, in any queue.
    pub(in crate::core::jobs::queue) fn formerly(&self, id: u64) -> impl Iterator<Item = u64> {
        self.rare.iter().flat_map(move |it| it.former.under(&id)).map(|(id, ())| id)
    }

    /// The tick and the id of the item that died first, among those that stay.
    pub(in crate::core::jobs::queue) fn oldest(&self) -> Option<(u64, u64)> {
        self.undated.first().map(|(id, ())| (0, id)).or_else(|| Some(self.by_tick.first()?.0))
    }

    /// The lowest ids from this one on: one more than an operation touches, if there are so many.
    pub(in crate::core::jobs::queue) fn ids_from(&self, from: u64, with_leaving: bool) -> Vec<u64> {
        let leaving = self.rare.as_ref().filter(|_| with_leaving).map(|it| &it.leaving);
        let sets = [&self.undated, &self.dated].into_iter().chain(leaving);
        let mut ids: Vec<u64> = sets
            .flat_map(|set| set.iter_from(&from).take(MAX_TOUCHED + 1))
            .map(|(id, ())| id)
            .collect();
        ids.sort_unstable();
        ids.truncate(MAX_TOUCHED + 1);
        ids
    }
}
