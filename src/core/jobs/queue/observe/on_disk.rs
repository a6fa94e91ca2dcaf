//! What the state takes in a snapshot, and which M follows from the room for one (docs/internals/backlog.md, B8). Nothing here
//! decides what an operation does.

use crate::core::jobs::queue::bodies::SHORT;
use crate::core::jobs::queue::requests::Asked;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{Content, JobOp};
use crate::model::operation::{Command, IntegerOp, Operation, QueueId};

/// Upper bounds on the length of a snapshot, in bytes. Nothing takes more there than it counts for in memory.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SnapshotSizes {
    /// Of one that is made now.
    pub(crate) now: u64,
    /// Once leases, notes and the overdraft have taken the shares that they always have.
    pub(crate) drained: u64,
    /// With this much room, [`Queues::limit_for`] leaves large queues below their limit.
    pub(crate) growing: u64,
}

/// What a checkpoint or a result does to the disks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Growth {
    /// It stays in the state, which has paid for it. Or it frees twice what it takes.
    None,
    /// It is the first long checkpoint of a job in this queue.
    First(QueueId),
    /// It replaces a loose checkpoint of about its length, so the next snapshot is no longer for it.
    Same,
    Further,
}

impl Queues {
    /// What a snapshot holds that the limits of queues do not bound.
    fn beside_queues(&self) -> u64 {
        self.requests.memory() + self.bodies.loose_bytes() + self.uploads.bytes()
    }

    pub(crate) fn snapshot_sizes(&self) -> SnapshotSizes {
        let (all, jobs, beside) =
            (self.items_memory(), self.total_size().lean, self.beside_queues());
        let [now, drained, growing] =
            [0, jobs / 4 * 5, jobs / 3 * 5].map(|it| it.max(all) + beside);
        SnapshotSizes { now, drained, growing }
    }

    /// The M at which no snapshot has more than so many bytes. Queues with all their shares take less than 5/12 of M.
    pub(crate) fn limit_for(&self, snapshot: u64) -> u64 {
        (snapshot.saturating_sub(self.beside_queues()) / 5).saturating_mul(12)
    }

    /// None unless a call stores only checkpoints and results.
    pub(crate) fn growth_by(&self, work: &JobOp) -> Option<Growth> {
        if work.leases().is_empty() || work.items().next().is_some() {
            return None;
        }
        let long = |length: usize| if length > SHORT { length } else { 0 };
        let freed = |lease: &u64| {
            let (queue, id) = self.leases.get(*lease)?;
            let record = self.queues.get(&queue)?.record(id)?;
            let checkpoint =
                record.flow().and_then(|it| it.checkpoint()).map_or(0, Content::full_len);
            let body = if matches!(work, JobOp::Save(_)) { 0 } else { record.value.full_len() };
            Some(long(checkpoint) + long(body))
        };
        let comes: usize = work.contents().map(|it| long(it.len())).sum();
        Some(match (work.leases().iter().filter_map(freed).sum(), work) {
            (goes, _) if 2 * comes <= goes => Growth::None,
            (0, JobOp::Save(save)) if let Some((queue, _)) = self.leases.get(save.lease) => {
                Growth::First(queue)
            }
            (goes, JobOp::Save(save)) if comes <= goes + SHORT && self.is_loose(save.lease) => {
                Growth::Same
            }
            _ => Growth::Further,
        })
    }

    /// Whether the checkpoint of a leased job is long, and in no file.
    fn is_loose(&self, lease: u64) -> bool {
        let record =
            self.leases.get(lease).and_then(|(queue, id)| self.queues.get(&queue)?.record(id));
        let stub = record.and_then(|it| it.flow()?.checkpoint()?.stub());
        stub.is_some_and(|stub| self.bodies.loose(stub).is_some())
    }

    /// What the kept answers take, in bytes.
    pub(crate) fn answers_memory(&self) -> u64 {
        self.requests.memory()
    }

    /// Whether an operation would add a kept answer, and take no item away.
    pub(crate) fn only_adds_answer(&self, operation: &Operation) -> bool {
        let drains = match &operation.command {
            Command::Integer(IntegerOp::Destroy { queue }) => self.queues.get(queue).is_some(),
            Command::Integer(IntegerOp::Pop { queue }) => {
                self.queues.get(queue).is_some_and(|it| {
                    it.allowance() > 0
                        && it.first().is_some_and(|(id, value)| {
                            value.integer().is_some() && !it.has_live_children(id)
                        })
                })
            }
            Command::Job(work) => match &**work {
                JobOp::ById { queue, ids, .. } => {
                    let queue = self.find(queue).and_then(|id| self.queues.get(&id));
                    ids.iter()
                        .filter_map(|id| queue?.record(*id))
                        .any(|it| it.attempts > 0 && !it.has_live_children())
                }
                _ => work.leases().iter().any(|lease| {
                    let item = self.leases.get(*lease);
                    item.is_some_and(|(queue, id)| {
                        self.queues.get(&queue).is_some_and(|it| it.can_ack(id, *lease))
                    })
                }),
            },
            _ => false,
        };
        !drains
            && operation.request.as_ref().is_some_and(|name| !self.requests.has_answer(name))
            && Asked::of(&operation.command, self.level).is_some()
    }
}
