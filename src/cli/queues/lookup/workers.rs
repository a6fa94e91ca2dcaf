//! What the workers ask for.

use std::collections::BTreeSet;

use crate::client::Client;
use crate::net::proto::ListWorkersRequest;

/// The queues that workers ask for, also those that do not exist yet. None if the caller may not know.
pub(crate) async fn awaited(client: &Client) -> BTreeSet<String> {
    let list = client.read(ListWorkersRequest::default()).await.unwrap_or_default();
    list.workers.into_iter().flat_map(|worker| worker.queues).collect()
}
