//! The names of the tasks in one queue, and how many jobs each has (docs/internals/jobs.md, Tasks).
//!
//! No job notes where it is counted. That follows from its content and its id: an entry counts the jobs with its name from its
//! first id on. So a job that came while its name had no place stays among the others, also when the name gets one.

use super::value::Value;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::limits::{MAX_NAME, MAX_TASKS};
use crate::model::operation::work::task::{TaskHash, TaskMark};
use crate::model::operation::work::{Content, OTHER_TASKS, State};

const OTHER: &[u8] = OTHER_TASKS.as_bytes();

/// A name that needs no allocation: in a queue that keeps up, names come and go with single jobs.
#[derive(Clone, Copy, Debug)]
pub(in crate::core::jobs::queue) struct TaskName {
    bytes: [u8; MAX_NAME],
    length: u8,
}

impl TaskName {
    pub(in crate::core::jobs::queue) fn new(name: &[u8]) -> Self {
        let (name, mut bytes) = (bounded(name), [0; MAX_NAME]);
        bytes.split_at_mut(name.len()).0.copy_from_slice(name);
        Self { bytes, length: u8::try_from(name.len()).unwrap_or_default() }
    }

    pub(in crate::core::jobs::queue) fn get(&self) -> &[u8] {
        self.bytes.split_at(self.length.into()).0
    }
}

/// The name under which a task is counted and noted.
pub(in crate::core::jobs::queue) fn bounded(name: &[u8]) -> &[u8] {
    if name.len() > MAX_NAME { OTHER } else { name }
}

#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct Task {
    hash: TaskHash,
    name: TaskName,
    pub(in crate::core::jobs::queue) first_id: u64,
    /// By state. The entry leaves with its last job.
    pub(in crate::core::jobs::queue) counts: [u32; 4],
}

impl Task {
    pub(in crate::core::jobs::queue) fn name(&self) -> &[u8] {
        self.name.get()
    }
}

/// Sorted by hash, and no two have the same one. There is space for at most three times as many, which [`Size::of_tasks`] counts.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Tasks(Vec<Task>);

