//! Which replicas this one talks to, and whose votes count (docs/internals/members.md, A11 and A12).

use crate::core::config::Config;
use crate::core::messages::entry::{Configuration, DiskState};
use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::model::types::{
    Instant, List, MAX_SLOTS, Member, Quorum, ReplicaId, ReplicaSet, address_in, ids_of,
};

#[derive(Debug)]
pub(super) struct Slots {
    /// A configuration that another replica has delivered, and this one has not.
    pub(super) told: Option<Configuration>,
    /// The ids of the command line.
    listed: ReplicaSet,
    /// The replicas that it talks to, itself included, and the version of the configuration that they come from.
    known: ReplicaSet,
    version: u64,
    /// Whether the runtime has yet to get their addresses.
    are_addresses_new: bool,
    /// The replicas that it looks for at the addresses of its command line; those that were not connected when it last looked;
    /// and when it looks again.
    sought_as_listed: ReplicaSet,
    missed: ReplicaSet,
    next_look: Instant,
    /// Whether another replica has spoken to this incarnation.
    pub(super) is_spoken_to: bool,
}

impl Slots {
    pub(super) fn new(config: &Config) -> Self {
        let (listed, version) = (ids_of(&config.list), Configuration::default().version());
        Self {
            told: None,
            listed,
            known: listed,
            version,
            are_addresses_new: false,
            sought_as_listed: ReplicaSet::EMPTY,
            missed: ReplicaSet::EMPTY,
            next_look: Instant::default(),
            is_spoken_to: false,
        }
    }
}

impl Replica {
    /// The latest configuration that is known to be delivered, here or elsewhere.
    pub(in crate::core::replica) fn configuration(&self) -> &Configuration {
        let own = self.log.configuration();
        self.membership.slots.told.as_ref().filter(|told| self.is_news(told)).unwrap_or(own)
    }

    /// Whether a configuration follows this replica's own. One from before its last delivered view does not: that one was
    /// lost, or belongs to the cluster from whose backup this one was restored.
    pub(super) fn is_news(&self, other: &Configuration) -> bool {
        other.version() > self.log.configuration().version()
            && other.view >= self.log.delivered_view()
    }

    /// The replicas that this one talks to, and itself: the voters, the wanted ones, and removed ones until that is in force.
    pub(in crate::core::replica) fn known(&self) -> ReplicaSet {
        self.membership.slots.known
    }

    /// The same in id order.
    pub(in crate::core::replica) fn replicas(&self) -> impl Iterator<Item = ReplicaId> + use<> {
        self.known().iter()
    }

    /// The ids of the command line.
    pub(in crate::core::replica) fn listed(&self) -> ReplicaSet {
        self.membership.slots.listed
    }

    /// The replicas of the first start. The command line is used only if nothing else names them. A wrong command line is
    /// guarded against: datagrams with a higher id are dropped.
    pub(in crate::core::replica) fn first_voters(&self) -> ReplicaSet {
        let configuration = self.configuration();
        match self.own_disk.first_disks().len() {
            _ if !configuration.is_first() => configuration.first,
            count if count > self.me.id.index() => ReplicaSet::below(count),
            _ => self.listed(),
        }
    }

    /// The quorum that an entry or a chunk names, or else that of the first start.
    pub(in crate::core::replica) fn or_first(&self, quorum: Option<Quorum>) -> Quorum {
        quorum.unwrap_or_else(|| Quorum::of(self.first_voters()))
    }

    /// Whose votes count at present, as far as this replica knows. It only decides what is worth trying: no commit and no
    /// choice of a log depends on it.
    pub(in crate::core::replica) fn quorum(&self) -> Quorum {
        match (&self.status, &self.membership.slots.told) {
            (Status::Member(ring), _) if self.log.delivered_through() < ring.view().start => {
                ring.view().quorum
            }
            (Status::Member(ring), _) => Quorum::of(ring.view().quorum.voters),
            // A change has not begun until its entry is appended. If the new voters die before that, the old ones go on.
            (Status::Installing(it), _) if it.new_view.view.quorum.before.is_empty() => {
                it.new_view.view.quorum
            }
            (_, Some(told)) => Quorum::of(told.voters),
            (_, None) => self.or_first(self.log.quorum()),
        }
    }

    /// The addresses of the known replicas; empty if the command line lacks one of the first start.
    pub(super) fn addresses(&self) -> List {
        if !self.configuration().is_first() {
            return self.configuration().slots.clone();
        }
        let address = |id| address_in(&self.config.list, id).unwrap_or_default().to_owned();
        self.first_voters().iter().map(|id| (id, address(id))).collect()
    }

    /// Whether an incarnation belongs to a machine whose slot was given to another (A10).
    pub(in crate::core::replica) fn is_of_earlier_generation(&self, member: Member) -> bool {
        member.incarnation.generation() < self.configuration().generation_of(member.id)
            && !planted!(self, NoGeneration)
    }

    /// Whether an empty disk counts as lost, not as new: the cluster exists already (A8).
    pub(crate) fn is_joining(&self) -> bool {
        self.has_gaps_in_list()
            || self.me.incarnation.generation() > 0
            || !self.configuration().is_first()
    }

    fn has_gaps_in_list(&self) -> bool {
        self.listed().end() > self.listed().len()
    }

