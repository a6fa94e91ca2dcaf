//! What operations ask before they add something, and how they describe it.

use std::iter::Sum;
use std::ops::AddAssign;

use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::Link;
use crate::model::operation::{QueueId, Rejection, Resource};

/// Whose growth it is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::core::jobs::queue) enum Work {
    /// A send, a schedule, or a signal that no job waits for.
    New,
    /// A job that a worker's job leaves behind: a follow-up, a dead letter or a failure handler.
    PassedOn,
    /// A job's first save.
    Beginning,
    /// All that a job needs after that, or as a child.
    Begun,
}

/// A number of items, and what they count for.
#[derive(Clone, Copy, Default)]
pub(in crate::core::jobs::queue) struct Load {
    pub(in crate::core::jobs::queue) items: u64,
    pub(in crate::core::jobs::queue) size: Size,
}

impl AddAssign for Load {
    fn add_assign(&mut self, other: Self) {
        self.items += other.items;
        self.size += other.size;
    }
}

impl Sum for Load {
    fn sum<I: Iterator<Item = Self>>(loads: I) -> Self {
        let mut all = Self::default();
        loads.for_each(|load| all += load);
        all
    }
}

/// The jobs that one batch brings to a queue.
pub(in crate::core::jobs::queue) struct Arrival<'a> {
    pub(in crate::core::jobs::queue) name: &'a str,
    /// None if it does not exist yet.
    pub(in crate::core::jobs::queue) queue: Option<QueueId>,
    /// Its place among the batches of the call, for the refusal.
    pub(in crate::core::jobs::queue) batch: u8,
    pub(in crate::core::jobs::queue) is_child: bool,
    pub(in crate::core::jobs::queue) load: Load,
    /// What the queue takes besides: all of it if it is new, or its tables for the first jobs.
    pub(in crate::core::jobs::queue) first: Size,
}

/// How a call changes saved state and results, beside its items. A queue's own limits do not bound those.
#[derive(Clone, Default)]
pub(in crate::core::jobs::queue) struct Beside {
    pub(in crate::core::jobs::queue) more: Size,
    /// The queues of the parents that save or get results, with their parts of that. Only long bodies count as payload here.
    pub(in crate::core::jobs::queue) queues: Vec<(QueueId, Size)>,
    pub(in crate::core::jobs::queue) less: Option<(QueueId, Size)>,
    /// The parent, if the call is a save with children.
    pub(in crate::core::jobs::queue) spawner: Option<Spawner>,
}

/// A job that starts children.
#[derive(Clone, Copy)]
pub(in crate::core::jobs::queue) struct Spawner {
    pub(in crate::core::jobs::queue) job: Link,
    pub(in crate::core::jobs::queue) work: Work,
    pub(in crate::core::jobs::queue) is_child: bool,
    /// Whether it has started children before.
    pub(in crate::core::jobs::queue) is_parent: bool,
    /// Whether the other jobs of its group wait while it snoozes.
    pub(in crate::core::jobs::queue) holds_up_group: bool,
    /// Its live children, in all queues.
    pub(in crate::core::jobs::queue) live: u64,
}

/// What a push, a commit or a save with children would change.
pub(in crate::core::jobs::queue) struct Commit<'a> {
    pub(in crate::core::jobs::queue) arrivals: &'a [Arrival<'a>],
    /// The jobs that it acks, and then those that it replaces.
    pub(in crate::core::jobs::queue) leaving: &'a [(QueueId, Load)],
    /// How many it acks.
    pub(in crate::core::jobs::queue) acks: usize,
    pub(in crate::core::jobs::queue) beside: &'a Beside,
}

/// How far a call can go beyond the `max_items` and `max_bytes` of a queue.
#[derive(Clone, Copy)]
pub(in crate::core::jobs::queue) enum Leeway {
    None,
    /// Dead jobs do not count. A running job would wait for their space for ever, because no worker frees it.
    ForWork,
    /// The same, and some more. Waiting is no cure: the worker is stopping, or the job itself holds the space.
    Beyond,
}

impl Leeway {
    pub(in crate::core::jobs::queue) fn of(has_lease: bool, exceeds: bool) -> Self {
        match has_lease {
            false => Self::None,
            true if exceeds => Self::Beyond,
            true => Self::ForWork,
        }
    }
}

/// What the hand-outs of one queue can take.
#[derive(Clone, Copy)]
pub(in crate::core::jobs::queue) struct HandOutRoom {
    /// It can hand out items until its leases have grown by so many bytes.
    pub(in crate::core::jobs::queue) for_leases: u64,
    /// The bytes for the records that no push has paid for, and what a record takes of them.
    pub(super) for_records: u64,
    pub(super) counted: fn(Size) -> u64,
    pub(super) lets_overtake: bool,
}

