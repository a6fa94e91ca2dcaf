//! A request that any replica can answer, and that is retried until one does.

use std::future::Future;
use std::time::Duration;

use super::link::Link;
use super::{Answered, Failure};
use crate::model::operation::RequestName;
use crate::net::proto;

/// A request to a cluster.
pub(crate) trait Ask: Send + Sync {
    /// The type of its answer.
    type Answer: Send;

    /// Whether it is sent under a request name, so that it is executed only once.
    fn is_named(&self) -> bool;

    /// Whether it can be sent again though it may have been executed.
    fn is_repeatable(&self) -> bool {
        true
    }

    /// How long the request itself asks to wait at a replica, in addition to the client's timeout.
    fn wait(&self) -> Duration {
        Duration::ZERO
    }

    /// Sends it once, and waits at most `timeout` for its answer. The replica is told the timeout.
    fn send(
        &self,
        link: Link,
        name: Option<&RequestName>,
        timeout: Duration,
    ) -> impl Future<Output = Result<Answered<Self::Answer>, Failure>> + Send;
}

/// A request's name as messages have it.
pub(super) fn on_the_wire(name: &RequestName) -> proto::RequestName {
    proto::RequestName { client: name.client.to_string(), number: name.number }
}
