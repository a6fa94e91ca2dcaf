//! What replicas tell each other about the list. A replica that was away, or is new, gets the latest configuration from any
//! other: its own addresses may all be outdated.

use std::time::Duration;

use crate::core::messages::entry::{Configuration, DiskState};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Attained, Chunk, Notice};
use crate::core::replica::Replica;
use crate::model::types::{DiskId, Incarnation, Instant, MAX_SLOTS, Member, ReplicaId};

/// How often a configuration is repeated to a replica that has not confirmed it.
const REPEAT: Duration = Duration::from_millis(100);
/// How often a replica announces its endpoint.
const ADVERTISE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Gossip {
    /// What each of the others said last, and in which incarnation.
    attained: [Option<(Incarnation, Attained)>; MAX_SLOTS],
    endpoints: [Option<String>; MAX_SLOTS],
    next_configuration: Instant,
    next_endpoint: Instant,
    /// The last version whose delivery was written, with the number of that write; and the last one that is durable.
    written: (u64, u64),
    durable: u64,
}

impl Gossip {
    /// There is news, or there are new listeners.
    pub(super) fn hurry(&mut self) {
        (self.next_configuration, self.next_endpoint) = Default::default();
    }

    pub(super) fn forget(&mut self, id: ReplicaId) {
        (self.attained[id.index()], self.endpoints[id.index()]) = (None, None);
    }
}

impl Replica {
    /// With each heartbeat. A cluster that never changed its list sends only what status reports show.
    pub(in crate::core::replica) fn tell_of_list(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.is_mute() {
            return;
        }
        let is_first = self.configuration().is_first();
        if !is_first {
            self.note_durable_configuration(effects);
            self.tell_configuration(now, effects);
        }
        if !is_first || self.config.endpoint.is_some() {
            self.outbox.for_all(Chunk::Attained(self.own_attained(now)));
        }
        if let Some(endpoint) = &self.config.endpoint
            && self.membership.gossip.next_endpoint <= now
        {
            self.membership.gossip.next_endpoint = now + ADVERTISE;
            self.outbox.for_all(Chunk::Endpoint(endpoint.clone()));
        }
    }

    /// A replica must remember across a restart the configuration that it reports as delivered. The replicas from which it
    /// could learn it again may be destroyed by then.
    fn note_durable_configuration(&mut self, effects: &mut Vec<Effect>) {
        let version = self.log.configuration().version();
        if self.membership.gossip.written.0 != version {
            self.write_delivered(effects);
            self.membership.gossip.written = (version, self.writes.last());
        }
        if self.membership.gossip.written.1 <= self.writes.durable() {
            self.membership.gossip.durable = version;
        }
    }

    fn tell_configuration(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        if now < self.membership.gossip.next_configuration {
            return;
        }
        self.membership.gossip.next_configuration = now + REPEAT;
        let (version, connected) = (self.configuration().version(), self.connected(now));
        // A replica that is not connected may have started again with an empty disk, and then is not heard at all.
        let knows = |id| {
            connected.contains(id) && self.attained_by(id).is_some_and(|it| it.known >= version)
        };
        let receivers = self.known().filter(|id| id != self.me.id && !knows(id));
        if !receivers.is_empty() {
            let notice = Notice::Configuration(Box::new(self.configuration().clone()));
            self.give_addresses(effects);
            self.send_notice(&notice, receivers, effects);
        }
    }

    /// Another replica sent a configuration.
    pub(in crate::core::replica) fn on_configuration(&mut self, now: Instant, told: Configuration) {
        let own = self.own_disk.first_disks().first();
        if own.is_some_and(|own| ![*own, DiskId(0)].contains(&told.first_disk)) {
            return self.note_other_cluster(now);
        }
        self.membership.slots.is_spoken_to = true;
        if self.is_news(&told) && told.version() > self.configuration().version() {
            self.membership.slots.told = Some(told);
            self.follow_configuration(now);
        }
    }

    pub(in crate::core::replica) fn on_attained(&mut self, from: Member, attained: Attained) {
        self.membership.gossip.attained[from.id.index()] = Some((from.incarnation, attained));
    }

    pub(in crate::core::replica) fn on_endpoint(&mut self, from: ReplicaId, endpoint: String) {
        if self.membership.gossip.endpoints[from.index()].replace(endpoint).is_none() {
            // It is new here, so it does not know this replica's either.
            self.membership.gossip.next_endpoint = Instant::default();
        }
    }

    pub(super) fn own_attained(&self, now: Instant) -> Attained {
        Attained {
            known: self.configuration().version(),
            // It would not answer PREPARE yet, and all calls would wait for it.
            durable: if self.disk_is_checked(now) { self.membership.gossip.durable } else { 0 },
            has_bodies: self.has_bodies_that_others_have(now),
            recovers: self.own_disk.state() == DiskState::Lost,
            percent: self.copy_percent(),
        }
    }

    /// What another replica said last, if that was in its present incarnation.
    pub(in crate::core::replica) fn attained_by(&self, id: ReplicaId) -> Option<Attained> {
        let (incarnation, attained) = self.membership.gossip.attained[id.index()]?;
        (self.peers.incarnation_of(id) == Some(incarnation)).then_some(attained)
    }

    /// Where a replica serves clients, as far as is known.
    pub(super) fn endpoint_of(&self, id: ReplicaId) -> Option<String> {
        let told = &self.membership.gossip.endpoints[id.index()];
        if id == self.me.id { self.config.endpoint.clone() } else { told.clone() }
    }
}
