//! Which tasks have a row of their own.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use twox_hash::XxHash3_64;

use super::row::{Row, TaskKey};
use crate::model::operation::QueueId;
use crate::model::operation::work::OTHER_TASKS;
use crate::model::operation::work::job_event::QueueTag;

/// How many rows there are for a queue's other or nameless jobs, and how many for named tasks. One more row has all the rest.
pub(super) const MOST: [usize; 2] = [100, 300];
/// How many of the latter one queue can have.
const MOST_OF_QUEUE: usize = 200;
/// A row can give way to another after so many seconds without a job. So many do at a time.
const IDLE: u64 = 600;
const GIVING_WAY: usize = 16;
const OTHER: &[u8] = OTHER_TASKS.as_bytes();

#[derive(Default)]
pub(super) struct Table {
    pub(super) rows: Vec<Row>,
    places: HashMap<(u64, QueueId, u32), usize>,
    /// The place of the last event's row: events come in runs.
    last: usize,
    /// For both kinds of rows: how many there are, and whether one was refused.
    counts: [usize; 2],
    is_short: [bool; 2],
    /// The same for the named rows of each queue.
    named: BTreeMap<QueueTag, usize>,
    crowded: BTreeSet<QueueTag>,
    /// No queue with a lower id has jobs in the row of all the rest. Temporary queues are younger than the lasting ones.
    pub(super) first_in_rest: Option<QueueId>,
}

fn kind_of(task: &[u8]) -> usize {
    (!task.is_empty() && task != OTHER).into()
}

fn hashed(queue: QueueTag, task: &[u8]) -> (u64, QueueId, u32) {
    (XxHash3_64::oneshot(task), queue.id, queue.check)
}

fn task_of(row: &Row) -> &[u8] {
    row.key.task.as_bytes()
}

impl Table {
    pub(super) fn new(rows: impl IntoIterator<Item = Row>, first_in_rest: Option<QueueId>) -> Self {
        let mut table = Self { first_in_rest, ..Self::default() };
        rows.into_iter().for_each(|row| table.push(row));
        table
    }

    fn push(&mut self, row: Row) {
        self.places.insert(hashed(row.key.queue, task_of(&row)), self.rows.len());
        self.counts[kind_of(task_of(&row))] += 1;
        *self.named.entry(row.key.queue).or_default() += kind_of(task_of(&row));
        self.rows.push(row);
    }

    /// The row that counts a task's jobs.
    pub(super) fn row(&mut self, queue: QueueTag, task: &[u8]) -> &mut Row {
        if !self.rows.get(self.last).is_some_and(|it| it.key.queue == queue && task_of(it) == task)
        {
            self.last = self.place(queue, task);
        }
        &mut self.rows[self.last]
    }

    fn place(&mut self, queue: QueueTag, task: &[u8]) -> usize {
        if let Some(place) = self.places.get(&hashed(queue, task)) {
            return *place;
        }
        let (kind, rest) = (kind_of(task), QueueTag::default());
        if kind == 1 && self.named.get(&queue).is_some_and(|count| *count >= MOST_OF_QUEUE) {
            self.crowded.insert(queue);
            return self.place(queue, OTHER);
        }
        if self.counts[kind] >= MOST[kind] && (queue, task) != (rest, OTHER) {
            self.is_short[kind] = true;
            return if task == OTHER {
                self.place_in_rest(queue)
            } else {
                self.place(queue, OTHER)
            };
        }
        let task = String::from_utf8_lossy(task).into_owned();
        self.push(Row::new(TaskKey { queue, task }));
        self.rows.len() - 1
    }

    fn place_in_rest(&mut self, queue: QueueTag) -> usize {
        self.first_in_rest = Some(self.first_in_rest.map_or(queue.id, |id| id.min(queue.id)));
        self.place(QueueTag::default(), OTHER)
    }

    /// Drops the rows of these queues.
    pub(super) fn forget(&mut self, queues: &BTreeSet<QueueTag>) {
        for row in self.rows.iter_mut().filter(|row| queues.contains(&row.key.queue)) {
            // It is empty, so it goes when the rows age.
            *row = Row::new(row.key.clone());
        }
    }

    /// Ages all rows, and drops the empty ones. If rows were refused, the idle ones with the least past become "other".
    pub(super) fn age(&mut self, oldest: u64, now: u64) {
        let mut rows = std::mem::take(&mut self.rows);
        for row in &mut rows {
            row.close();
            row.past.age(oldest, now);
            row.examples.forget_before(oldest);
        }
        rows.retain(|row| !row.past.0.is_empty());
        rows.sort_by_key(|row| row.past.0.len());
        let has_rest = rows.iter().any(|row| row.key.queue == QueueTag::default());
        let is_idle = |row: &mut Row| {
            let kind = kind_of(task_of(row));
            (self.is_short[kind] || kind == 1 && self.crowded.contains(&row.key.queue))
                && now.saturating_sub(row.second) > IDLE
        };
        let idle: Vec<_> = rows.extract_if(.., is_idle).take(GIVING_WAY).collect();
        *self = Self::new(rows, self.first_in_rest.filter(|_| has_rest));
        for row in idle {
            let place = match kind_of(task_of(&row)) {
                0 if row.key.queue != QueueTag::default() => self.place_in_rest(row.key.queue),
                _ => self.place(row.key.queue, OTHER),
            };
            self.rows[place].absorb(row);
        }
    }
}
