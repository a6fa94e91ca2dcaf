//! Moves ready jobs to another queue, or back to the queues in which they died.

use std::time::Duration;

use crate::client::{Answered, Ask, CallError, Client, Failure, Link, Selection};
use crate::model::operation::RequestName;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::net::proto::{MoveItemsByIdRequest, MoveItemsRequest, MoveItemsResponse};

/// The counts of [`Client::move_jobs`].
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct Moved {
    /// How many jobs have moved.
    pub moved: u64,
    /// How many have not: they have no source, that queue is gone, a worker has just got them, their group holds them
    /// back, they are parents or children, they are integers, or they [cannot be retried](Client::left_dead).
    pub stayed: u64,
}

impl Client {
    /// Moves a queue's ready jobs, by rising id: all of them, or `most` (at least 1). They become new jobs of the queue `to`,
    /// without attempts. If `to` is none or empty, each goes back to its [source](crate::Job::source). After each step of up
    /// to 1,000 jobs, `progress` gets the counts so far.
    ///
    /// It takes no more jobs than were ready at first, so it ends even if they die again and come back. No job is lost or
    /// doubled. But a step whose answer is lost is not counted, so after a failover more jobs can have moved. With
    /// `most`, such a step fails with an unknown outcome instead, because a repeat could exceed it.
    ///
    /// The caller needs `manage` and `work` on the queue, and `push` on each target.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if the queue or `to` is missing, and `QUEUE_AT_LIMIT` or `ITEMS_FULL`
    /// if a target cannot take all of a step. What earlier steps did stays.
    pub async fn move_jobs(
        &self,
        queue: &str,
        to: Option<&str>,
        most: Option<u64>,
        mut progress: impl FnMut(Moved),
    ) -> Result<Moved, CallError> {
        let waiting = self.get_queue(queue).await?.answer.ready;
        let left = |Moved { moved, stayed }| {
            let wanted = most.unwrap_or(u64::MAX).saturating_sub(moved);
            waiting.saturating_sub(moved + stayed).min(wanted)
        };
        let (queue, to_queue) = (queue.to_owned(), to.unwrap_or_default().to_owned());
        let mut request = MoveItemsRequest { queue, to_queue, ..Default::default() };
        let mut counts = Moved::default();
        // An empty queue gets one call too, which reports a missing target or right.
        loop {
            let size = left(counts).clamp(1, MAX_TOUCHED as u64);
            request.page_size = size.try_into().unwrap_or(1);
            let step = Step { request: request.clone(), takes_all: most.is_none() };
            let page = self.call(step).await.typed(Some)?.answer;
            self.note_skipped(page.skipped, page.left_dead);
            counts.moved += u64::from(page.moved);
            counts.stayed += u64::from(page.stayed);
            progress(counts);
            request.page_token = page.next_page_token;
            if request.page_token.is_empty() || left(counts) == 0 {
                return Ok(counts);
            }
        }
    }

    /// The same for selected jobs that are ready or delayed. A delayed job keeps the time until which it waits.
    ///
    /// # Errors
    /// As [`Self::move_jobs`].
    pub async fn move_selected(
        &self,
        queue: &str,
        to: Option<&str>,
        selected: &Selection,
        mut progress: impl FnMut(Moved),
    ) -> Result<Moved, CallError> {
        let mut counts = Moved::default();
        for ids in selected.ids().chunks(MAX_TOUCHED) {
            let (queue, to_queue) = (queue.to_owned(), to.unwrap_or_default().to_owned());
            let request = MoveItemsByIdRequest {
                queue,
                to_queue,
                ids: ids.to_vec(),
                mode: selected.mode.into(),
            };
            let answer = self.call(request).await.typed(Some)?.answer;
            self.note_skipped(answer.skipped, answer.left_dead);
            let moved = u64::from(answer.moved);
            counts.moved += moved;
            counts.stayed += (ids.len() as u64).saturating_sub(moved);
            progress(counts);
        }
        Ok(counts)
    }
}

/// A repeat of `MoveItems` moves a further page. That does no harm if all pages must move.
struct Step {
    request: MoveItemsRequest,
    takes_all: bool,
}

impl Ask for Step {
    type Answer = MoveItemsResponse;

    fn is_named(&self) -> bool {
        false
    }

    fn is_repeatable(&self) -> bool {
        self.takes_all
    }

    async fn send(
        &self,
        link: Link,
        _: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<MoveItemsResponse>, Failure> {
        self.request.send(link, None, timeout).await
    }
}
