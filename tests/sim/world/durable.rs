//! The checks of long bodies: each live one is durable at a majority, none is called lost without a fault, and in the end all
//! replicas have all of them and little garbage.

use std::collections::BTreeMap;

use ftqueue::testing::{Disk as _, ReplicaSet, Stub};

use super::World;
use super::node::Node;
use crate::check::{harmed_between, on_no_disk};
use crate::disk::SimDisk;
use crate::options::MILLISECOND;
use crate::random::Random;

/// How often the world checks whether the bodies have settled.
const SETTLE_INTERVAL: u64 = 100 * MILLISECOND;
/// What a file takes besides its bodies, and each body in its two indexes, in bytes.
const FILE_OVERHEAD: u64 = 48;
const SHORTEST_BODY_OVERHEAD: (u64, u64) = (256, 40);

impl Node {
    /// Whether its disk is lost or damaged. Until it has recovered, it counts as holding what it held.
    pub(super) fn is_unsound(&self) -> bool {
        self.log.is_lost()
            || self.rotten
            || self.may_lack_its_end
            || !self.machine.predecessors.is_empty()
    }
}

impl World {
    /// The live bodies at the end of the agreed order.
    pub(super) fn live_bodies(&mut self) -> Vec<Stub> {
        self.follow_bodies();
        self.bodies.live()
    }

    fn follow_bodies(&mut self) {
        if self.options.pushes > 0 {
            self.bodies.follow(self.ledger.entries());
        }
    }

    /// Which of these bodies a replica does not count as holding, and the last body that its log has reached.
    pub(super) fn lacks(
        &self,
        index: usize,
        stubs: impl Iterator<Item = Stub>,
    ) -> (Vec<Stub>, u64) {
        let node = &self.nodes[index];
        let owed: Vec<_> = stubs.filter(|stub| !self.bodies.is_excused(index, *stub)).collect();
        if node.is_unsound() || owed.is_empty() {
            return (Vec::new(), u64::MAX);
        }
        on_no_disk((index, &node.disk), self.options.limits, self.ledger.last(), &owed)
    }

    /// Something has left a replica's disk. Each live body that its log has reached is still there, or at a majority without it.
    pub(super) fn check_bodies_after(&mut self, index: usize, what: &str) {
        let live = self.live_bodies();
        let (mut lacking, reached) = self.lacks(index, live.into_iter());
        lacking.retain(|stub| stub.number <= reached);
        if !lacking.is_empty() {
            self.probes.hit("bodies_left_to_others");
            self.check_majority_holds(lacking, &format!("after {what} at r{index}"));
        }
    }

    /// A replica whose disk was lost takes part again. What that disk held no longer counts.
    pub(super) fn check_bodies_recovered(&mut self, index: usize) {
        self.bodies.excuse_recovered(index);
        let live = self.live_bodies();
        self.check_majority_holds(live, &format!("after r{index} has recovered"));
    }

    /// A configuration is in force: its voters need nobody else.
    pub(super) fn check_bodies_in_force(&mut self) {
        let live = self.live_bodies();
        self.check_majority_holds(live, "when the configuration is in force");
    }

    /// Until a change is in force, a majority of the former voters will do.
    fn check_majority_holds(&self, stubs: Vec<Stub>, when: &str) {
        let mut open = self.not_at_majority(stubs, self.ledger.voters());
        if !self.list.seen.former.is_empty() {
            open = self.not_at_majority(open.into_keys().collect(), self.list.seen.former);
        }
        if let Some((stub, holders)) = open.first_key_value() {
            panic!("{when}, body {} is durable only at {holders:?}", stub.number);
        }
    }

    /// Which of these bodies no majority of these voters holds, each with the machines that do.
    fn not_at_majority(&self, stubs: Vec<Stub>, voters: ReplicaSet) -> BTreeMap<Stub, Vec<usize>> {
        let majority = voters.len() / 2 + 1;
        let mut open: BTreeMap<_, _> = stubs.into_iter().map(|stub| (stub, Vec::new())).collect();
        for index in self.machines_in(voters) {
            let (lacking, _) = self.lacks(index, open.keys().copied());
            open.retain(|stub, holders| {
                if lacking.binary_search(stub).is_err() {
                    holders.push(index);
                }
                holders.len() < majority
            });
        }
        open
    }

    /// A replica knows of each live body that it has neither in memory nor in a file, so that it fetches it.
    pub(super) fn check_missing_are_known(&mut self, index: usize) {
        self.follow_bodies();
        let node = &self.nodes[index];
        let Some(queues) = node.replica.as_ref().map(|replica| replica.service().queues()) else {
            return;
        };
        if queues.bodies().bytes() == queues.bodies().loose_bytes() {
            return;
        }
        for stub in queues.without_bodies(&node.store.stored()) {
            assert!(
                queues.bodies().missing().contains_key(&stub.number)
                    || self.bodies.is_excused(index, stub)
                    || self.bodies.is_garbage(stub),
                "r{index} has dropped body {}, which is in no file",
                stub.number
            );
        }
    }

