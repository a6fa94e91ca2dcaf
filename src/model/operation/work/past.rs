//! What only some items remember: their first hand-out, and how they came to their queue.
//!
//! ```text
//! past  first time | move time | source's queue, empty for none | its id | attempts, if there is one
//! ```

use std::sync::Arc;

use super::encoding::{read_text, text};
use super::limits::MAX_NAME;
use super::schedule::time;
use crate::model::codec::{Malformed, Reader, Writer};

/// What an item remembers. Times are milliseconds since 1970.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Past {
    /// When it was first handed out; 0 unless that receive gave its time.
    pub first_time: u64,
    /// When [`super::JobOp::Move`] last moved it; 0 if never.
    pub move_time: u64,
    /// Where it died first, if it came here as dead.
    pub source: Option<Source>,
}

/// The queue in which an item died.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Source {
    /// Its name.
    pub queue: Arc<str>,
    /// The item's id there.
    pub id: u64,
    /// The item's attempts in all queues before its present one.
    pub attempts: u32,
}

impl Past {
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.first_time);
        writer.varint(self.move_time);
        text(self.source.as_ref().map_or("", |source| &source.queue), writer);
        if let Some(Source { queue: _, id, attempts }) = &self.source {
            writer.varint(*id);
            writer.varint((*attempts).into());
        }
    }

    /// Reads what [`Self::encode`] wrote of a past that is not the default.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut past = Self { first_time: time(reader)?, move_time: time(reader)?, source: None };
        let queue = read_text(reader, MAX_NAME)?;
        if !queue.is_empty() {
            let id = reader.varint()?;
            let attempts =
                u32::try_from(reader.varint()?).map_err(|_| Malformed("a number is too great"))?;
            past.source = Some(Source { queue: queue.into(), id, attempts });
        }
        if past == Self::default() { Err(Malformed("an item's past is empty")) } else { Ok(past) }
    }
}
