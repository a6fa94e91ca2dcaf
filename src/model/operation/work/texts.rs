//! The settings of a queue that are texts: its dead queue and its annotations.
//!
//! ```text
//! changes     has a dead queue | its name, if so | how many annotations | annotations, keys rising
//! annotation  key | has a value | the value, if so
//! ```

use std::collections::BTreeMap;

use super::encoding::{read_text, text};
use super::limits::{MAX_ANNOTATION_BYTES, MAX_ANNOTATION_KEY, MAX_ANNOTATIONS, MAX_NAME};
use crate::model::codec::{Malformed, Reader, Writer};

/// A queue's texts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Texts {
    /// The name of the queue to which its items move when they die.
    pub dead_queue: Option<Box<str>>,
    /// For callers. The state machine never reads them.
    pub annotations: BTreeMap<Box<str>, Box<str>>,
}

/// Changes to [`Texts`]. The default changes nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct TextChanges {
    /// An empty name turns it off.
    pub dead_queue: Option<Box<str>>,
    /// At most twice [`MAX_ANNOTATIONS`]. A key without a value is removed.
    pub annotations: BTreeMap<Box<str>, Option<Box<str>>>,
}

impl Texts {
    /// The same after these changes. None if the annotations would exceed their limits.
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
        let bytes: usize = texts.annotations.iter().map(|(key, it)| key.len() + it.len()).sum();
        (texts.annotations.len() <= MAX_ANNOTATIONS && bytes <= MAX_ANNOTATION_BYTES)
            .then_some(texts)
    }

    /// The changes that make these out of none.
    pub(crate) fn changes(&self) -> TextChanges {
        let annotations = self.annotations.iter().map(|(key, it)| (key.clone(), Some(it.clone())));
        TextChanges { dead_queue: self.dead_queue.clone(), annotations: annotations.collect() }
    }
}

impl TextChanges {
    /// Whether they change nothing.
    pub fn is_empty(&self) -> bool {
        self.dead_queue.is_none() && self.annotations.is_empty()
    }

    /// The bytes of the keys and values of the annotations.
    pub(crate) fn bytes(&self) -> usize {
        self.annotations.iter().map(|(key, it)| key.len() + it.as_deref().map_or(0, str::len)).sum()
    }

    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        write_optional(self.dead_queue.as_deref(), writer);
        writer.count(self.annotations.len());
        for (key, value) in &self.annotations {
            text(key, writer);
            write_optional(value.as_deref(), writer);
        }
    }

    /// Reads what [`Self::encode`] wrote of changes that are not empty.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut changes = Self { dead_queue: read_optional(reader, MAX_NAME)?, ..Self::default() };
        for _ in 0..reader.count(2 * MAX_ANNOTATIONS)? {
            let key = read_text(reader, MAX_ANNOTATION_KEY)?;
            if *key <= *changes.annotations.last_key_value().map_or("", |(last, _)| last) {
                return Err(Malformed("an annotation's key is empty, or out of order"));
            }
            changes.annotations.insert(key, read_optional(reader, MAX_ANNOTATION_BYTES)?);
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
