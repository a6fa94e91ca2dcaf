//! How much the queues can hold, given the replicas' memory (docs/internals/backlog.md, B1).
//!
//! A snapshot needs the state a second time, so the state gets less than a third of the memory. Until the first
//! `InternalOp::Limit`, the fixed limit of the release before holds, so that its logs keep their effects.

use super::size::{QUEUE, Size};
use crate::operation::Rejection;
use crate::queue::Queues;

/// Pushes are refused beyond this part of the memory.
const FOR_PUSHES: u64 = 5;
/// Hand-outs and errors can go on to this part.
const FOR_WORKERS: u64 = 4;
/// Records always have this part, so that workers can drain queues that are above the limits.
const FOR_RECORDS: u64 = 20;
/// The answers of named requests have this part, besides.
const FOR_ANSWERS: u64 = 16;

impl Queues {
    /// The most that a state takes whose limits follow from this memory, in bytes.
    pub(crate) fn largest_state(memory: u64) -> u64 {
        memory / FOR_WORKERS + memory / FOR_ANSWERS
    }

    /// Whether the limits of this memory would take pushes.
    pub(crate) fn fits(&self, memory: u64) -> bool {
        self.items_memory() <= memory / FOR_PUSHES
    }

    /// The memory from which the limits follow, in bytes; none until the replicas have told it.
    pub fn memory_limit(&self) -> Option<u64> {
        self.memory
    }

    /// What queues and items count for, and from where on pushes are refused, in bytes.
    pub(crate) fn fill(&self) -> (u64, u64) {
        match self.memory {
            Some(memory) => (self.items_memory(), memory / FOR_PUSHES),
            None => (self.size.prepaid, self.limits.bytes),
        }
    }

    /// About how much memory the whole state takes, in bytes. Long bodies are no part of it.
    pub fn state_memory(&self) -> u64 {
        self.items_memory() + self.requests.memory()
    }

    pub(in crate::queue) fn set_memory(&mut self, memory: u64) {
        self.memory = Some(memory);
        self.requests.set_budget(memory / FOR_ANSWERS, memory / FOR_PUSHES);
    }

    /// Refuses new items of this size if they do not fit.
    pub(in crate::queue) fn admit(&self, size: Size) -> Result<(), Rejection> {
        let more = if self.memory.is_some() { size.memory } else { size.prepaid };
        let (used, limit) = self.fill();
        if more > 0 && used + more > limit { Err(self.full()) } else { Ok(()) }
    }

    /// Refuses so many new queues if they do not fit.
    pub(in crate::queue) fn admit_queues(&self, new: u64) -> Result<(), Rejection> {
        let count = self.queues.len() as u64;
        if new > 0
            && (count + new > self.limits.queues || self.admit(Size::memory(new * QUEUE)).is_err())
        {
            return Err(Rejection::QueuesFull { limit: count.min(self.limits.queues) });
        }
        Ok(())
    }

    pub(in crate::queue) fn full(&self) -> Rejection {
        Rejection::BytesFull { limit: self.fill().1 }
    }

    /// How many more bytes errors and the names of workers can take.
    pub(in crate::queue) fn room(&self) -> u64 {
        let (used, limit) = self.fill();
        self.memory.map_or(limit, |memory| memory / FOR_WORKERS).saturating_sub(used)
    }

    /// How many more bytes hand-outs can take.
    pub(in crate::queue) fn memory_for_records(&self) -> u64 {
        let least = self.memory.map_or(0, |memory| memory / FOR_RECORDS);
        self.room().max(least.saturating_sub(self.records))
    }

    /// The part of [`Self::state_memory`] that the queues take, with all that they hold.
    pub fn items_memory(&self) -> u64 {
        self.size.memory + self.schedules.size().memory + self.queues.len() as u64 * QUEUE
    }
}
