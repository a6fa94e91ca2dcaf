//! Retries all dead items of a queue, each once.
//!
//! `RetryItems` without ids takes the dead items with the lowest ids. A second such call would take those of the first one that
//! have died again. So more items than one call takes are listed in the order of their ids, and retried by id.

use std::sync::atomic::Ordering::Relaxed;

use super::{ItemState, QueueInfo};
use crate::client::{CallError, Client};
use crate::model::operation::work::limits::{MAX_IDS, MAX_TOUCHED};
use crate::net::proto::RetryItemsRequest;

const PAGE: u32 = MAX_TOUCHED as u32;

impl Client {
    /// Makes all dead items ready, and gives their number; their attempts count from 0. An item that dies again meanwhile
    /// stays dead. After each step, `progress` gets the number so far.
    ///
    /// More than 1,000 items are listed first, which needs the right `read`. Without it, as many items are retried as were
    /// dead, but one that dies again can be retried instead of another.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue. What earlier steps did stays.
    pub async fn retry_all(
        &self,
        queue: &str,
        mut progress: impl FnMut(u64),
    ) -> Result<u64, CallError> {
        let mut retried = 0;
        let mut add = |more: u32| {
            retried += u64::from(more);
            progress(retried);
        };
        let dead = self.describe_queue(queue).await?.map_or(0, |it| it.dead);
        let calls = dead.div_ceil(PAGE.into()).max(1);
        if calls == 1 || !self.retry_listed(queue, &mut add).await? {
            for _ in 0..calls {
                add(self.retry_some(queue, &[]).await?);
            }
        }
        Ok(retried)
    }

    /// Makes up to 100 dead jobs with these ids ready, or else the first 1,000. Gives their number.
    pub(crate) async fn retry_some(&self, queue: &str, ids: &[u64]) -> Result<u32, CallError> {
        let request = RetryItemsRequest { queue: queue.to_owned(), ids: ids.to_vec() };
        let answer = self.call(request).await.typed(Some)?.answer;
        self.note_skipped(answer.skipped);
        Ok(answer.retried)
    }

    /// How many dead jobs the retries and moves of this client and its clones have left out so far, because their keys were
    /// used since. That happens only in a queue with `keep_keys`.
    pub fn skipped_retries(&self) -> u64 {
        self.inner.skipped.load(Relaxed)
    }

    pub(super) fn note_skipped(&self, count: impl Into<u64>) {
        self.inner.skipped.fetch_add(count.into(), Relaxed);
    }

    /// None if there is no such queue. Any right on it is enough.
    pub(crate) async fn describe_queue(&self, queue: &str) -> Result<Option<QueueInfo>, CallError> {
        let mut next = None;
        loop {
            let page = self.describe_queues(queue, PAGE, next.as_deref()).await?.answer;
            let found = page.entries.into_iter().find(|it| it.name == queue);
            if found.is_some() || page.next.is_none() {
                return Ok(found);
            }
            next = page.next;
        }
    }

    /// False if the caller lacks the right to list items.
    async fn retry_listed(
        &self,
        queue: &str,
        add: &mut impl FnMut(u32),
    ) -> Result<bool, CallError> {
        let mut next = None;
        loop {
            let listed = self.list_jobs(queue, Some(ItemState::Dead), PAGE, next.as_deref()).await;
            let page = match listed {
                Err(error) if next.is_none() && error.reason() == "RIGHT_MISSING" => {
                    return Ok(false);
                }
                listed => listed?.answer,
            };
            let ids: Vec<u64> = page.entries.iter().map(|job| job.id).collect();
            for ids in ids.chunks(MAX_IDS) {
                add(self.retry_some(queue, ids).await?);
            }
            next = page.next;
            if next.is_none() {
                return Ok(true);
            }
        }
    }
}
