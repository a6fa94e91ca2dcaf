//! When a schedule fires: a cron expression in a time zone. All times are milliseconds since 1970.
//!
//! The zones are those that the program embeds, so the machine's own never matter. An expression for all 24 hours follows real
//! time. Any other one fires once for each local time: at the end of the gap if the clocks skip it, and at its first pass if they
//! repeat it.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod fields;
#[cfg(test)]
mod tests;

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

use crate::operation::work::Occurrence;
use crate::operation::work::limits::LATEST;

/// The next occurrence of a schedule that has none within the calendar.
pub(crate) const NEVER: Occurrence = Occurrence { time: LATEST, local: LATEST };

/// Why a schedule's times cannot be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Invalid {
    /// `cron` or `time_zone`.
    pub(crate) field: &'static str,
    /// The rest of a sentence that begins with the field's name. It repeats none of the caller's text.
    pub(crate) why: String,
}

/// Checks a cron expression and the name of a zone. An empty name is UTC.
///
/// # Errors
/// If the expression is malformed or never occurs, or the zone is unknown.
pub(crate) fn check(cron: &str, zone: &str) -> Result<(), Invalid> {
    Timetable::new(cron, zone).map(drop)
}

/// The times that an expression names in a zone.
pub(crate) struct Timetable {
    cron: croner::Cron,
    zone: TimeZone,
    follows_real_time: bool,
}

impl Timetable {
    /// # Errors
    /// As [`check`].
    pub(crate) fn new(cron: &str, zone: &str) -> Result<Self, Invalid> {
        let known = TimeZoneDatabase::bundled().get(if zone.is_empty() { "UTC" } else { zone });
        let zone = known.ok().filter(|zone| !zone.is_unknown()).ok_or_else(|| Invalid {
            field: "time_zone",
            why: "is not a known time zone: use a name such as UTC or Europe/Berlin".to_owned(),
        })?;
        let cron = fields::parse(cron).map_err(|why| Invalid { field: "cron", why })?;
        let follows_real_time = (0..24).all(|hour| cron.pattern.hour_match(hour).unwrap_or(false));
        Ok(Self { cron, zone, follows_real_time })
    }

    /// The first occurrence after `time`.
    pub(crate) fn first_after(&self, time: u64) -> Occurrence {
        self.next(time, 0)
    }

    /// For a schedule that has been due since `due`: the latest occurrence up to `now`, and the first one after it.
    pub(crate) fn firing(&self, due: Occurrence, now: u64) -> (u64, Occurrence) {
        let (mut at, mut none_after) = (due.time.min(now), now);
        // An outage can have missed any number of occurrences, so the last one is found by halving.
        loop {
            let next = self.next(at, due.local);
            if next.time > now || next == NEVER {
                return (at, next);
            }
            at = next.time;
            let middle = at.midpoint(none_after);
            match self.next(middle, due.local).time {
                later if later <= now => at = later,
                _ => none_after = middle,
            }
        }
    }

    /// The first occurrence after `time`. Unless it follows real time, its local time is also after `local`: another version of
    /// the zone database can put the local time that has just fired into the future.
    fn next(&self, time: u64, local: u64) -> Occurrence {
        let found = || {
            let (time, local) = (i64::try_from(time).ok()?, i64::try_from(local).ok()?);
            let (time, local) = match self.follows_real_time {
                true => self.next_by_real_time(time)?,
                false => self.next_by_local_time(time, local)?,
            };
            Some(Occurrence { time: time.try_into().ok()?, local: local.try_into().unwrap_or(0) })
        };
        found().filter(|next| next.time.max(next.local) < LATEST).unwrap_or(NEVER)
    }

    /// Looks at one stretch of time after the other, in each of which the zone has one offset.
    fn next_by_real_time(&self, after: i64) -> Option<(i64, i64)> {
        let mut from = after.checked_add(1)?;
        loop {
            let offset = milliseconds(self.zone.to_offset(whole_second(from)?));
            let local = self.next_local(from + offset - 1)?;
            match self.change_after(from) {
                Some(change) if change <= local - offset => from = change,
                _ => return Some((local - offset, local)),
            }
        }
    }

    fn next_by_local_time(&self, after: i64, after_local: i64) -> Option<(i64, i64)> {
        let shown = after + milliseconds(self.zone.to_offset(whole_second(after)?));
        let mut local = shown.max(after_local);
        loop {
            local = self.next_local(local)?;
            let civil = Offset::UTC.to_datetime(whole_second(local)?);
            let time = match self.zone.to_ambiguous_timestamp(civil).offset() {
                AmbiguousOffset::Unambiguous { offset }
                | AmbiguousOffset::Fold { before: offset, .. } => local - milliseconds(offset),
                AmbiguousOffset::Gap { after, .. } => {
                    self.change_after(local - milliseconds(after))?
                }
            };
            // During the second pass of repeated times, the rest of them is over.
            if time > after {
                return Some((time, local));
            }
        }
    }

    /// The first local time after this one that the expression names.
    fn next_local(&self, after: i64) -> Option<i64> {
        let civil = Offset::UTC.to_datetime(whole_second(after)?);
        let next = self.cron.find_next_occurrence(&civil, false).ok()?;
        Some(Offset::UTC.to_timestamp(next).ok()?.as_millisecond())
    }

    /// When the zone's offset changes next.
    fn change_after(&self, time: i64) -> Option<i64> {
        Some(self.zone.following(whole_second(time)?).next()?.timestamp().as_millisecond())
    }
}

fn whole_second(time: i64) -> Option<Timestamp> {
    Timestamp::from_second(time.div_euclid(1_000)).ok()
}

fn milliseconds(offset: Offset) -> i64 {
    i64::from(offset.seconds()) * 1_000
}
