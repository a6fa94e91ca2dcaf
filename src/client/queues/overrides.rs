//! Overrides: settings that hold until they are cleared, whatever workers declare.

use std::time::Duration;

use super::{Policy, QueueUpdate, given};
use crate::net::proto;

/// The settings of a queue that are overridden, and the values that return when the overrides are cleared.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Overrides {
    /// Their names, in alphabetical order: `paused`, `lease_duration`, `max_attempts`, `dead_queue`, or a field of [`Policy`].
    /// `rate` also stands for `max_per_hour`.
    pub settings: Vec<String>,
    /// Whether the queue would be paused without overrides.
    pub paused: bool,
    /// Likewise its lease.
    pub lease: Duration,
    /// Likewise its max attempts; 0 for no limit.
    pub max_attempts: u32,
    /// Likewise its policy.
    pub policy: Policy,
    /// Likewise its dead-letter queue.
    pub dead_queue: Option<String>,
    values: Values,
}

/// All settings in the form of a request, for the commands. They go through a table instead of naming each field.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Values(pub(super) Box<proto::SetQueueRequest>);

/// A request has no floating-point numbers.
impl Eq for Values {}

impl Values {
    pub(super) fn new(
        paused: bool,
        lease_duration: Option<prost_types::Duration>,
        attempts: u32,
        policy: &proto::Policy,
    ) -> Self {
        let (paused, max_attempts, policy) = (Some(paused), Some(attempts), Some(policy.clone()));
        Self(Box::new(proto::SetQueueRequest {
            paused,
            lease_duration,
            max_attempts,
            policy,
            ..Default::default()
        }))
    }
}

impl Overrides {
    /// The values that return, as the response has them.
    pub(crate) fn values(&self) -> &proto::SetQueueRequest {
        &self.values.0
    }
}

impl From<proto::Overrides> for Overrides {
    fn from(overrides: proto::Overrides) -> Self {
        let mut policy = overrides.policy.unwrap_or_default();
        Self {
            values: Values::new(
                overrides.paused,
                overrides.lease_duration,
                overrides.max_attempts,
                &policy,
            ),
            settings: overrides.settings,
            paused: overrides.paused,
            lease: overrides.lease_duration.and_then(proto::length).unwrap_or_default(),
            max_attempts: overrides.max_attempts,
            dead_queue: policy.dead_queue.take().and_then(given),
            policy: policy.into(),
        }
    }
}

/// Overrides.
///
/// ```no_run
/// # async fn run(client: ftqueue::Client) -> Result<(), ftqueue::CallError> {
/// use ftqueue::QueueUpdate;
///
/// client.update_queue("mail", QueueUpdate::default().max_leased(2).overriding(true)).await?;
/// client.update_queue("mail", QueueUpdate::default().clear_override("max_leased")).await?;
/// # Ok(())
/// # }
/// ```
impl QueueUpdate {
    /// Whether the settings of this update become overrides. Each holds until it is cleared: other updates then change only
    /// the value that returns afterwards. Annotations, failure handlers and the attempts of tasks cannot be overrides.
    #[must_use]
    pub fn overriding(mut self, is_override: bool) -> Self {
        self.0.as_override = is_override;
        self
    }

    /// For an operator's change: each of its settings that an app declares becomes an override, so that no worker undoes it.
    /// The declared value ends that override instead.
    #[must_use]
    pub fn overriding_declared(mut self) -> Self {
        self.0.override_declared = true;
        self
    }

    /// Ends the override with this [name](Overrides::settings), if there is one, before the rest of the update.
    #[must_use]
    pub fn clear_override(mut self, name: impl Into<String>) -> Self {
        self.0.clear_overrides.push(name.into());
        self
    }

    /// Ends all overrides, before the rest of the update.
    #[must_use]
    pub fn clear_overrides(self) -> Self {
        self.clear_override("*")
    }
}
