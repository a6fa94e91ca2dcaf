//! How queues move, for `ftqueue queues`: their ages and rates, and why they stand still.

use std::collections::HashMap;

use serde::Serialize;

use crate::client::Client;
use crate::net::proto::{BlockedGroup, ListQueueStatusesRequest, QueueStatus, Stall};

/// A group that is blocked for less is not worth a note, in milliseconds.
const BLOCKED_MS: u64 = 60_000;

/// The share of failed attempts from which a queue is said to fail. The web console has the same.
const FAILING: f64 = 0.2;
/// Fewer failures a second are single cases, even in a quiet queue.
const FEW: f64 = 0.05;

/// Whether many of the attempts of the last minute have failed.
pub(crate) fn keeps_failing(queue: &QueueStatus) -> bool {
    let failed = queue.failed_per_second;
    !queue.paused && failed >= FEW && failed >= FAILING * (failed + queue.out_per_second)
}

/// How one queue moves. The fields are those of `QueueStatus`.
#[derive(Serialize)]
pub(crate) struct Motion {
    oldest_ms: Option<u64>,
    in_per_second: f64,
    out_per_second: f64,
    failed_per_second: f64,
    hindrance: String,
    pub(crate) at_limit: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    blocked_group: Option<Blocked>,
    /// Its cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    stall: Option<String>,
    pub(crate) dead_letters: u64,
    /// The queue's own record has it.
    #[serde(skip)]
    waiting_for_signals: u64,
    #[serde(skip)]
    keeps_failing: bool,
}

/// The fields are those of `BlockedGroup`.
#[derive(Serialize)]
struct Blocked {
    group: String,
    item_id: u64,
    oldest_ms: u64,
}

/// By name, for a page of queues. Empty if the replica cannot tell: the counts are shown all the same.
pub(crate) async fn of_page(
    client: &Client,
    request: ListQueueStatusesRequest,
) -> HashMap<String, Motion> {
    let queues = client.read(request).await.map(|page| page.queues).unwrap_or_default();
    let motion = |status: QueueStatus| {
        let keeps_failing = keeps_failing(&status);
        let QueueStatus {
            name,
            oldest_ms,
            in_per_second,
            out_per_second,
            failed_per_second,
            hindrance,
            at_limit,
            blocked_group,
            stall,
            waiting_for_signals,
            dead_letters,
            ..
        } = status;
        let blocked =
            |BlockedGroup { group, item_id, oldest_ms }| Blocked { group, item_id, oldest_ms };
        (
            name,
            Motion {
                oldest_ms,
                in_per_second,
                out_per_second,
                failed_per_second,
                hindrance,
                at_limit,
                blocked_group: blocked_group.map(blocked),
                stall: stall.map(|Stall { cause, .. }| cause),
                waiting_for_signals,
                dead_letters,
                keeps_failing,
            },
        )
    };
    queues.into_iter().map(motion).collect()
}

impl Motion {
    /// The cells `age`, `in/s`, `out/s` and `note`.
    pub(crate) fn cells(&self) -> [String; 4] {
        let note = match (self.hindrance.as_str(), self.at_limit) {
            ("", true) => "at limit",
            ("no_worker", _) => "no worker",
            ("dead_letters", _) => "dead letters",
            // Failing jobs come back, so they are what keeps the workers busy.
            ("workers_busy", _) if self.keeps_failing => "jobs fail",
            ("workers_busy", _) => "workers busy",
            ("next_queue_full", _) => "next queue full",
            ("max_leased", _) => "max-leased",
            ("rate", _) => "rate limit",
            ("rate_per_group", _) => "rate per group",
            ("groups", _) => "groups wait",
            ("paused", _) => "paused",
            _ => match self.stall.as_deref() {
                Some("other_code") => "needs other code",
                Some("unknown_task") => "unknown task",
                Some("checkpoint_space" | "children_space") => "needs space",
                _ if self.keeps_failing => "jobs fail",
                _ => "",
            },
        };
        let blocked = self.blocked_group.as_ref().filter(|it| it.oldest_ms >= BLOCKED_MS);
        let note = match blocked.filter(|_| matches!(note, "" | "groups wait" | "jobs fail")) {
            Some(group) => format!("group blocked {}", age(group.oldest_ms)),
            None if note.is_empty() && self.waiting_for_signals > 0 => {
                format!("{} on signal or sleep", self.waiting_for_signals)
            }
            None => note.to_owned(),
        };
        [
            self.oldest_ms.map(age).unwrap_or_default(),
            rate(self.in_per_second),
            rate(self.out_per_second),
            note,
        ]
    }
}

/// Milliseconds in a few characters.
pub(crate) fn age(milliseconds: u64) -> String {
    match milliseconds / 1_000 {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ 120..7_200 => format!("{}m", seconds / 60),
        seconds @ 7_200..172_800 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

/// How long an attempt or a wait took.
pub(crate) fn length(milliseconds: u64) -> String {
    match milliseconds {
        ..1_000 => format!("{milliseconds}ms"),
        1_000..120_000 => format!("{:.1}s", milliseconds as f64 / 1e3),
        _ => format!("{}m", milliseconds / 60_000),
    }
}

fn rate(per_second: f64) -> String {
    let decimals = match per_second {
        0.0 | 9.95.. => 0,
        0.095.. => 1,
        _ => 2,
    };
    format!("{per_second:.decimals$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_failures_in_a_quiet_queue_give_no_note() {
        let fails = |in_a_minute: f64| {
            keeps_failing(&QueueStatus {
                failed_per_second: in_a_minute / 60.0,
                ..Default::default()
            })
        };
        assert_eq!([0.0, 1.0, 2.0, 4.0].map(fails), [false, false, false, true]);
    }

    #[test]
    fn ages_and_rates_are_short_and_a_slow_queue_is_not_shown_as_still() {
        assert_eq!(
            [999, 119_999, 120_000, 7_200_000, 1 << 40].map(age),
            ["0s", "119s", "2m", "2h", "12725d"]
        );
        assert_eq!([0.0, 0.014, 0.5, 9.96, 3_100.4].map(rate), ["0", "0.01", "0.5", "10", "3100"]);
    }
}
