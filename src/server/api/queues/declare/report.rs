//! The response of `Declare`, and the token in which a worker carries what its last call has found.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use crate::model::operation::QueueId;
use crate::model::text::shown;
use crate::net::proto::difference::Kind;
use crate::net::proto::notice::Level;
use crate::net::proto::{DeclareResponse, Difference, Notice};
use crate::server::api::queues::times::duration;

/// The time between two calls of a worker.
pub(super) const ROUND: Duration = Duration::from_secs(10);
const MOST_NOTICES: usize = 100;
const MOST_DIFFERENCES: usize = 1_000;

/// A forged one can only make its worker store too little, or take others for gone up to a call too early.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Token {
    release: String,
    /// When the worker's note was last written, in milliseconds since 1970.
    pub(super) noted: Option<u64>,
    /// For each of the app's queues in which nothing is left to store: its id, or 0 if it is missing.
    pub(super) stored: Vec<Option<QueueId>>,
    /// Whether the worker has had the warnings of its start.
    pub(super) is_advised: bool,
    /// The troubles that last.
    troubles: BTreeSet<u32>,
}

/// Collects the response.
#[derive(Default)]
pub(super) struct Report {
    /// Whether there was no token, or one of other code.
    pub(super) is_start: bool,
    pub(super) before: Token,
    pub(super) next: Token,
    pub(super) renew_after: Option<Duration>,
    response: DeclareResponse,
}

impl Report {
    pub(super) fn new(renewal: &str, release: &str) -> Self {
        let before = serde_json::from_str(renewal).ok().filter(|it: &Token| it.release == release);
        let next = Token { release: release.to_owned(), ..Token::default() };
        let is_start = before.is_none();
        Self { is_start, before: before.unwrap_or_default(), next, ..Self::default() }
    }

    pub(super) fn say(&mut self, level: Level, text: String) {
        self.response.notices.push(Notice { level: level.into(), text });
    }

    /// Says it unless the worker's last call has had the same trouble. That is a queue and a word.
    pub(super) fn say_once(&mut self, trouble: [&str; 2], level: Level, text: String) {
        if self.next.troubles.insert(id_of(trouble)) && !self.had(trouble) {
            self.say(level, text);
        }
    }

    pub(super) fn had(&self, trouble: [&str; 2]) -> bool {
        self.before.troubles.contains(&id_of(trouble))
    }

    /// The worker must take no jobs of this queue.
    pub(super) fn hold(&mut self, queue: &str) {
        self.next.troubles.insert(id_of([queue, "held"]));
        self.response.held.push(queue.to_owned());
    }

    pub(super) fn was_held(&self, queue: &str) -> bool {
        self.had([queue, "held"])
    }

    pub(super) fn differs(&mut self, queue: &str, kind: Kind, drift: bool, text: &str) {
        let (text, queue) = (about(queue, text), queue.to_owned());
        self.response.differences.push(Difference { queue, kind: kind.into(), drift, text });
    }

    pub(super) fn finish(self, sequence: u64) -> DeclareResponse {
        let mut response = DeclareResponse { sequence, ..self.response };
        if let Some(after) = self.renew_after {
            response.renewal = serde_json::to_string(&self.next).unwrap_or_default();
            response.renew_after = Some(duration(after));
        }
        if let Some(more @ 2..) = response.notices.len().checked_sub(MOST_NOTICES - 1) {
            response.notices.sort_by_key(|it| -it.level);
            response.notices.truncate(MOST_NOTICES - 1);
            let text = format!("{more} more lines about the app's declarations are left out");
            response.notices.push(Notice { level: Level::Info.into(), text });
        }
        response.differences.sort_by_key(|it| !it.drift);
        response.differences.truncate(MOST_DIFFERENCES);
        response
    }
}

fn id_of(trouble: [&str; 2]) -> u32 {
    XxHash3_64::oneshot(trouble.join("\0").as_bytes()) as u32
}

/// A name in a sentence.
pub(super) fn quoted(name: &str) -> String {
    format!("'{}'", shown(name))
}

/// A line that begins with its queue.
pub(super) fn about(queue: &str, text: &str) -> String {
    format!("queue {}: {text}", quoted(queue))
}
