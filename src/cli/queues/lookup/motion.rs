//! How queues move, for `ftqueue queues`: their ages and rates, and the notes of their findings.

use std::collections::HashMap;

use serde::Serialize;

use crate::client::Client;
use crate::model::text::shown;
use crate::net::proto::{BlockedGroup, ListQueueStatusesRequest, QueueFinding, QueueStatus, Stall};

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
    /// The gravest first.
    #[serde(skip)]
    notes: Vec<String>,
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
    let page = client.read(request).await.unwrap_or_default();
    let mut notes = HashMap::<_, Vec<_>>::new();
    for QueueFinding { queue, note, .. } in page.findings {
        let notes = notes.entry(queue).or_default();
        if !note.is_empty() && !notes.contains(&note) {
            notes.push(note);
        }
    }
    let motion = |status: QueueStatus| {
        let notes = notes.remove(&status.name).unwrap_or_default();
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
                notes,
            },
        )
    };
    page.queues.into_iter().map(motion).collect()
}

impl Motion {
    /// The cells `age`, `in/s`, `out/s` and `note`.
    pub(crate) fn cells(&self) -> [String; 4] {
        let note = match self.waiting_for_signals {
            count @ 1.. if self.notes.is_empty() => format!("{count} on signal or sleep"),
            _ => shown(self.notes.join(", ")),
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
    fn ages_and_rates_are_short_and_a_slow_queue_is_not_shown_as_still() {
        assert_eq!(
            [999, 119_999, 120_000, 7_200_000, 1 << 40].map(age),
            ["0s", "119s", "2m", "2h", "12725d"]
        );
        assert_eq!([0.0, 0.014, 0.5, 9.96, 3_100.4].map(rate), ["0", "0.01", "0.5", "10", "3100"]);
    }
}
