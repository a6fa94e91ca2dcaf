//! What a failure handler is told of a job that has died.
//!
//! ```text
//! failure  queue | id | task | cause | error | attempts | key
//! ```

use super::encoding::{read_text, text};
use super::filter::Cause;
use super::limits::{HANDLER, MAX_ERROR, MAX_NAME};
use crate::model::codec::{Malformed, Reader, Writer};

/// By their bytes.
const CAUSES: [Cause; 3] = [Cause::Failed, Cause::Expired, Cause::Cancelled];
/// The bit of the cause's byte for a job that was never delivered.
const NEVER_DELIVERED: u8 = 4;

/// The death of a job.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Failure {
    /// The name of the queue in which it died.
    pub queue: Box<str>,
    /// Its id there.
    pub id: u64,
    /// Empty if it has none.
    pub task: Box<str>,
    /// Why it died.
    pub cause: Cause,
    /// Its last error. That of an expiry has some words more than [`MAX_ERROR`].
    pub error: Box<str>,
    /// How many of its deliveries counted.
    pub attempts: u32,
    /// Whether a worker has had it, or may have before a move. A wait or a retry resets `attempts`, but not this.
    pub was_delivered: bool,
    /// Empty if it has none.
    pub key: Box<str>,
}

impl Failure {
    /// The name of its handler's task.
    pub fn handler(&self) -> String {
        format!("{}{HANDLER}", self.task)
    }

    /// The bytes of its texts.
    pub(crate) fn bytes(&self) -> usize {
        self.queue.len() + self.task.len() + self.error.len() + self.key.len()
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        text(&self.queue, writer);
        writer.varint(self.id);
        text(&self.task, writer);
        let cause = CAUSES.iter().take_while(|it| **it != self.cause).count();
        writer.count(cause | usize::from(if self.was_delivered { 0 } else { NEVER_DELIVERED }));
        text(&self.error, writer);
        writer.varint(self.attempts.into());
        text(&self.key, writer);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        const WRONG: Malformed = Malformed("a failure has an impossible number");
        let (queue, id) = (read_text(reader, MAX_NAME)?, reader.varint()?);
        let (task, cause) = (read_text(reader, MAX_NAME)?, reader.u8()?);
        Ok(Self {
            queue,
            id,
            task,
            cause: *CAUSES.get(usize::from(cause & !NEVER_DELIVERED)).ok_or(WRONG)?,
            was_delivered: cause & NEVER_DELIVERED == 0,
            error: read_text(reader, MAX_ERROR + MAX_NAME)?,
            attempts: u32::try_from(reader.varint()?).map_err(|_| WRONG)?,
            key: read_text(reader, MAX_NAME)?,
        })
    }
}
