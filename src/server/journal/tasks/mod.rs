//! What the jobs of each task did in the last day. It is counted as events arrive, so no request reads the journal's files.
//!
//! ```text
//! table    which tasks have a row of their own
//! row      one task of one queue
//! past     its day, in slices of time
//! tally    the counts and histograms of a slice
//! errors   examples of its errors
//! fields   texts and bytes in the encoded figures
//! changes  since when it is slower, or fails more often
//! report   the rows, as the API has them
//! ```

mod changes;
mod errors;
mod fields;
mod past;
mod report;
mod row;
mod table;
mod tally;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

pub(crate) use self::report::{TaskQuery, TaskReport};
use self::row::Row;
pub(crate) use self::row::{TaskKey, TaskTotals};
use self::table::Table;
use super::hand_outs::HandOuts;
use super::segment::{Block, FIRST, Span};
use super::timings::Timings;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{EventKind, Position, QueueTag, events_in};
use crate::net::proto::TaskGap;

/// How long figures are kept at most, and how often they age, in seconds.
const DAY: u64 = 86_400;
const TIDY_EVERY: u64 = 10;
/// The most bytes of all slices. Beyond that the oldest go, which leaves a gap.
const MOST_BYTES: usize = 4 << 20;
/// How many gaps are kept. The oldest ones become one.
const GAPS: usize = 20;
/// The first byte of the encoded figures. Those with another one are not read.
const FORMAT: u8 = 1;

pub(super) struct Tasks {
    table: Table,
    hand_outs: HandOuts,
    gaps: Vec<TaskGap>,
    /// No earlier event is counted any more.
    end: Position,
    /// The time of the last event that was not late, in milliseconds since 1970.
    seen: u64,
    /// How long figures are kept, and when they last aged, in seconds.
    keep: u64,
    tidied: u64,
}

impl Tasks {
    /// For a journal that keeps its events for this time.
    pub(super) fn new(keep: Duration) -> Self {
        let (table, hand_outs, gaps) = Default::default();
        Self {
            table,
            hand_outs,
            gaps,
            end: FIRST,
            seen: 0,
            keep: keep.as_secs().clamp(1, DAY),
            tidied: 0,
        }
    }

    pub(super) fn end(&self) -> Position {
        self.end
    }

    /// Counts the events that are new. Those of an earlier process come without `prefixes` and `timings`, and stay out of the metrics.
    pub(super) fn add(
        &mut self,
        block: &Block<'_>,
        prefixes: &[(QueueId, u64)],
        mut timings: Option<&mut Timings>,
    ) {
        use EventKind::{Dead, Done, Failed};
        let Span { covered, times } = &block.span;
        if covered.start > self.end {
            self.hand_outs.skip();
            self.note_gap(times[0], false);
        }
        let start = self.end.max(covered.start);
        self.end = self.end.max(covered.end);
        let mut prefixes = prefixes.iter().peekable();
        for (stamp, subject, event) in events_in(block.bytes) {
            if subject.position < start {
                continue;
            }
            if !stamp.is_late {
                self.seen = stamp.time;
            }
            let took = self.hand_outs.follow(stamp, &event);
            if took.is_none() && !matches!(event.kind, Done | Failed | Dead) {
                continue;
            }
            if stamp.is_late {
                self.note_gap(stamp.time, true);
            }
            let id = subject.queue.id;
            while prefixes.next_if(|(queue, _)| *queue != id).is_some() {}
            let prefix = prefixes.peek().map(|(_, prefix)| *prefix);
            let row = self.table.row(subject.queue, prefix, event.task);
            row.count(stamp.time / 1_000, &event, took);
            if let Some((timings, prefix)) = timings.as_mut().zip(prefix) {
                row.totals.count(event.kind, took);
                took.into_iter().for_each(|took| timings.add((id, prefix), stamp.time, took));
            }
        }
    }

