//! The clock of a test server. It stands still until the test moves it, and no tick, `Due` or `Fire` is ever sent.

use crate::core::jobs::cron::Timetable;
use crate::core::jobs::queue::Queues;
use crate::core::jobs::service::{Cluster, Service};
use crate::model::operation::work::{DECLARED, Occurrence, Schedule};
use crate::model::operation::{Command, InternalOp, Operation};
use crate::model::types::Instant;

/// For how many of its times a schedule fires at once. A test that skips a month must not drown in a job for each minute.
const MOST_FIRINGS: usize = 100;
/// The length of a tick, in milliseconds.
const TICK: u64 = 1_000;

/// All are milliseconds, and its times count from 1970.
#[derive(Clone, Copy, Debug)]
pub(super) struct TestClock {
    /// What it showed at first.
    start: u64,
    now: u64,
    /// How much real time has passed since the start.
    elapsed: u64,
}

impl TestClock {
    pub(super) fn at(start: u64) -> Self {
        Self { start, now: start, elapsed: 0 }
    }
}

impl Service {
    /// See [`Cluster::calendar`].
    pub(super) fn calendar_time(&self, cluster: &impl Cluster, now: Instant) -> Option<u64> {
        self.test_clock.map(|clock| clock.now).or_else(|| cluster.calendar(now))
    }

    /// See [`Cluster::time_of_call`].
    pub(super) fn time_of_call(&self, cluster: &impl Cluster, now: Instant) -> Option<u64> {
        self.test_clock.map(|clock| clock.now).or_else(|| cluster.time_of_call(now))
    }

    /// From when a test server fires a schedule that is set now. In production, workers have declared theirs long ago. A test
    /// runs its worker last.
    pub(super) fn start_in_test(&self, queue: &str, schedule: &Schedule) -> Option<u64> {
        let clock = self.test_clock?;
        let is_declared = schedule.item.headers().iter().any(|(name, _)| *name == DECLARED);
        (is_declared && !self.state.queues.has_had_schedule(queue, &schedule.name))
            .then_some(clock.start)
    }

    pub(super) fn begin_test_turn(&mut self, cluster: &impl Cluster, now: Instant) {
        let Some(clock) = &mut self.test_clock else { return };
        clock.elapsed = cluster.time_of_call(now).unwrap_or(0).saturating_sub(clock.start);
        self.state.queues.set_test_time(clock.now, clock.elapsed);
        // The clock may have moved since the last turn.
        self.wake_parked(cluster, now);
    }

    /// Does at once what a cluster would do soon after this operation.
    pub(super) fn settle_test(&mut self, operation: &Operation) {
        let Some(clock) = self.test_clock else { return };
        if let Command::Job(call) = &operation.command {
            self.state.queues.backdate(call);
        }
        self.skip_firings(clock.now, MOST_FIRINGS, &[]);
        self.settle_at(clock);
    }

    /// Moves the clock of a test server by so many milliseconds, but only until one of the `served` queues can deliver a job.
    /// Without a length, it moves only if that time comes. Returns how far it has moved.
    pub(crate) fn advance(&mut self, by: Option<u64>, served: &[Box<str>]) -> u64 {
        let Some(mut clock) = self.test_clock else { return 0 };
        let (from, end) = (clock.now, by.map(|by| clock.now + by));
        if let Some(end) = end {
            self.skip_firings(end, MOST_FIRINGS, served);
        }
        self.state.queues.block_firsts(served);
        while !self.state.queues.can_deliver(served) {
            let (due, tick) = self.state.queues.next_chances(served);
            let slot = tick.map(|tick| clock.start + tick.saturating_sub(1) * TICK);
            let Some(goal) = [end, due, slot].into_iter().flatten().min() else { break };
            if goal <= clock.now {
                break;
            }
            if end.is_none() {
                self.skip_firings(goal, 0, &[]);
            }
            // Each step is one time of the calendar, so that all happens in its order.
            let queues = &mut self.state.queues;
            let next = [queues.next_timer(), queues.firings().next().map(|(due, ..)| due)];
            clock.now = next.into_iter().flatten().fold(goal, u64::min).max(clock.now + 1);
            queues.jump_to_tick((clock.now - clock.start) / TICK, served);
            self.settle_at(clock);
            self.state.queues.block_firsts(served);
        }
        self.test_clock = Some(clock);
        clock.now - from
    }

    /// The queues of a test server, to change them outside the order.
    pub(crate) fn queues_of_test(&mut self) -> Option<&mut Queues> {
        self.test_clock.map(|_| &mut self.state.queues)
    }

    fn settle_at(&mut self, TestClock { now, elapsed, .. }: TestClock) {
        // A firing's due time is by the clock that stands still.
        self.state.queues.set_test_time(now, 0);
        self.state.queues.catch_up();
        while let Some(firing) = self.next_firing(now) {
            self.state.deliver(self.me, &Operation::new(firing, None));
            self.state.queues.catch_up();
        }
        self.state.queues.set_test_time(now, elapsed);
    }

    /// A cluster fires only the latest time that has passed. Here each one fires.
    fn next_firing(&self, now: u64) -> Option<InternalOp> {
        let (due, version, schedule) =
            self.state.queues.firings().next().filter(|it| it.0 <= now)?;
        let table = Timetable::new(&schedule.cron, &schedule.zone).ok()?;
        let (at, next) = table.firing(schedule.next, due);
        Some(InternalOp::Fire { version, now, at, next })
    }

    /// Each schedule passes over its times up to `until`, except for the last `kept`. Those of `served` queues keep all.
    fn skip_firings(&mut self, until: u64, kept: usize, served: &[Box<str>]) {
        let queues = &self.state.queues;
        let due = queues.firings().take_while(|(due, ..)| *due <= until);
        let due = due.filter(|(_, version, _)| !queues.fires_into(*version, served));
        let skips = due.filter_map(|(_, version, schedule)| {
            let table = Timetable::new(&schedule.cron, &schedule.zone).ok()?;
            let next = first_of_last(&table, schedule.next, until, kept)?;
            Some(InternalOp::Fire { version, now: until, at: 0, next })
        });
        for skip in Vec::from_iter(skips) {
            self.state.deliver(self.me, &Operation::new(skip, None));
        }
    }
}

/// The first of the last `count` times up to `until`, or the first later one if that is 0. None if no time lies before it.
fn first_of_last(
    table: &Timetable,
    due: Occurrence,
    mut until: u64,
    count: usize,
) -> Option<Occurrence> {
    for _ in 0..count {
        let (at, _) = table.firing(due, until);
        until = at.checked_sub(1).filter(|before| *before >= due.time)?;
    }
    Some(table.firing(due, until).1)
}
