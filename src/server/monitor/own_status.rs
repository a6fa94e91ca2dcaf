//! A replica's report as `Status` answers it, and as the diagnosis reads it.

use super::history::milliseconds;
use super::holder::holder;
use super::resources::{in_brief, only_largest};
use super::viewer::Viewer;
use crate::core::replica::{Progress, SlotReport};
use crate::model::types::{Level, ReplicaId, ViewNumber};
use crate::net::proto::{self, Configuration, Place, StatusResponse};
use crate::server::runtime::{PeerReport, Readiness, Reason, Report, View};

/// Without `durability` and `security`, which only the server knows. `of_callers` are the resources of its ports.
pub(crate) fn own_status(
    report: &Report,
    of_callers: Vec<proto::Resource>,
    viewer: &Viewer,
) -> StatusResponse {
    let (reason, why_not) = match &report.readiness {
        Readiness::Ready => ("", String::new()),
        Readiness::NotReady(reason, why) => (reason.name(), why.clone()),
    };
    StatusResponse {
        replica: report.id.0.into(),
        incarnation: report.incarnation.0,
        status: report.status.to_owned(),
        status_ms: milliseconds(report.status_for),
        view: report.view.as_ref().map(view),
        promised: number(report.promised),
        serving: report.readiness == Readiness::Ready,
        why_not,
        serving_ms: milliseconds(report.readiness_for),
        delivered: report.marks.delivered.0,
        committed: report.marks.committed.0,
        durable: report.marks.durable.0,
        ordered: report.marks.ordered.0,
        sequence: report.service.sequence,
        open_calls: report.service.open_calls as u64,
        durability: String::new(),
        cluster_name: String::new(),
        peers: report.peers.iter().map(peer).collect(),
        reason: reason.to_owned(),
        security: None,
        rejects: report.rejects.unwrap_or_default().to_owned(),
        usage: Some(proto::Usage {
            resources: in_brief(report, of_callers, viewer),
            ..own_usage(report, viewer)
        }),
        configuration: configuration(report),
        comparison: Some(comparison(report)),
        upgrade: Some(upgrade(report)),
    }
}

/// How full the replica is. Its `resources` have only the largest prefixes. It names only queues that the viewer has a right on.
pub(crate) fn own_usage(report: &Report, viewer: &Viewer) -> proto::Usage {
    let (service, usage) = (&report.service, &report.service.usage);
    proto::Usage {
        memory_bytes: usage.memory,
        items_memory_bytes: usage.items_memory,
        items_memory_limit_bytes: usage.items_memory_limit,
        disks_lower_limit: usage.disks_lower_limit,
        disk_size_bytes: usage.disk_size,
        disk_free_bytes: usage.disk_free,
        disk_reserve_bytes: usage.disk_reserve,
        disk_is_short: usage.disk_is_short,
        body_bytes: usage.body_bytes,
        loose_bytes: usage.loose_bytes,
        missing_bodies: usage.missing_bodies,
        missing_bytes: usage.missing_bytes,
        lost_bodies: usage.lost_bodies,
        copy_percent: usage.copy_percent.map(u32::from),
        snapshot_percent: usage.snapshot_percent.map(u32::from),
        backup_percent: usage.backup_percent.map(u32::from),
        check_percent: usage.check_percent.map(u32::from),
        damaged_bodies: usage.damaged_bodies,
        disks_refuse_pushes: Some(service.disks_refuse_pushes),
        memory_holder: Some(holder(
            service.memory_holder.as_ref(),
            service.memory_family.as_ref(),
            usage.items_memory,
            service.small_queues_fit_memory,
            viewer,
        )),
        resources: only_largest(report, viewer),
        idempotency_window_ms: service.idempotency_window.map(milliseconds),
        disk_holder: Some(holder(
            service.disk_holder.as_ref(),
            service.disk_family.as_ref(),
            service.payload_bytes,
            service.small_queues_fit_disks,
            viewer,
        )),
    }
}

/// Whether a replica's state has differed from a majority's since that replica's last start.
pub(crate) fn has_differed(report: &Report, id: ReplicaId) -> bool {
    let of_peer = report.peers.iter().find(|peer| peer.id == id).and_then(|it| it.incarnation);
    let present = if id == report.id { Some(report.incarnation) } else { of_peer };
    let mut standings = report.service.comparison.standings.iter();
    present.is_some() && standings.any(|(of, it)| *of == id && it.differed_as == present)
}

