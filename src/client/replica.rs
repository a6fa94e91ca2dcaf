//! One replica of those that a client calls, and the connection to it, shared by all its calls.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tonic::Code;

use super::asking::AnyAsking;
use super::link::Link;
use super::{Answered, Credentials, Failure, FailureCause, Location};
use crate::model::operation::RequestName;

const NOT_SERVING: [&str; 4] = ["NO_VIEW", "NO_MAJORITY", "REMOVED", "SHUTTING_DOWN"];

/// A replica and the connection to it: made when it is first needed, and made again when it was closed, or when a call
/// on it was not answered or found the replica not serving.
pub(super) struct Replica {
    location: Location,
    address: SocketAddr,
    credentials: Credentials,
    state: Mutex<LinkState>,
    /// Held by the call that connects. It is separate from the link's state, so that a failed call never waits for it.
    connecting: tokio::sync::Mutex<()>,
}

struct LinkState {
    link: Option<Link>,
    /// How many connections have been made. It identifies the current one.
    made: u64,
}

impl Replica {
    pub(super) fn new(location: Location, address: SocketAddr, credentials: Credentials) -> Self {
        let state = Mutex::new(LinkState { link: None, made: 0 });
        Self { location, address, credentials, state, connecting: tokio::sync::Mutex::default() }
    }

    pub(super) fn location(&self) -> &Location {
        &self.location
    }

    pub(super) fn is_on_loopback(&self) -> bool {
        self.address.ip().to_canonical().is_loopback()
    }

    /// Whether it is the replica at this address, and known by this location.
    pub(super) fn is_at(&self, location: &Location, address: SocketAddr) -> bool {
        self.address == address && self.location == *location
    }

    /// The connection, if one is open.
    pub(super) fn connected(self: &Arc<Self>) -> Option<Connected> {
        let state = self.state();
        let link = state.link.clone().filter(Link::is_open)?;
        Some(self.by(link, state.made))
    }

    /// A connection: the open one, else a new one.
    ///
    /// # Errors
    /// A failure whose cause is `NotConnected`.
    pub(super) async fn connect(self: Arc<Self>) -> Result<Connected, Failure> {
        let _turn = self.connecting.lock().await;
        // Another call may have connected meanwhile.
        if let Some(connected) = self.connected() {
            return Ok(connected);
        }
        let link = Link::open(self.address, &self.location.endpoint, &self.credentials).await?;
        let mut state = self.state();
        state.link = Some(link.clone());
        state.made += 1;
        Ok(self.by(link, state.made))
    }

    fn by(self: &Arc<Self>, link: Link, made: u64) -> Connected {
        Connected { replica: self.clone(), link, made }
    }

    /// Drops the connection with this number, so that no further call uses it. A newer connection is kept.
    fn give_up(&self, made: u64) {
        let mut state = self.state();
        if state.made <= made {
            state.link = None;
        }
    }

    fn state(&self) -> MutexGuard<'_, LinkState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A replica and a connection to it.
pub(super) struct Connected {
    replica: Arc<Replica>,
    link: Link,
    made: u64,
}

impl Connected {
    pub(super) fn replica(&self) -> &Arc<Replica> {
        &self.replica
    }

    pub(super) fn link(&self) -> Link {
        self.link.clone()
    }

    /// Calls once, for at most `timeout`.
    ///
    /// # Errors
    /// A failure; its outcome says what is known of the operation.
    pub(super) async fn call(
        &self,
        ask: &dyn AnyAsking,
        request: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered<()>, Failure> {
        let result = ask.send(self.link.clone(), request, timeout).await;
        let Err(failure) = &result else { return result };
        // A balancer's address stands for several replicas, and only a new connection can reach another.
        if failure.cause != FailureCause::Replica || NOT_SERVING.contains(&&*failure.reason) {
            self.replica.give_up(self.made);
        } else if failure.code == Code::Unauthenticated
            && self.link.is_outdated(&self.replica.credentials).await
        {
            // A connection can outlive its token or certificate. The next try opens one with the new files.
            self.replica.give_up(self.made);
            return Err(Failure::not_connected("the caller's credentials have changed".to_owned()));
        }
        result
    }
}
