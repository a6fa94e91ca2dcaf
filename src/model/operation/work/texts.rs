//! The settings of a queue that are texts: its dead queue, its annotations and its failure handlers.
//!
//! ```text
//! changes     flags | dead queue, if any | how many annotations | annotations, keys rising | handlers, if any
//! handlers    how many | task and whether it has one, for each; names rising
//! annotation  key | has a value | the value, if so
//! ```

use std::collections::{BTreeMap, BTreeSet};

use super::encoding::{flags, read_text, text, write_flags};
use super::limits::{
    MAX_ANNOTATION_BYTES, MAX_ANNOTATION_KEY, MAX_ANNOTATIONS, MAX_HANDLED, MAX_NAME, MAX_TASKS,
};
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
}

impl Texts {
    /// The same after these changes. None if the annotations or the handlers would exceed their limits.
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
        let bytes: usize = texts.annotations.iter().map(|(key, it)| key.len() + it.len()).sum();
        (texts.annotations.len() <= MAX_ANNOTATIONS
            && bytes <= MAX_ANNOTATION_BYTES
            && texts.on_failure.len() <= MAX_TASKS)
            .then_some(texts)
    }

    /// The changes that make these out of none.
    pub(crate) fn changes(&self) -> TextChanges {
        let annotations = self.annotations.iter().map(|(key, it)| (key.clone(), Some(it.clone())));
        TextChanges {
            dead_queue: self.dead_queue.clone(),
            annotations: annotations.collect(),
            on_failure: self.on_failure.iter().map(|task| (task.clone(), true)).collect(),
        }
    }
}

impl TextChanges {
    /// Whether they change nothing.
    pub fn is_empty(&self) -> bool {
        self.dead_queue.is_none() && self.annotations.is_empty() && self.on_failure.is_empty()
    }

    /// The bytes of the keys and values of the annotations.
    pub(crate) fn bytes(&self) -> usize {
        self.annotations.iter().map(|(key, it)| key.len() + it.as_deref().map_or(0, str::len)).sum()
    }

    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        write_flags([self.dead_queue.is_some(), !self.on_failure.is_empty()], writer);
        self.dead_queue.iter().for_each(|name| text(name, writer));
        writer.count(self.annotations.len());
        for (key, value) in &self.annotations {
            text(key, writer);
            write_optional(value.as_deref(), writer);
        }
        if let Some(last) = self.on_failure.len().checked_sub(1) {
            writer.count(last);
        }
        for (task, is_on) in &self.on_failure {
            text(task, writer);
            writer.bool(*is_on);
        }
    }

    /// Reads what [`Self::encode`] wrote of changes that are not empty.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let [has_dead_queue, has_handlers] = flags(reader)?;
        let dead_queue = has_dead_queue.then(|| read_text(reader, MAX_NAME)).transpose()?;
        let mut changes = Self { dead_queue, ..Self::default() };
        for _ in 0..reader.count(2 * MAX_ANNOTATIONS)? {
            let key = read_text(reader, MAX_ANNOTATION_KEY)?;
            if *key <= *changes.annotations.last_key_value().map_or("", |(last, _)| last) {
                return Err(Malformed("an annotation's key is empty, or out of order"));
            }
            changes.annotations.insert(key, read_optional(reader, MAX_ANNOTATION_BYTES)?);
        }
        for _ in 0..if has_handlers { reader.count(MAX_TASKS - 1)? + 1 } else { 0 } {
            let task = read_text(reader, MAX_HANDLED)?;
            if *task <= *changes.on_failure.last_key_value().map_or("", |(last, _)| last) {
                return Err(Malformed("a handler's task is empty, or out of order"));
            }
            changes.on_failure.insert(task, reader.bool()?);
        }
        if changes.is_empty() { Err(Malformed("no text is changed")) } else { Ok(changes) }
    }
}

fn write_optional(given: Option<&str>, writer: &mut Writer<'_>) {
    writer.bool(given.is_some());
    given.into_iter().for_each(|given| text(given, writer));
}

fn read_optional(reader: &mut Reader<'_>, longest: usize) -> Result<Option<Box<str>>, Malformed> {
    reader.bool()?.then(|| read_text(reader, longest)).transpose()
}
