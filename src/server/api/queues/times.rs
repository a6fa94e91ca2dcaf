//! Conversions between protobuf's times and milliseconds. Input is rounded up, so that nothing happens early.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::net::proto;

/// Only in a test server: what its clock showed at first, and how far the test has moved it. Both are milliseconds.
pub(super) static TEST_START: OnceLock<u64> = OnceLock::new();
pub(super) static ADVANCED: AtomicU64 = AtomicU64::new(0);

/// This machine's clock, or that of a test server, in milliseconds since 1970.
pub(in crate::server::api) fn now() -> u64 {
    TEST_START.get().map_or_else(system_time, |start| start + ADVANCED.load(Relaxed))
}

/// The milliseconds until a time that a caller has named; 0 if it is over. A test's own clock goes on while the server's stands still.
pub(super) fn until(time: u64) -> u64 {
    time.saturating_sub(system_time() + ADVANCED.load(Relaxed))
}

fn system_time() -> u64 {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_1970.as_millis()).unwrap_or_default()
}

/// In milliseconds; none if it is negative, or far too long.
pub(super) fn length(duration: prost_types::Duration) -> Option<u64> {
    u64::try_from(proto::length(duration)?.as_nanos().div_ceil(1_000_000)).ok()
}

/// In milliseconds since 1970; none if it is earlier, or far too late.
pub(in crate::server::api) fn time(
    prost_types::Timestamp { seconds, nanos }: prost_types::Timestamp,
) -> Option<u64> {
    length(prost_types::Duration { seconds, nanos })
}

/// The same for a time that is compared with those of [`timestamp`].
pub(super) fn replica_time(timestamp: prost_types::Timestamp) -> Option<u64> {
    time(timestamp)?.checked_add(ADVANCED.load(Relaxed))
}

/// Of a time that the replica has measured, in milliseconds since 1970. A test moves only the server's clock, and not its own.
/// So it sees these times move back, and the ages and deadlines that it computes are right.
pub(super) fn timestamp(milliseconds: u64) -> prost_types::Timestamp {
    date(milliseconds.saturating_sub(ADVANCED.load(Relaxed)))
}

/// Of a time that a caller or a schedule has named, in milliseconds since 1970.
pub(super) fn date(milliseconds: u64) -> prost_types::Timestamp {
    let prost_types::Duration { seconds, nanos } = duration(Duration::from_millis(milliseconds));
    prost_types::Timestamp { seconds, nanos }
}

pub(super) fn duration(duration: Duration) -> prost_types::Duration {
    duration.try_into().expect("its milliseconds fit into 64 bits")
}
