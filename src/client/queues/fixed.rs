//! The calls whose types cannot grow. Each converts to and from the call that does the work.
//!
//! Their signatures stay exactly as they are: even `impl Into` would break a caller that passes `Default::default()`.

use super::types::{Item, ItemState, NewItem, Page, Queue, QueueSettings, Receive};
use crate::client::{Answered, CallError, Client, Named};

/// Work queues, with plain structs.
impl Client {
    /// As [`Self::send_jobs`], with [`NewItem`]s.
    ///
    /// # Errors
    /// As [`Self::send_jobs`].
    pub async fn send<I: Into<NewItem>>(
        &self,
        queue: &str,
        items: impl IntoIterator<Item = I>,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        self.send_jobs(queue, items).await
    }

    /// As [`Self::receive_jobs`], with [`Receive`] and [`Item`]s.
    ///
    /// # Errors
    /// As [`Self::receive_jobs`].
    pub async fn receive(
        &self,
        queues: &[&str],
        options: Receive,
    ) -> Result<Answered<Vec<Item>>, CallError> {
        let received = self.receive_jobs(queues, options.into()).await?;
        Ok(map(received, |received| each(received.jobs)))
    }

    /// As [`Self::update_queue`], with [`QueueSettings`] and [`Queue`].
    ///
    /// # Errors
    /// As [`Self::update_queue`].
    pub async fn set_queue(
        &self,
        queue: &str,
        settings: QueueSettings,
    ) -> Result<Answered<Queue>, CallError> {
        Ok(map(self.update_queue(queue, settings.into()).await?, Queue::from))
    }

    /// As [`Self::describe_queues`], with [`Queue`]s.
    ///
    /// # Errors
    /// As [`Self::describe_queues`].
    pub async fn list_queues(
        &self,
        prefix: &str,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<Queue>>, CallError> {
        Ok(map(self.describe_queues(prefix, size, after).await?, page))
    }

    /// As [`Self::list_jobs`], with [`Item`]s.
    ///
    /// # Errors
    /// As [`Self::list_jobs`].
    pub async fn list_items(
        &self,
        queue: &str,
        state: Option<ItemState>,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<Item>>, CallError> {
        Ok(map(self.list_jobs(queue, state, size, after).await?, page))
    }
}

impl Named<'_> {
    /// As [`Self::send_jobs`], with [`NewItem`]s.
    ///
    /// # Errors
    /// As [`Self::send_jobs`].
    pub async fn send<I: Into<NewItem>>(
        self,
        queue: &str,
        items: impl IntoIterator<Item = I>,
    ) -> Result<Answered<Vec<u64>>, CallError> {
        self.send_jobs(queue, items).await
    }
}

fn map<T, U>(answered: Answered<T>, convert: impl FnOnce(T) -> U) -> Answered<U> {
    let Answered { answer, sequence, duplicate } = answered;
    Answered { answer: convert(answer), sequence, duplicate }
}

fn each<T: Into<U>, U>(entries: Vec<T>) -> Vec<U> {
    entries.into_iter().map(Into::into).collect()
}

fn page<T: Into<U>, U>(page: Page<T>) -> Page<U> {
    Page { entries: each(page.entries), next: page.next }
}
