//! What holds a key, and freeing keys.

use std::time::Duration;

use crate::client::{Answered, CallError, Client};
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::net::proto::{self, FreeKeyRequest, GetKeyRequest};

/// The answer of [`Client::get_key`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct KeyInfo {
    /// Whether a job with this key is skipped, unless it replaces the holder.
    pub is_taken: bool,
    /// The id of the job that holds the key, if one does. In a [key window](crate::QueueUpdate::key_window), it can be gone.
    pub holder: Option<u64>,
    /// For how much longer the key is kept after an ack or in a window, at least.
    pub kept_for: Option<Duration>,
}

/// Keys.
impl Client {
    /// Whether a key is taken, and by what. Any right on the queue is enough, so a sender whose job was skipped can ask.
    /// The [scope](crate::NewJob::key_scope) is usually a task's name. An empty one means all scopes.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn get_key(
        &self,
        queue: &str,
        key: &str,
        scope: &str,
    ) -> Result<Answered<KeyInfo>, CallError> {
        let [queue, key, key_scope] = [queue, key, scope].map(str::to_owned);
        let request = GetKeyRequest { queue, key, key_scope };
        self.call(request).await.typed(|answer| {
            let (holder, kept_for) =
                ((answer.holder > 0).then_some(answer.holder), answer.kept_for);
            Some(KeyInfo {
                is_taken: answer.taken,
                holder,
                kept_for: kept_for.and_then(proto::length),
            })
        })
    }

    /// Frees a key that is kept after its job's ack or in a window, and gives in how many scopes it was kept. An empty scope means
    /// all. Its dead jobs are no longer [outdated](crate::Job::is_outdated). Without a window, a job that still has the key goes on holding it.
    /// Not tried again if it may have been executed: another job can have used the key since.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn free_key(
        &self,
        queue: &str,
        key: &str,
        scope: &str,
    ) -> Result<Answered<u32>, CallError> {
        let [queue, key, key_scope] = [queue, key, scope].map(str::to_owned);
        let request = FreeKeyRequest { queue, key, key_scope, oldest: false };
        self.call(request).await.typed(|answer| Some(answer.count))
    }

    /// The same for all kept keys of a queue, 1,000 at a time. Gives their number.
    ///
    /// # Errors
    /// As [`Self::free_key`]. What earlier steps did stays.
    pub async fn free_all_keys(&self, queue: &str) -> Result<u64, CallError> {
        let request =
            FreeKeyRequest { queue: queue.to_owned(), oldest: true, ..Default::default() };
        let mut freed = 0;
        loop {
            let count = self.call(request.clone()).await.typed(|it| Some(it.count))?.answer;
            freed += u64::from(count);
            if (count as usize) < MAX_TOUCHED {
                return Ok(freed);
            }
        }
    }
}
