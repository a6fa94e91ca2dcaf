//! When a request was signed, and whether that was recently.

use hyper::HeaderMap;
use hyper::header::DATE;
use jiff::civil::DateTime;
use jiff::fmt::rfc2822::DateTimeParser;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};

use super::flaw::Flaw;

/// How far a request's date can be from the replica's clock, in both directions.
const MAX_SKEW: SignedDuration = SignedDuration::from_mins(15);
/// The form of `X-Amz-Date`.
const BASIC: &str = "%Y%m%dT%H%M%SZ";

/// The request's date, as the string to sign has it. So the signature covers it even if `SignedHeaders` does not.
///
/// # Errors
/// If there is no date, or it is too far from `now`.
pub(super) fn recent(headers: &HeaderMap, now: Timestamp) -> Result<String, Flaw> {
    let value = headers.get("x-amz-date").or_else(|| headers.get(DATE));
    let signed = value.and_then(|value| parse(value.as_bytes())).ok_or(Flaw::Malformed(
        "the request must have X-Amz-Date, such as 20260131T235959Z, or Date",
    ))?;
    let age = now.duration_since(signed);
    // Each limit is computed only if it lies between two valid times.
    if age > MAX_SKEW {
        Err(Flaw::Expired { signed: basic(signed), earliest: basic(now - MAX_SKEW) })
    } else if age < -MAX_SKEW {
        Err(Flaw::NotYetCurrent { signed: basic(signed), latest: basic(now + MAX_SKEW) })
    } else {
        Ok(basic(signed))
    }
}

/// Either header can have either form: that of `X-Amz-Date`, or that of HTTP.
fn parse(text: &[u8]) -> Option<Timestamp> {
    match DateTime::strptime(BASIC, text) {
        Ok(time) => Offset::UTC.to_timestamp(time).ok(),
        Err(_) => DateTimeParser::new().parse_timestamp(text).ok(),
    }
}

fn basic(time: Timestamp) -> String {
    time.strftime(BASIC).to_string()
}
