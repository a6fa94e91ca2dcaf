//! The settings of a queue that are texts: its dead queue, its annotations, and what it has for each task. Its overrides
//! are here too, because few queues have any.
//!
//! ```text
//! texts       changes | overrides, if those have the flag `as_override`
//! changes     flags | dead queue? | how many annotations | annotations, keys rising | handlers? | attempts? | cleared? | undoes?
//! handlers    how many | task and whether it has one, for each; names rising
//! attempts    how many | task and its max attempts, for each; names rising
//! undoes      how many | task, whether it has a value and that, for each; names rising
//! annotation  key | has a value | the value, if so
//! ```

use std::collections::{BTreeMap, BTreeSet};

use super::encoding::{flags, maybe, number, read_text, text, write_flags, write_maybe};
use super::limits::{
    MAX_ANNOTATION_BYTES, MAX_ANNOTATION_KEY, MAX_ANNOTATIONS, MAX_ATTEMPTS, MAX_HANDLED, MAX_NAME,
    MAX_TASKS,
};
use super::{Overrides, SettingSet};
use crate::model::codec::{Malformed, Reader, Writer};

/// A queue's texts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Texts {
    /// The name of the queue to which its items move when they die.
    pub dead_queue: Option<Box<str>>,
    /// For callers. The state machine never reads them.
    pub annotations: BTreeMap<Box<str>, Box<str>>,
    /// The tasks that have a failure handler.
    pub on_failure: BTreeSet<Box<str>>,
    /// The tasks that have max attempts of their own, and those.
    pub task_attempts: BTreeMap<Box<str>, u32>,
    /// Whether the failure handler of a task undoes its job's saved work.
    pub undoes: BTreeMap<Box<str>, bool>,
    /// None if no setting is overridden.
    pub overrides: Option<Box<Overrides>>,
}

/// Changes to [`Texts`]. The default changes nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct TextChanges {
    /// An empty name turns it off.
    pub dead_queue: Option<Box<str>>,
    /// At most twice [`MAX_ANNOTATIONS`]. A key without a value is removed.
    pub annotations: BTreeMap<Box<str>, Option<Box<str>>>,
    /// At most [`MAX_TASKS`] tasks, and whether each has a handler from now on.
    pub on_failure: BTreeMap<Box<str>, bool>,
    /// At most [`MAX_TASKS`] tasks, and their max attempts from now on; 0 for none of their own.
    pub task_attempts: BTreeMap<Box<str>, u32>,
    /// At most [`MAX_TASKS`] tasks, and their [`Texts::undoes`] from now on.
    pub undoes: BTreeMap<Box<str>, Option<bool>>,
    /// Whether the call's settings and its dead queue become overrides.
    pub as_override: bool,
    /// The overrides that end before all else.
    pub clear: SettingSet,
}

impl Texts {
    /// The same after these changes. Overrides stay as they are. None if any would exceed its limit.
    pub fn with(&self, changes: &TextChanges) -> Option<Self> {
        let mut texts = self.clone();
        if let Some(name) = &changes.dead_queue {
            texts.dead_queue = (!name.is_empty()).then(|| name.clone());
        }
        for (key, value) in &changes.annotations {
            match value {
                Some(value) => texts.annotations.insert(key.clone(), value.clone()),
                None => texts.annotations.remove(key),
            };
        }
        for (task, is_on) in &changes.on_failure {
            match is_on {
                true => texts.on_failure.insert(task.clone()),
                false => texts.on_failure.remove(task),
            };
        }
        texts.task_attempts.extend(changes.task_attempts.clone());
        texts.task_attempts.retain(|_, most| *most > 0);
        for (task, undoes) in &changes.undoes {
            match undoes {
                Some(undoes) => texts.undoes.insert(task.clone(), *undoes),
                None => texts.undoes.remove(task),
            };
        }
        let tasks = [texts.on_failure.len(), texts.task_attempts.len(), texts.undoes.len()];
        let bytes: usize = texts.annotations.iter().map(|(key, it)| key.len() + it.len()).sum();
        (texts.annotations.len() <= MAX_ANNOTATIONS
            && bytes <= MAX_ANNOTATION_BYTES
            && tasks.into_iter().all(|count| count <= MAX_TASKS))
        .then_some(texts)
    }

    /// Their bytes, in snapshots and digests.
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        let annotations = self.annotations.iter().map(|(key, it)| (key.clone(), Some(it.clone())));
        let changes = TextChanges {
            dead_queue: self.dead_queue.clone(),
            annotations: annotations.collect(),
            on_failure: self.on_failure.iter().map(|task| (task.clone(), true)).collect(),
            task_attempts: self.task_attempts.clone(),
            undoes: self.undoes.iter().map(|(task, it)| (task.clone(), Some(*it))).collect(),
            as_override: self.overrides.is_some(),
            clear: SettingSet::default(),
        };
        changes.encode(writer);
        self.overrides.iter().for_each(|overrides| overrides.encode(writer));
    }

    /// Reads what [`Self::encode`] wrote of texts that are not the default.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let changes = TextChanges::decode(reader)?;
        let texts = Self::default().with(&changes).filter(|_| changes.clear.is_empty());
        let texts = texts.ok_or(Malformed("a queue's texts are impossible"))?;
        let overrides = changes.as_override.then(|| Overrides::decode(reader)).transpose()?;
        Ok(Self { overrides: overrides.map(Box::new), ..texts })
    }
}

