//! An operator who changes the list of replicas at any time: adds, removes and replaces machines, gives up on a change, or gives
//! two commands at once. Machines are destroyed as soon as the cluster says that they can be. But never more than a minority of
//! any list is lost at a time.

use ftqueue::testing::{
    CallId, Configuration, Configure, Event, Executed, Instant, Level, List, MAX_REPLICAS,
    Operation, Refusal, ReplicaId, ReplicaSet, Reply, address_in, ids_of,
};

use super::machines::{address_of, id_of, machine_at};
use super::node::Node;
use super::{Happening, World};
use crate::options::{Cut, MILLISECOND, SECOND};
use crate::random::Random;
use crate::story::Places;

/// The ids of its calls begin here.
pub(super) const FIRST_COMMAND: u64 = 1 << 60;

/// What the operator knows.
pub(super) struct Operator {
    pub(super) random: Random,
    /// The configuration of the agreed order.
    pub(super) seen: Configuration,
    /// The lists that were asked for, with their numbers, as long as they can still be executed.
    asked: Vec<(u64, List)>,
    commands: u64,
    /// Whether it gives no commands for now.
    pub(super) is_away: bool,
}

impl Operator {
    pub(super) fn new(seed: u64) -> Self {
        let random = Random::new(seed ^ 0x6f70_6572_6174_6f72);
        Self {
            random,
            seen: Configuration::default(),
            asked: Vec::new(),
            commands: 0,
            is_away: false,
        }
    }
}

impl World {
    /// The operator looks at the cluster, every few heartbeats.
    pub(super) fn look_after_list(&mut self) {
        if self.story.is_some() {
            return;
        }
        let next = self.now + self.list.random.between(10 * MILLISECOND, 200 * MILLISECOND);
        self.schedule(next, Happening::LookAfterList);
        let number = self.list.seen.number;
        self.list.asked.retain(|(asked, _)| *asked > number);
        self.check_replaced_are_unheard();
        self.destroy_needless();
        if self.healed_at.is_some() {
            // A machine that was given up is repaired if the cluster still wants it.
            for index in self.wanted_machines() {
                if std::mem::take(&mut self.nodes[index].gone) {
                    self.start(index);
                }
            }
        } else if !self.list.is_away && self.levels().any(|level| level >= Level::PREVIOUS) {
            let is_idle = self.list.seen.in_force && self.list.asked.is_empty();
            if self.list.random.per_mille(if is_idle { 500 } else { 80 }) {
                self.plan();
            }
            for (number, list) in self.list.asked.clone() {
                let at = self.list.random.below(self.nodes.len() as u64) as usize;
                self.command(self.in_use(at), number, list);
            }
        }
    }

    /// Sets up the machines for another list, unless that would risk a majority.
    fn plan(&mut self) {
        let Some(list) = self.draw_list() else { return };
        self.list.asked.push((self.list.seen.number + 1, list.clone()));
        if !self.can_lose(None) {
            self.list.asked.pop();
            return;
        }
        for (id, address) in &list {
            let (index, port) = machine_at(address);
            if self.nodes[index].machine.is_spare {
                self.set_up(index, *id, port, list.clone());
                let within = self.list.random.pick(&[1, 100 * MILLISECOND, SECOND]);
                let at = self.now + self.list.random.below(within);
                self.schedule(at, Happening::Restart { node: index });
            } else if !self.list.seen.is_first() && self.list.random.per_mille(300) {
                // The command line only says where to look, so it can be changed before the cluster is.
                let machine = &mut self.nodes[index].machine;
                machine.inits &= machine.list == list;
                machine.list.clone_from(&list);
            }
        }
        let voters = self.ledger.voters();
        for (id, index) in voters.iter().zip(self.machines_in(voters)) {
            let address = address_in(&list, id);
            let is_replaced = address.is_some_and(|address| address != self.address(index));
            if (is_replaced || address.is_none() && self.list.random.per_mille(300))
                && self.can_lose(Some(index))
            {
                self.give_up(index);
            }
        }
    }

    /// The machine dies, or is cut off and goes on running.
    fn give_up(&mut self, index: usize) {
        if self.list.random.per_mille(500) {
            self.crash(index, true);
            self.nodes[index].gone = true;
            return;
        }
        let (since, until) =
            (self.now, self.now + self.list.random.between(SECOND / 2, 2 * SECOND));
        for other in 0..self.nodes.len() {
            self.network.cut(Cut { from: index, to: other, since, until });
            self.network.cut(Cut { from: other, to: index, since, until });
        }
    }

