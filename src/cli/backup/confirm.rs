//! Tells the replicas of a good backup, for their metric.

use std::time::Duration;

use prost::Message as _;
use tokio::task::JoinSet;

use crate::client::{Credentials, Endpoint, Link};
use crate::net::proto::ConfirmBackupRequest;

/// How long a replica that is down can hold up the command.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Tells all replicas at once. A failure is no error: the backup is good, and at worst an alert asks for another one.
pub(super) async fn confirm(endpoints: &[Endpoint], credentials: &Credentials, time_ms: u64) {
    let mut calls = JoinSet::new();
    for endpoint in endpoints {
        let (endpoint, credentials) = (endpoint.clone(), credentials.clone());
        calls.spawn(tokio::time::timeout(TIMEOUT, async move {
            let link = Link::connect(&endpoint, &credentials, TIMEOUT).await?;
            let request = ConfirmBackupRequest { time_ms }.encode_to_vec();
            link.unary("/ftqueue.v1.FTQueueAdmin/ConfirmBackup", request, TIMEOUT).await
        }));
    }
    calls.join_all().await;
}