impl TextChanges {
    /// Whether they change nothing.
    pub fn is_empty(&self) -> bool {
        self.dead_queue.is_none()
            && self.annotations.is_empty()
            && self.undoes.is_empty()
            && !self.has_those_of_0_6()
    }

    /// Whether they have any that release 0.5.0 does not know.
    pub(super) fn has_those_of_0_6(&self) -> bool {
        !self.on_failure.is_empty()
            || !self.task_attempts.is_empty()
            || self.as_override
            || !self.clear.is_empty()
    }

    /// The bytes of the keys and values of the annotations.
    pub(crate) fn bytes(&self) -> usize {
        self.annotations.iter().map(|(key, it)| key.len() + it.as_deref().map_or(0, str::len)).sum()
    }

    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        let [has_handlers, has_attempts, clears] =
            [self.on_failure.is_empty(), self.task_attempts.is_empty(), self.clear.is_empty()]
                .map(|is_empty| !is_empty);
        let (has_dead_queue, has_undoes) = (self.dead_queue.is_some(), !self.undoes.is_empty());
        let all =
            [has_dead_queue, has_handlers, has_attempts, self.as_override, clears, has_undoes];
        write_flags(all, writer);
        self.dead_queue.iter().for_each(|name| text(name, writer));
        writer.count(self.annotations.len());
        for (key, value) in &self.annotations {
            text(key, writer);
            write_optional(value.as_deref(), writer);
        }
        write_tasks(&self.on_failure, writer, |is_on, writer| writer.bool(is_on));
        write_tasks(&self.task_attempts, writer, |most, writer| writer.varint(most.into()));
        if clears {
            self.clear.encode(writer);
        }
        write_tasks(&self.undoes, writer, |undoes, writer| {
            write_maybe(undoes, writer, |undoes, writer| writer.bool(undoes))
        });
    }

    /// Reads what [`Self::encode`] wrote of changes that are not empty.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let [has_dead_queue, has_handlers, has_attempts, as_override, clears, has_undoes] =
            flags(reader)?;
        let dead_queue = has_dead_queue.then(|| read_text(reader, MAX_NAME)).transpose()?;
        let mut changes = Self { dead_queue, as_override, ..Self::default() };
        for _ in 0..reader.count(2 * MAX_ANNOTATIONS)? {
            let key = read_text(reader, MAX_ANNOTATION_KEY)?;
            if *key <= *changes.annotations.last_key_value().map_or("", |(last, _)| last) {
                return Err(Malformed("an annotation's key is empty, or out of order"));
            }
            changes.annotations.insert(key, read_optional(reader, MAX_ANNOTATION_BYTES)?);
        }
        if has_handlers {
            changes.on_failure = read_tasks(reader, Reader::bool)?;
        }
        if has_attempts {
            changes.task_attempts = read_tasks(reader, |reader| number(reader, 0..=MAX_ATTEMPTS))?;
        }
        if clears {
            changes.clear = SettingSet::decode(reader)?;
        }
        if has_undoes {
            changes.undoes = read_tasks(reader, |reader| maybe(reader, Reader::bool))?;
        }
        if changes.is_empty() { Err(Malformed("no text is changed")) } else { Ok(changes) }
    }
}

/// Appends nothing if there are none.
fn write_tasks<T: Copy>(
    tasks: &BTreeMap<Box<str>, T>,
    writer: &mut Writer<'_>,
    write: fn(T, &mut Writer<'_>),
) {
    if let Some(last) = tasks.len().checked_sub(1) {
        writer.count(last);
    }
    for (task, value) in tasks {
        text(task, writer);
        write(*value, writer);
    }
}

fn read_tasks<'a, T>(
    reader: &mut Reader<'a>,
    read: impl Fn(&mut Reader<'a>) -> Result<T, Malformed>,
) -> Result<BTreeMap<Box<str>, T>, Malformed> {
    let mut tasks = BTreeMap::<Box<str>, T>::new();
    for _ in 0..=reader.count(MAX_TASKS - 1)? {
        let task = read_text(reader, MAX_HANDLED)?;
        if *task <= *tasks.last_key_value().map_or("", |(last, _)| last) {
            return Err(Malformed("a task's name is empty, or out of order"));
        }
        tasks.insert(task, read(reader)?);
    }
    Ok(tasks)
}

fn write_optional(given: Option<&str>, writer: &mut Writer<'_>) {
    writer.bool(given.is_some());
    given.into_iter().for_each(|given| text(given, writer));
}

fn read_optional(reader: &mut Reader<'_>, longest: usize) -> Result<Option<Box<str>>, Malformed> {
    reader.bool()?.then(|| read_text(reader, longest)).transpose()
}
