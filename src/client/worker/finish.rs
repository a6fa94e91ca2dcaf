//! The end of a job that succeeded: its ack is sent with a receive, or is committed with the job's follow-ups.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::leases::Asked;
use super::pace::Turn;
use super::results::Committer;
use super::saver::{Saver, Stop, WAIT_FOR_SPACE, Wait, is_full, lacks_other_right};
use super::{FIRST_PAUSE, PAUSE, Trouble, Worker};
use crate::client::{CallError, Commit, Job, Outcome, Release};

/// How long an ack relies on its receive. A replica can hold receives back, or refuse them, while it still takes acks.
const ACK_BY_RECEIVE_WITHIN: Duration = Duration::from_millis(500);

/// What a job that has not failed asks of its worker.
pub(super) enum Ending {
    /// Ack it, with these follow-ups. A job that has children brings its saver.
    Done(Commit, Option<Arc<Saver>>),
    /// Run it again after this wait.
    Waits(Wait, Arc<Saver>),
}

impl Worker {
    /// Acks an item. The same call gives the next one if it is ready, with the beginning of its lease.
    pub(super) async fn ack_and_receive(&self, turn: Turn<'_>, item: &Job) -> Option<(Job, Asked)> {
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

    /// Acks an item and sends its follow-ups, or has it wait, however long no replica can be reached. The caller keeps the lease
    /// meanwhile.
    ///
    /// # Errors
    /// If the commit is refused for good, a flow finds no space, or the worker stops while the cluster is full.
    pub(super) async fn finish(
        &self,
        item: &Job,
        ending: Ending,
        committer: &Committer,
        is_stopping: &AtomicBool,
    ) -> Result<(), Stop> {
        let (mut commit, parent) = match ending {
            Ending::Done(follow_ups, parent) => (follow_ups.ack(item.lease), parent),
            Ending::Waits(wait, saver) => return saver.wait(wait).await,
        };
        let Err(outcome) = committer.share(&commit).await else { return Ok(()) };
        let (mut pause, mut maybe_done, mut has_told) =
            (FIRST_PAUSE, outcome == Outcome::Unknown, false);
        let mut full_since = None;
        // Each call has a new name. The lease keeps a second one from sending anything.
        while let Err(error) = self.client.commit(commit.clone()).await {
            match (error.reason(), &parent) {
                ("LEASE_LOST", _) => return if maybe_done { Ok(()) } else { Err(Stop::Lost) },
                // A dead child was retried after the join.
                ("CHILDREN_LIVE", Some(saver)) => return saver.wait(Wait::Children(0)).await,
                ("CHILDREN_LIVE", None) => {
                    return Err(refused("its ack was refused", &error).into());
                }
                (reason, _)
                    if has_siblings(&commit)
                        && (reason == "SIBLINGS_NOT_ALLOWED" || lacks_other_right(&error)) =>
                {
                    return Err(refused("its siblings were refused", &error).dead().into());
                }
                _ => {}
            }
            maybe_done |= error.outcome() == Outcome::Unknown;
            if is_full(&error) {
                if is_stopping.load(Ordering::Relaxed) {
                    if !std::mem::replace(&mut commit.0.exceed_limits, true) {
                        continue;
                    }
                    let why = "the worker was stopped while the follow-ups waited for room";
                    return Err(Release::interrupted(item, why).into());
                }
                if full_since.get_or_insert_with(Instant::now).elapsed() >= WAIT_FOR_SPACE
                    && let Some(release) = out_of_space(&commit, parent.is_some(), &error)
                {
                    return Err(release.into());
                }
                // Short waits are how a limit is meant to work.
                if pause == PAUSE && !has_told {
                    has_told = true;
                    self.tell(Trouble::Blocked(item, &error));
                }
            } else {
                self.tell(Trouble::Failed(&error));
                let may_pass = error.is_outage() && !lacks_other_right(&error);
                if !may_pass && !error.failure().is_forgotten() {
                    return Err(refused("its follow-ups were refused", &error).into());
                }
            }
            sleep(pause).await;
            pause = PAUSE.min(2 * pause);
        }
        Ok(())
    }
}

/// How a job of a flow gives up. Other jobs wait on, and so do ordinary follow-ups at their queue's limit.
fn out_of_space(commit: &Commit, is_parent: bool, error: &CallError) -> Option<Release> {
    let is_backpressure = error.reason() == "QUEUE_AT_LIMIT" && !commit.0.pushes.is_empty();
    if has_siblings(commit) || !commit.0.results.is_empty() && !is_backpressure {
        // Each further attempt would repeat its work.
        return Some(refused("its result or its siblings found no space", error).dead());
    }
    (is_parent && !is_backpressure).then(|| refused("its follow-ups found no space", error))
}

fn has_siblings(Commit(commit): &Commit) -> bool {
    commit.pushes.iter().any(|it| it.siblings)
}

fn refused(what: &str, error: &CallError) -> Release {
    Release::failed(format!("{what}: {} ({})", error.message(), error.reason()))
}
