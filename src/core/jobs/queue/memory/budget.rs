//! How much the queues can hold, given the replicas' memory M (docs/internals/backlog.md, B1).
//!
//! Until the first `InternalOp::Limit`, the fixed limit of release 0.2.0 holds. Then that of 0.3.0 holds until the level rises.
//! So their logs keep their effects.

use super::size::{Measure, Size};
use crate::core::jobs::queue::Queues;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::{QueueId, Rejection};
use crate::model::types::Level;

/// The part of M that queues and items can take. A copy needs a second state.
pub(super) const FOR_ITEMS: u64 = 3;
/// The last tenth of that is only for small queues: those that hold at most a hundredth of it.
pub(super) const LAST: u64 = 10;
const SMALL: u64 = 100;
/// The part of M that leases always have, so that workers can drain full queues. A large queue that has
/// leases can add to them only within half of it.
pub(super) const FOR_LEASES: u64 = 32;
/// The part of M that notes always have. They can take more until the state has this part.
const FOR_NOTES: u64 = 32;
const WITH_NOTES: u64 = 4;
/// The answers of named requests have this part.
const FOR_ANSWERS: u64 = 16;
/// How many notes an operation drops at most. That makes space for all that it can add.
const DROPPED_AT_ONCE: usize = 4 * MAX_TOUCHED;

/// The parts of M in release 0.3.0.
mod released {
    /// Pushes are refused beyond this part.
    pub(super) const FOR_PUSHES: u64 = 5;
    /// Hand-outs and errors can go on to this part.
    pub(super) const FOR_WORKERS: u64 = 4;
    /// Records always have this part.
    pub(super) const FOR_RECORDS: u64 = 20;
}

impl Queues {
    /// The most that a state takes whose limits follow from this memory, in bytes. The overdraft and the runs that removals
    /// cut come on top: a replica's slack covers them.
    pub(crate) fn largest_state(memory: u64) -> u64 {
        [FOR_ITEMS, FOR_LEASES, FOR_NOTES, FOR_ANSWERS].iter().map(|part| memory / part).sum()
    }

    /// The memory from which the limits follow, in bytes; none until the replicas have told it.
    pub fn memory_limit(&self) -> Option<u64> {
        self.memory
    }

    /// The lower M that the disks allow, in bytes; none while they have room for all that fits the memory.
    pub(crate) fn disk_limit(&self) -> Option<u64> {
        self.disk_limit
    }

    /// M, for all but the kept answers. Callers rely on those, however full the disks are.
    pub(super) fn budget(&self) -> u64 {
        self.memory.unwrap_or_default().min(self.disk_limit.unwrap_or(u64::MAX))
    }

    pub(in crate::core::jobs::queue) fn measure(&self) -> Measure {
        match self.memory {
            None => Measure::Prepaid,
            Some(_) if self.level < Level::RATES => Measure::Memory,
            Some(_) => Measure::Lean,
        }
    }

    pub(in crate::core::jobs::queue) fn is_lean(&self) -> bool {
        self.measure() == Measure::Lean
    }

    /// The queues, with their schedules and subscriptions.
    pub(super) fn total_size(&self) -> Size {
        self.size + self.schedules.size() + self.subscriptions.size()
    }

    /// What queues and items count for, and from where on large queues take no pushes, in bytes.
    pub(crate) fn fill(&self) -> (u64, u64) {
        let (measure, memory) = (self.measure(), self.budget());
        let limit = match measure {
            Measure::Prepaid => self.limits.bytes,
            Measure::Memory => memory / released::FOR_PUSHES,
            Measure::Lean => memory / FOR_ITEMS / LAST * (LAST - 1),
        };
        (measure.of(self.total_size()), limit)
    }

    /// The memory of this much in the present state, in bytes.
    pub(in crate::core::jobs::queue) fn memory_of(&self, size: Size) -> u64 {
        if self.is_lean() { Measure::Lean.of(size) + size.notes } else { size.memory }
    }

    /// About how much memory the queues take, with all that they hold, in bytes. Long bodies are no part of it.
    pub fn items_memory(&self) -> u64 {
        self.memory_of(self.total_size())
    }

    /// The same for the whole state.
    pub fn state_memory(&self) -> u64 {
        self.items_memory() + self.requests.memory()
    }

