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
}

impl From<proto::Overrides> for Overrides {
    fn from(overrides: proto::Overrides) -> Self {
        let mut policy = overrides.policy.unwrap_or_default();
        Self {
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

    /// The [names](Overrides::settings) of the settings that it changes.
    pub(crate) fn settings(&self) -> Vec<&'static str> {
        let (request, policy) = (&self.0, self.0.policy.clone().unwrap_or_default());
        macro_rules! named {
            ($message:ident: $($field:ident)*) => {
                [$($message.$field.is_some().then_some(stringify!($field))),*].into_iter().flatten()
            };
        }
        let of_policy = named!(policy: max_items max_bytes max_leased max_leased_per_group rate rate_per_group retry_delay
            max_retry_delay retry_jitter keep_keys key_window keep_dead max_age max_idle dead_queue exempt_wakes
            keep_arguments);
        let hourly = policy.max_per_hour.map(|_| "rate");
        named!(request: paused lease_duration max_attempts).chain(of_policy).chain(hourly).collect()
    }
}
