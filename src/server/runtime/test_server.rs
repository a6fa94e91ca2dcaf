//! What the API can ask of a test server.

use tokio::sync::oneshot;

use super::Refusal;
use super::handle::{Handle, Query, shutting_down};
use crate::core::jobs::queue::Queues;
use crate::core::jobs::service::Service;
use crate::model::operation::work::Item;

/// What [`Handle::advance`] has found once the clock has moved.
pub(crate) struct Advanced {
    /// In milliseconds.
    pub passed: u64,
    /// Whether a served queue can deliver a job, and whether one has a leased job.
    pub ready: bool,
    pub running: bool,
}

impl Handle {
    /// Moves the clock: see [`Service::advance`].
    ///
    /// # Errors
    /// If the replica is stopping.
    pub(crate) async fn advance(
        &self,
        by: Option<u64>,
        served: Vec<Box<str>>,
    ) -> Result<Advanced, Refusal> {
        let advance = move |service: &mut Service| Advanced {
            passed: service.advance(by, &served),
            ready: service.queues().can_deliver(&served),
            running: service.queues().has_leased(&served),
        };
        self.change(advance).await
    }

    /// Lets `take` lease a job.
    ///
    /// # Errors
    /// If the replica is stopping.
    pub(crate) async fn take(
        &self,
        take: impl FnOnce(&mut Queues) -> Option<Item> + Send + 'static,
    ) -> Result<Option<Item>, Refusal> {
        self.change(|service| take(service.queues_of_test()?)).await
    }

    async fn change<T: Send + 'static>(
        &self,
        change: impl FnOnce(&mut Service) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let query = |answer: oneshot::Sender<T>| {
            Query::Test(Box::new(move |service| drop(answer.send(change(service)))))
        };
        self.ask_in_turn(query).await.ok_or_else(|| shutting_down(false))
    }
}
