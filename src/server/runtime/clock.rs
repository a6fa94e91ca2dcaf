//! The clocks that the runtime reads for the replica.

use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::model::types::Instant;

/// The wall clock, in milliseconds since 1970.
pub(crate) fn wall_clock() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX).saturating_sub(*BEHIND)
}

/// By how many milliseconds a test sets the wall clock back, so that the jobs in released files never age.
static BEHIND: LazyLock<u64> = LazyLock::new(|| {
    let set = std::env::var("FTQ_CLOCK_BEHIND").ok().filter(|_| cfg!(feature = "planted-bugs"));
    set.and_then(|text| text.parse().ok()).unwrap_or(0)
});

/// The monotonic clock. It counts from its creation.
#[derive(Clone, Copy)]
pub(crate) struct Clock(std::time::Instant);

impl Clock {
    /// A clock that stands at zero now.
    pub(crate) fn start() -> Self {
        Self(std::time::Instant::now())
    }

    /// The time since the clock was started; 584 years fit.
    pub(crate) fn now(self) -> Instant {
        Instant(u64::try_from(self.0.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }
}