fn comparison(report: &Report) -> proto::Comparison {
    let known = &report.service.comparison;
    let standings = known.standings.iter().map(|(id, standing)| proto::Standing {
        replica: id.0.into(),
        agreed_in: standing.agreed_in,
        differences: standing.differences,
        differed_since_start: has_differed(report, *id),
    });
    proto::Comparison {
        why_not: known.why_not.unwrap_or_default().to_owned(),
        begun: known.begun,
        ended: known.ended,
        no_majority: known.no_majority,
        standings: standings.collect(),
    }
}

fn upgrade(report: &Report) -> proto::Upgrade {
    let service = &report.service;
    // A new cluster passes through the lowest levels, whatever its release.
    let active = Some(service.level).filter(|level| *level >= Level::V0_3);
    proto::Upgrade {
        active_version: active.map(Level::release).unwrap_or_default(),
        target_version: Level::HIGHEST.release(),
        holds: service.holds_upgrade,
        waiting_for: service.level_waits_for.iter().map(|id| id.0.into()).collect(),
    }
}

fn view(view: &View) -> proto::View {
    let members = view.members.iter();
    let member = |member: &crate::model::types::Member| proto::Member {
        replica: member.id.0.into(),
        incarnation: member.incarnation.0,
    };
    proto::View {
        number: number(view.number),
        members: members.map(member).collect(),
        start: view.start.0,
        passive: view.passive.iter().map(|id| id.0.into()).collect(),
    }
}

fn peer(peer: &PeerReport) -> proto::Peer {
    proto::Peer {
        replica: peer.id.0.into(),
        incarnation: peer.incarnation.map_or(0, |incarnation| incarnation.0),
        unheard_ms: peer.unheard_for.map(milliseconds),
        hears: peer.hears.iter().map(|ReplicaId(id)| u32::from(*id)).collect(),
        suspected: peer.suspected.clone().unwrap_or_default(),
        delivered: peer.delivered.0,
        round_trip_us: u64::try_from(peer.round_trip.as_micros()).unwrap_or(u64::MAX),
        clock_offset_ms: peer.clock_offset,
        datagram_limit_bytes: peer.datagram_limit.and_then(|bytes| bytes.try_into().ok()),
        offload_fails: peer.offload_fails,
        disk_is_short: peer.disk_is_short,
    }
}

fn number(view: ViewNumber) -> String {
    if view == ViewNumber::NONE {
        String::new()
    } else {
        format!("{}.{}", view.round, view.proposer.0)
    }
}

/// The list as a replica knows it. One that waits to be added knows only its own command line.
fn configuration(report: &Report) -> Option<Configuration> {
    let known = &report.configuration;
    let waits = matches!(report.readiness, Readiness::NotReady(Reason::Joining, _));
    (!waits).then(|| Configuration {
        number: known.number,
        in_force: known.in_force,
        places: known.slots.iter().map(|one| place(one, report)).collect(),
    })
}

fn place(place: &SlotReport, report: &Report) -> Place {
    let incarnation = match report.peers.iter().find(|peer| peer.id == place.id) {
        Some(peer) => peer.incarnation,
        None => (place.id == report.id).then_some(report.incarnation),
    };
    let role = match (place.wanted, place.votes) {
        (true, true) => "voter",
        (true, false) => "joining",
        (false, _) => "leaving",
    };
    let (state, percent) = match place.progress {
        Progress::Unheard => ("unheard", None),
        Progress::Unable => ("unable", None),
        Progress::Recovering { percent } => ("recovering", percent),
        Progress::CatchingUp { percent } => ("catching_up", percent),
        Progress::FetchingBodies { percent } => ("fetching_bodies", percent),
        Progress::Ready => ("ready", None),
        Progress::Member => ("member", None),
    };
    Place {
        replica: place.id.0.into(),
        address: place.address.clone(),
        endpoint: place.endpoint.clone().unwrap_or_default(),
        role: role.to_owned(),
        incarnation: incarnation.map_or(0, |incarnation| incarnation.0),
        state: state.to_owned(),
        percent: percent.map(u32::from),
    }
}
