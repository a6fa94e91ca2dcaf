//! Comparisons of the replicas' states: the thread that hashes, false alarms, and a planted difference.

use std::time::Duration;

use ftqueue::testing::{ComparisonReport, Replica};

use super::{Happening, World};
use crate::options::{CALLS_FROM, MILLISECOND};
use crate::random::Random;

/// What became of the difference that a run plants.
#[derive(Default)]
pub(super) struct Difference {
    /// The replica's incarnation and number of copies when it was planted. It is only in memory, so it goes with either.
    planted_in: Option<(u64, u64)>,
    is_found: bool,
}

impl World {
    fn comparison(&self, index: usize) -> Option<ComparisonReport> {
        self.nodes[index].replica.as_ref().map(Replica::comparison)
    }

    /// Whether the planted difference is in this replica's memory.
    pub(super) fn is_tainted(&self, index: usize) -> bool {
        let node = &self.nodes[index];
        let has_it = |it: &Replica| {
            self.difference.planted_in == Some((node.incarnation.0, it.counters().copies_taken))
        };
        self.options.differs == Some(index) && node.replica.as_ref().is_some_and(has_it)
    }

    /// After a replica's turn.
    pub(super) fn watch_comparisons(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let (Some(replica), Some(longest)) = (&mut node.replica, self.options.hashing) else {
            return;
        };
        if replica.differs() {
            assert_eq!(self.options.differs, Some(index), "a false alarm at r{index}");
            assert!(replica.view().is_none(), "r{index} differs, and is a member");
            (self.difference.is_found, node.images) = (true, [None, None]);
        }
        if let Some(image) = replica.service_mut().take_unhashed() {
            let took = Random::new(self.now ^ index as u64).between(longest / 2, longest);
            let (incarnation, hash) = (node.incarnation.0, image.hash());
            self.schedule(
                self.now + took,
                Happening::Hashed { node: index, incarnation, hash, took },
            );
            self.check_no_false_alarm(index);
        }
        if self.options.differs == Some(index) && !self.difference.is_found {
            self.plant_difference(index);
        }
    }

    pub(super) fn hashed(&mut self, index: usize, incarnation: u64, hash: u64, took: u64) {
        let node = &mut self.nodes[index];
        if let Some(replica) = node.replica.as_mut().filter(|_| node.incarnation.0 == incarnation) {
            replica.service_mut().on_hashed(hash, Duration::from_nanos(took));
            self.probes.hit("state_hashed");
        }
    }

    /// An alarm lasts into the next comparison, and a verdict for ever. So it is enough to look then, and at the end.
    pub(super) fn check_no_false_alarm(&self, index: usize) {
        let Some(report) = self.comparison(index) else { return };
        let mut outvoted = report.standings.iter().filter(|(_, it)| it.differences > 0);
        let can_be_split = self.options.differs.is_some() && self.level_at.is_none();
        assert!(
            outvoted.all(|(id, _)| self.options.differs == Some(id.index()))
                && (!report.no_majority || can_be_split),
            "a false alarm at r{index}: {report:?}"
        );
    }

    /// Plants it until it is found. A restart removes it, and wrong effects can pass while no majority votes.
    fn plant_difference(&mut self, index: usize) {
        let is_due = self.now > CALLS_FROM + self.options.seed % 10 * 50 * MILLISECOND;
        let is_idle =
            self.healed_at.is_some() && self.comparison(index).is_some_and(|it| it.is_idle);
        if is_idle
            && self.is_tainted(index)
            && self.comparison(index).is_some_and(|it| it.no_majority)
        {
            // Another replica copied during the alarm, so its vote cannot decide. An operator restarts this one.
            self.probes.hit("alarm_needed_an_operator");
            self.crash(index, false);
            return self.schedule(self.now + MILLISECOND, Happening::Restart { node: index });
        }
        // A difference that returned at once after the operator's restart would keep the alarm up for ever.
        let is_alarmed = self.comparison(index).is_some_and(|it| it.no_majority);
        let plants = !is_alarmed && (is_idle || is_due && !self.is_tainted(index));
        let node = &mut self.nodes[index];
        let Some(replica) = node.replica.as_mut().filter(|it| plants && it.view().is_some()) else {
            return;
        };
        self.difference.planted_in = Some((node.incarnation.0, replica.counters().copies_taken));
        #[cfg(feature = "planted-bugs")]
        replica.service_mut().plant_difference(self.options.seed.is_multiple_of(2));
        if is_idle {
            replica.service_mut().ask_to_compare();
        }
    }

    /// Whether nothing is left to compare or to repair. From then on, the replicas must be quiet.
    pub(super) fn comparisons_are_settled(&self) -> bool {
        let is_idle = |index| self.comparison(index).is_some_and(|it| it.is_idle);
        // A broken replica that is tried as a member asks for a comparison each time.
        (!self.options.broken.is_empty() || self.whole().into_iter().all(is_idle))
            && self
                .options
                .differs
                .is_none_or(|it| self.difference.is_found && !self.is_tainted(it))
    }
}
