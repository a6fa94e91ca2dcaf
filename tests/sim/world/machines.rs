//! Machines and slots. Until the list changes, machine k is replica k. Later a slot can have any machine, and a destroyed machine
//! can be set up again for any slot.

use ftqueue::testing::{
    Configuration, ExitReason, Incarnation, List, MAX_SLOTS, Member, ReplicaId, ReplicaSet,
    address_in,
};

use super::node::Node;
use super::{Happening, World};
use crate::check::Holder;
use crate::options::{Options, SECOND};

const FIRST_PORT: u16 = 7_100;

/// How a machine is set up, and what it is to the cluster.
pub(super) struct Machine {
    pub(super) id: ReplicaId,
    pub(super) port: u16,
    /// Its command line. It has no addresses in runs whose list never changes.
    pub(super) list: List,
    /// Whether it makes a new cluster if all disks are new.
    pub(super) inits: bool,
    /// The machine and port to which it sends for each id.
    routes: [Option<(usize, u16)>; MAX_SLOTS],
    /// Whether it was never used, or is destroyed.
    pub(super) is_spare: bool,
    /// Whether its disk counts for its slot.
    pub(super) counts: bool,
    /// The machines that it replaced. Their disks count until it takes part.
    pub(super) predecessors: Vec<usize>,
    /// The incarnations that it has had.
    pub(super) incarnations: Vec<Incarnation>,
    /// The replicas that have answered this incarnation's RECOVER, each with the voters that it told.
    pub(super) answers: Vec<(ReplicaId, ReplicaSet)>,
}

impl Machine {
    pub(super) fn new(index: usize, options: &Options) -> Self {
        let first = (0..options.changes_from.unwrap_or(0))
            .map(|at| (id_of(at), address_of(at, FIRST_PORT)));
        let counts = index < options.first_replicas();
        Self {
            id: id_of(index),
            port: FIRST_PORT,
            list: first.collect(),
            inits: index == 0 || options.inits_all,
            routes: std::array::from_fn(|id| Some((id, FIRST_PORT))),
            is_spare: !counts,
            counts,
            predecessors: Vec::new(),
            incarnations: Vec::new(),
            answers: Vec::new(),
        }
    }

    /// It sends to these addresses from now on.
    pub(super) fn route_by(&mut self, list: &List) {
        self.routes = std::array::from_fn(|id| address_in(list, id_of(id)).map(machine_at));
    }

    /// An incarnation begins.
    pub(super) fn begin(&mut self, incarnation: Incarnation) {
        if !self.list.is_empty() {
            self.route_by(&self.list.clone());
            self.incarnations.push(incarnation);
            self.answers.clear();
        }
    }
}

impl Node {
    /// Whether it is a machine of the first start that has not written that down. Once the list changes, its disk counts as lost.
    pub(super) fn has_missed_first_start(&self) -> bool {
        !self.machine.is_spare && self.machine.port == FIRST_PORT && !self.log.is_sound()
    }
}

pub(super) fn id_of(index: usize) -> ReplicaId {
    ReplicaId(u8::try_from(index).expect("few replicas"))
}

pub(super) fn address_of(index: usize, port: u16) -> String {
    format!("m{index}:{port}")
}

/// The machine and the port of an address.
pub(super) fn machine_at(address: &str) -> (usize, u16) {
    let (machine, port) = address[1..].split_once(':').expect("an address has a port");
    (machine.parse().expect("a machine"), port.parse().expect("a port"))
}

/// All disks, by machine.
pub(super) fn logs_of(nodes: &[Node]) -> Vec<Holder<'_>> {
    let place = |machine: &Machine| machine.counts.then_some(machine.id);
    nodes.iter().map(|node| Holder { place: place(&node.machine), log: &node.log }).collect()
}

impl World {
    /// The machine that gets what one sends to an id, if any listens at that address.
    pub(super) fn receiver(&self, from: usize, to: ReplicaId) -> Option<usize> {
        let (index, port) = self.nodes[from].machine.routes[to.index()]?;
        (self.nodes[index].machine.port == port).then_some(index)
    }

    /// Whether all send to each other's true addresses. A replica that has just turned to an outdated address stays a member for
    /// a moment.
    pub(super) fn addresses_are_settled(&self) -> bool {
        let whole = self.whole();
        let finds = |from: usize, to: usize| {
            from == to || self.receiver(from, self.nodes[to].machine.id) == Some(to)
        };
        !self.options.broken.is_empty()
            || whole.iter().all(|from| whole.iter().all(|to| finds(*from, *to)))
    }

    /// The address at which a machine listens.
    pub(super) fn address(&self, index: usize) -> String {
        address_of(index, self.nodes[index].machine.port)
    }

