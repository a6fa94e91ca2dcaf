//! When a view switches to the wanted voters, and when that is in force (docs/internals/members.md, A6 and A7).

use std::time::Duration;

use crate::core::messages::entry::Configuration;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::view::View;
use crate::model::operation::Command;
use crate::model::types::{Instant, Quorum, ReplicaSet};

/// How soon "in force" is sent again: it can get lost with a view.
const REPEAT: Duration = Duration::from_millis(500);

/// The attempts to change the voters. They are reset with each step of the configuration.
#[derive(Debug, Default)]
pub(super) struct Change {
    /// How many views kept their voters although the wanted ones seemed ready, and when to try again.
    failures: u32,
    not_before: Instant,
    next_in_force: Instant,
}

/// A change of the voters that a view can make.
pub(crate) struct Possible {
    pub(crate) quorum: Quorum,
    /// The replicas that can be its members. They all hear each other.
    pub(crate) fit: ReplicaSet,
}

impl Replica {
    /// The change that the delivered configuration asks for, if it can be made with the replicas that are `near`. Every new
    /// machine must be among them, and a majority of the wanted voters must have all bodies.
    pub(in crate::core::replica) fn possible_change(
        &self,
        now: Instant,
        near: ReplicaSet,
    ) -> Option<Possible> {
        let configuration = self.log.configuration();
        let quorum = Quorum { voters: configuration.wanted, before: configuration.voters };
        if quorum.voters == quorum.before || self.membership.slots.told.is_some() {
            return None;
        }
        let holders = self.holders_of_all(now);
        let new = (quorum.voters - quorum.before) | configuration.moved;
        let able = near & (self.connected(now) - self.peers.leaving()) & (quorum.before | holders);
        let fit = self.best_set_for(now, quorum, able);
        let is_ready =
            (fit & holders).includes(new) && quorum.voters.has_majority_in(fit & holders);
        is_ready.then_some(Possible { quorum, fit })
    }

    /// The wanted replicas that are sound, and have on disk the delivered configuration and every body.
    pub(in crate::core::replica) fn holders_of_all(&self, now: Instant) -> ReplicaSet {
        let configuration = self.log.configuration();
        configuration.wanted.filter(|id| {
            let attained =
                if id == self.me.id { Some(self.own_attained(now)) } else { self.attained_by(id) };
            attained.is_some_and(|it| {
                it.durable == configuration.version()
                    && !it.recovers
                    && (it.has_bodies || planted!(self, InForceWithoutBodies))
            })
        })
    }

    /// Why the configuration makes a member want another view, if it does.
    pub(in crate::core::replica) fn reason_of_configuration(
        &self,
        now: Instant,
        view: &View,
    ) -> Option<String> {
        if self.log.delivered_through() < view.start {
            return None;
        }
        if let Some(removed) = (view.set() - view.quorum.voters).iter().next() {
            return Some(format!("{removed} no longer votes"));
        }
        let is_due = self.membership.change.not_before <= now && self.seems_ready_to_change(now);
        is_due.then(|| format!("configuration {} is wanted", self.log.configuration().number))
    }

    fn seems_ready_to_change(&self, now: Instant) -> bool {
        let configuration = self.log.configuration();
        configuration.voters != configuration.wanted
            && self
                .possible_change(now, self.known().filter(|id| self.is_candidate(id, now)))
                .is_some()
    }

    /// This replica is a member of a new view. Each attempt at a change stops all calls for a moment, so attempts become rarer.
    pub(in crate::core::replica) fn note_attempt_to_change(&mut self, now: Instant) {
        let &Configuration { voters, wanted, .. } = self.log.configuration();
        if voters != wanted && self.holders_of_all(now).includes(wanted - voters) {
            let change = &mut self.membership.change;
            change.not_before = now + self.config.view_timeout / 16 * (1 << change.failures.min(6));
            change.failures += 1;
        }
    }

    /// How many views kept their voters although the wanted ones seemed ready. Their promises may have come too late.
    pub(in crate::core::replica) fn failed_changes(&self) -> u32 {
        self.membership.change.failures
    }

    /// With each heartbeat: the first member declares the configuration in force once no other machine is needed.
    pub(in crate::core::replica) fn declare_in_force(&mut self, now: Instant) {
        let (Some(view), configuration) = (self.status.view(), self.log.configuration()) else {
            return;
        };
        if configuration.is_settling()
            && view.members.first() == Some(&self.me)
            && self.log.delivered_through() >= view.start
            && self.membership.change.next_in_force <= now
            && view.set().includes(configuration.moved)
            && self.holders_of_all(now).includes(view.set())
        {
            self.service.propose(Command::InForce(configuration.number));
            self.membership.change.next_in_force = now + REPEAT;
        }
    }
}
