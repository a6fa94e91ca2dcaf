//! A rolling upgrade under load: each replica is replaced in turn, and one is put back before the last is upgraded.
//!
//! The release before is a setting of the core. Its files have the present format.

use ftqueue::testing::Level;

use super::node::Node;
use super::{Happening, RECOVERY, Report, World};
use crate::options::{Fault, MILLISECOND, SECOND};
use crate::workload::{Call, Outcome};

/// The longest time in which no call is answered.
const LONGEST_PAUSE: u64 = SECOND;

impl World {
    /// Upgrades all replicas, then runs until all jobs are done. Panics when a check fails.
    pub(crate) fn run_upgrade(mut self) -> Report {
        (self.calm, self.is_scripted) = (false, true);
        self.list.is_away = true;
        let count = self.options.first_replicas();
        let first = self.random.below(count as u64) as usize;
        let put_back_after = self.random.below(count as u64 - 1) as usize;
        self.serve_for_a_while();
        for turn in 0..count {
            self.upgrade((first + turn) % count);
            if turn == put_back_after {
                self.put_back(first);
            }
        }
        assert!(
            self.levels().all(|level| level == Level::PREVIOUS),
            "jobs run at the level of the release before"
        );
        self.upgrade(first);
        self.step_until("the level is raised", |world| {
            world.levels().all(|level| level == Level::HIGHEST)
        });
        self.check_calls_went_on();
        if self.options.sqs {
            // Its clients can only begin now.
            let until = self.now + SECOND;
            self.step_until("time has passed", |world| world.now >= until);
        }
        self.list.is_away = false;
        if self.options.changes_from.is_some() {
            self.step_until("the list has changed", |world| {
                world.list.seen.in_force && world.ledger.voters() != world.ledger.first()
            });
        }
        self.heal();
        self.run()
    }

    /// Stops or kills a replica, and starts it with this release.
    fn upgrade(&mut self, node: usize) {
        let down_for = self.random.below(500 * MILLISECOND);
        let stop =
            self.random.pick(&[Fault::Leave, Fault::Crash { power: false, down_for, after: 0 }]);
        self.fault(node, stop);
        self.step_until("the replica has stopped", |world| world.nodes[node].replica.is_none());
        self.options.not_upgraded.retain(|other| *other != node);
        self.serve_for_a_while();
    }

    /// Starts a replica with the release before and an empty directory, so that it must catch up.
    fn put_back(&mut self, node: usize) {
        self.crash(node, false);
        self.nodes[node].wipe(self.planted);
        self.schedule(self.now + 100 * MILLISECOND, Happening::Restart { node });
        self.options.not_upgraded.push(node);
        self.serve_for_a_while();
    }

    /// Waits until all replicas serve, as an operator does, and a little longer. Their versions must not disturb the view.
    fn serve_for_a_while(&mut self) {
        let count = self.options.first_replicas();
        let serves = |node: &Node| {
            let view = node.replica.as_ref().and_then(|replica| replica.view());
            view.is_some_and(|view| view.members.len() == count && view.start.0 <= node.delivered)
        };
        self.step_until("all replicas serve", |world| world.nodes[..count].iter().all(serves));
        let (views, until) =
            (self.views.len(), self.now + self.random.between(SECOND / 2, 2 * SECOND));
        self.step_until("time has passed", |world| world.now >= until);
        assert_eq!(self.views.len(), views, "the view changes though nothing calls for it");
    }

    fn step_until(&mut self, what: &str, done: impl Fn(&Self) -> bool) {
        self.step_within(RECOVERY, what, done);
    }

    fn check_calls_went_on(&self) {
        let executed = |call: &&Call| matches!(call.outcome, Outcome::Executed(_));
        let calls = self.workload.calls.iter().filter(executed);
        let mut times: Vec<u64> = calls.map(|call| call.returned).chain([self.now]).collect();
        times.sort_unstable();
        let pause = times.windows(2).map(|pair| pair[1] - pair[0]).max().expect("answered calls");
        assert!(pause <= LONGEST_PAUSE, "no call was answered for {} ms", pause / MILLISECOND);
    }

    /// The level of each running replica's state.
    pub(super) fn levels(&self) -> impl Iterator<Item = Level> {
        self.wanted_machines()
            .into_iter()
            .flat_map(|at| &self.nodes[at].replica)
            .map(|replica| replica.service().queues().level())
    }
}