    /// A replica says that nobody has a body. Faults must have taken it from a majority.
    pub(super) fn check_lost(&mut self, index: usize, stub: Stub) {
        let is_live = self.live_bodies().contains(&stub);
        let explains =
            |node: &usize| self.bodies.is_excused(*node, stub) || self.nodes[*node].is_unsound();
        let voters = self.ledger.voters();
        let explained = self.machines_in(voters).into_iter().filter(explains).count();
        assert!(
            !is_live || explained > voters.len() / 2,
            "r{index} calls body {} lost, though only {explained} disks were harmed",
            stub.number
        );
    }

    /// Bits flip, sectors fail or files shrink in a replica's body files.
    pub(super) fn damage_bodies(&mut self, index: usize) {
        self.harm_bodies(index, |folder, random| {
            for _ in 0..random.between(1, 4) {
                match random.below(1_000) {
                    ..400 => drop(folder.flip(random)),
                    400..500 => folder.cut_a_file(random),
                    _ => folder.lose_a_sector(random),
                }
            }
        });
    }

    /// Does something to the folder of a replica's body files. It counts as holding what that has taken from it.
    pub(super) fn harm_bodies(&mut self, index: usize, harm: impl FnOnce(&SimDisk, &mut Random)) {
        self.bodies.follow(self.ledger.entries());
        let (node, all) = (&mut self.nodes[index], self.bodies.all());
        let before = node.disk.durable();
        harm(&node.disk.bodies(), &mut self.body_random);
        node.has_damaged_bodies = true;
        self.bodies.excuse(index, harmed_between(&before, &node.disk.durable(), &all));
    }

    /// Whether each healthy replica has every body that any replica has, and has freed the space of finished ones.
    pub(super) fn bodies_are_settled(&mut self) -> bool {
        if self.options.pushes == 0 {
            return true;
        }
        if self.now < self.next_settle_check {
            return false;
        }
        self.next_settle_check = self.now + SETTLE_INTERVAL;
        if self.has_lost_work {
            self.bodies.follow(self.ledger.entries());
        }
        self.whole().into_iter().all(|index| self.unsettled(index).is_none())
    }

    /// What a replica has yet to do about its bodies.
    pub(super) fn unsettled(&self, index: usize) -> Option<String> {
        let node = &self.nodes[index];
        let report = node.replica.as_ref()?.report(node.local(self.now));
        let usage = report.service.usage;
        if node.has_damaged_bodies || usage.missing_bodies > usage.lost_bodies {
            return Some(format!("r{index} misses bodies"));
        }
        // So much garbage brings no snapshot, and a file is merged once half of it is garbage. A crash can leave the inputs
        // of a merge until the next snapshot.
        let tolerated = self.options.keeping.log_bytes + usage.disk_reserve
            - self.options.keeping.log_bytes.min(usage.disk_size / 8);
        let kept = usage.body_bytes + self.bodies.bytes_ahead();
        let bodies = 2 * (kept + tolerated + self.options.keeping.loose_bytes);
        let (shortest, overhead) = SHORTEST_BODY_OVERHEAD;
        let folder = node.disk.bodies();
        let names = folder.list().expect("the disk works");
        let mut lengths: Vec<u64> = names.iter().flat_map(|name| folder.length(name)).collect();
        lengths.sort_unstable();
        // Healing brings no snapshot, so a damaged file stays until the next one.
        let damaged: u64 = lengths.iter().rev().take(report.counters.bodies_damaged as usize).sum();
        let files = names.len() as u64;
        let most = bodies + bodies * overhead / shortest + files * FILE_OVERHEAD + damaged;
        // Damaged files stay while a body is missing.
        (folder.used() > most && usage.missing_bodies == 0).then(|| {
            format!(
                "r{index} keeps {} bytes of files for {} bytes of bodies",
                folder.used(),
                usage.body_bytes
            )
        })
    }

    /// In the end each healthy replica holds each live body durably.
    pub(super) fn check_bodies_at_end(&mut self) {
        let live = self.live_bodies();
        for index in self.whole() {
            self.check_missing_are_known(index);
            let unharmed = live.iter().copied().filter(|stub| !self.bodies.was_harmed(*stub));
            let (lacking, _) = self.lacks(index, unharmed);
            assert_eq!(lacking, [], "in the end r{index} lacks bodies on its disk");
        }
        self.check_majority_holds(live, "in the end");
    }
}
