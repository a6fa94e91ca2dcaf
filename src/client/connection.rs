//! Single tries at one endpoint, for `bench`.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

use super::link::Link;
use super::{Answered, Ask, Credentials, Endpoint, Failure};
use crate::model::operation::RequestName;

/// A connection to a replica that is made when it is needed, and again when it was lost. Clones share it.
#[derive(Clone)]
pub(crate) struct Connection(Arc<Shared>);

struct Shared {
    endpoint: Endpoint,
    credentials: Credentials,
    /// Held by the call that connects.
    link: Mutex<Option<Link>>,
}

impl Connection {
    /// A connection that is made when it is first used.
    ///
    /// # Errors
    /// A failure whose cause is `NotConnected` if the credentials cannot be used.
    pub(crate) fn open_later(
        endpoint: &Endpoint,
        credentials: &Credentials,
    ) -> Result<Self, Failure> {
        credentials.check().map_err(Failure::not_connected)?;
        let (endpoint, credentials) = (endpoint.clone(), credentials.clone());
        Ok(Self(Arc::new(Shared { endpoint, credentials, link: Mutex::default() })))
    }

    /// Sends one call, once, and waits for its answer for at most `timeout`. Reads ignore the `request` name.
    ///
    /// # Errors
    /// A failure; its outcome says what is known of the operation.
    pub(crate) async fn call<A: Ask>(
        &self,
        ask: A,
        request: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<A::Answer>, Failure> {
        let open = self.0.link.try_lock().ok().and_then(|link| link.clone().filter(Link::is_open));
        let (link, left) = match open {
            Some(link) => (link, timeout),
            None => self.connect(timeout).await?,
        };
        ask.send(link, request, left).await
    }

    /// An open link, and what is left of `timeout`.
    async fn connect(&self, timeout: Duration) -> Result<(Link, Duration), Failure> {
        let Shared { endpoint, credentials, link } = &*self.0;
        let begun = Instant::now();
        let left = || timeout.saturating_sub(begun.elapsed());
        let mut link = tokio::time::timeout(timeout, link.lock())
            .await
            .map_err(|_| Failure::not_connected_in_time())?;
        let open = match link.take().filter(Link::is_open) {
            Some(open) => open,
            None => Link::connect(endpoint, credentials, left()).await?,
        };
        Ok((link.insert(open).clone(), left()))
    }
}
