//! What `send` says of jobs that would most likely never run.

use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::options::format_length;
use crate::cli::queues::lookup::names;
use crate::client::Client;
use crate::net::proto::ListQueueStatusesRequest;

/// How long each question may take. No warning is worth a longer wait.
const PATIENCE: Duration = Duration::from_secs(2);

/// Whether one replica lists this queue to the caller; none if it does not say at once. That writes nothing to the log, so it
/// costs a send little.
pub(super) async fn exists(client: &Client, queue: &str) -> Option<bool> {
    let request =
        ListQueueStatusesRequest { prefix: queue.to_owned(), page_size: 1, after: String::new() };
    let is_unreached = Notify::new();
    let stop = async { timeout(PATIENCE, is_unreached.notified()).await.unwrap_or_default() };
    let called = client.call_until(request, None, stop, |_| is_unreached.notify_one()).await;
    Some(called.result.ok()?.answer.queues.iter().any(|it| it.name == queue))
}

/// For a queue that was missing before the send.
pub(super) async fn warn_if_misspelt(client: &Client, queue: &str) {
    if let Ok(Some(meant)) = timeout(PATIENCE, names::misspelt(client, queue)).await
        && exists(client, queue).await == Some(true)
    {
        tell(&format!(
            "warning: this has created the queue {}; did you mean {}? Then run `ftqueue move {} --to {}`",
            named(queue),
            named(&meant),
            quoted_visibly(queue),
            quoted_visibly(&meant)
        ));
    }
}

/// Fails if the queue would remove jobs that are due after `wait` before they run.
pub(super) async fn outlives_delay(
    client: &Client,
    queue: &str,
    wait: Duration,
) -> Result<(), String> {
    // If this call fails, so does the send, which then says why.
    let found = client.describe_queue(queue).await.ok().flatten();
    match found.map(|it| it.policy().max_age).filter(|age| !age.is_zero() && *age <= wait) {
        Some(age) => Err(format!(
            "nothing was sent: {} removes its jobs after {}, before this delay ends. Raise that with `ftqueue set {} --max-age`",
            named(queue),
            format_length(age),
            quoted_visibly(queue)
        )),
        None => Ok(()),
    }
}
