//! The newest backup that a caller has confirmed, for the metrics.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// When that backup was made, in seconds since 1970. It is kept only in memory. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct LastBackup(Arc<AtomicU64>);

impl LastBackup {
    /// Notes a backup. A time in the future would silence the alert until then, so it counts as `now`.
    pub(super) fn note(&self, unix_milliseconds: u64, now: SystemTime) {
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        self.0.fetch_max(Duration::from_millis(unix_milliseconds).min(now).as_secs(), Relaxed);
    }

    /// None until a backup is confirmed.
    pub(crate) fn unix_seconds(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|seconds| *seconds > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_time_counts_unless_it_is_in_the_future() {
        let (last, now) = (LastBackup::default(), UNIX_EPOCH + Duration::from_secs(100));
        for (milliseconds, expected) in
            [(0, None), (50_999, Some(50)), (40_000, Some(50)), (u64::MAX, Some(100))]
        {
            last.note(milliseconds, now);
            assert_eq!(last.unix_seconds(), expected);
        }
    }
}
