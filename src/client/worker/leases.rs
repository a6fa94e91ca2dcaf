//! A worker's leases: checked before a job, renewed during it, settled after it.

use std::pin::pin;
use std::time::{Duration, SystemTime};

use tokio::time::{Instant, sleep, timeout};

use super::{PAUSE, Trouble, Worker};
use crate::client::{CallError, Job, Outcome, Release};

/// The shortest lease that there can be.
const SHORTEST_LEASE: Duration = Duration::from_secs(1);

/// When a call was made. The lease that it got began no earlier, however late its answer is read.
#[derive(Clone, Copy)]
pub(super) struct Asked {
    steady: Instant,
    wall: SystemTime,
}

impl Asked {
    pub(super) fn now() -> Self {
        Self { steady: Instant::now(), wall: SystemTime::now() }
    }

    /// The steady clock stands still while the machine is suspended, so the wall clock counts too.
    fn longest_age(self) -> Duration {
        self.steady.elapsed().max(self.wall.elapsed().unwrap_or_default())
    }

    /// Whether an item that this call brought has enough of its lease left to start its job.
    pub(super) fn is_fresh(self, item: &Job) -> bool {
        self.longest_age() < item.time_left / 3
    }

    /// What is left of a time that began with the call.
    fn rest_of(self, time: Duration) -> Duration {
        time.saturating_sub(self.steady.elapsed())
    }
}

/// Why a job must stop.
pub(super) enum Unkept {
    Lost,
    Unrenewed,
}

impl Worker {
    /// How long a renewal of the item's lease lasts at least.
    pub(crate) fn lease_of(&self, item: &Job) -> Duration {
        self.lease.unwrap_or(item.time_left).max(SHORTEST_LEASE)
    }

    /// Keeps only the items whose leases still count, and gives when these began. The answer that brought them can be old: this
    /// process may have been paused while it waited.
    pub(super) async fn confirm(
        &self,
        items: &mut Vec<Job>,
        received: Asked,
    ) -> Result<Asked, CallError> {
        if items.iter().all(|item| received.is_fresh(item)) {
            return Ok(received);
        }
        self.renew_unstarted(items).await
    }

    /// As [`Self::confirm`], but always asks the cluster.
    pub(super) async fn renew_unstarted(&self, items: &mut Vec<Job>) -> Result<Asked, CallError> {
        loop {
            let asked = Asked::now();
            match self.client.renew(&leases(items), None).await {
                Ok(lost) => {
                    for item in items.extract_if(.., |item| lost.answer.contains(&item.lease)) {
                        self.tell(Trouble::Lost(&item));
                    }
                    if items.iter().all(|item| asked.longest_age() < self.lease_of(item)) {
                        return Ok(asked);
                    }
                    items.iter().for_each(|item| self.tell(Trouble::Unrenewed(item)));
                }
                Err(error) if error.is_outage() => {
                    self.tell(Trouble::Failed(&error));
                    sleep(PAUSE).await;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Gives back items whose jobs have not started. If that fails, their leases end by themselves.
    pub(super) async fn give_back(&self, items: &[Job]) {
        if !items.is_empty()
            && let Err(error) = self.client.release(&leases(items), Release::not_begun()).await
        {
            self.tell(Trouble::Failed(&error));
        }
    }

    /// The same, however long no replica can be reached.
    pub(super) async fn give_back_surely(&self, items: &[Job]) {
        while !items.is_empty()
            && let Err(error) = self.client.release(&leases(items), Release::not_begun()).await
        {
            self.tell(Trouble::Failed(&error));
            if !error.is_outage() {
                break;
            }
            sleep(PAUSE).await;
        }
    }

    /// Renews an item's lease until its job must stop.
    pub(super) async fn keep(&self, item: &Job, mut since: Asked) -> Unkept {
        // One third passes before a renewal, one is for its tries, and one is left to stop the job.
        let third = self.lease_of(item) / 3;
        loop {
            sleep(since.rest_of(third)).await;
            let mut renewal = pin!(self.renew(item, PAUSE.min(third / 2)));
            let renewed = match timeout(since.rest_of(2 * third), &mut renewal).await {
                Ok(renewed) => renewed,
                Err(_) if self.stop_unrenewed => return Unkept::Unrenewed,
                Err(_) => {
                    self.tell(Trouble::Unrenewed(item));
                    renewal.await
                }
            };
            match renewed {
                Some(asked) => since = asked,
                None => return Unkept::Lost,
            }
        }
    }

    /// Tries until a replica answers. None if the lease is lost.
    async fn renew(&self, item: &Job, pause: Duration) -> Option<Asked> {
        loop {
            let asked = Asked::now();
            match self.client.renew(&[item.lease], None).await {
                Ok(lost) => return lost.answer.is_empty().then_some(asked),
                Err(error) => self.tell(Trouble::Failed(&error)),
            }
            sleep(pause).await;
        }
    }

    /// Acks an item, however long no replica can be reached: finished work should not be repeated. Gives
    /// whether the lease no longer counted, as far as that is certain.
    pub(super) async fn settle(&self, item: &Job) -> bool {
        let mut maybe_done = false;
        loop {
            match self.client.ack(&[item.lease]).await {
                Ok(lost) => return !lost.answer.is_empty() && !maybe_done,
                Err(error) => {
                    self.tell(Trouble::Failed(&error));
                    if !error.is_outage() {
                        return false;
                    }
                    maybe_done |= error.outcome() == Outcome::Unknown;
                    sleep(PAUSE).await;
                }
            }
        }
    }
}

fn leases(items: &[Job]) -> Vec<u64> {
    items.iter().map(|item| item.lease).collect()
}
