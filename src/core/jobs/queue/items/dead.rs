//! The dead items of a queue, by id and by the tick at which they died.

use crate::core::jobs::packed::Table;
use crate::model::operation::work::limits::MAX_TOUCHED;

#[derive(Clone, PartialEq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Dead {
    /// Those whose tick is 0. A queue that keeps dead items for ever has no others, and needs no second table.
    undated: Table<u64>,
    dated: Table<u64>,
    by_tick: Table<(u64, u64)>,
    /// Few queues ever have any.
    unsettled: Option<Box<Unsettled>>,
}

#[derive(Clone, PartialEq, Debug, Default)]
struct Unsettled {
    /// Those that wait to move to the dead queue.
    letters: Table<u64>,
    /// Those that are stopping, by tick.
    stopping: Table<(u64, u64)>,
    /// How many cancelled jobs a worker may still run. It includes those that were retried since.
    running: u64,
}

impl Unsettled {
    fn is_empty(&self) -> bool {
        self.letters.is_empty() && self.stopping.is_empty() && self.running == 0
    }
}

impl Dead {
    pub(in crate::core::jobs::queue) fn len(&self) -> u64 {
        self.undated.len() + self.dated.len()
    }

    pub(in crate::core::jobs::queue) fn insert(
        &mut self,
        tick: u64,
        id: u64,
        [waits, is_stopping]: [bool; 2],
    ) -> bool {
        if is_stopping {
            self.unsettled.get_or_insert_default().stopping.insert(&(tick, id), &());
        }
        if waits {
            self.unsettled.get_or_insert_default().letters.insert(&id, &());
        }
        match tick {
            0 => self.undated.insert(&id, &()),
            _ => self.dated.insert(&id, &()) && self.by_tick.insert(&(tick, id), &()),
        }
    }

    pub(in crate::core::jobs::queue) fn remove(&mut self, tick: u64, id: u64) -> bool {
        self.unsettled.take_if(|it| {
            it.letters.remove(&id);
            it.stopping.remove(&(tick, id));
            it.is_empty()
        });
        match tick {
            0 => self.undated.remove(&id),
            _ => self.dated.remove(&id) && self.by_tick.remove(&(tick, id)),
        }
    }

    /// The lowest id of those that wait, from this one on.
    pub(in crate::core::jobs::queue) fn letter_from(&self, id: u64) -> Option<u64> {
        Some(self.unsettled.as_ref()?.letters.iter_from(&id).next()?.0)
    }

    /// The tick and the id of the item that has been stopping longest.
    pub(in crate::core::jobs::queue) fn first_stopping(&self) -> Option<(u64, u64)> {
        Some(self.unsettled.as_ref()?.stopping.first()?.0)
    }

    /// How many were cancelled, and may still run.
    pub(super) fn running(&self) -> u64 {
        self.unsettled.as_ref().map_or(0, |it| it.running)
    }

    /// A job changes. It was among those before, and is so now, or not.
    pub(super) fn shift_running(&mut self, [ran, runs]: [bool; 2]) {
        if ran != runs {
            let unsettled = self.unsettled.get_or_insert_default();
            unsettled.running = unsettled.running + u64::from(runs) - u64::from(ran);
            self.unsettled.take_if(|it| it.is_empty());
        }
    }

    /// The tick and the id of the item that died first.
    pub(in crate::core::jobs::queue) fn oldest(&self) -> Option<(u64, u64)> {
        self.undated.first().map(|(id, ())| (0, id)).or_else(|| Some(self.by_tick.first()?.0))
    }

    /// The lowest ids from this one on: one more than an operation touches, if there are so many.
    pub(in crate::core::jobs::queue) fn ids_from(&self, from: u64) -> Vec<u64> {
        let sets = [&self.undated, &self.dated].into_iter();
        let mut ids: Vec<u64> = sets
            .flat_map(|set| set.iter_from(&from).take(MAX_TOUCHED + 1))
            .map(|(id, ())| id)
            .collect();
        ids.sort_unstable();
        ids.truncate(MAX_TOUCHED + 1);
        ids
    }
}
