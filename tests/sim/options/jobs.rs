//! Runs whose jobs have times, priorities, groups and keys, and the wall clocks of their replicas.

use ftqueue::testing::MAX_TRANSFER;

use super::{Fault, Keeping, MILLISECOND, Options, SECOND};
use crate::random::Random;

/// A whole minute, in milliseconds since 1970: the last one before the clocks of Europe go back.
const MINUTE_BEFORE_FOLD: u64 = 1_792_889_940_000;
const DAY: i64 = 86_400_000;
/// How far a clock that counts as right is off at most, in milliseconds.
pub(crate) const RIGHT_WITHIN: u64 = 20;

/// The additional options of a run with such jobs.
#[derive(Clone, Debug)]
pub(crate) struct Jobs {
    /// The true time when the run begins, in milliseconds since 1970.
    pub(crate) start: u64,
    pub(crate) clocks: Vec<WallClock>,
    /// Whether more than a minority of the clocks is wrong. Nothing is promised about times then.
    pub(crate) is_wild: bool,
    /// How late a timer can be without faults.
    pub(crate) late_most: u64,
}

/// How a replica's wall clock is off. Errors are in milliseconds.
#[derive(Clone, Debug, Default)]
pub(crate) struct WallClock {
    /// From each of these times on it has another error. In order.
    steps: Vec<(u64, i64)>,
    /// In thousandths.
    drift: i64,
    /// Whether it is also a day behind, and steps all the time: its replica then seldom knows a calendar.
    pub(crate) flaps: bool,
    pub(crate) is_wrong: bool,
}

impl WallClock {
    pub(crate) fn error(&self, now: u64) -> i64 {
        let step = self.steps.iter().rfind(|(since, _)| *since <= now).map_or(0, |step| step.1);
        let flap = if self.flaps { DAY + (now % 9_973) as i64 * 5_000 } else { 0 };
        step + (now / MILLISECOND) as i64 * self.drift / 1_000 - flap
    }

    fn right(random: &mut Random) -> Self {
        let error = random.below(2 * RIGHT_WITHIN) as i64 - RIGHT_WITHIN as i64;
        Self { steps: vec![(0, error)], ..Self::default() }
    }

    fn wrong(random: &mut Random, errors: &[i64]) -> Self {
        let mut since = random.pick(&[0, 0, SECOND / 2]);
        let step = |_| {
            let step = (since, random.pick(errors) * random.pick(&[-1, 1]));
            since += random.below(2 * SECOND);
            step
        };
        let mut steps: Vec<_> = (0..4).map(step).collect();
        steps.truncate(1 + random.below(4) as usize);
        Self { steps, drift: random.pick(&[0, 0, -100, 100]), flaps: false, is_wrong: true }
    }
}

impl Jobs {
    /// The true time, in milliseconds since 1970.
    pub(crate) fn time(&self, now: u64) -> u64 {
        self.start + now / MILLISECOND
    }

    /// Sets all clocks, to a time that none has passed if most are wrong.
    pub(crate) fn set_clocks(&mut self) {
        self.start += if self.is_wild { 135_000 } else { 0 };
        self.clocks.iter_mut().for_each(|clock| {
            *clock = WallClock { is_wrong: clock.is_wrong, ..WallClock::default() };
        });
    }
}

impl Options {
    /// The same with such jobs.
    pub(crate) fn with_jobs(mut self) -> Self {
        // Their bodies are short, so there are no files of bodies.
        self.faults.retain(|(_, _, fault)| *fault != Fault::DamageBodies);
        let mut random = Random::new(self.seed ^ 0x6a6f_6273_0000_0000);
        let (replicas, kind) = (self.replicas, random.below(10));
        let (is_wild, first) = (kind == 0, random.below(replicas as u64) as usize);
        // While the list changes, any machine can be most of the voters.
        let minority = if self.changes_from.is_some() { 0 } else { (replicas - 1) / 2 };
        let wrong = if kind > 3 { minority } else { 0 };
        let clock = |node: usize| match node {
            _ if is_wild => WallClock::wrong(&mut random, &[0, 3_000, 61_000, 125_000]),
            0 if kind == 3 && minority > 0 => {
                WallClock { flaps: true, is_wrong: true, ..WallClock::default() }
            }
            _ if (node + first) % replicas < wrong => {
                WallClock::wrong(&mut random, &[0, 1_500, 4_900, 7_000, 60_000, DAY, 400 * DAY])
            }
            _ => WallClock::right(&mut random),
        };
        let clocks = (0..replicas).map(clock).collect();
        // A minute ends while the faults last.
        let start = MINUTE_BEFORE_FOLD + 60_000 - random.between(500, 2_500);
        let keeping = Keeping::ample(replicas);
        let plain = Self { backlog: None, keeping, ..self }.with_workers();
        Self {
            jobs: Some(Jobs { start, clocks, is_wild, late_most: SECOND }),
            max_message: plain.max_message.or(Some(MAX_TRANSFER)),
            think: 100 * MILLISECOND,
            pushes: 80,
            ..plain
        }
        .with_drawn_life_cycle()
    }

    /// Such jobs on a local network without faults, with right clocks. In every third run the first member's clock is of no
    /// use, so the second one has to step in.
    pub(crate) fn punctual(seed: u64) -> Self {
        let mut options =
            Self { seed, clients: 2, operations: 2_000, ..Self::lossy(3, 0) }.with_jobs();
        if let Some(jobs) = &mut options.jobs {
            (jobs.clocks, jobs.is_wild) = (vec![WallClock::default(); 3], false);
            jobs.late_most = 105 * MILLISECOND;
            if seed.is_multiple_of(3) {
                jobs.clocks[0] = WallClock { flaps: true, is_wrong: true, ..WallClock::default() };
                jobs.late_most += 100 * MILLISECOND;
            }
        }
        options
    }
}
