//! How far a change of the list is, for `ftqueue replicas`.

use std::fmt;

use crate::core::replica::Replica;
use crate::model::types::{Instant, ReplicaId, ViewNumber};

/// The latest configuration that a replica knows of.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConfigurationReport {
    /// Its number; 1 for the list of the first start.
    pub number: u64,
    /// Whether the machines that it removes or replaces can be destroyed.
    pub in_force: bool,
    /// In id order: the wanted replicas, the voters, and removed ones until it is in force.
    pub slots: Vec<SlotReport>,
}

/// One slot of a configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SlotReport {
    /// Its id.
    pub id: ReplicaId,
    /// Where its replica takes datagrams; empty if that is not known.
    pub address: String,
    /// How often it was given an address since the first start.
    pub generation: u16,
    /// Where its replica serves clients; none until it has said so.
    pub endpoint: Option<String>,
    /// Whether it votes.
    pub votes: bool,
    /// Whether it is in the list that is wanted.
    pub wanted: bool,
    /// How far its replica is.
    pub progress: Progress,
}

/// How far a replica is from taking part. Percentages are 0 to 100, if they are known.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// It is not heard, or does not hear this replica.
    Unheard,
    /// It says that it cannot take part: for example, it is stopping or lacks space.
    Unable,
    /// It joins, or its disk was lost.
    Recovering {
        /// Of its copy, or else of the bodies.
        percent: Option<u8>,
    },
    /// It is far behind.
    CatchingUp {
        /// Of its copy.
        percent: Option<u8>,
    },
    /// It misses bodies.
    FetchingBodies {
        /// Of all bodies.
        percent: Option<u8>,
    },
    /// It has everything, but is in no view.
    Ready,
    /// It has everything, and is a member of a view.
    Member,
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (words, percent) = match *self {
            Self::Unheard => ("is not heard", None),
            Self::Unable => ("cannot take part", None),
            Self::Recovering { percent } => ("copies", percent),
            Self::CatchingUp { percent } => ("catches up", percent),
            Self::FetchingBodies { percent } => ("fetches bodies", percent),
            Self::Ready => ("is ready", None),
            Self::Member => ("takes part", None),
        };
        f.write_str(words)?;
        percent.map_or(Ok(()), |percent| write!(f, " ({percent} %)"))
    }
}

impl Replica {
    pub(in crate::core::replica) fn configuration_report(
        &self,
        now: Instant,
    ) -> ConfigurationReport {
        let it = self.configuration();
        let slot = |(id, address)| SlotReport {
            id,
            address,
            generation: it.generation_of(id),
            endpoint: self.endpoint_of(id),
            votes: it.is_first() || it.voters.contains(id),
            wanted: it.is_first() || it.wanted.contains(id),
            progress: self.progress_of(id, now),
        };
        let slots = self.addresses().into_iter().map(slot).collect();
        ConfigurationReport { number: it.number, in_force: it.in_force, slots }
    }

    fn progress_of(&self, id: ReplicaId, now: Instant) -> Progress {
        let (attained, is_able, view, is_near) = if id == self.me.id {
            (
                Some(self.own_attained(now)),
                self.can_take_part(),
                self.status.view_number(),
                !self.status.is_behind(),
            )
        } else {
            (
                self.attained_by(id),
                !self.peers.is_leaving(id),
                self.peers.view_of(id),
                self.is_at_hand(id),
            )
        };
        let percent = attained.and_then(|it| it.percent);
        match attained {
            _ if !self.connected(now).contains(id) => Progress::Unheard,
            Some(it) if it.recovers => Progress::Recovering { percent },
            _ if !is_able => Progress::Unable,
            _ if view == ViewNumber::NONE && !is_near => Progress::CatchingUp { percent },
            Some(it) if !it.has_bodies => Progress::FetchingBodies { percent },
            _ if view == ViewNumber::NONE => Progress::Ready,
            _ => Progress::Member,
        }
    }
}
