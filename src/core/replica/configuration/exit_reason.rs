//! A replica that has lost its slot, or was given one (docs/internals/members.md, A7 and A10). The others do not accept its
//! datagrams. Its own log cannot tell it why, since the list may have changed again. So it asks by notice, and a member
//! answers.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use crate::core::messages::entry::DiskState;
use crate::core::messages::event::{Effect, Readiness};
use crate::core::messages::wire::Notice;
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::model::types::{Instant, MAX_SLOTS, Member, ReplicaSet, address_in};

/// How often a replica asks whether it is still in the list. Answers about one slot are at most twice as frequent.
const ASK_EACH: Duration = Duration::from_millis(400);

/// Why this incarnation of a replica cannot go on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExitReason {
    /// Its address was given this generation of its slot. It must start an incarnation in that generation. Its disk is
    /// already marked as lost.
    NewGeneration(u16),
    /// It is not in the list, and nobody needs it.
    Removed {
        /// The configuration that lacks it.
        configuration: u64,
    },
    /// Its slot has another address than the one that it was started with.
    Replaced {
        /// The configuration that says so.
        configuration: u64,
    },
    /// It made a first start, although the cluster that has it in its list exists already.
    OtherCluster,
}

impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NewGeneration(_) => {
                write!(f, "it was added to the cluster, and begins to recover from the others")
            }
            Self::Removed { configuration } => {
                write!(f, "it is not in the list of replicas of configuration {configuration}")
            }
            Self::Replaced { configuration } => {
                write!(
                    f,
                    "configuration {configuration} has another address for its id than its --cluster list"
                )
            }
            Self::OtherCluster => write!(
                f,
                "its disk belongs to another cluster of the same name. If the others began on empty directories by mistake, \
                 stop all replicas, and start each on its earlier directory. Otherwise start this one with an empty data directory"
            ),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Ends {
    /// The reason that another replica gave, and the number of the configuration behind it.
    told: Option<(ExitReason, u64)>,
    next_question: Instant,
    next_answer: [Instant; MAX_SLOTS],
}

impl Replica {
    /// Why this incarnation cannot go on, if that is so. A later configuration can change it.
    pub fn exit_reason(&self) -> Option<ExitReason> {
        let is_marked = matches!(self.own_disk.state(), DiskState::Lost | DiskState::Accepted)
            && self.own_disk_is_durable();
        let told = self.membership.ends.told.filter(|(_, by)| *by >= self.configuration().number);
        let new = self.new_generation().filter(|_| is_marked).map(ExitReason::NewGeneration);
        told.map(|(exit_reason, _)| exit_reason).or(new)
    }

    /// The generation that this machine was given, if this incarnation is from an earlier one.
    pub(in crate::core::replica) fn new_generation(&self) -> Option<u16> {
        let (configuration, id) = (self.configuration(), self.me.id);
        let is_meant = || address_in(&configuration.slots, id) == address_in(&self.config.list, id);
        (self.is_of_earlier_generation(self.me) && is_meant())
            .then(|| configuration.generation_of(id))
    }

    /// Whether this incarnation must never take part again.
    pub(in crate::core::replica) fn is_shut_out(&self) -> bool {
        self.is_of_earlier_generation(self.me)
            || matches!(self.membership.ends.told, Some((ExitReason::OtherCluster, _)))
    }

    /// Whether it sends no ordinary datagrams.
    pub(in crate::core::replica) fn is_mute(&self) -> bool {
        self.is_shut_out() || self.awaits_slot() || self.is_lost_at_other_address()
    }

    pub(in crate::core::replica) fn note_other_cluster(&mut self, now: Instant) {
        if self.membership.ends.told.replace((ExitReason::OtherCluster, u64::MAX)).is_none() {
            self.enter_outside(now, "its disk belongs to another cluster");
        }
    }

    /// Why callers must go to other replicas for good, if they must.
    pub(in crate::core::replica) fn describe_removal(&self) -> Option<String> {
        if let Some(exit_reason) = self
            .exit_reason()
            .filter(|exit_reason| !matches!(exit_reason, ExitReason::NewGeneration(_)))
        {
            return Some(exit_reason.to_string());
        }
        let configuration = self.configuration();
        let is_listed = (configuration.wanted | self.quorum().voters).contains(self.me.id);
        // A replica that recovers passes through the configurations from before it was added.
        (!is_listed && self.own_disk.state() != DiskState::Lost)
            .then(|| format!("configuration {} removes it from the cluster", configuration.number))
    }

    /// With each heartbeat: asks whether this replica is still in the list, if that is in doubt.
    pub(in crate::core::replica) fn ask_if_listed(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.readiness == Readiness::Ready
            || now < self.membership.ends.next_question
            || self.awaits_slot()
        {
            return;
        }
        let configuration = self.configuration();
        let is_unwanted = !configuration.is_first() && !configuration.wanted.contains(self.me.id);
        let is_alone = now.since(self.readiness_since) > self.config.view_timeout
            && !self.hears_working_view(now);
        let address = address_in(&self.config.list, self.me.id).unwrap_or_default();
        let port = address.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        if let Some(port) = port.filter(|_| is_unwanted || is_alone || self.is_shut_out()) {
            let notice = Notice::Listed { address: hash_of(address), port };
            self.membership.ends.next_question = now + ASK_EACH;
            self.give_addresses(effects);
            self.send_notice(&notice, self.known() - ReplicaSet::of(self.me.id), effects);
        }
    }

    /// Another replica asks that. If it is in the list, it gets this one's heartbeats and needs no answer.
    pub(in crate::core::replica) fn on_listed(
        &mut self,
        now: Instant,
        asker: Member,
        (hash, from, port): (u64, IpAddr, u16),
        effects: &mut Vec<Effect>,
    ) {
        let configuration = self.configuration();
        let address = address_in(&configuration.slots, asker.id);
        let is_out = address
            .is_none_or(|address| self.is_of_earlier_generation(asker) && hash_of(address) != hash);
        let is_due = self.membership.ends.next_answer[asker.id.index()] <= now;
        if is_out && is_due && !configuration.is_first() && self.status.is_member() {
            let notice = Notice::Dismissed {
                incarnation: asker.incarnation,
                configuration: configuration.number,
                is_replaced: address.is_some(),
            };
            self.membership.ends.next_answer[asker.id.index()] = now + ASK_EACH / 2;
            let datagram = self.seal_notice(&notice);
            effects.push(Effect::Tell { id: asker.id, address: from, port: Some(port), datagram });
        }
    }

    /// The answer: this replica is not in that configuration.
    pub(in crate::core::replica) fn on_dismissed(
        &mut self,
        now: Instant,
        configuration: u64,
        is_replaced: bool,
    ) {
        let is_news = self.membership.ends.told.is_none_or(|(_, by)| by < configuration);
        if is_news && configuration >= self.configuration().number {
            let exit_reason = if is_replaced {
                ExitReason::Replaced { configuration }
            } else {
                ExitReason::Removed { configuration }
            };
            self.membership.ends.told = Some((exit_reason, configuration));
            if !matches!(self.status, Status::Outside(_)) {
                self.enter_outside(now, "it is not in the list");
            }
            self.assess_readiness(now);
        }
    }
}

fn hash_of(address: &str) -> u64 {
    twox_hash::XxHash3_64::oneshot(address.as_bytes())
}
