//! Whether idempotency keys are remembered for as long as they are retried.

use super::answers::{Answer, usages};
use super::finding::{Finding, Severity};
use super::words::time;

/// In milliseconds. One try can take 60 s, and as much is left for the retry, or for a relay's takeover.
const RETRIED_FOR: u64 = 120_000;

/// For how long keys are remembered, in milliseconds. Each replica rounds up, so the least is the most exact.
pub(crate) fn idempotency_window(answers: &[Answer]) -> Option<u64> {
    usages(answers).filter_map(|(_, usage)| usage.idempotency_window_ms).min()
}

/// None if that is long enough.
pub(super) fn diagnose(answers: &[Answer]) -> Option<Finding> {
    let window = idempotency_window(answers).filter(|it| *it < RETRIED_FOR)?;
    Some(Finding::new(
        Severity::Warning,
        "idempotency_window",
        format!("Idempotency keys are remembered for only {}", time(window)),
        format!(
            "Clients and outbox relays can retry for {}, and a later retry stores its jobs twice. More --memory keeps more keys, \
             up to a million. Or send in batches, which take one key each, or give the jobs deduplication keys.",
            time(RETRIED_FOR)
        ),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proto::{StatusResponse, Usage};

    fn said(windows: [Option<u64>; 2]) -> String {
        let answers = windows.map(|idempotency_window_ms| {
            let usage = Some(Usage { idempotency_window_ms, ..Usage::default() });
            (String::new(), Ok(StatusResponse { usage, ..StatusResponse::default() }))
        });
        diagnose(&answers).map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    fn only_a_short_window_is_a_finding() {
        assert_eq!(said([None, None]), "");
        assert_eq!(said([Some(120_000), None]), "");
        assert!(said([Some(900_000), Some(100_000)]).contains("for only 100 s."));
    }
}