    /// Whether the voters are unknown: its disk does not name them, and its command line cannot be that of the first start.
    pub(in crate::core::replica) fn awaits_configuration(&self) -> bool {
        let was_added =
            self.own_disk.state() == DiskState::Lost && self.me.incarnation.generation() > 0;
        let is_wrong =
            || self.has_gaps_in_list() || !self.listed().includes(self.log.incarnations().ids());
        self.configuration().is_first()
            && (was_added || self.own_disk.first_disks().is_empty() && is_wrong())
    }

    /// Whether it has nothing, and waits to be contacted. Until then its slot may belong to another machine.
    pub(in crate::core::replica) fn awaits_slot(&self) -> bool {
        let is_blank = self.has_new_disk() && !self.config.inits;
        is_blank && !self.membership.slots.is_spoken_to || self.awaits_configuration()
    }

    /// Whether an ordinary datagram of this sender counts.
    pub(in crate::core::replica) fn admits(&mut self, sender: Member) -> bool {
        self.membership.slots.is_spoken_to = true;
        self.known().contains(sender.id)
            && !self.is_of_earlier_generation(sender)
            && !self.awaits_configuration()
            && !self.is_shut_out()
    }

    /// Follows the latest configuration.
    pub(in crate::core::replica) fn follow_configuration(&mut self, now: Instant) {
        if self.membership.slots.told.as_ref().is_some_and(|told| !self.is_news(told)) {
            self.membership.slots.told = None;
        }
        let (is_first, version) = (self.configuration().is_first(), self.configuration().version());
        let before = self.known();
        if version == self.membership.slots.version && (!is_first || self.first_voters() == before)
        {
            return;
        }
        let known = ids_of(&self.addresses()) | ReplicaSet::of(self.me.id);
        let slots = &mut self.membership.slots;
        slots.are_addresses_new |= std::mem::replace(&mut slots.version, version) != version;
        slots.known = known;
        slots.missed = ReplicaSet::EMPTY;
        slots.sought_as_listed = slots.sought_as_listed & known;
        self.peers.set_known(known);
        self.datagrams.set_replicas(if is_first { known.end() } else { MAX_SLOTS });
        for id in (known | before).iter() {
            let member =
                self.peers.incarnation_of(id).map(|incarnation| Member { id, incarnation });
            if !(known & before).contains(id)
                || member.is_some_and(|member| self.is_of_earlier_generation(member))
            {
                self.forget_machine(now, id);
            }
        }
        self.own_disk.forget_answers();
        self.membership.gossip.hurry();
        self.membership.change = Default::default();
        self.detector.hurry_heartbeat(now);
        self.view_attention = true;
        if self.is_shut_out() && !matches!(self.status, Status::Outside(_)) {
            self.enter_outside(now, "its place has gone to another machine");
        }
    }

    /// What was known of a slot says nothing about its next machine.
    fn forget_machine(&mut self, now: Instant, id: ReplicaId) {
        self.membership.slots.sought_as_listed =
            self.membership.slots.sought_as_listed - ReplicaSet::of(id);
        self.peers.forget(now, id);
        self.detector.forget(id);
        self.note_space_report(now, id, None);
        self.forget_clock(id);
        self.membership.gossip.forget(id);
    }

    /// With each heartbeat. Machines can be renumbered, and then only the command lines know. So a replica that stays unconnected
    /// is looked for at both of its addresses in turn. The times vary, or two replicas could miss each other for ever.
    pub(in crate::core::replica) fn look_at_other_addresses(&mut self, now: Instant) {
        if self.configuration().is_first() || now < self.membership.slots.next_look {
            return;
        }
        let slots = &self.configuration().slots;
        let differs = |id| {
            address_in(&self.config.list, id)
                .is_some_and(|it| !it.is_empty() && Some(it) != address_in(slots, id))
        };
        let missed = (self.known() - self.connected(now)).filter(differs);
        let slots = &mut self.membership.slots;
        let (turning, sought) = (missed & slots.missed, slots.sought_as_listed);
        slots.sought_as_listed = (sought - turning) | (turning - sought);
        slots.missed = missed - turning;
        slots.are_addresses_new |= !turning.is_empty();
        let wait = self.config.view_timeout / 2;
        slots.next_look = now + if missed.is_empty() { wait } else { self.jitter.spread(wait) };
    }

    /// Whether its disk is lost, and the configuration has another address for its slot. A new machine gets a slot only with
    /// a new generation, even if others look for the slot at this address.
    pub(super) fn is_lost_at_other_address(&self) -> bool {
        let (configuration, id) = (self.configuration(), self.me.id);
        self.own_disk.state() == DiskState::Lost
            && !configuration.is_first()
            && address_in(&configuration.slots, id) != address_in(&self.config.list, id)
    }

    /// Gives the runtime the addresses of the others, if they may have changed.
    pub(in crate::core::replica) fn give_addresses(&mut self, effects: &mut Vec<Effect>) {
        if std::mem::take(&mut self.membership.slots.are_addresses_new) {
            let mut list = self.addresses();
            for (id, address) in &mut list {
                let listed = address_in(&self.config.list, *id);
                if let Some(listed) =
                    listed.filter(|_| self.membership.slots.sought_as_listed.contains(*id))
                {
                    listed.clone_into(address);
                }
            }
            list.retain(|(id, address)| *id != self.me.id && !address.is_empty());
            effects.push(Effect::Addresses(list));
        }
    }
}
