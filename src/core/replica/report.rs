//! What a replica says of itself to people and tools: `ftqueue status`.

use std::time::Duration;

use super::Replica;
use super::catch_up::copying::Copying;
use super::configuration::progress::ConfigurationReport;
use super::counters::Counters;
use super::ring::commit::Acks;
use super::status::Status;
use super::view::View;
use crate::core::jobs::service::{ComparisonReport, ServiceReport, Usage};
use crate::core::messages::entry::DiskState;
use crate::core::messages::event::Readiness;
use crate::core::messages::wire::Dropped;
use crate::model::types::{Incarnation, Instant, ReplicaId, Seq, ViewNumber};

/// What a replica is doing, what it knows, and which replicas it hears.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The replica.
    pub id: ReplicaId,
    /// Its incarnation.
    pub incarnation: Incarnation,
    /// Its status: `new`, `recovering`, `outside`, `catching up`, `changing view`, `installing`, `member`, `leaving`,
    /// `left`, `joining` or `removed`.
    pub status: &'static str,
    /// How long it has been that.
    pub status_for: Duration,
    /// The view that it is a member of.
    pub view: Option<View>,
    /// The highest view number that it promised.
    pub promised: ViewNumber,
    /// Whether it can answer calls, and why not.
    pub readiness: Readiness,
    /// How long that has been so.
    pub readiness_for: Duration,
    /// The log's marks.
    pub marks: Marks,
    /// Why datagrams were rejected lately, if some were that may come from replicas with other settings: the name of a
    /// [`Dropped`].
    pub rejects: Option<&'static str>,
    /// The state of its disk.
    pub disk: DiskState,
    /// How many bytes of a copy from a member have arrived; none if no copy is in progress.
    pub copied: Option<u64>,
    /// What its service says.
    pub service: ServiceReport,
    /// What was counted since the start.
    pub counters: Counters,
    /// The list of replicas.
    pub configuration: ConfigurationReport,
    /// The other replicas, in id order.
    pub peers: Vec<PeerReport>,
}

/// The log's watermarks. All are inclusive; 0 means none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Marks {
    /// Executed.
    pub delivered: Seq,
    /// Durable at a majority, as far as this replica knows.
    pub committed: Seq,
    /// Durable here.
    pub durable: Seq,
    /// Held here without a gap.
    pub ordered: Seq,
    /// Known to be given out.
    pub highest: Seq,
    /// Durable at every member of the view.
    pub held_by_members: Seq,
    /// Trimmed from memory.
    pub trimmed: Seq,
}

/// What a replica knows of another one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerReport {
    /// The other one.
    pub id: ReplicaId,
    /// Its incarnation, once it was heard.
    pub incarnation: Option<Incarnation>,
    /// How long ago it was heard; none if never.
    pub unheard_for: Option<Duration>,
    /// The view that it said it is in.
    pub view: ViewNumber,
    /// The other replicas that it says it hears.
    pub hears: Vec<ReplicaId>,
    /// Why it is suspected, if it is: lower case, no full stop.
    pub suspected: Option<String>,
    /// How far it has acked in the present view.
    pub acked: Seq,
    /// How far it says it has delivered.
    pub delivered: Seq,
    /// Whether it said last that its disk is nearly full.
    pub disk_is_short: bool,
    /// How far it says that its copy is, or else its fetching of bodies: 0 to 100.
    pub copy_percent: Option<u8>,
    /// The round trip to it.
    pub round_trip: Duration,
    /// How far its wall clock is ahead of this replica's, in milliseconds; none if that is not known.
    pub clock_offset: Option<i64>,
    /// The largest datagram that is sent to it, in bytes, if the path drops those of `max_datagram`.
    pub datagram_limit: Option<usize>,
    /// Whether segmentation offload loses datagrams to it, and is turned off for that reason.
    pub offload_fails: bool,
}

impl Replica {
    /// What this replica says of itself.
    pub fn report(&self, now: Instant) -> Report {
        let others = self.replicas().filter(|id| *id != self.me.id);
        let status = match self.leaving {
            true if self.has_left(now) => "left",
            true => "leaving",
            false if self.describe_removal().is_some() => "removed",
            false if self.is_mute() => "joining",
            false => match (&self.status, self.own_disk.state()) {
                (Status::Outside(_), DiskState::Empty | DiskState::New) => "new",
                (Status::Outside(_), DiskState::Lost) => "recovering",
                (status, _) => status.name(),
            },
        };
        Report {
            id: self.me.id,
            incarnation: self.me.incarnation,
            status,
            status_for: now.since(self.status_since),
            view: self.status.view().cloned(),
            promised: self.promised,
            readiness: self.readiness.clone(),
            readiness_for: now.since(self.readiness_since),
            marks: self.marks(),
            rejects: self.rejects(now).map(Dropped::name),
            disk: self.own_disk.state(),
            copied: self.copies.in_progress().map(Copying::bytes),
            service: self.service_report(now),
            counters: self.counters.clone(),
            configuration: self.configuration_report(now),
            peers: others.map(|id| self.peer_report(id, now)).collect(),
        }
    }

    /// One part of that report. The simulator looks at it after each step.
    pub fn comparison(&self) -> ComparisonReport {
        ComparisonReport::of(&self.service, self)
    }

    fn service_report(&self, now: Instant) -> ServiceReport {
        let report = ServiceReport::of(&self.service, self, now);
        let usage = Usage {
            lost_bodies: self.lost_bodies() as u64,
            damaged_bodies: self.counters.bodies_damaged,
            is_healing: self.is_healing(),
            copy_percent: self.copy_percent(),
            ..report.usage
        };
        ServiceReport { usage, ..report }
    }

    /// How far its copy is, or else the fetching of missing bodies.
    pub(super) fn copy_percent(&self) -> Option<u8> {
        let can_fetch = |_: &u8| self.lost_bodies() < self.service.state().bodies().missing().len();
        let copied = self.copies.in_progress().map(Copying::percent);
        copied.or_else(|| self.percent_of_bodies().filter(can_fetch))
    }

    fn peer_report(&self, id: ReplicaId, now: Instant) -> PeerReport {
        let incarnation = self.peers.incarnation_of(id);
        PeerReport {
            id,
            incarnation,
            unheard_for: incarnation.and_then(|_| self.peers.unheard_for(id, now)),
            view: self.peers.view_of(id),
            hears: self.peers.hears(id),
            suspected: self.describe_absence(id, now),
            acked: self.latest_ring().map_or(Seq(0), |ring| ring.acks.of(id)),
            delivered: self.peers.delivered_by(id),
            disk_is_short: self.space_report_of(id).is_some_and(|space| space.is_short),
            copy_percent: self.attained_by(id).and_then(|attained| attained.percent),
            round_trip: self.peers.round_trip_to(id).smoothed(),
            clock_offset: self.clock_offset_of(id, now),
            datagram_limit: self.datagram_limit(id),
            offload_fails: self.offload_fails(id),
        }
    }

    /// How far the log goes.
    pub(super) fn marks(&self) -> Marks {
        let acks = self.latest_ring().map(|ring| &ring.acks);
        Marks {
            delivered: self.log.delivered_through(),
            committed: acks.map_or(Seq(0), Acks::committed_through),
            durable: self.log.durable_through(),
            ordered: self.log.ordered_through(),
            highest: self.highest_seq().max(self.log.ordered_through()),
            held_by_members: acks.map_or(Seq(0), Acks::held_by_members),
            trimmed: self.log.trimmed_through(),
        }
    }
}