    fn note_gap(&mut self, end_time_ms: u64, late: bool) {
        let start_time_ms = self.seen;
        match self.gaps.last_mut().filter(|last| last.start_time_ms == start_time_ms) {
            Some(last) => (last.end_time_ms, last.late) = (end_time_ms, last.late && late),
            None => self.gaps.push(TaskGap { start_time_ms, end_time_ms, late }),
        }
        if self.gaps.len() > GAPS {
            let first = self.gaps.remove(0);
            self.gaps[0].start_time_ms = first.start_time_ms;
            self.gaps[0].late &= first.late;
        }
    }

    /// `now` is in milliseconds since 1970. Nobody can ask for the figures of `deleted` queues, so they go.
    pub(super) fn tidy_if_due(
        &mut self,
        now: u64,
        deleted: impl FnOnce(Position) -> BTreeSet<QueueTag>,
    ) {
        if self.tidied.abs_diff(now / 1_000) >= TIDY_EVERY {
            self.table.forget(&deleted(self.end));
            self.tidy(now);
        }
    }

    /// Joins and drops old slices.
    pub(super) fn tidy(&mut self, now: u64) {
        self.tidied = now / 1_000;
        self.table.age(self.oldest(self.tidied), self.tidied);
        while self.bytes() > MOST_BYTES {
            let firsts =
                self.table.rows.iter().filter_map(|row| Some(row.past.slices().first()?.0));
            let first = firsts.min().unwrap_or(0);
            let length = past::length_at(first, self.tidied);
            let oldest = (first - first % length).saturating_add(length);
            self.table.age(oldest, self.tidied);
            let end_time_ms = oldest.saturating_mul(1_000);
            self.gaps.retain(|gap| gap.end_time_ms > end_time_ms);
            self.gaps.insert(0, TaskGap { start_time_ms: 0, end_time_ms, late: false });
        }
    }

    fn bytes(&self) -> usize {
        self.table.rows.iter().map(|row| row.past.0.len()).sum()
    }

    /// The first second that is kept.
    fn oldest(&self, now: u64) -> u64 {
        let second = now.saturating_sub(self.keep);
        second - second % past::length_at(second, now)
    }

    pub(super) fn totals(&self) -> Vec<(TaskKey, TaskTotals)> {
        self.table.rows.iter().map(|row| (row.key.clone(), row.totals)).collect()
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.u8(FORMAT);
        self.end.encode(writer);
        writer.varint(self.seen);
        self.hand_outs.encode(writer);
        writer.count(self.gaps.len());
        for gap in &self.gaps {
            writer.varint(gap.start_time_ms);
            writer.varint(gap.end_time_ms);
            writer.bool(gap.late);
        }
        writer.zigzag(self.table.first_in_rest.unwrap_or(0));
        writer.count(self.table.rows.len());
        self.table.rows.iter().for_each(|row| row.clone().encode(writer));
    }

    /// Takes the figures that [`Self::encode`] wrote. After an error, nothing has changed.
    pub(super) fn decode(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        if reader.u8()? != FORMAT {
            return Err(Malformed("the figures have another format"));
        }
        let (end, seen) = (Position::decode(reader)?, reader.varint()?);
        let hand_outs = HandOuts::decode(reader)?;
        let gaps = (0..reader.count(2 * GAPS)?).map(|_| {
            let (start_time_ms, end_time_ms) = (reader.varint()?, reader.varint()?);
            Ok(TaskGap { start_time_ms, end_time_ms, late: reader.bool()? })
        });
        let gaps = gaps.collect::<Result<_, Malformed>>()?;
        let first_in_rest = Some(reader.zigzag()?).filter(|id| *id > 0);
        let rows =
            (0..reader.count(table::MOST[0] + table::MOST[1] + 1)?).map(|_| Row::decode(reader));
        let table = Table::new(rows.collect::<Result<Vec<_>, _>>()?, first_in_rest);
        *self = Self { table, hand_outs, gaps, end, seen, ..*self };
        Ok(())
    }
}
