//! Conversions between protobuf's times and milliseconds. Input is rounded up, so that nothing happens early.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::net::proto;

/// This machine's clock, in milliseconds since 1970.
pub(in crate::server::api) fn now() -> u64 {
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

/// Of milliseconds since 1970.
pub(super) fn timestamp(milliseconds: u64) -> prost_types::Timestamp {
    let prost_types::Duration { seconds, nanos } = duration(Duration::from_millis(milliseconds));
    prost_types::Timestamp { seconds, nanos }
}

pub(super) fn duration(duration: Duration) -> prost_types::Duration {
    duration.try_into().expect("its milliseconds fit into 64 bits")
}
