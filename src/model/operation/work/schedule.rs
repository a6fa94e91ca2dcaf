//! A schedule, and its bytes in operations and snapshots. The state machine keeps cron and zone, but reads neither.

use std::sync::Arc;

use super::Content;
use super::encoding::{content, name, read_text, text, write_content};
use super::limits::{LATEST, MAX_CRON, MAX_HEADER_LENGTHS, MAX_NAME, MAX_SCHEDULED};
use crate::model::codec::{Malformed, Reader, Writer};

/// The header that marks the job of a schedule that is in an app's code.
pub(crate) const DECLARED: &str = "declared-in-code";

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
    /// None in a call, so only snapshots have them.
    pub skips: Skips,
}

/// The firings of a schedule that pushed nothing, because the item's key was taken. Times are milliseconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Skips {
    /// How many there were.
    pub count: u64,
    /// The time of the last one; 0 for none.
    pub last: u64,
    /// The time of the last firing before that one that did push; 0 for none.
    pub last_pushed: u64,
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
    /// Whether its cron is an interval, such as `@every 10s`. No other stored cron begins like that.
    pub(crate) fn is_interval(&self) -> bool {
        self.cron.starts_with('@')
    }

    /// The time for which it last pushed its item, in milliseconds since 1970; 0 for never.
    pub fn last_pushed(&self) -> u64 {
        if self.skips.last == self.last { self.skips.last_pushed } else { self.last }
    }

    /// Appends all but the skips.
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        [&self.name, &self.cron, &self.zone].into_iter().for_each(|it| text(it, writer));
        write_content(&self.item, writer);
        self.next.encode(writer);
        writer.varint(self.last);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (name, cron) = (name(reader)?.into(), read_text(reader, MAX_CRON)?.into());
        let (zone, item) = (read_text(reader, MAX_NAME)?.into(), content(reader, None)?);
        if item.payload_len() > MAX_SCHEDULED + MAX_HEADER_LENGTHS
            || item.options().due(0).is_some()
        {
            return Err(Malformed("a schedule's item is too long, or has a time"));
        }
        let (next, last) = (Occurrence::decode(reader)?, time(reader)?);
        Ok(Self { name, cron, zone, item, next, last, skips: Skips::default() })
    }
}

impl Skips {
    /// Appends nothing if there are none.
    pub(crate) fn encode(self, writer: &mut Writer<'_>) {
        if self.count > 0 {
            [self.count, self.last, self.last_pushed].into_iter().for_each(|it| writer.varint(it));
        }
    }

    /// Reads the rest of a snapshot's part.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        if reader.is_empty() {
            return Ok(Self::default());
        }
        match reader.varint()? {
            // Each skip has a time of its own, so there cannot be more skips than times.
            count @ 1..=LATEST => {
                Ok(Self { count, last: time(reader)?, last_pushed: time(reader)? })
            }
            _ => Err(Malformed("a schedule's number of skips is impossible")),
        }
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
