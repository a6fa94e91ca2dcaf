//! The gRPC health service (grpc.health.v1): whether the replica can answer calls, and whether its process is alive.

use std::pin::Pin;
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::{Mutex, watch};
use tokio_stream::wrappers::WatchStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

use super::spare::is_needed;
use crate::net::proto::{ft_queue_admin_server, ft_queue_server, monitor_server, queues_server};
use crate::net::tasks::erased;
use crate::server::api::errors::Failure;
use crate::server::runtime::{self, Readiness};

/// The names that say whether the replica can answer calls: the server as a whole, the queue services, and what Kubernetes
/// suggests for readiness probes.
const READINESS: [&str; 4] =
    ["", ft_queue_server::SERVICE_NAME, queues_server::SERVICE_NAME, "readiness"];
/// The names that say whether the process is alive: what Kubernetes suggests for liveness probes, and the services that
/// answer without a majority.
const LIVENESS: [&str; 6] = [
    "liveness",
    ft_queue_admin_server::SERVICE_NAME,
    monitor_server::SERVICE_NAME,
    health_server::SERVICE_NAME,
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
];
/// The name that says whether the cluster can spare the replica. It can be checked, but not watched.
const SPARE: &str = "spare";

/// The health service. tonic-health's own ends the watch of an unknown name, where the protocol keeps it open.
pub(in crate::server::api) struct Health {
    readiness: watch::Receiver<Readiness>,
    replication: Handle,
    /// Lets one probe at a time wait for the replication thread, so that those of callers who gave up cannot pile up.
    turn: Arc<Mutex<()>>,
    /// Without it, [`SPARE`] is not known.
    replica: Option<runtime::Handle>,
}

/// What a service name asks about.
#[derive(Clone, Copy)]
enum Question {
    Readiness,
    Liveness,
    /// The name is not known, and never will be.
    Unknown,
}

impl Health {
    /// The service for the replica with this readiness, whose event loop runs on `replication`.
    pub(in crate::server::api) fn new(
        readiness: watch::Receiver<Readiness>,
        replication: Handle,
    ) -> Self {
        Self { readiness, replication, turn: Arc::default(), replica: None }
    }

    /// Also answers whether the cluster can spare this replica.
    pub(in crate::server::api) fn with_replica(self, replica: runtime::Handle) -> Self {
        Self { replica: Some(replica), ..self }
    }

    async fn spare(&self, replica: &runtime::Handle) -> Result<ServingStatus, Status> {
        // Anybody can ask, so only one question at a time reaches the replica.
        let _turn = self.turn.lock().await;
        let report = replica.report().await.map_err(Failure::Refused)?;
        Ok(match is_needed(report.id, &report.configuration.slots) {
            true => ServingStatus::NotServing,
            false => ServingStatus::Serving,
        })
    }

    /// Waits until the replication thread runs. If it hangs, probes time out, whichever thread serves them.
    async fn reach_replication(&self) {
        let turn = Arc::clone(&self.turn).lock_owned().await;
        // An error means that the process is ending.
        self.replication.spawn(erased(async move { drop(turn) })).await.ok();
    }
}

impl Question {
    fn named(name: &str) -> Self {
        match name {
            _ if LIVENESS.contains(&name) => Self::Liveness,
            _ if READINESS.contains(&name) => Self::Readiness,
            _ => Self::Unknown,
        }
    }

    /// A replica whose threads run is alive. So a replica that catches up, lacks a majority, waits for its disk or is
    /// stopping is not restarted for that: it would only have to start over.
    fn answer(self, readiness: &Readiness) -> ServingStatus {
        match (self, readiness) {
            (Self::Liveness, _) | (Self::Readiness, Readiness::Ready) => ServingStatus::Serving,
            (Self::Readiness, Readiness::NotReady(..)) => ServingStatus::NotServing,
            (Self::Unknown, _) => ServingStatus::ServiceUnknown,
        }
    }
}

