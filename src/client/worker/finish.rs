//! The end of a job that succeeded: its ack is sent with a receive, or is committed with the job's follow-ups.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::leases::Asked;
use super::pace::Turn;
use super::{PAUSE, Trouble, Worker};
use crate::client::{CallError, Commit, Item, Job, Outcome, Release};

/// How long an ack relies on its receive. A replica can hold receives back, or refuse them, while it still takes acks.
const ACK_BY_RECEIVE_WITHIN: Duration = Duration::from_millis(500);
/// The first pause before a commit is repeated. It doubles up to [`PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(50);

impl Worker {
    /// Acks an item. The same call gives the next one if it is ready, with the beginning of its lease.
    pub(super) async fn ack_and_receive(
        &self,
        turn: Turn<'_>,
        item: &Item,
    ) -> Option<(Job, Asked)> {
        let asked = Asked::now();
        let mut receiving =
            pin!(self.receive(turn, self.options(1).acks([item.lease]).wait(Duration::ZERO)));
        let ack = || self.settle(item);
        let (received, ack_found_none) = match timeout(ACK_BY_RECEIVE_WITHIN, &mut receiving).await
        {
            Ok(Ok(received)) => (Ok(received), true),
            Ok(Err(error)) => (Err(error), ack().await),
            Err(_) => tokio::join!(receiving, ack()),
        };
        let receive_found_none = match &received {
            Ok(received) => !received.lost.is_empty() && !received.was_repeated,
            Err(error) => error.outcome() != Outcome::Unknown,
        };
        if ack_found_none && receive_found_none {
            self.tell(Trouble::Lost(item));
        }
        // If the error lasts, the worker's next receive reports it.
        let mut next = received.ok()?.jobs;
        if next.iter().all(|next| asked.is_fresh(next)) {
            return Some((next.pop()?, asked));
        }
        self.give_back(&next).await;
        None
    }

    /// Acks an item and sends its follow-ups, however long no replica can be reached or a queue is full. The caller keeps
    /// the lease meanwhile.
    ///
    /// # Errors
    /// How to give the item back, if the commit is refused for good or the worker stops while a queue is full.
    pub(super) async fn commit(
        &self,
        item: &Job,
        follow_ups: Commit,
        is_stopping: &AtomicBool,
    ) -> Result<(), Release> {
        let commit = follow_ups.ack(item.lease);
        let (mut pause, mut maybe_done, mut has_told) = (FIRST_PAUSE, false, false);
        // Each call has a new name. The lease keeps a second one from sending anything.
        while let Err(error) = self.client.commit(commit.clone()).await {
            if error.reason() == "LEASE_LOST" {
                if !maybe_done {
                    self.tell(Trouble::Lost(item));
                }
                break;
            }
            if is_full(&error) {
                if is_stopping.load(Ordering::Relaxed) {
                    let why = "the worker was stopped while the follow-ups waited for room";
                    return Err(Release::interrupted(item, why));
                }
                // Short waits are how a limit is meant to work.
                if pause == PAUSE && !has_told {
                    has_told = true;
                    self.tell(Trouble::Blocked(item, &error));
                }
            } else {
                self.tell(Trouble::Failed(&error));
                if !error.is_temporary() && !error.failure().is_forgotten() {
                    let (message, reason) = (error.message(), error.reason());
                    let why = format!("its follow-ups were refused: {message} ({reason})");
                    return Err(Release::failed(why));
                }
            }
            maybe_done |= error.outcome() == Outcome::Unknown;
            sleep(pause).await;
            pause = PAUSE.min(2 * pause);
        }
        Ok(())
    }
}

fn is_full(error: &CallError) -> bool {
    ["QUEUE_AT_LIMIT", "ITEMS_FULL", "QUEUES_FULL", "STORAGE_FULL"].contains(&error.reason())
}
