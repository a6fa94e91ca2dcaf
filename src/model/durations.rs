//! The one spelling of durations, for flags, variables and schedules.

use std::time::Duration;

/// Reads a duration such as `500ms`, `1.5s`, `1h30m` or `7d`.
///
/// # Errors
/// Says what was expected.
pub(crate) fn parse(text: &str) -> Result<Duration, &'static str> {
    if text.split(|letter: char| !letter.is_alphabetic()).any(|unit| unit == "M") {
        return Err("M can mean minutes or months: write 1m for a minute, or 30d for a month");
    }
    humantime::parse_duration(&text.to_ascii_lowercase())
        .map_err(|_| "expected numbers with units, such as 500ms, 5s, 1h30m or 7d")
}
