//! A schedule, and its bytes in operations and snapshots. The state machine keeps cron and zone, but reads neither.

use std::sync::Arc;

use super::Content;
use super::encoding::{content, name, read_text, text, write_content};
use super::limits::{LATEST, MAX_CRON, MAX_HEADERS, MAX_NAME, MAX_SCHEDULED};
use crate::codec::{Malformed, Reader, Writer};

/// An item that is pushed at fixed times.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Schedule {
    /// Its name in its queue.
    pub name: Arc<str>,
    /// Five fields, in at most [`MAX_CRON`] bytes.
    pub cron: Arc<str>,
    /// The name of a time zone.
    pub zone: Arc<str>,
    /// What is pushed: at most [`MAX_SCHEDULED`] bytes, without a delay or a due time.
    pub item: Content,
    /// When it fires next. In a call, the replica that was called sets it.
    pub next: Occurrence,
    /// The time for which it fired last, in milliseconds since 1970; 0 for never, and in a call.
    pub last: u64,
}

/// A time that a cron expression names. Both numbers are milliseconds since 1970, up to [`LATEST`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Occurrence {
    /// By the calendar.
    pub time: u64,
    /// What a clock in the zone shows then, read as if that were UTC.
    pub local: u64,
}

impl Schedule {
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        [&self.name, &self.cron, &self.zone].into_iter().for_each(|it| text(it, writer));
        write_content(&self.item, writer);
        self.next.encode(writer);
        writer.varint(self.last);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (name, cron) = (name(reader)?.into(), read_text(reader, MAX_CRON)?.into());
        let (zone, item) = (read_text(reader, MAX_NAME)?.into(), content(reader, None)?);
        if item.payload_len() > MAX_SCHEDULED + 4 * MAX_HEADERS || item.options().due(0).is_some() {
            return Err(Malformed("a schedule's item is too long, or has a time"));
        }
        Ok(Self { name, cron, zone, item, next: Occurrence::decode(reader)?, last: time(reader)? })
    }
}

impl Occurrence {
    pub(crate) fn encode(self, writer: &mut Writer<'_>) {
        writer.varint(self.time);
        writer.varint(self.local);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { time: time(reader)?, local: time(reader)? })
    }
}

/// Reads a time of the calendar.
pub(crate) fn time(reader: &mut Reader<'_>) -> Result<u64, Malformed> {
    Some(reader.varint()?).filter(|time| *time <= LATEST).ok_or(Malformed("a time is too late"))
}