impl HandOutRoom {
    /// What is left after a hand-out whose record needs this. None if that does not fit.
    pub(in crate::core::jobs::queue) fn after(self, needs: Size) -> Option<Self> {
        Some(Self { for_records: self.for_records.checked_sub((self.counted)(needs))?, ..self })
    }

    /// Whether items that have a record go ahead of one that does not fit. They need no room, and finishing them makes some.
    pub(in crate::core::jobs::queue) fn lets_overtake(self) -> bool {
        self.lets_overtake
    }
}

/// Each `admit` refuses what does not fit. Amounts are in bytes. Only frozen rules replace the answers that stand here.
pub(in crate::core::jobs::queue) trait Questions {
    /// What the whole state counts for.
    fn used(&self) -> u64;
    /// From where on a lone prefix is refused.
    fn limit(&self) -> u64;
    /// What all queues together have overdrawn, with what the present operation has added so far.
    fn overdrawn(&self) -> u64;
    /// Beyond how many bytes of notes the oldest are dropped.
    fn most_notes(&self) -> u64;
    /// What the answers of named requests can take; none until the replicas have told their memory.
    fn most_answers(&self) -> Option<u64>;
    /// What new names of tasks can take, beside so much that their jobs need.
    fn room_for_tasks(&self, needed: u64) -> u64;
    /// None if the queue can begin no lease.
    fn room_for_hand_outs(&self, queue: QueueId) -> Option<HandOutRoom>;
    /// Whether the small queues of some prefixes take pushes, even if the memory is full for large ones.
    fn admits_small_queues(&self) -> bool;
    /// Whether flows hold so much memory that the parents of this queue take turns, or soon will.
    fn has_many_flows(&self, queue: QueueId) -> bool;
    /// Whether a prefix can have `more` of something that is counted, while all together have `total`.
    fn counts_fit(&self, held: (&str, Resource), total_and_more: [u64; 2], limit: u64) -> bool;

    /// A change against a queue's own `max_items` and `max_bytes`. The number of the batch is for the refusal.
    fn admit_to_queue(
        &self,
        queue: QueueId,
        comes_and_goes: [Load; 2],
        call: (u8, Leeway),
    ) -> Result<(), Rejection>;
    /// More of something that is counted, against the quota of a prefix.
    fn admit_to_quota(&self, held: (&str, Resource), more: u64, batch: u8)
    -> Result<(), Rejection>;
    fn admit_commit(&self, commit: &Commit<'_>) -> Result<(), Rejection>;
    fn admit_integer(&self, queue: QueueId) -> Result<(), Rejection>;
    /// Items that move from one queue to another, and free so much in the first.
    fn admit_move(&self, queues: [QueueId; 2], comes: Load, freed: Size) -> Result<(), Rejection>;
    /// More saved state.
    fn admit_saved(&self, more: Size, queue: QueueId, work: Work) -> Result<(), Rejection>;
    fn admit_handler(&self, size: Size, queue: QueueId) -> Result<(), Rejection>;
    /// A new queue with this content.
    fn admit_queue(&self, name: &str, content: Size) -> Result<(), Rejection>;
    /// More settings and texts of a queue that exists.
    fn admit_settings(&self, more: Size, name: &str) -> Result<(), Rejection>;
    /// A subscription of a queue that may not exist yet.
    fn admit_to(&self, more: Size, queue: (Option<QueueId>, &str)) -> Result<(), Rejection>;
    /// The runs that a removal cuts.
    fn admit_cuts(&self, size: Size) -> Result<(), Rejection>;

    fn admit_schedule(&self, more: Size, queue: (Option<QueueId>, &str)) -> Result<(), Rejection> {
        self.admit_to(more, queue)
    }

    /// The refusal of what does not fit the memory.
    fn full(&self) -> Rejection {
        Rejection::BytesFull { limit: self.limit() }
    }

    /// What something counts for against [`Self::limit`].
    fn counted(&self, size: Size) -> u64 {
        size.with_leases()
    }

    /// The memory that it takes.
    fn memory_of(&self, size: Size) -> u64 {
        size.with_leases() + size.notes
    }

    /// What errors and the names of workers can still take. All fit, and push out the oldest.
    fn room_for_notes(&self) -> u64 {
        u64::MAX
    }

    /// Whether the records of so many hand-outs can name their worker.
    fn admits_worker(&self, _name: &str, _count: u32) -> bool {
        true
    }

    /// Whether there is an overdraft. Work that does not fit can then wait for it, because workers pay it back.
    fn has_overdraft(&self) -> bool {
        true
    }

    /// Whether a save is judged together with its children.
    fn paces_flows(&self) -> bool {
        true
    }

    /// Whether a long body leaves the memory, and only its stub stays.
    fn keeps_stubs(&self) -> bool {
        true
    }

    /// Whether a few plain items get records, where a run of their own would take more memory.
    fn saves_runs(&self) -> bool {
        true
    }
}
