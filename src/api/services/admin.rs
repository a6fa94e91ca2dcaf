//! What operators and tools need: how the replica is, backups, checks of bodies, and changes of the list of replicas.

use std::sync::Arc;

use tonic::{Request, Response, Status};

use super::backup::{self, BackupStream};
use super::replicas;
use crate::api::Origin;
use crate::api::access::audit;
use crate::api::access::gate::Pass;
use crate::api::access::security::Security;
use crate::api::deadline::patience_of;
use crate::api::errors::Failure;
use crate::proto;
use crate::proto::ft_queue_admin_server::FtQueueAdmin;
use crate::proto::{
    BackupRequest, CheckBodiesRequest, CheckBodiesResponse, SetReplicasRequest,
    SetReplicasResponse, StatusRequest, StatusResponse,
};
use crate::runtime::{Backups, Durability, Handle, PeerReport, Readiness, Report, Usage, View};
use crate::types::{ReplicaId, ViewNumber};

/// The service beside the calls.
pub(in crate::api) struct Admin {
    replica: Handle,
    backups: Backups,
    durability: Durability,
    security: Security,
}

impl Admin {
    /// Of the replica behind the handle.
    pub(in crate::api) fn new(
        replica: Handle,
        backups: Backups,
        durability: Durability,
        security: Security,
    ) -> Self {
        Self { replica, backups, durability, security }
    }
}

#[tonic::async_trait]
impl FtQueueAdmin for Admin {
    async fn status(
        &self,
        _request: Request<StatusRequest>,
    ) -> Result<Response<StatusResponse>, Status> {
        let report = self.replica.report().await.map_err(Failure::Refused)?;
        Ok(Response::new(response(&report, self.durability, &self.security)))
    }

    type BackupStream = BackupStream;

    async fn backup(
        &self,
        request: Request<BackupRequest>,
    ) -> Result<Response<BackupStream>, Status> {
        let pieces = backup::begin(&self.replica, &self.backups, patience_of(&request)).await?;
        Ok(Response::new(backup::stream(pieces)))
    }

    async fn check_bodies(
        &self,
        _request: Request<CheckBodiesRequest>,
    ) -> Result<Response<CheckBodiesResponse>, Status> {
        let total_bytes = self.replica.check_bodies().await.map_err(Failure::Refused)?;
        Ok(Response::new(CheckBodiesResponse { total_bytes }))
    }

    async fn set_replicas(
        &self,
        request: Request<SetReplicasRequest>,
    ) -> Result<Response<SetReplicasResponse>, Status> {
        let (number, list) = (request.get_ref().number, replicas::list(request.get_ref())?);
        let caller = request.extensions().get::<Pass>().and_then(|pass| pass.caller.as_deref());
        let address = request.extensions().get::<Arc<Origin>>().map(|origin| origin.address);
        let answer =
            replicas::set(&self.replica, number, list.clone(), patience_of(&request)).await?;
        audit::listed(caller, address, answer.number, &list);
        Ok(Response::new(answer))
    }
}

fn response(report: &Report, durability: Durability, security: &Security) -> StatusResponse {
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
        durability: durability.to_string(),
        peers: report.peers.iter().map(peer).collect(),
        reason: reason.to_owned(),
        security: Some(security.report()),
        rejects: report.rejects.unwrap_or_default().to_owned(),
        usage: Some(usage(&report.service.usage)),
        configuration: replicas::configuration(report),
    }
}

fn usage(usage: &Usage) -> proto::Usage {
    proto::Usage {
        memory_bytes: usage.memory,
        items_memory_bytes: usage.items_memory,
        items_memory_limit_bytes: usage.items_memory_limit,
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
    }
}

fn view(view: &View) -> proto::View {
    let members = view.members.iter();
    let member = |member: &crate::types::Member| proto::Member {
        replica: member.id.0.into(),
        incarnation: member.incarnation.0,
    };
    proto::View {
        number: number(view.number),
        members: members.map(member).collect(),
        start: view.start.0,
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
    }
}

fn number(view: ViewNumber) -> String {
    if view == ViewNumber::NONE {
        String::new()
    } else {
        format!("{}.{}", view.round, view.proposer.0)
    }
}

fn milliseconds(time: std::time::Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
