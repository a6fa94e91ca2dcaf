//! A backup from a replica whose state no majority confirms.

use crate::cli::status::ask_all;
use crate::client::{Credentials, Endpoint};

/// The warning for a backup that this replica has just sent, if it needs one.
pub(super) async fn doubt(source: &Endpoint, credentials: &Credentials) -> Option<String> {
    let (_, status) = ask_all(vec![source.clone()], credentials).await.pop()?;
    let status = status.ok()?;
    let replica = status.replica;
    status.comparison?.no_majority.then(|| {
        format!(
            "the states of the replicas differ, and no majority agrees: this backup has that of replica {replica}, which may be \
             wrong; no older backup was removed"
        )
    })
}
