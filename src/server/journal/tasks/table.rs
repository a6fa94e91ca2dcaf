//! Which tasks have a row of their own. In a full table, the prefix that has the most rows gives way.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use twox_hash::XxHash3_64;

use super::row::{Row, TaskKey};
use crate::model::operation::QueueId;
use crate::model::operation::work::OTHER_TASKS;
use crate::model::operation::work::job_event::QueueTag;
use crate::server::journal::census::Census;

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
    census: [Option<Census>; 2],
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
        for row in rows {
            table.push(row);
        }
        table
    }

    fn push(&mut self, row: Row) -> usize {
        let (place, kind) = (self.rows.len(), kind_of(task_of(&row)));
        self.places.insert(hashed(row.key.queue, task_of(&row)), place);
        self.counts[kind] += 1;
        self.census[kind] = None;
        *self.named.entry(row.key.queue).or_default() += kind;
        self.rows.push(row);
        place
    }

    /// The last row moves into its place.
    fn remove(&mut self, place: usize) -> Row {
        let row = self.rows.swap_remove(place);
        let kind = kind_of(task_of(&row));
        self.places.remove(&hashed(row.key.queue, task_of(&row)));
        if let Some(moved) = self.rows.get(place) {
            self.places.insert(hashed(moved.key.queue, task_of(moved)), place);
        }
        self.counts[kind] -= 1;
        self.census[kind] = None;
        self.named.entry(row.key.queue).and_modify(|count| *count = count.saturating_sub(kind));
        row
    }

    /// The row that counts a task's jobs. `prefix` is the hash of its queue's prefix, if that is known.
    pub(super) fn row(&mut self, queue: QueueTag, prefix: Option<u64>, task: &[u8]) -> &mut Row {
        if !self.rows.get(self.last).is_some_and(|it| it.key.queue == queue && task_of(it) == task)
        {
            self.last = self.place(queue, prefix, task);
        }
        let row = &mut self.rows[self.last];
        if row.prefix != prefix && row.key.queue == queue {
            (row.prefix, self.census) = (prefix, [None, None]);
        }
        row
    }

    fn place(&mut self, queue: QueueTag, prefix: Option<u64>, task: &[u8]) -> usize {
        if let Some(place) = self.places.get(&hashed(queue, task)) {
            return *place;
        }
        let (kind, rest) = (kind_of(task), QueueTag::default());
        if kind == 1 && self.named.get(&queue).is_some_and(|count| *count >= MOST_OF_QUEUE) {
            self.crowded.insert(queue);
            return self.place(queue, prefix, OTHER);
        }
        if self.counts[kind] >= MOST[kind] && (queue, task) != (rest, OTHER) {
            self.is_short[kind] = true;
            let Some(place) = prefix.and_then(|prefix| self.giving_way(kind, prefix)) else {
                return if task == OTHER {
                    self.place_in_rest(queue)
                } else {
                    self.place(queue, prefix, OTHER)
                };
            };
            let row = self.remove(place);
            self.retire(row);
        }
        let mut row = Row::new(TaskKey { queue, task: String::from_utf8_lossy(task).into_owned() });
        row.prefix = prefix;
        self.push(row)
    }

    /// The place of the row that gives way to a new one of this kind and prefix, if any does.
    fn giving_way(&mut self, kind: usize, prefix: u64) -> Option<usize> {
        let rows = self.rows.iter().enumerate().filter(|(_, row)| kind_of(task_of(row)) == kind);
        let count = || Census::of(rows.clone().filter_map(|(_, row)| row.prefix));
        let giver = self.census[kind].get_or_insert_with(count).giver_for(prefix)?;
        let of_giver = rows.filter(|(_, row)| row.prefix == Some(giver));
        of_giver.min_by_key(|(_, row)| row.second).map(|(place, _)| place)
    }

    /// The past of a row that has given way counts as "other".
    fn retire(&mut self, mut row: Row) {
        row.close();
        let place = match kind_of(task_of(&row)) {
            0 if row.key.queue != QueueTag::default() => self.place_in_rest(row.key.queue),
            _ => self.place(row.key.queue, row.prefix, OTHER),
        };
        self.rows[place].absorb(row);
    }

    fn place_in_rest(&mut self, queue: QueueTag) -> usize {
        self.first_in_rest = Some(self.first_in_rest.map_or(queue.id, |id| id.min(queue.id)));
        self.place(QueueTag::default(), None, OTHER)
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
        idle.into_iter().for_each(|row| self.retire(row));
    }
}
