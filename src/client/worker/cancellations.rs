//! Tells running jobs that they were cancelled, or have lost their leases. A renewal would only find that out after a third of the lease.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use crate::client::{CallError, Client};
use crate::model::operation::work::limits::MAX_IDS;
use crate::net::proto::{CheckLeasesRequest, CheckLeasesResponse};

/// A job is watched once it has run this long. So quick jobs cost no call.
const AFTER: Duration = Duration::from_millis(500);
/// How often the cluster is asked, for all jobs of a worker together.
const EVERY: Duration = Duration::from_secs(1);

/// The jobs of a worker that are watched, by lease. Cheap to clone.
#[derive(Clone)]
pub(super) struct Cancellations {
    client: Client,
    watched: Arc<Mutex<BTreeMap<u64, oneshot::Sender<bool>>>>,
}

impl Cancellations {
    pub(super) fn new(client: &Client) -> Self {
        // Renewals already report a cluster that cannot be reached.
        Self { client: Client { unreached: None, ..client.clone() }, watched: Arc::default() }
    }

    /// Ends if this lease no longer counts, while [`Self::watch`] runs. Gives whether its job was cancelled.
    pub(super) async fn of(&self, lease: u64) -> bool {
        sleep(AFTER).await;
        let (tell, told) = oneshot::channel();
        self.watched().insert(lease, tell);
        match told.await {
            Ok(is_cancelled) => is_cancelled,
            Err(_) => pending().await,
        }
    }

    /// Asks the cluster, for ever.
    pub(super) async fn watch(self) {
        loop {
            sleep(EVERY).await;
            self.watched().retain(|_, job| !job.is_closed());
            let leases: Vec<u64> = self.watched().keys().copied().collect();
            for leases in leases.chunks(MAX_IDS) {
                let Ok(CheckLeasesResponse { cancelled, lost }) = self.ask(leases).await else {
                    break;
                };
                for lease in cancelled.iter().chain(&lost) {
                    if let Some(job) = self.watched().remove(lease) {
                        job.send(cancelled.contains(lease)).unwrap_or_default();
                    }
                }
            }
        }
    }

    /// Whether a lease that no longer counts is that of a cancelled job, as far as the cluster says so at once.
    pub(super) async fn explains(&self, lease: u64) -> bool {
        timeout(EVERY, self.ask(&[lease]))
            .await
            .is_ok_and(|it| it.is_ok_and(|it| !it.cancelled.is_empty()))
    }

    async fn ask(&self, leases: &[u64]) -> Result<CheckLeasesResponse, CallError> {
        let called = self.client.call(CheckLeasesRequest { leases: leases.to_vec() }).await;
        Ok(called.typed(Some)?.answer)
    }

    fn watched(&self) -> MutexGuard<'_, BTreeMap<u64, oneshot::Sender<bool>>> {
        self.watched.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
