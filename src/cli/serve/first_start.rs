//! A replica that waits with an empty directory notices `ftqueue init`.

use std::path::PathBuf;
use std::time::Duration;

use tracing::warn;

use crate::core::storage;
use crate::server::runtime::{Handle, Readiness, Reason};

/// How often the directory is looked at.
const LOOK_EACH: Duration = Duration::from_millis(100);

/// Passes the leave to make a new cluster on to the replica. Ends once the directory belongs to a cluster.
pub(super) async fn watch(directory: PathBuf, replica: Handle) {
    let mut readiness = replica.readiness();
    let is_of_cluster = |it: &Readiness| {
        matches!(it, Readiness::Ready | Readiness::NotReady(Reason::Recovering, _))
    };
    let pass_on = async {
        while !storage::is_new_cluster_allowed(&directory) {
            tokio::time::sleep(LOOK_EACH).await;
        }
        replica.init().await;
        std::future::pending().await
    };
    let has_begun = tokio::select! {
        found = readiness.wait_for(is_of_cluster) => found.is_ok(),
        never = pass_on => never,
    };
    if has_begun {
        // A sync can take long.
        let forbid = tokio::task::spawn_blocking(move || storage::forbid_new_cluster(&directory));
        if let Ok(Err(error)) = forbid.await {
            warn!(%error, "cannot remove the file new-cluster from the data directory");
        }
    }
}
