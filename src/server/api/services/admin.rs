//! The service for operators and tools: status, backups, body checks, quotas, and changes to the list of replicas.

use std::sync::Arc;
use std::time::SystemTime;

use tonic::{Request, Response, Status};

use super::backup::{self, BackupStream};
use super::last_backup::LastBackup;
use super::{quotas, replicas};
use crate::net::proto::ft_queue_admin_server::FtQueueAdmin;
use crate::net::proto::{
    BackupRequest, CheckBodiesRequest, CheckBodiesResponse, CheckReplicasRequest,
    CheckReplicasResponse, ConfirmBackupRequest, ConfirmBackupResponse, SetQuotaRequest,
    SetQuotaResponse, SetReplicasRequest, SetReplicasResponse, StatusRequest, StatusResponse,
};
use crate::server::api::Origin;
use crate::server::api::access::audit;
use crate::server::api::access::gate::{Pass, viewer};
use crate::server::api::access::security::Security;
use crate::server::api::deadline::timeout_of;
use crate::server::api::errors::Failure;
use crate::server::api::shares::Shares;
use crate::server::monitor::{LARGEST, own_status};
use crate::server::runtime::{Backups, Durability, Handle};

/// The admin service.
pub(in crate::server::api) struct Admin {
    replica: Handle,
    backups: Backups,
    last_backup: LastBackup,
    durability: Durability,
    security: Security,
    shares: Shares,
}

impl Admin {
    /// The service of the replica behind the handle.
    pub(in crate::server::api) fn new(
        replica: Handle,
        backups: Backups,
        last_backup: LastBackup,
        durability: Durability,
        security: Security,
        shares: Shares,
    ) -> Self {
        Self { replica, backups, last_backup, durability, security, shares }
    }
}

#[tonic::async_trait]
impl FtQueueAdmin for Admin {
    async fn status(
        &self,
        request: Request<StatusRequest>,
    ) -> Result<Response<StatusResponse>, Status> {
        let report = self.replica.report().await.map_err(Failure::Refused)?;
        let (durability, security) = (self.durability.to_string(), Some(self.security.report()));
        let status = own_status(
            &report,
            self.shares.report(LARGEST, None),
            &viewer(request.extensions().get()),
        );
        let cluster_name = self.backups.cluster_name().to_owned();
        Ok(Response::new(StatusResponse { durability, security, cluster_name, ..status }))
    }

    type BackupStream = BackupStream;

    async fn backup(
        &self,
        request: Request<BackupRequest>,
    ) -> Result<Response<BackupStream>, Status> {
        let pieces = backup::begin(&self.replica, &self.backups, timeout_of(&request)).await?;
        Ok(Response::new(backup::stream(pieces)))
    }

    async fn confirm_backup(
        &self,
        request: Request<ConfirmBackupRequest>,
    ) -> Result<Response<ConfirmBackupResponse>, Status> {
        self.last_backup.note(request.get_ref().time_ms, SystemTime::now());
        Ok(Response::new(ConfirmBackupResponse {}))
    }

    async fn check_bodies(
        &self,
        _request: Request<CheckBodiesRequest>,
    ) -> Result<Response<CheckBodiesResponse>, Status> {
        let total_bytes = self.replica.check_bodies().await.map_err(Failure::Refused)?;
        Ok(Response::new(CheckBodiesResponse { total_bytes }))
    }

    async fn check_replicas(
        &self,
        request: Request<CheckReplicasRequest>,
    ) -> Result<Response<CheckReplicasResponse>, Status> {
        let report = self.replica.compare().await.map_err(Failure::Refused)?;
        let before =
            own_status(&report, Vec::new(), &viewer(request.extensions().get())).comparison;
        Ok(Response::new(CheckReplicasResponse { before }))
    }

    async fn set_quota(
        &self,
        request: Request<SetQuotaRequest>,
    ) -> Result<Response<SetQuotaResponse>, Status> {
        Ok(Response::new(quotas::set(&self.replica, &self.security.gate, &request).await?))
    }

    async fn set_replicas(
        &self,
        request: Request<SetReplicasRequest>,
    ) -> Result<Response<SetReplicasResponse>, Status> {
        let (number, list) = (request.get_ref().number, replicas::list(request.get_ref())?);
        let caller = request.extensions().get::<Pass>().and_then(|pass| pass.caller.as_deref());
        let address = request.extensions().get::<Arc<Origin>>().map(|origin| origin.address);
        let answer =
            replicas::set(&self.replica, number, list.clone(), timeout_of(&request)).await?;
        audit::listed(caller, address, answer.number, &list);
        Ok(Response::new(answer))
    }
}
