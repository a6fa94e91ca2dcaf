//! Wall times for people.

use std::time::{Duration, UNIX_EPOCH};

/// The end of the year 9999, in seconds. A damaged file can hold a later time, which RFC 3339 cannot express.
const LAST: u64 = 253_402_300_799;

/// A time in milliseconds since 1970, such as `2026-07-01 12:30:05 UTC`.
pub(crate) fn utc(unix_milliseconds: u64) -> String {
    let time = UNIX_EPOCH + Duration::from_secs((unix_milliseconds / 1_000).min(LAST));
    humantime::format_rfc3339_seconds(time).to_string().replace('T', " ").replace('Z', " UTC")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_those_of_the_calendar() {
        // As `date -u -d @SECONDS` has them.
        for (seconds, expected) in [
            (0, "1970-01-01 00:00:00 UTC"),
            (951_782_399, "2000-02-28 23:59:59 UTC"),
            (951_782_400, "2000-02-29 00:00:00 UTC"),
            (951_868_800, "2000-03-01 00:00:00 UTC"),
            (1_782_909_005, "2026-07-01 12:30:05 UTC"),
            (4_107_542_400, "2100-03-01 00:00:00 UTC"),
        ] {
            assert_eq!(utc(seconds * 1_000 + 999), expected);
        }
        assert!(utc(u64::MAX).ends_with(" UTC"));
    }
}
