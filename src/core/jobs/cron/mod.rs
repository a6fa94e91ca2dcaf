//! When a schedule fires: a cron expression in a time zone, or an interval. All times are milliseconds since 1970.
//!
//! The zones are those that the program embeds, so the machine's own never matter. An expression for all 24 hours follows real
//! time. Any other one fires once for each local time: at the end of the gap if the clocks skip it, and at its first pass if they
//! repeat it.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod fields;
mod interval;
mod phrases;
mod spelling;
#[cfg(test)]
mod tests;
mod zones;

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

pub(crate) use self::zones::zone_warning;
use crate::model::operation::work::limits::{LATEST, MAX_CRON, MAX_NAME};
use crate::model::operation::work::{Occurrence, Schedule};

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

/// Checks an expression and the name of a zone as a caller wrote them, and gives both as they are stored. An empty name is the
/// zone that the expression begins with, or else UTC.
///
/// # Errors
/// If the expression is malformed or never occurs, or the zone is unknown.
pub(crate) fn normalize(cron: &str, zone: &str) -> Result<(String, String), Invalid> {
    let invalid = |why| Invalid { field: "cron", why };
    if cron.len() > MAX_CRON + MAX_NAME {
        return Err(invalid(format!("is longer than {MAX_CRON} bytes")));
    }
    let (prefix, typed) = spelling::split_zone(cron);
    let zone = match prefix {
        Some(prefix) if zone.is_empty() || zone.eq_ignore_ascii_case(prefix) => {
            zones::find(prefix).map_err(|why| invalid(format!("begins with a name that {why}")))?;
            prefix
        }
        Some(_) => {
            let why = "begins with a time zone that differs from time_zone: give only one of them";
            return Err(invalid(why.to_owned()));
        }
        None => zone,
    };
    let cron = spelling::plain(typed);
    if let Err(error) = Timetable::new(&cron, zone) {
        let meant =
            phrases::cron_for(typed).filter(|_| error.field == "cron" && !is_interval(typed));
        let advice = |meant| invalid(format!("is a phrase: write it as '{meant}'"));
        return Err(meant.map_or(error, advice));
    }
    Ok((cron, if zone.is_empty() { "UTC" } else { zone }.to_owned()))
}

/// When a stored schedule fires next. That is its stored time, unless release 0.3.0 found that by its own rule for days.
pub(crate) fn next_time(schedule: &Schedule) -> u64 {
    // A page has up to 1,000 schedules, and few need to be parsed.
    let mut days = schedule.cron.split_ascii_whitespace().skip(2).step_by(2);
    let may_differ = days.any(|field| field.starts_with("*/"));
    let table = may_differ.then(|| Timetable::new(&schedule.cron, &schedule.zone).ok()).flatten();
    table.map_or(schedule.next, |table| table.confirmed(schedule.next)).time
}

/// Whether a stored expression is an interval, such as `@every 10s`.
pub(crate) fn is_interval(cron: &str) -> bool {
    interval::text_of(cron).is_some()
}

/// The times that an expression names.
pub(crate) struct Timetable(Rule);

enum Rule {
    /// In milliseconds; at least 1,000.
    Interval(u64),
    Fields(Box<Zoned>),
}

/// Five fields in a zone.
struct Zoned {
    cron: croner::Cron,
    zone: TimeZone,
    follows_real_time: bool,
}

impl Timetable {
    /// Reads what [`normalize`] gave.
    ///
    /// # Errors
    /// As [`normalize`].
    pub(crate) fn new(cron: &str, zone: &str) -> Result<Self, Invalid> {
        let zone = zones::find(zone).map_err(|why| Invalid { field: "time_zone", why })?;
        let invalid = |why| Invalid { field: "cron", why };
        if cron.len() > MAX_CRON {
            return Err(invalid(format!("is longer than {MAX_CRON} bytes")));
        }
        if let Some(text) = interval::text_of(cron) {
            return interval::parse(text).map(Rule::Interval).map(Self).map_err(invalid);
        }
        let cron = fields::parse(cron).map_err(invalid)?;
        let follows_real_time = (0..24).all(|hour| cron.pattern.hour_match(hour).unwrap_or(false));
        Ok(Self(Rule::Fields(Box::new(Zoned { cron, zone, follows_real_time }))))
    }

    /// The first occurrence after `time`.
    pub(crate) fn first_after(&self, time: u64) -> Occurrence {
        self.next(time, 0)
    }

    /// A stored occurrence, or the first one after it if the expression does not name it. Release 0.3.0 stores such times: to it,
    /// one day field is enough even if the other is a step such as `*/7`. It finds all our times as well, so none is missed.
    fn confirmed(&self, stored: Occurrence) -> Occurrence {
        let Rule::Fields(zoned) = &self.0 else { return stored };
        let local = i64::try_from(stored.local).unwrap_or_default();
        match zoned.next_local(local - 1) == Some(local) {
            true => stored,
            false => self.next(stored.time, stored.local),
        }
    }

    /// For a schedule that has been due since `due`: the latest occurrence up to `now`, and the first one after it. The former
    /// is 0 if there is none.
    pub(crate) fn firing(&self, due: Occurrence, now: u64) -> (u64, Occurrence) {
        let (stored, due) = (due, self.confirmed(due));
        if due != stored && due.time > now {
            return (0, due);
        }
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
        let found = match &self.0 {
            Rule::Interval(length) => (time / length + 1)
                .checked_mul(*length)
                .map(|time| Occurrence { time, local: time }),
            Rule::Fields(zoned) => zoned.next(time, local),
        };
        found.filter(|next| next.time.max(next.local) < LATEST).unwrap_or(NEVER)
    }
}

impl Zoned {
    fn next(&self, time: u64, local: u64) -> Option<Occurrence> {
        let (time, local) = (i64::try_from(time).ok()?, i64::try_from(local).ok()?);
        let (time, local) = match self.follows_real_time {
            true => self.next_by_real_time(time)?,
            false => self.next_by_local_time(time, local)?,
        };
        Some(Occurrence { time: time.try_into().ok()?, local: local.try_into().unwrap_or(0) })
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