    /// The voters of today with some removed, some added, or one at another address. At times it is just the voters, which takes a
    /// change back.
    fn draw_list(&mut self) -> Option<List> {
        let voters = self.ledger.voters();
        let present = voters.iter().zip(self.machines_in(voters));
        let mut list: List = present.map(|(id, index)| (id, self.address(index))).collect();
        let mut free: Vec<usize> =
            (0..self.nodes.len()).filter(|index| !self.is_needed(*index)).collect();
        let random = &mut self.list.random;
        let (count, kind) = (list.len(), random.below(10));
        if kind == 0 {
            return Some(list);
        }
        if kind <= 2 {
            let index = free.into_iter().find(|index| self.nodes[*index].machine.is_spare)?;
            list[random.below(count as u64) as usize].1 =
                address_of(index, self.nodes[index].machine.port + 1);
            return Some(list);
        }
        let size = 1 + 2 * random.below((count + free.len()).min(MAX_REPLICAS).div_ceil(2) as u64)
            as usize;
        let added =
            random.between(size.saturating_sub(count) as u64, size.min(free.len()) as u64) as usize;
        while list.len() + added > size {
            list.remove(random.below(list.len() as u64) as usize);
        }
        while list.len() < size {
            let index = free.swap_remove(random.below(free.len() as u64) as usize);
            let machine = &self.nodes[index].machine;
            let unused: Vec<_> =
                (ReplicaSet::ANY - voters - ids_of(&list)).iter().take(3).collect();
            // A removed machine comes back with its disk and its id. Low ids are preferred, so that slots are used again.
            let (id, port) = match machine.is_spare {
                true if !unused.is_empty() => (random.pick(&unused), machine.port + 1),
                false if !(voters | ids_of(&list)).contains(machine.id) => {
                    (machine.id, machine.port)
                }
                _ => return None,
            };
            list.push((id, address_of(index, port)));
        }
        list.sort();
        Some(list)
    }

    /// A new machine, which waits to be added.
    fn set_up(&mut self, index: usize, id: ReplicaId, port: u16, list: List) {
        let node = &mut self.nodes[index];
        *node = Node::new(index, &self.options, self.planted, &mut self.list.random);
        let machine = &mut node.machine;
        (machine.id, machine.port, machine.list, machine.inits) = (id, port, list, false);
        (machine.is_spare, machine.counts, node.gone) = (false, false, false);
        self.spy.forget_incarnation(index, id);
    }

    /// Whether the cluster has a machine, or can get it by a command that was given.
    fn is_needed(&self, index: usize) -> bool {
        let mut asked = self.list.asked.iter().flat_map(|(_, list)| list);
        self.nodes[index].machine.counts || asked.any(|(_, address)| machine_at(address).0 == index)
    }

    /// Most are destroyed at once. The others go on for a while, and start again when they have ended.
    fn destroy_needless(&mut self) {
        for index in 0..self.nodes.len() {
            if !self.nodes[index].machine.is_spare
                && !self.is_needed(index)
                && self.list.random.per_mille(300)
            {
                self.destroy(index);
            }
        }
    }

    fn destroy(&mut self, index: usize) {
        self.probes.hit("machine_destroyed");
        self.crash(index, true);
        (self.nodes[index].gone, self.nodes[index].machine.is_spare) = (true, true);
    }

    /// Whether each list that votes, or may vote later, would keep a majority of sound machines without this one.
    pub(super) fn can_lose(&self, index: Option<usize>) -> bool {
        let (seen, voters) = (&self.list.seen, self.ledger.voters());
        let asked = || self.list.asked.iter().map(|(_, list)| list);
        let listed = voters | seen.wanted;
        let present: Vec<_> = listed.iter().zip(self.machines_in(listed)).collect();
        // A slot whose address a command can still change is weak, whichever machine it has.
        let moves = |id: ReplicaId, at: usize| {
            asked().any(|list| address_in(list, id).is_some_and(|it| machine_at(it).0 != at))
        };
        let changes = !seen.is_first() || asked().next().is_some();
        let is_weak = |(id, at): (ReplicaId, usize)| {
            let node = &self.nodes[at];
            Some(at) == index
                || !node.machine.is_spare && (node.is_unsound() || node.gone)
                || changes && node.has_missed_first_start()
                || present.iter().any(|(place, holder)| *place == id && moves(id, *holder))
        };
        let agreed = [voters, seen.former, seen.wanted]
            .map(|set| set.iter().zip(self.machines_in(set)).collect());
        let planned = asked()
            .map(|list| list.iter().map(|(id, address)| (*id, machine_at(address).0)).collect());
        agreed.into_iter().chain(planned).all(|list: Vec<_>| {
            list.is_empty()
                || 2 * list.iter().copied().filter(|place| is_weak(*place)).count() < list.len()
        })
    }