impl Tasks {
    pub(in crate::core::jobs::queue) fn iter(&self) -> impl Iterator<Item = &Task> {
        self.0.iter()
    }

    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        Size::of_tasks(self.0.len())
    }

    /// Counts the queue's newest job, unless `name` is empty. A new entry takes its bytes from `spare`. Without those, the job counts
    /// among the others, or not at all: no job is refused for its name.
    pub(in crate::core::jobs::queue) fn enter(
        &mut self,
        (id, state): (u64, State),
        name: &[u8],
        kept: &mut Content,
        spare: &mut u64,
    ) {
        if name.is_empty() {
            return;
        }
        let name = bounded(name);
        let own = if name == OTHER { None } else { self.place_for(name, id, spare) };
        // Otherwise the stub would later pass for a job of the entry that has its hash.
        if own.is_none()
            && let Some(TaskMark::Hash(hash)) = kept.task_mark()
            && let Some(stub) = self.search(hash).ok().and_then(|_| kept.stub())
        {
            *kept = kept.reduced_to(stub, Some(TaskHash::OTHER));
        }
        if let Some(place) = own.or_else(|| self.place_for(OTHER, id, spare)) {
            self.count(place, [None, Some(state)]);
        }
    }

    /// Adds an entry of a snapshot, before its jobs. False if there can be no such entry.
    pub(in crate::core::jobs::queue) fn restore(&mut self, name: &[u8], first_id: u64) -> bool {
        let (before, mut spare) = (self.0.len(), u64::MAX);
        !name.is_empty()
            && self.place_for(name, first_id, &mut spare).is_some()
            && self.0.len() > before
    }

    /// A job changes its state. None is outside the queue.
    #[inline]
    pub(in crate::core::jobs::queue) fn shift(
        &mut self,
        id: u64,
        value: &Value,
        states @ [before, after]: [Option<State>; 2],
    ) {
        if !self.0.is_empty()
            && before != after
            && let Value::Content(content) = value
            && let Some((place, _)) = content.task_mark().and_then(|mark| self.entry_of(id, mark))
        {
            self.count(place, states);
        }
    }

    /// A job's task, as far as the memory has it: up to [`MAX_NAME`] bytes. Empty if it has none, or is a stub of release 0.4.0.
    pub(in crate::core::jobs::queue) fn name_of<'a>(
        &'a self,
        id: u64,
        value: &'a Value,
    ) -> &'a [u8] {
        let Value::Content(content) = value else { return &[] };
        match content.task_mark() {
            None => &[],
            Some(TaskMark::Name(name)) => bounded(name),
            Some(mark) => self.entry_of(id, mark).map_or(OTHER, |(_, task)| task.name()),
        }
    }

    /// Whether a job has this task. None if only its long body can tell. [`OTHER_TASKS`] asks whether it is counted there.
    pub(in crate::core::jobs::queue) fn has(
        &self,
        (id, content): (u64, &Content),
        wanted: &[u8],
    ) -> Option<bool> {
        let mark = content.task_mark();
        let counted = mark.and_then(|mark| self.entry_of(id, mark)).map(|(_, task)| task.name());
        if wanted == OTHER || counted.is_some_and(|name| name != OTHER) {
            return Some(counted == Some(wanted));
        }
        match mark {
            Some(TaskMark::Name(name)) => Some(name == wanted),
            Some(TaskMark::Hash(hash)) => {
                (hash != TaskHash::OTHER && hash != TaskHash::of(wanted)).then_some(false)
            }
            None => content.stub().is_none().then_some(false),
        }
    }

    /// The same where no body can be read. If the queue had no place for the name, only the hash can tell.
    pub(in crate::core::jobs::queue) fn is_of(&self, job: (u64, &Content), task: &str) -> bool {
        let by_hash = || job.1.task_mark() == Some(TaskMark::Hash(TaskHash::of(task.as_bytes())));
        self.has(job, task.as_bytes()).unwrap_or_else(by_hash)
    }

    /// The counts follow from the jobs. They are added all the same, so that a wrong one shows.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for task in &self.0 {
            digest.add_bytes(task.name());
            digest.add(task.first_id);
            task.counts.into_iter().for_each(|count| digest.add(count.into()));
        }
    }

    /// The same entries, in which no job is counted yet.
    pub(super) fn without_jobs(&self) -> Self {
        Self(self.0.iter().map(|task| Task { counts: [0; 4], ..task.clone() }).collect())
    }

    /// The invariants: `fresh` has counted each job again.
    pub(super) fn check_against(&self, fresh: &Self) {
        assert!(self.0.is_sorted_by(|one, next| one.hash < next.hash), "the tasks' hashes rise");
        for (task, fresh) in self.0.iter().zip(&fresh.0) {
            assert_eq!(task.counts, fresh.counts, "a task counts its jobs by their states");
            assert_ne!(task.counts, [0; 4], "a task leaves with its last job");
        }
    }

    fn search(&self, hash: TaskHash) -> Result<usize, usize> {
        self.0.binary_search_by_key(&hash, |task| task.hash)
    }

    /// The entry that counts a job, and its place.
    fn entry_of(&self, id: u64, mark: TaskMark<'_>) -> Option<(usize, &Task)> {
        let with = |hash| {
            let place = self.search(hash).ok()?;
            Some((place, self.0.get(place).filter(|task| task.first_id <= id)?))
        };
        let own = match mark {
            TaskMark::Name(name) => with(TaskHash::of(name)).filter(|(_, it)| it.name() == name),
            TaskMark::Hash(hash) => with(hash),
        };
        own.or_else(|| with(TaskHash::OTHER))
    }

    /// The place of a name's entry, which is made if that is possible.
    fn place_for(&mut self, name: &[u8], first_id: u64, spare: &mut u64) -> Option<usize> {
        let hash = TaskHash::of(name);
        let place = match self.search(hash) {
            Ok(place) => return (self.0.get(place)?.name() == name).then_some(place),
            Err(place) => place,
        };
        let has_other = self.0.first().is_some_and(|first| first.hash == TaskHash::OTHER);
        if name != OTHER && self.0.len() - usize::from(has_other) == MAX_TASKS {
            return None;
        }
        *spare = spare.checked_sub(Size::of_tasks(1).lean)?;
        if self.0.len() == self.0.capacity() {
            self.0.reserve_exact(self.0.len() + 1);
        }
        self.0.insert(place, Task { hash, name: TaskName::new(name), first_id, counts: [0; 4] });
        Some(place)
    }

    fn count(&mut self, place: usize, [before, after]: [Option<State>; 2]) {
        let Some(Task { counts, .. }) = self.0.get_mut(place) else { return };
        if let Some(count) = before.and_then(|state| counts.get_mut(state as usize)) {
            *count -= 1;
        }
        if let Some(count) = after.and_then(|state| counts.get_mut(state as usize)) {
            *count += 1;
        } else if *counts == [0; 4] {
            self.0.remove(place);
            if self.0.capacity() > 3 * self.0.len() {
                self.0.shrink_to(self.0.len() + self.0.len().div_ceil(2));
            }
        }
    }
}
