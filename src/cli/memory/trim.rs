//! Returns freed memory to the system after a backlog has gone.
//!
//! glibc returns only the end of a heap by itself, so one young allocation there keeps the whole backlog's memory resident.

use std::time::{Duration, Instant};

use bytesize::MIB;
use tracing::debug;

use crate::core::jobs::queue::Queues;
use crate::server::runtime::Handle;

/// A trim stops other threads' allocations for a moment. That is not worth it for fewer bytes.
const LEAST_FALL: u64 = 16 * MIB;
/// The seconds from a fall to its trims. The second one is for what a snapshot or a backup still held.
const DELAYS: [u32; 2] = [2, 60];

/// Trims the heap whenever the queues have lost half of their size. Never ends.
pub(in crate::cli) async fn follow_queues(replica: Handle) {
    let mut falls = Falls::default();
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        if replica.read(Queues::items_memory).await.is_ok_and(|bytes| falls.is_trim_due(bytes)) {
            let begun = Instant::now();
            drop(tokio::task::spawn_blocking(trim).await);
            debug!(took = ?begun.elapsed(), "freed memory returned to the system");
        }
    }
}

#[derive(Default)]
struct Falls {
    /// The most bytes since the last fall.
    peak: u64,
    seconds_since: Option<u32>,
}

impl Falls {
    /// A second has passed, and the queues now take so many bytes.
    fn is_trim_due(&mut self, bytes: u64) -> bool {
        self.peak = self.peak.max(bytes);
        self.seconds_since = self.seconds_since.and_then(|seconds| seconds.checked_add(1));
        if self.peak - bytes >= bytes.max(LEAST_FALL) {
            *self = Self { peak: bytes, seconds_since: Some(0) };
        }
        self.seconds_since.is_some_and(|seconds| DELAYS.contains(&seconds))
    }
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn trim() {
    // SAFETY: this is the signature in malloc_trim(3). The function takes any value, on any thread.
    #[expect(unsafe_code, reason = "neither rustix nor nix has this call")]
    unsafe extern "C" {
        safe fn malloc_trim(pad: usize) -> std::ffi::c_int;
    }
    malloc_trim(0);
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn trim() {}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds with a trim, if the queues have these MiB and then stay as they are.
    fn trims(sizes: &[u64]) -> Vec<usize> {
        let mut falls = Falls::default();
        let size = |second: usize| sizes[second.min(sizes.len() - 1)] * MIB;
        (0..200).filter(|second| falls.is_trim_due(size(*second))).collect()
    }

    #[test]
    fn only_a_large_fall_is_followed_by_trims() {
        assert_eq!(trims(&[100, 500, 0]), [4, 62]);
        assert_eq!(trims(&[500, 400, 300, 250]), [5, 63]);
        assert!(trims(&[500, 300, 500, 300]).is_empty());
        assert!(trims(&[15, 0, 15, 0]).is_empty());
    }
}