    /// The memory or the level has changed.
    pub(in crate::core::jobs::queue) fn set_memory(&mut self, memory: Option<u64>) {
        self.memory = memory;
        if let Some(memory) = memory {
            // Nothing removes answers, so they alone must never fill a small disk.
            self.requests.set_budget((memory / FOR_ANSWERS).min(self.budget()), self.fill().1);
        }
    }

    /// Whether a queue can use the last tenth, even with so many bytes more.
    fn is_small(&self, queue: QueueId, more: u64) -> bool {
        let held = self.queues.get(&queue).map_or(0, |queue| Measure::Lean.of(queue.size()));
        held + more <= self.budget() / FOR_ITEMS / SMALL
    }

    /// Whether a queue is kept out of the last tenth.
    pub(in crate::core::jobs::queue) fn is_large(&self, queue: QueueId) -> bool {
        self.is_lean() && !self.is_small(queue, 0)
    }

    /// Whether these queues can grow by so many bytes together.
    pub(super) fn can_grow(&self, more: u64, queues: impl IntoIterator<Item = QueueId>) -> bool {
        let (used, limit) = self.fill();
        used + more <= limit
            || self.is_lean()
                && used + more <= self.budget() / FOR_ITEMS
                && queues.into_iter().all(|queue| self.is_small(queue, more))
    }

    /// Refuses what does not fit. It goes to these queues, or to new ones.
    pub(in crate::core::jobs::queue) fn admit(
        &self,
        size: Size,
        queues: impl IntoIterator<Item = QueueId>,
    ) -> Result<(), Rejection> {
        let more = self.measure().of(size);
        if more == 0 || self.can_grow(more, queues) { Ok(()) } else { Err(self.full()) }
    }

    /// Refuses so many new queues if they do not fit, with so much in each.
    pub(in crate::core::jobs::queue) fn admit_queues(
        &self,
        new: u64,
        content: Size,
    ) -> Result<(), Rejection> {
        let count = self.queues.len() as u64;
        let size = (0..new).map(|_| Size::QUEUE + content).sum();
        if new > 0 && (count + new > self.limits.queues || self.admit(size, []).is_err()) {
            return Err(Rejection::QueuesFull { limit: count.min(self.limits.queues) });
        }
        Ok(())
    }

    pub(in crate::core::jobs::queue) fn full(&self) -> Rejection {
        Rejection::BytesFull { limit: self.fill().1 }
    }

    /// How many more bytes errors and the names of workers can take. In a lean state, new ones push out the oldest.
    pub(in crate::core::jobs::queue) fn memory_for_notes(&self) -> u64 {
        let (used, limit) = self.fill();
        match (self.measure(), self.memory) {
            (Measure::Lean, _) => u64::MAX,
            (_, memory) => {
                memory.map_or(limit, |it| it / released::FOR_WORKERS).saturating_sub(used)
            }
        }
    }

    /// How many bytes the new records of a queue's hand-outs can take, by [`Measure::of_record`]. None if it can hand out nothing.
    pub(in crate::core::jobs::queue) fn memory_for_records(&self, queue: QueueId) -> Option<u64> {
        let memory = self.budget();
        if !self.is_lean() {
            return Some(
                self.memory_for_notes()
                    .max((memory / released::FOR_RECORDS).saturating_sub(self.records)),
            );
        }
        if self.is_bounded() {
            return (self.room_for_leases(queue) > 0).then(|| self.room_for_integers(queue));
        }
        if self.can_grow(0, [queue]) {
            return Some(u64::MAX);
        }
        let has_leases = self.queues.get(&queue).is_some_and(|queue| queue.size().leases > 0);
        let share = memory / FOR_LEASES / if has_leases && self.is_large(queue) { 2 } else { 1 };
        share.checked_sub(self.size.leases).map(|left| left.saturating_sub(self.size.integers))
    }

    /// Drops the oldest notes of the queue that has the most, until all fit. So no queue loses its errors to another's outage.
    pub(in crate::core::jobs::queue) fn trim_notes(&mut self) {
        if !self.is_lean() || self.size.notes == 0 {
            return;
        }
        let memory = self.budget();
        let most = (memory / WITH_NOTES).saturating_sub(self.fill().0).max(memory / FOR_NOTES);
        for _ in 0..DROPPED_AT_ONCE {
            let Some(id) = self.rankings.most_notes().filter(|_| self.size.notes > most) else {
                return;
            };
            self.change(id, |queue, _| {
                queue.with_records(|work, line| work.drop_oldest_notes(line))
            });
        }
    }
}
