//! The wall clocks of a run, and the check that what is due happens soon.

use super::World;
use crate::options::{MILLISECOND, RIGHT_WITHIN};

/// The start of runs in which the time of day does not matter, in milliseconds since 1970.
const START: u64 = 1_800_000_000_000;

impl World {
    /// The true time, in milliseconds since 1970.
    pub(super) fn time_of_day(&self) -> u64 {
        self.options.jobs.as_ref().map_or(START, |jobs| jobs.start) + self.now / MILLISECOND
    }

    /// What a replica's wall clock shows.
    pub(super) fn wall_clock(&self, index: usize) -> u64 {
        let error = self.options.jobs.as_ref().map_or(0, |jobs| jobs.clocks[index].error(self.now));
        self.time_of_day().saturating_add_signed(error)
    }

    /// A minority of the clocks can stay wrong for good, unless some replicas stay broken.
    pub(super) fn heal_clocks(&mut self) {
        if let Some(jobs) = &mut self.options.jobs
            && (jobs.is_wild || !self.options.broken.is_empty())
        {
            jobs.set_clocks();
        }
    }

    /// Whether anything can keep a replica from knowing a majority of clocks that agree.
    pub(super) fn is_refusal_for_clocks_excused(&self) -> bool {
        let mut clocks = self.options.jobs.iter().flat_map(|jobs| &jobs.clocks);
        !self.calm || clocks.any(|clock| clock.is_wrong)
    }

    /// Without faults, no timer and no schedule stays due for long.
    pub(super) fn check_timers(&mut self, index: usize) {
        let (Some(jobs), Some(replica)) = (&self.options.jobs, &self.nodes[index].replica) else {
            return;
        };
        let (queues, time) = (replica.service().queues(), self.time_of_day());
        let firsts = [queues.next_timer(), queues.firings().next().map(|(due, ..)| due)];
        let is_judged = self.calm && !jobs.is_wild;
        for (first, seen) in firsts.into_iter().zip(&mut self.nodes[index].due_since) {
            let Some(first) = first.filter(|first| is_judged && first + RIGHT_WITHIN <= time)
            else {
                *seen = None;
                continue;
            };
            seen.take_if(|(before, _)| *before != first);
            let late = self.now - seen.get_or_insert((first, self.now)).1;
            let late_most = jobs.late_most;
            assert!(late <= late_most, "r{index}: what is due waits {} ms", late / MILLISECOND);
        }
    }

    /// Whether nothing will be due while the world watches that the replicas are quiet.
    pub(super) fn timers_are_settled(&self) -> bool {
        let options = &self.options;
        if options.jobs.is_none() && !options.topics && !options.sqs && !options.flows {
            return true;
        }
        let watched = if self.options.broken.is_empty() { self.watched().1 } else { 0 };
        let until = self.time_of_day() + watched / MILLISECOND + 1_000;
        self.whole().into_iter().flat_map(|node| &self.nodes[node].replica).all(|replica| {
            let queues = replica.service().queues();
            !queues.needs_clock()
                && queues.next_timer().is_none()
                && queues.firings().next().is_none_or(|(due, ..)| due > until)
        })
    }
}
