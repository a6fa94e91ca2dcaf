//! Which queue holds the memory or the disk, for refusals, `ftqueue status` and the page.

use crate::core::jobs::queue::Queues;
use crate::core::jobs::queue::memory::size::Size;
use crate::model::operation::{Name, QueueId};

/// The queue that holds the most of something.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Holder {
    /// Its name.
    pub name: Name,
    /// How many of its items are ready, leased, delayed and dead.
    pub items: [u64; 4],
    /// Whether it is paused.
    pub paused: bool,
    /// How much it holds, in bytes.
    pub bytes: u64,
}

impl Queues {
    /// The queue that takes the most memory. None if each takes less than 64 KiB.
    pub(crate) fn holder_of_memory(&self) -> Option<Holder> {
        let id = self.rankings.most_memory()?;
        self.holder(id, self.measure().of(self.queues.get(&id)?.size()))
    }

    /// The queue whose bodies and headers are the longest together. None if each has less than 64 KiB.
    pub(crate) fn holder_of_disk(&self) -> Option<Holder> {
        let id = self.rankings.most_payload()?;
        self.holder(id, self.queues.get(&id)?.size().payload)
    }

    /// Whether small queues take pushes, even if the memory is full for large ones.
    pub(crate) fn small_queues_fit_memory(&self) -> bool {
        self.is_lean() && self.admit(Size::QUEUE, []).is_ok()
    }

    /// The length of the bodies and headers of a queue, if one is given, and that of all queues, in bytes. Among all, a body
    /// that several queues share counts once.
    pub(crate) fn payloads(&self, queue: Option<QueueId>) -> (u64, u64) {
        let queue = queue.and_then(|id| self.queues.get(&id));
        let all = match self.bodies.saved_bytes {
            0 => self.size.payload,
            // A body's length has its options too, so the difference alone can be too low.
            saved => self.size.payload.saturating_sub(saved).max(self.bodies.bytes()),
        };
        (queue.map_or(0, |queue| queue.size().payload), all)
    }

    fn holder(&self, id: QueueId, bytes: u64) -> Option<Holder> {
        let queue = self.queues.get(&id)?;
        Some(Holder {
            name: queue.name.clone(),
            items: queue.counts(),
            paused: queue.settings().paused,
            bytes,
        })
    }
}
