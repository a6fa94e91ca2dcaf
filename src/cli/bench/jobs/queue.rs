//! The queue of a load of jobs: new for each run, empty at its end, and then deleted.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use super::load::Load;
use crate::client::{CallError, Client, Outcome, QueueUpdate};

/// A job whose receive got no answer comes again after this time.
const LEASE: Duration = Duration::from_secs(10);
/// How long no job can come, beyond its delay, before the check is abandoned.
const STALL: Duration = Duration::from_secs(60);
/// How often the queue is looked at after the load.
const LOOK: Duration = Duration::from_millis(50);
/// How often a delete of unknown outcome is tried.
const DELETES: usize = 3;

/// Creates the queue if it is missing. Gives how many jobs workers can still get or ack.
pub(super) async fn ensure(client: &Client, queue: &str) -> Result<u64, CallError> {
    let queue = client.update_queue(queue, QueueUpdate::default().lease(LEASE)).await?.answer;
    Ok(queue.ready.saturating_add(queue.leased).saturating_add(queue.delayed))
}

/// Waits until the workers have emptied the queue, after the last push. Gives how many jobs are lost: a job leaves the queue
/// only by an ack, so one that has not come by then never will. None if the queue does not become empty.
pub(super) async fn count_lost(client: &Client, load: &Load) -> Option<u64> {
    let arrived = || load.ledger.borrow().arrived;
    let (mut seen, mut since) = (arrived(), Instant::now());
    while since.elapsed() < load.shape.delay + STALL {
        if ensure(client, &load.queue).await.is_ok_and(|left| left == 0) {
            return Some(load.ledger.borrow().awaited);
        }
        sleep(LOOK).await;
        if arrived() > seen {
            (seen, since) = (arrived(), Instant::now());
        }
    }
    None
}

/// Says whether the queue is gone.
pub(super) async fn delete(client: &Client, queue: &str) -> bool {
    // Nobody else uses this name, so another try is safe.
    for _ in 0..DELETES {
        match client.delete_queue(queue).await {
            Ok(_) => return true,
            Err(error) if error.outcome() == Outcome::Unknown => {}
            Err(error) => return error.reason() == "QUEUE_NOT_FOUND",
        }
    }
    false
}
