//! What breaks in a run, and what of it stays for good when the other faults end.

use ftqueue::testing::{Event, IntegerOp};

use super::first_start::OPERATOR_LOOKS;
use super::node::Node;
use super::{Happening, World};
use crate::options::{Broken, Cut, Fault, ORDINARY_SYNC, SECOND};
use crate::workload::Outcome;

impl World {
    /// Something breaks.
    pub(super) fn fault(&mut self, node: usize, fault: Fault) {
        if self.healed_at.is_some() {
            return;
        }
        match fault {
            Fault::Crash { power, down_for, after } => {
                if after > 0 && self.nodes[node].replica.is_some() {
                    self.nodes[node].crash_in = Some(after);
                } else {
                    self.crash(node, power);
                }
                self.schedule(self.now + down_for, Happening::Restart { node });
            }
            Fault::Leave => {
                if self.nodes[node].replica.is_some() {
                    self.nodes[node].leaving = Some(self.now);
                    self.nodes[node].inbox.extend([Event::EndWaits, Event::Leave]);
                    self.wake_soon(node);
                }
            }
            Fault::Pause { duration } => {
                self.probes.hit("replica_paused");
                self.nodes[node].paused_until = self.now + duration;
            }
            Fault::Jump { by } => self.nodes[node].jump(by),
            Fault::Full { room } => {
                self.nodes[node].disk.limit(Some(room));
            }
            Fault::Room => self.nodes[node].disk.limit(None),
            Fault::DiskHangs => {
                if self.nodes[node].replica.is_some() {
                    self.probes.hit("disk_hangs");
                    self.nodes[node].hangs = true;
                }
            }
            Fault::DiskSlows { least, most } => {
                self.probes.hit("disk_slows");
                self.options.sync[node] = (least, most);
            }
            Fault::DamageBodies => self.damage_bodies(node),
            Fault::DiskFails => {
                // Possibly in the middle of a series of writes.
                let operations = self.random.below(12);
                self.nodes[node].disk.fail_after(operations);
            }
            Fault::LoseDisk { how, down_for } => self.lose_disk(node, how, down_for),
            Fault::LoseMajority => self.lose_majority(),
            Fault::CopyDisk => self.nodes[node].copy_disk(),
            Fault::Unteachable => {
                self.probes.hit("unteachable");
                self.nodes[node].unteachable = true;
            }
            Fault::Stutters { stands, runs } => {
                self.probes.hit("stutters");
                self.nodes[node].stutter = Some((stands, runs));
            }
            Fault::Withholds => {
                self.probes.hit("withholds");
                self.nodes[node].withholds = true;
            }
        }
    }

    /// Ends the faults, except the permanent ones of a minority.
    pub(super) fn heal(&mut self) {
        if self.healed_at.is_some() {
            return;
        }
        self.healed_at = Some(self.now);
        self.network.heal();
        self.workload.left = 0;
        self.options.pause = (0, 0);
        let sound = |node: &Node| {
            // An old copy looks sound until the others say what it lacks.
            let whole = !node.log.is_lost() && !node.rotten && !node.may_lack_its_end;
            whole && node.log.is_sound()
        };
        let all_are_needed = !self.nodes.iter().all(sound);
        if self.nodes.iter().any(|node| !node.log.is_sound() && !node.log.is_lost()) {
            // For the first start all are needed.
            self.options.broken.retain(|(_, broken)| matches!(broken, Broken::Slow));
            self.spare_slow_minority();
            self.schedule(self.now + OPERATOR_LOOKS, Happening::FirstStart);
        }
        self.heal_clocks();
        self.slow_sync = self.slowest_sync(all_are_needed);
        for node in 0..self.options.replicas {
            self.nodes[node].paused_until = 0;
            self.nodes[node].crash_in = None;
            self.nodes[node].disk.limit(None);
            self.nodes[node].disk.work();
            (self.nodes[node].unteachable, self.nodes[node].withholds) = (false, false);
            self.nodes[node].stutter = None;
            self.start(node);
            let for_good =
                |(broken, how): &(usize, Broken)| *broken == node && matches!(how, Broken::Hung);
            if !self.options.broken.iter().any(for_good)
                && std::mem::take(&mut self.nodes[node].hangs)
            {
                self.sync(node);
            }
        }
        for (node, broken) in self.options.broken.clone() {
            self.break_for_good(node, broken);
        }
        self.call_at_each();
    }

    /// The ring must do more than finish its calls: it must take new ones, at every healthy replica.
    pub(super) fn call_at_each(&mut self) {
        for node in self.whole() {
            self.wake_soon(node);
            let call = self.workload.tell(node, IntegerOp::Create { label: -1 });
            self.schedule(self.now + SECOND / 2, Happening::Told { node, call });
        }
    }

    /// Replicas with slow disks were needed while one was permanently broken. Now they are not, if most disks are fast.
    fn spare_slow_minority(&mut self) {
        let slow = |node: &usize| self.options.sync[*node].1 > ORDINARY_SYNC;
        let slow: Vec<_> = (0..self.options.replicas).filter(slow).collect();
        if self.options.broken.is_empty()
            && self.options.changes_from.is_none()
            && slow.len() <= (self.options.replicas - 1) / 2
        {
            self.options.broken.extend(slow.into_iter().map(|node| (node, Broken::Slow)));
        }
    }

    fn break_for_good(&mut self, node: usize, broken: Broken) {
        self.probes.hit("broken_for_good");
        for call in std::mem::take(&mut self.nodes[node].open) {
            self.end_call(call, Outcome::Unknown);
        }
        for call in std::mem::take(&mut self.nodes[node].working) {
            self.end_work(call, Outcome::Unknown);
        }
        let others = (0..self.options.replicas).filter(|other| *other != node);
        for other in others {
            let mut cut = |from, to| {
                self.network.cut(Cut { from, to, since: 0, until: u64::MAX });
            };
            match broken {
                Broken::Isolated => {
                    cut(node, other);
                    cut(other, node);
                }
                Broken::Mute => cut(node, other),
                Broken::Deaf => cut(other, node),
                Broken::Partly if other % 2 == 0 => cut(node, other),
                _ => {}
            }
        }
        match broken {
            Broken::Down => {
                self.crash(node, true);
                self.nodes[node].gone = true;
            }
            Broken::Paused => self.nodes[node].paused_until = u64::MAX / 2,
            Broken::Unteachable => self.nodes[node].unteachable = true,
            Broken::Withholds => self.nodes[node].withholds = true,
            Broken::Stutters { stands, runs } => self.nodes[node].stutter = Some((stands, runs)),
            Broken::Hung => {
                self.probes.hit("disk_hangs_for_good");
                self.nodes[node].hangs = true;
                // Its process would restart, and read the disk.
                self.nodes[node].leaving = None;
            }
            _ => {}
        }
    }
}