    /// The machines that the agreed order has in these slots.
    pub(super) fn machines_in(&self, places: ReplicaSet) -> Vec<usize> {
        let list = &self.list.seen.slots;
        let machine =
            |id: ReplicaId| address_in(list, id).map_or_else(|| id.index(), |it| machine_at(it).0);
        places.iter().map(machine).collect()
    }

    /// The machines that should vote in the end.
    pub(super) fn wanted_machines(&self) -> Vec<usize> {
        let seen = &self.list.seen;
        self.machines_in(if seen.is_first() { self.ledger.first() } else { seen.wanted })
    }

    /// The machine that had an incarnation, unless it was set up again since.
    pub(super) fn machine_of(&self, member: Member) -> Option<usize> {
        if self.options.changes_from.is_none() {
            return Some(member.id.index());
        }
        let had = |node: &Node| {
            node.machine.id == member.id && node.machine.incarnations.contains(&member.incarnation)
        };
        self.nodes.iter().position(had)
    }

    /// Calls and faults go to another machine if theirs is not in use.
    pub(super) fn in_use(&self, index: usize) -> usize {
        if !self.nodes[index].machine.is_spare || self.story.is_some() {
            return index;
        }
        let wanted = self.wanted_machines();
        wanted[index % wanted.len()]
    }

    /// Follows the configuration of the agreed order.
    pub(super) fn follow_list(&mut self) {
        if self.ledger.configuration().version() == self.list.seen.version() {
            return;
        }
        let now = self.ledger.configuration().clone();
        let voters =
            if self.list.seen.is_first() { self.ledger.first() } else { self.list.seen.voters };
        for (id, before) in voters.iter().zip(self.machines_in(voters)) {
            if now.generation_of(id) > self.list.seen.generation_of(id)
                && let Some(address) = address_in(&now.slots, id)
            {
                self.probes.hit("place_got_another_address");
                let earlier = [&self.nodes[before].machine.predecessors[..], &[before]].concat();
                self.nodes[machine_at(address).0].machine.predecessors = earlier;
            }
        }
        self.story_line(describe(&now));
        self.list.seen = now;
        self.count_disks();
        if self.ledger.voters() != voters {
            self.probes.hit("voters_changed");
            for index in self.machines_in(self.ledger.voters()) {
                self.bodies.excuse_recovered(index);
            }
        }
        if self.list.seen.in_force {
            self.probes.hit("configuration_in_force");
            self.check_bodies_in_force();
        }
        if self.healed_at.is_some() {
            // A command from before the end of the faults can be executed after it.
            (self.healed_at, self.level_at) = (Some(self.now), None);
        }
    }

    /// Finds the disks that count: those of the list, and those whose replacements have not recovered yet.
    pub(super) fn count_disks(&mut self) {
        let listed = self.list.seen.slots.iter().map(|(_, address)| machine_at(address).0);
        let with_earlier =
            |index: usize| [&self.nodes[index].machine.predecessors[..], &[index]].concat();
        let counting: Vec<usize> = listed.flat_map(with_earlier).collect();
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.machine.counts = counting.contains(&index);
        }
    }

    /// A replica that gets a new generation begins again at once. A dismissed replica ends, and its supervisor restarts it.
    pub(super) fn end_if_fated(&mut self, index: usize) {
        let Some(exit_reason) =
            self.nodes[index].replica.as_ref().and_then(|replica| replica.exit_reason())
        else {
            return;
        };
        self.story_line(format_args!("r{index}        learns that {exit_reason}"));
        self.crash(index, false);
        match exit_reason {
            ExitReason::NewGeneration(generation) => {
                self.probes.hit("tenure_begun");
                let incarnation = &mut self.nodes[index].incarnation;
                *incarnation = Incarnation(
                    Incarnation::first_of(generation).0 + incarnation.within_generation(),
                );
                self.schedule(self.now + 1, Happening::Restart { node: index });
            }
            ExitReason::Removed { .. } | ExitReason::Replaced { .. } if self.story.is_some() => {}
            ExitReason::Removed { .. } | ExitReason::Replaced { .. } => {
                let is_removed = matches!(exit_reason, ExitReason::Removed { .. });
                self.probes.hit(if is_removed { "told_removed" } else { "told_replaced" });
                let back = self.now + self.list.random.below(2 * SECOND);
                self.schedule(back, Happening::Restart { node: index });
            }
            ExitReason::OtherCluster => panic!("r{index} takes its cluster for another"),
        }
    }
}

fn describe(it: &Configuration) -> String {
    let step = match (it.in_force, it.voters == it.wanted) {
        (true, _) => "is in force",
        (false, true) => "has its voters",
        (false, false) => "is wanted",
    };
    format!("configuration {} {step}: {:?}", it.number, it.wanted)
}
