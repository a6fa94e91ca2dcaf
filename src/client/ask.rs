//! What can be asked of any replica, again and again until one answers.

use std::future::Future;
use std::time::Duration;

use super::link::Link;
use super::{Answered, Failure};
use crate::operation::RequestName;
use crate::proto;

/// A request to a cluster.
pub(crate) trait Ask: Send + Sync {
    /// What it is answered.
    type Answer: Send;

    /// Whether it goes out under a name, by which it is executed once.
    fn is_named(&self) -> bool;

    /// Whether it can be sent again though it may have been executed.
    fn is_repeatable(&self) -> bool {
        true
    }

    /// How long it may wait at a replica by its own wish, besides the client's timeout.
    fn wait(&self) -> Duration {
        Duration::ZERO
    }

    /// Sends it once, and waits for its answer for at most `timeout`, of which the replica is told.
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
