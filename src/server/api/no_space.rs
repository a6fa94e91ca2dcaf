//! Adds to a refusal for lack of memory or disk which queue holds the space, and what to do.
//!
//! The replica is asked after the refusal, so nothing of this is ordered or stored.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::errors::Failure;
use crate::server::monitor::diagnosis::{disk_advice, memory_advice};
use crate::server::monitor::{Viewer, own_usage};
use crate::server::runtime::{Handle, Refusal, Report};

/// However many calls are refused, the replica is asked once in this time.
const ASK_EVERY: Duration = Duration::from_millis(250);
/// A refusal waits for the replica's report at most this long, and at most this part of the call's timeout.
const LONGEST_WAIT: Duration = Duration::from_millis(500);
const PART_OF_TIMEOUT: u32 = 20;

/// Explains the refusals of one service.
#[derive(Default)]
pub(super) struct Explainer(Mutex<Latest>);

#[derive(Default)]
struct Latest {
    asked: Option<Instant>,
    report: Option<Arc<Report>>,
}

impl Explainer {
    /// `failure` is `DisksShort` or `BytesFull`. If the replica does not report in time, the advice is general.
    pub(super) async fn explain(
        &self,
        failure: Failure,
        replica: &Handle,
        viewer: Viewer,
        call_timeout: Duration,
    ) -> Failure {
        let wait = LONGEST_WAIT.min(call_timeout / PART_OF_TIMEOUT);
        let report = timeout(wait, self.report(replica)).await.ok().flatten();
        let usage = report.map(|report| own_usage(&report, &viewer)).unwrap_or_default();
        let (advice, holder) = match failure {
            Failure::Refused(Refusal::DisksShort { .. }) => {
                (disk_advice(&usage), usage.disk_holder)
            }
            _ => (memory_advice(&usage), usage.memory_holder),
        };
        Failure::NoSpace {
            failure: Box::new(failure),
            holder: Box::new(holder.unwrap_or_default()),
            advice,
        }
    }

    async fn report(&self, replica: &Handle) -> Option<Arc<Report>> {
        let mut latest = self.0.lock().await;
        if latest.asked.is_none_or(|asked| asked.elapsed() >= ASK_EVERY) {
            // Noted first: callers that give up must not fill a busy replica's channel with queries.
            *latest = Latest { asked: Some(Instant::now()), report: None };
            latest.report = replica.report().await.ok().map(Arc::new);
        }
        latest.report.clone()
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::{mpsc, watch};
    use tonic::Status;

    use super::*;
    use crate::server::runtime::Readiness;

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_refusals_asks_a_busy_replica_once_and_gets_general_advice() {
        let (queries, asked) = mpsc::channel(100);
        let replica = Handle::new(mpsc::channel(1).0, queries, watch::channel(Readiness::Ready).1);
        let explainer = Explainer::default();
        for _ in 0..50 {
            let failure = Failure::Refused(Refusal::DisksShort {
                replicas: vec![crate::model::types::ReplicaId(0)],
            });
            let explained =
                explainer.explain(failure, &replica, Viewer(None), Duration::from_millis(20));
            let status = Status::from(explained.await);
            assert!(status.message().contains("See 'ftqueue queues'"), "{status}");
        }
        assert_eq!(asked.len(), 1);
    }
}
