//! The wall clocks. Each heartbeat tells its sender's, and the calendar is the latest time that a majority has reached. So no
//! minority can move it ahead.

use std::time::Duration;

use crate::operation::work::limits::LATEST;
use crate::planted::planted;
use crate::replica::Replica;
use crate::types::{Instant, MAX_PLACES, ReplicaId, ReplicaSet};
use crate::wire::Heard;

/// How far the true time can be ahead of the calendar while calls still count from it, in milliseconds.
const TOLERANCE: u64 = 5_000;
/// A reading that can have been under way for longer is ignored. After a pause or a step of this length, all are forgotten.
const STALE: Duration = Duration::from_secs(2);
/// No clock is believed to show more. That leaves room for any delay and time to live.
const HIGHEST: u64 = LATEST / 2;

/// What a wall clock showed.
#[derive(Clone, Copy, Debug)]
struct Reading {
    /// In milliseconds since 1970.
    time: u64,
    /// When that was learnt.
    at: Instant,
    /// How old it can have been by then, in milliseconds.
    age: u64,
}

impl Reading {
    /// What the clock shows at least, unless it was set since.
    fn shows(self, now: Instant) -> u64 {
        self.time.saturating_add(milliseconds(now.since(self.at))).min(HIGHEST)
    }
}

/// By replica.
#[derive(Debug, Default)]
pub(super) struct Clocks {
    readings: [Option<Reading>; MAX_PLACES],
    /// How long its last heartbeat was under way at most, if that is known.
    transits: [Option<Duration>; MAX_PLACES],
}

impl Replica {
    /// Tells what this machine's wall clock shows, in milliseconds since 1970. Call it before each batch of events.
    pub fn set_wall_clock(&mut self, now: Instant, time: u64) {
        let (readings, time) = (&mut self.calendar.clocks.readings, time.min(HIGHEST));
        // The machine may have slept, so the monotonic clock no longer says how old the readings are.
        let is_break = |last: Reading| {
            now.since(last.at) > STALE || last.shows(now).abs_diff(time) > milliseconds(STALE)
        };
        if readings[self.me.id.index()].is_some_and(is_break) {
            readings.fill(None);
        }
        readings[self.me.id.index()] = Some(Reading { time, at: now, age: 0 });
    }

    /// What this replica's heartbeats tell of its clock; 0 if it has none.
    pub(in crate::replica) fn own_clock(&self, now: Instant) -> u64 {
        self.reading_of(self.me.id).map_or(0, |reading| reading.shows(now))
    }

    /// A heartbeat echoes one of this replica. It was sent after that one, which bounds its age.
    pub(in crate::replica) fn note_transit(
        &mut self,
        now: Instant,
        from: ReplicaId,
        heard: &[Heard],
    ) {
        let is_me = |it: &&Heard| (it.replica, it.incarnation) == (self.me.id, self.me.incarnation);
        self.calendar.clocks.transits[from.index()] = heard.iter().find(is_me).map(|heard| {
            // The echo is in microseconds, and wraps.
            let since_sent = ((now.0 / 1_000) as u32).wrapping_sub(heard.echo);
            Duration::from_micros(since_sent.saturating_sub(heard.held_for).into())
        });
    }

    /// The clock that came with that heartbeat. Heartbeats that waited in the socket during a pause would set the calendar back.
    pub(in crate::replica) fn note_clock(&mut self, now: Instant, from: ReplicaId, time: u64) {
        let transit = self.calendar.clocks.transits[from.index()];
        if let Some(transit) = transit.filter(|transit| *transit <= STALE && time > 0) {
            let reading = Reading { time, at: now, age: milliseconds(transit) };
            self.calendar.clocks.readings[from.index()] = Some(reading);
        }
    }

    /// A place has another machine, or none.
    pub(in crate::replica) fn forget_clock(&mut self, id: ReplicaId) {
        self.calendar.clocks.readings[id.index()] = None;
    }

    /// The calendar, in milliseconds since 1970. None until the clocks of a majority are known.
    pub(super) fn calendar_time(&self, now: Instant) -> Option<u64> {
        if planted!(self, OwnClockAlone) {
            return Some(self.own_clock(now));
        }
        let times = self.replicas().filter_map(|id| Some(self.reading_of(id)?.shows(now)));
        times.filter(|time| self.most_clocks(|reading| reading.shows(now) >= *time)).max()
    }

    /// The calendar, if a majority also shows that it is not far behind.
    pub(super) fn agreed_time(&self, now: Instant) -> Option<u64> {
        self.calendar_time(now).filter(|time| {
            self.most_clocks(|reading| reading.shows(now) + reading.age <= time + TOLERANCE)
                || planted!(self, StampWithoutAgreement)
        })
    }

    /// How far another replica's clock is ahead of this one's, in milliseconds. None unless it is connected and has told.
    pub(in crate::replica) fn clock_offset_of(&self, id: ReplicaId, now: Instant) -> Option<i64> {
        let (own, other) = (self.reading_of(self.me.id)?, self.reading_of(id)?);
        let offset = (other.shows(now) + other.age / 2).checked_signed_diff(own.shows(now));
        offset.filter(|_| self.connected(now).contains(id))
    }

    /// Whether the clocks of a majority of the voters are known, and pass a test.
    fn most_clocks(&self, test: impl Fn(Reading) -> bool) -> bool {
        let passing: ReplicaSet =
            self.replicas().filter(|id| self.reading_of(*id).is_some_and(&test)).collect();
        self.quorum().voters.has_majority_in(passing)
    }

    fn reading_of(&self, id: ReplicaId) -> Option<Reading> {
        self.calendar.clocks.readings[id.index()]
    }
}

fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
