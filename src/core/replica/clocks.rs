//! The wall clocks. Each heartbeat carries its sender's time, and the calendar is the latest time that a majority has
//! reached. So no minority can move it ahead.

use std::time::Duration;

use crate::core::jobs::service::LATEST;
use crate::core::messages::wire::Heard;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId, ReplicaSet};

/// How far the true time can be ahead of the calendar while calls still count from it, in milliseconds.
const TOLERANCE: u64 = 5_000;
/// A reading that may have been in flight for longer is ignored. After a longer pause or clock step, all are forgotten.
const STALE: Duration = Duration::from_secs(2);
/// Readings are capped at this. Any delay and time to live can then still be added.
const HIGHEST: u64 = LATEST / 2;

/// The calendar lags by the transit time of a heartbeat. The replica's own clock is used instead while it is at most this
/// many milliseconds ahead. So if all clocks are right, no delay ends early.
const LAG: u64 = 50;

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
    readings: [Option<Reading>; MAX_SLOTS],
    /// The longest that each replica's last heartbeat can have been in flight, if that is known.
    transits: [Option<Duration>; MAX_SLOTS],
}

impl Replica {
    /// Tells what this machine's wall clock shows, in milliseconds since 1970. Call it before each batch of events.
    pub fn set_wall_clock(&mut self, now: Instant, time: u64) {
        let (readings, time) = (&mut self.clocks.readings, time.min(HIGHEST));
        // The machine may have slept, so the monotonic clock no longer says how old the readings are.
        let is_break = |last: Reading| {
            now.since(last.at) > STALE || last.shows(now).abs_diff(time) > milliseconds(STALE)
        };
        if readings[self.me.id.index()].is_some_and(is_break) {
            readings.fill(None);
        }
        readings[self.me.id.index()] = Some(Reading { time, at: now, age: 0 });
    }

    /// The time that this replica's heartbeats carry; 0 if it has no clock.
    pub(super) fn own_clock(&self, now: Instant) -> u64 {
        self.reading_of(self.me.id).map_or(0, |reading| reading.shows(now))
    }

    /// A heartbeat echoes one that this replica sent. It was sent after that one, which bounds its age.
    pub(super) fn note_transit(&mut self, now: Instant, from: ReplicaId, heard: &[Heard]) {
        let is_me = |it: &&Heard| (it.replica, it.incarnation) == (self.me.id, self.me.incarnation);
        self.clocks.transits[from.index()] = heard.iter().find(is_me).map(|heard| {
            // The echo is in microseconds, and wraps.
            let since_sent = ((now.0 / 1_000) as u32).wrapping_sub(heard.echo);
            Duration::from_micros(since_sent.saturating_sub(heard.held_for).into())
        });
    }

    /// The clock that came with that heartbeat. Heartbeats that waited in the socket during a pause would set the calendar back.
    pub(super) fn note_clock(&mut self, now: Instant, from: ReplicaId, time: u64) {
        let transit = self.clocks.transits[from.index()];
        if let Some(transit) = transit.filter(|transit| *transit <= STALE && time > 0) {
            let reading = Reading { time, at: now, age: milliseconds(transit) };
            self.clocks.readings[from.index()] = Some(reading);
        }
    }

    /// The slot now has another machine, or none.
    pub(super) fn forget_clock(&mut self, id: ReplicaId) {
        self.clocks.readings[id.index()] = None;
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
    fn agreed_time(&self, now: Instant) -> Option<u64> {
        self.calendar_time(now).filter(|time| {
            self.most_clocks(|reading| reading.shows(now) + reading.age <= time + TOLERANCE)
                || planted!(self, StampWithoutAgreement)
        })
    }

    /// The time from which a call counts, in milliseconds since 1970. None unless the clocks agree.
    pub(super) fn stamped_time(&self, now: Instant) -> Option<u64> {
        // Clocks are rounded down.
        self.agreed_time(now)
            .map(|calendar| self.own_clock(now).clamp(calendar, calendar + LAG) + 1)
    }

    /// How far another replica's clock is ahead of this one's, in milliseconds. None unless it is connected and has sent its
    /// time.
    pub(super) fn clock_offset_of(&self, id: ReplicaId, now: Instant) -> Option<i64> {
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
        self.clocks.readings[id.index()]
    }
}

fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::model::types::Incarnation;

    const NOON: u64 = 1_800_000_000_000;
    const HOUR: u64 = 3_600_000;

    fn at(milliseconds: u64) -> Instant {
        Instant(milliseconds * 1_000_000)
    }

    fn one_of_three() -> Replica {
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        Replica::new(Config::new(ReplicaId(0), 3).unwrap(), Incarnation(7), &key, 1, at(0))
    }

    /// A heartbeat arrives at `now` that echoes one of `echo`.
    fn hear(replica: &mut Replica, id: u8, (echo, now): (u64, u64), clock: u64) {
        let echo = (echo * 1_000) as u32;
        let heard = Heard { replica: ReplicaId(0), incarnation: Incarnation(7), echo, held_for: 0 };
        replica.note_transit(at(now), ReplicaId(id), &[heard]);
        replica.note_clock(at(now), ReplicaId(id), clock);
    }

    #[test]
    fn one_wrong_clock_moves_the_calendar_only_back_and_then_nothing_counts_from_it() {
        let (ahead, behind) = (NOON + HOUR, NOON - HOUR);
        for (own, others, calendar, agrees) in [
            (NOON, &[][..], None, false),
            (NOON, &[NOON], Some(NOON), true),
            (ahead, &[NOON, NOON], Some(NOON), true),
            (behind, &[NOON, NOON], Some(NOON), true),
            (NOON, &[ahead], Some(NOON), false),
            (NOON, &[behind], Some(behind), false),
            (NOON, &[NOON - 5_000], Some(NOON - 5_000), true),
            (NOON, &[NOON - 5_001], Some(NOON - 5_001), false),
        ] {
            let mut replica = one_of_three();
            replica.set_wall_clock(at(0), own);
            (1..).zip(others).for_each(|(id, clock)| hear(&mut replica, id, (0, 0), *clock));
            assert_eq!(replica.calendar_time(at(40)), calendar.map(|time| time + 40), "{others:?}");
            assert_eq!(replica.agreed_time(at(40)).is_some(), agrees, "{own} {others:?}");
        }
    }

    #[test]
    fn what_was_heard_before_or_during_a_pause_does_not_count() {
        // The monotonic clock goes on while a process is stopped, but not while a machine sleeps.
        for woken in [60_000, 10] {
            let mut replica = one_of_three();
            replica.set_wall_clock(at(0), NOON);
            hear(&mut replica, 1, (0, 0), NOON);
            replica.set_wall_clock(at(woken), NOON + 60_000);
            assert_eq!(replica.calendar_time(at(woken)), None);
            hear(&mut replica, 1, (0, 60_000), NOON + 25);
            assert_eq!(replica.calendar_time(at(60_000)), None);
        }
    }
}
