//! The protocol's side of the service: it answers what the service can ask about the cluster.

use std::ops::{Deref, DerefMut};

use super::Replica;
use super::status::Status;
use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::Unavailable;
use crate::model::types::{Instant, Level, LocalSeq, Quorum, ReplicaId, ReplicaSet};

/// Holds the service. It is empty while the service reads the rest of the replica, so no method of [`Cluster`] can call back
/// into the service.
pub(super) struct Hosted(Option<Box<Service>>);

const IN_USE: &str = "no method of `Cluster` uses the service";

impl Hosted {
    pub(super) fn new(service: Service) -> Self {
        Self(Some(Box::new(service)))
    }
}

impl Deref for Hosted {
    type Target = Service;

    fn deref(&self) -> &Service {
        self.0.as_ref().expect(IN_USE)
    }
}

impl DerefMut for Hosted {
    fn deref_mut(&mut self) -> &mut Service {
        self.0.as_mut().expect(IN_USE)
    }
}

impl Replica {
    /// The service that runs on this replica.
    pub fn service(&self) -> &Service {
        &self.service
    }

    /// The same, for the runtime's settings and questions.
    pub fn service_mut(&mut self) -> &mut Service {
        &mut self.service
    }

    /// Whether new calls get the rules of the previous release, because the upgrade has not finished.
    pub fn follows_previous_release(&self) -> bool {
        self.service.follows_previous_release(self)
    }

    /// Lets the service work while it can read the cluster.
    pub(super) fn with_service(&mut self, work: impl FnOnce(&mut Service, &Self)) {
        let mut service = self.service.0.take().expect(IN_USE);
        work(&mut service, self);
        let refused = service.refused();
        self.counters.calls_refused_overloaded = refused.overloaded;
        self.counters.calls_overdue = refused.overdue;
        self.service.0 = Some(service);
    }

    /// Lets the service add what follows from the last deliveries.
    pub(super) fn follow_up(&mut self, now: Instant) {
        self.with_service(|service, cluster| service.follow_up(cluster, now));
    }
}

impl Cluster for Replica {
    fn rank(&self) -> Option<usize> {
        let view = self.status.view()?;
        view.active().iter().chain(view.passive.iter()).position(|id| id == self.me.id)
    }

    fn members(&self) -> ReplicaSet {
        self.status.view().map_or(ReplicaSet::EMPTY, |view| view.set())
    }

    fn is_leaving(&self) -> bool {
        self.leaving
    }

    fn quorum(&self) -> Quorum {
        Self::quorum(self)
    }

    fn connected(&self, now: Instant) -> ReplicaSet {
        Self::connected(self, now)
    }

    fn able(&self, now: Instant) -> ReplicaSet {
        (self.connected(now) & self.of_use()) - self.peers.leaving()
    }

    fn sources(&self, now: Instant) -> ReplicaSet {
        if self.status.is_member() {
            return ReplicaSet::EMPTY;
        }
        let members: ReplicaSet =
            self.peers.members_heard(now, self.config.silence).into_iter().collect();
        if !members.is_empty() {
            return members;
        }
        // A replica that is behind may still hold a backlog that the others have drained.
        let is_ahead = |id| self.peers.delivered_by(id) >= self.log.delivered_through();
        self.connected(now).filter(|id| id == self.me.id || is_ahead(id))
    }

    fn all_take_part(&self) -> bool {
        self.status.as_member().is_some_and(|ring| {
            ring.view().set() == self.known() && ring.acks.held_by_members() >= ring.view().start
        })
    }

    fn is_caught_up(&self) -> bool {
        self.status.view().is_some_and(|view| self.log.delivered_through() >= view.start)
    }

    fn levels(&self) -> impl Iterator<Item = (ReplicaId, Option<Level>)> {
        self.replicas().map(|id| (id, self.level_of(id)))
    }

    fn cannot_answer(&self, now: Instant) -> Option<(Unavailable, String)> {
        Self::cannot_answer(self, now)
    }

    fn lacks_majority(&self, now: Instant) -> Option<(Unavailable, String)> {
        Self::lacks_majority(self, now)
    }

    fn removed_for_good(&self, now: Instant) -> Option<String> {
        let is_long_outside = matches!(self.status, Status::Outside(_))
            && now.since(self.status_since) >= self.config.heartbeat_interval * 2;
        is_long_outside.then(|| self.describe_removal()).flatten()
    }

    fn describe_unsent(&self, now: Instant) -> String {
        Self::describe_unsent(self, now)
    }

    fn describe_undelivered(&self, now: Instant) -> String {
        Self::describe_undelivered(self, now)
    }

    fn next_message(&self) -> LocalSeq {
        self.last_local.next()
    }

    fn message_limit(&self) -> usize {
        Self::message_limit(self)
    }

    fn waits_for_slice(&self, local: LocalSeq) -> bool {
        Self::waits_for_slice(self, local)
    }

    fn calendar(&self, now: Instant) -> Option<u64> {
        self.is_caught_up().then(|| self.calendar_time(now))?
    }

    fn time_of_call(&self, now: Instant) -> Option<u64> {
        self.stamped_time(now)
    }

    fn disk_is_full(&self) -> bool {
        self.own_disk.is_full()
    }

    fn cannot_spill(&self) -> bool {
        Self::cannot_spill(self)
    }
}
