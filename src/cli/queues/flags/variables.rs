//! The environment variables that tell a job of its job.

use std::collections::BTreeMap;
use std::time::SystemTime;

use jiff::Timestamp;

use crate::cli::flags::unknown_variables::{HEADER, ITEM};
use crate::client::{Cause, Job};
use crate::model::text::{beginning, shown_apart};

/// The most bytes of the variables of all headers. Linux refuses to start a program with a variable of 128 KiB, and with a
/// small stack that is also its limit for all variables together.
const HEADER_ROOM: usize = 100 << 10;

/// Names and values. Of two with one name, the later one counts.
pub(crate) fn of(item: &Job) -> Vec<(String, String)> {
    let omitted = omitted(&item.headers);
    let failure = item.failure();
    let cause = |cause: Cause| match cause {
        Cause::Failed => "failed",
        Cause::Expired => "expired",
        Cause::Cancelled => "cancelled",
    };
    let own = [
        ("ID", Some(item.id.to_string())),
        ("ATTEMPT", Some(item.attempts.to_string())),
        ("QUEUE", Some(item.queue.clone())),
        ("LEASE", Some(item.lease.to_string())),
        ("PRIORITY", Some(item.priority().to_string())),
        ("GROUP", item.group().map(str::to_owned)),
        ("KEY", item.key().map(str::to_owned)),
        ("TOPIC", item.topic().map(str::to_owned)),
        ("DUE_TIME", item.due_time().and_then(rfc3339)),
        ("SOURCE_QUEUE", item.source().map(|it| it.queue.clone())),
        ("SOURCE_ID", item.source().map(|it| it.id.to_string())),
        ("FAILURE_QUEUE", failure.map(|it| it.queue.clone())),
        ("FAILURE_ID", failure.map(|it| it.id.to_string())),
        ("FAILURE_TASK", failure.and_then(|it| it.task.clone())),
        ("FAILURE_KEY", failure.and_then(|it| it.key.clone())),
        ("FAILURE_CAUSE", failure.map(|it| cause(it.cause).to_owned())),
        ("FAILURE_ATTEMPTS", failure.map(|it| it.attempts.to_string())),
        // With a zero byte, the command could never start.
        ("FAILURE_ERROR", failure.map(|it| it.error.replace('\0', " "))),
        ("OMITTED_HEADERS", (!omitted.is_empty()).then(|| omitted.len().to_string())),
    ];
    let own = own.into_iter().filter_map(|(name, value)| Some((format!("{ITEM}{name}"), value?)));
    let headers = item.headers.iter().filter(|(key, _)| !omitted.contains(key));
    own.chain(headers.map(|(key, value)| (variable(key), value.clone()))).collect()
}

/// The keys of the longest headers, without which the others fit. With them, the job could never start.
fn omitted(headers: &BTreeMap<String, String>) -> Vec<&String> {
    let mut by_length: Vec<_> =
        headers.iter().map(|(key, value)| (key.len() + value.len(), key)).collect();
    by_length.sort_unstable();
    let mut total = 0;
    by_length.retain(|(length, _)| {
        total += length;
        total > HEADER_ROOM
    });
    by_length.into_iter().map(|(_, key)| key).collect()
}

/// A warning for each header that a job does not get.
pub(crate) fn warnings(headers: &BTreeMap<String, String>) -> Vec<String> {
    let omitted = omitted(headers);
    let too_long = omitted.iter().map(|key| {
        format!(
            "warning: the header {} is too long for a variable, so the command does not get it; `ftqueue peek --json` shows it",
            beginning(key.as_bytes(), 100)
        )
    });
    too_long.chain(clashes(headers.keys().filter(|key| !omitted.contains(key)))).collect()
}

fn rfc3339(time: SystemTime) -> Option<String> {
    Some(format!("{:.0}", Timestamp::try_from(time).ok()?))
}

/// A warning for each header that a later one hides from a job.
pub(crate) fn clashes<'a>(keys: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let mut seen = BTreeMap::new();
    let clash = |key| {
        let (name, later) = (variable(key), shown_apart(key));
        let earlier = seen.insert(name.clone(), later.clone())?;
        Some(format!(
            "warning: the headers {earlier} and {later} both map to {name}; a command gets only the second"
        ))
    };
    keys.into_iter().map(String::as_str).filter_map(clash).collect()
}

/// The variable of a header: `trace-id` is in `FTQUEUE_HEADER_TRACE_ID`.
fn variable(key: &str) -> String {
    let letter = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' };
    HEADER.chars().chain(key.chars().map(letter)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_become_variables() {
        assert_eq!(variable("trace-id"), "FTQUEUE_HEADER_TRACE_ID");
        assert_eq!(variable("a=ü"), "FTQUEUE_HEADER_A__");
    }

    #[test]
    fn the_longest_headers_are_omitted_until_the_rest_fits() {
        let half = HEADER_ROOM / 2;
        for (lengths, expected) in [
            ([half, half - 1, 1], ""),
            ([half + 1, half - 1, 1], "a"),
            ([1, 1 << 19, 1 << 18], "cb"),
        ] {
            let header = |(key, length): (&str, usize)| (key.to_owned(), "v".repeat(length - 1));
            let headers = ["a", "b", "c"].into_iter().zip(lengths).map(header).collect();
            assert_eq!(omitted(&headers).into_iter().cloned().collect::<String>(), expected);
        }
    }
}