#[tonic::async_trait]
impl health_server::Health for Health {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        if let (SPARE, Some(replica)) = (request.get_ref().service.as_str(), &self.replica) {
            return Ok(Response::new(response(self.spare(replica).await?)));
        }
        self.reach_replication().await;
        match Question::named(&request.get_ref().service).answer(&self.readiness.borrow()) {
            ServingStatus::ServiceUnknown => Err(Status::not_found("no service has this name")),
            status => Ok(Response::new(response(status))),
        }
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    /// Sends the status and each change to it. The stream ends when the replica stops, so a watcher cannot delay the stop.
    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        if request.get_ref().service == SPARE {
            return Err(Status::unimplemented("this name can be checked, but not watched"));
        }
        let question = Question::named(&request.get_ref().service);
        let mut told = None;
        let changes = WatchStream::new(self.readiness.clone()).filter_map(move |readiness| {
            let status = question.answer(&readiness);
            (told.replace(status) != Some(status)).then(|| Ok(response(status)))
        });
        Ok(Response::new(Box::pin(changes)))
    }
}

fn response(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse { status: status.into() }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tonic::Code;

    use super::health_server::Health as _;
    use super::*;
    use crate::server::runtime::Reason;

    fn ask(name: &str) -> Request<HealthCheckRequest> {
        Request::new(HealthCheckRequest { service: name.to_owned() })
    }

    /// The statuses that a watcher gets while the replica begins to serve and then stops.
    async fn watched(name: &str) -> Vec<ServingStatus> {
        let not_ready = |why: &str| Readiness::NotReady(Reason::Starting, why.to_owned());
        let (readiness, watched) = watch::channel(not_ready("starting"));
        let mut changes =
            Health::new(watched, Handle::current()).watch(ask(name)).await.unwrap().into_inner();
        let told = tokio::spawn(async move {
            let mut told = Vec::new();
            while let Some(response) = changes.next().await {
                told.push(response.unwrap().status());
            }
            told
        });
        for change in [not_ready("catching up"), Readiness::Ready, not_ready("stopping")] {
            tokio::task::yield_now().await;
            readiness.send_replace(change);
        }
        tokio::task::yield_now().await;
        drop(readiness);
        told.await.unwrap()
    }

    #[tokio::test]
    async fn each_name_has_its_own_answer() {
        use ServingStatus::{NotServing, ServiceUnknown, Serving};
        for name in READINESS {
            assert_eq!(watched(name).await, [NotServing, Serving, NotServing], "{name}");
        }
        assert_eq!(watched("liveness").await, [Serving]);
        // The watch goes on all the same.
        assert_eq!(watched("another").await, [ServiceUnknown]);
    }

    #[test]
    fn a_probe_is_answered_only_while_the_replication_thread_runs() {
        let runtime = || tokio::runtime::Builder::new_current_thread().enable_time().build();
        let (api, replication) = (runtime().unwrap(), runtime().unwrap());
        let health = Health::new(watch::channel(Readiness::Ready).1, replication.handle().clone());
        let probe = || health.check(ask("liveness"));
        for _ in 0..3 {
            let limited = async { tokio::time::timeout(Duration::from_millis(20), probe()).await };
            assert!(api.block_on(limited).is_err());
        }
        assert_eq!(replication.metrics().num_alive_tasks(), 1, "probes pile up");
        let answer = replication.block_on(probe()).unwrap();
        assert_eq!(answer.into_inner().status(), ServingStatus::Serving);
    }

    #[tokio::test]
    async fn a_replica_that_cannot_answer_calls_is_alive() {
        let (_readiness, watched) =
            watch::channel(Readiness::NotReady(Reason::Starting, "starting".to_owned()));
        let health = Health::new(watched, Handle::current());
        let status =
            async |name| health.check(ask(name)).await.map(|told| told.into_inner().status());
        assert_eq!(status("liveness").await.unwrap(), ServingStatus::Serving);
        for name in READINESS {
            assert_eq!(status(name).await.unwrap(), ServingStatus::NotServing, "{name}");
        }
        assert_eq!(status("another").await.unwrap_err().code(), Code::NotFound);
    }
}
