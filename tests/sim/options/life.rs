//! Under which life cycle the jobs of a run live. The model knows only that of 0.6.0, so it cannot judge all of them.

use super::{Fault, Options};
use crate::random::Random;

/// With this one, the seeds of jobs that `planted.txt` names hold the upgrade. So later life cycles do not move them.
const SALT: u64 = 0x6c69_6665_0007_1300;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LifeCycle {
    /// That of this release.
    Present,
    /// The same, but the callers leave out all that it has changed. So the model judges each answer.
    Avoided,
    /// That of 0.6.0: all replicas hold the upgrade.
    Frozen,
    /// This replica holds the upgrade until it restarts after this time.
    Rises { node: usize, at: u64 },
}

impl LifeCycle {
    /// Whether a replica that starts now holds the upgrade.
    pub(crate) fn is_held_by(self, index: usize, now: u64) -> bool {
        match self {
            Self::Present | Self::Avoided => false,
            Self::Frozen => true,
            Self::Rises { node, at } => node == index && now < at,
        }
    }
}

impl Options {
    /// For a run with keys, cancels or flows. It has its own random numbers, so that it changes no other draw.
    pub(super) fn with_drawn_life_cycle(self) -> Self {
        let stop = self.faults.iter().filter(|(.., it)| matches!(it, Fault::Crash { .. })).min();
        // The level would also rise when the list loses that replica, possibly while the world expects silence.
        let stop = stop.filter(|_| self.changes_from.is_none());
        let rises = stop.map_or(LifeCycle::Present, |&(at, node, _)| LifeCycle::Rises { node, at });
        let last = if self.flows { LifeCycle::Present } else { LifeCycle::Avoided };
        let all = [LifeCycle::Frozen, LifeCycle::Present, rises, LifeCycle::Frozen, last, last];
        Self { life_cycle: Random::new(self.seed ^ SALT).pick(&all), ..self }
    }

    /// Whether its callers can do what the life cycle of 0.7.0 has changed.
    pub(crate) fn meets_life_cycle(&self) -> bool {
        let is_plain = self.jobs.is_none() && !self.topics && !self.sqs && !self.flows;
        match self.life_cycle {
            LifeCycle::Present => !is_plain,
            LifeCycle::Avoided | LifeCycle::Frozen => false,
            LifeCycle::Rises { .. } => true,
        }
    }

    /// The same under this life cycle.
    pub(crate) fn under(self, life_cycle: LifeCycle) -> Self {
        Self { life_cycle, ..self }
    }
}