    /// A machine's disk is empty. Its incarnation file went with it, and the operator may give it another command line.
    pub(super) fn note_wiped(&mut self, index: usize) {
        if self.ledger.last() == 0 {
            return;
        }
        self.nodes[index].machine.inits &= self.options.inits_all;
        if self.options.changes_from.is_none() {
            return;
        }
        let (node, seen) = (&mut self.nodes[index], &self.list.seen);
        node.incarnation.0 = node.incarnation.within_generation();
        self.spy.forget_incarnation(index, node.machine.id);
        // If all machines of the first start were empty and had `init` again, they would make a new cluster.
        node.machine.inits &= index != 0 && !self.list.random.per_mille(500);
        let own = address_of(index, node.machine.port);
        if seen.in_force
            && address_in(&seen.slots, node.machine.id) == Some(&own)
            && self.list.random.per_mille(500)
        {
            node.machine.list.clone_from(&seen.slots);
            node.machine.inits = false;
        }
    }

    fn command(&mut self, index: usize, number: u64, list: List) {
        if self.nodes[index].replica.is_none() {
            return;
        }
        self.list.commands += 1;
        let call = CallId(FIRST_COMMAND + self.list.commands);
        let operation = Operation::new(Configure::new(number, list).expect("a sound list"), None);
        let deadline = Instant(self.nodes[index].local(self.now).0 + SECOND);
        self.nodes[index].inbox.push(Event::Call { call, operation, deadline, wait_until: None });
        self.wake_soon(index);
    }

    /// The operator goes by the agreed order, not by answers. Stories show them.
    pub(super) fn answer_command(&mut self, index: usize, result: Result<Executed, Refusal>) {
        let told = match result.map(|executed| executed.result) {
            Ok(Ok(Reply::Configured(Ok(number)))) => format!("that it is configuration {number}"),
            Ok(Ok(Reply::Configured(Err(objection)))) => {
                self.probes.hit("list_objected_to");
                format!("that {objection}")
            }
            Ok(other) => panic!("a list is answered {other:?}"),
            Err(refusal) => format!("{refusal:?}"),
        };
        self.story_line(format_args!("r{index}        answers {told}"));
    }

    /// The list of a story.
    pub(super) fn list_of(&self, places: Places) -> List {
        let place =
            |(id, index): (usize, Option<u8>)| Some((id_of(id), self.address(index?.into())));
        places.into_iter().enumerate().filter_map(place).collect()
    }

    /// A story asks a replica for a list, with the number that this replica takes for the next.
    pub(super) fn tell_list(&mut self, index: usize, places: Places) {
        let (list, node) = (self.list_of(places), &self.nodes[index]);
        let replica = node.replica.as_ref().expect("a story asks a replica that runs");
        let number = replica.report(node.local(self.now)).configuration.number + 1;
        self.story_line(format_args!("r{index}        is asked for the list {:?}", ids_of(&list)));
        self.command(index, number, list);
    }

    /// A story starts a new machine.
    pub(super) fn tell_join(&mut self, index: usize, places: Places) {
        let list = self.list_of(places);
        let (id, _) = *list
            .iter()
            .find(|(_, address)| machine_at(address).0 == index)
            .expect("it is in its list");
        let counts = self.nodes[index].machine.counts;
        let predecessors = std::mem::take(&mut self.nodes[index].machine.predecessors);
        self.set_up(index, id, self.nodes[index].machine.port, list);
        (self.nodes[index].machine.counts, self.nodes[index].machine.predecessors) =
            (counts, predecessors);
        self.start(index);
    }
}
