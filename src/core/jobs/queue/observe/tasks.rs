//! How many jobs of each task a queue has.

use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;

/// The stored jobs of one task in one queue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TaskCounts {
    /// At most 100 bytes. It is `OTHER_TASKS` for the names that have no place. It is empty for the jobs without a task, and for
    /// those that were stored before the cluster counted tasks.
    pub task: String,
    /// How many are ready, leased, delayed and dead. Never all 0.
    pub counts: [u64; 4],
}

impl Queues {
    /// A queue's jobs by task: at most 202 rows, in no useful order. They add up to the queue's counts. It reads no job.
    /// None if there is no such queue.
    pub fn task_counts(&self, queue: &Name) -> Option<Vec<TaskCounts>> {
        let queue = self.named(queue)?;
        let (mut rows, mut rest) = (Vec::new(), queue.counts());
        for task in queue.ready().tasks.iter() {
            let counts = task.counts.map(u64::from);
            rest.iter_mut().zip(counts).for_each(|(rest, count)| *rest -= count);
            rows.push(TaskCounts { task: String::from_utf8_lossy(task.name()).into(), counts });
        }
        rows.extend((rest != [0; 4]).then(|| TaskCounts { task: String::new(), counts: rest }));
        Some(rows)
    }
}
