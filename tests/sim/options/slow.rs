//! Runs in which a replica is slow from the start, so that views with passive members meet all other faults.

use super::{Fault, MILLISECOND, Options};
use crate::random::Random;

/// From here on, every third seed is such a run. Earlier ones stay as they were.
const SLOW_FROM: u64 = 202_701_010_000_002;

/// Those seeds, counted from 0.
pub(crate) fn seed_with_slow_replica(number: u64) -> u64 {
    SLOW_FROM + 3 * number
}

impl Options {
    /// The same with a slow replica, if the seed has one. Faults last only seconds, so the others judge it quickly.
    pub(super) fn with_drawn_slowness(mut self) -> Self {
        if self.seed < SLOW_FROM || !self.seed.is_multiple_of(3) || self.replicas == 1 {
            return self;
        }
        let mut random = Random::new(self.seed ^ 0x736c_6f77_0000_0000);
        let (stands, runs) = random.pick(&[(40, 20), (40, 60), (60, 10)]);
        let fault = Fault::Stutters { stands: stands * MILLISECOND, runs: runs * MILLISECOND };
        self.faults.push((0, random.below(self.replicas as u64) as usize, fault));
        self.slowness_period = Some(100 * MILLISECOND);
        self
    }
}
