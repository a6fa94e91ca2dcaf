//! An event as a line, for people or as JSON.

use std::collections::BTreeMap;
use std::io::{self, Write as _};

use serde::Serialize;

use crate::cli::output::utc::utc;
use crate::cli::queues::common::output::print;
use crate::cli::queues::lookup::motion::length;
use crate::model::operation::work::job_event::{EXPORT, KEEP_DEAD};
use crate::model::text::{set_apart, shown, shown_apart};
use crate::net::proto::JobEvent;

/// How many attempts are remembered that have begun and not ended.
const RUNNING: usize = 100_000;

/// Prints events in their order.
pub(super) struct Printer {
    json: bool,
    /// When each lease was handed out.
    begun: BTreeMap<u64, u64>,
}

/// A line of `--json`. Its time is since 1970.
#[derive(Serialize)]
struct Record<'a> {
    time_ms: u64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    late: bool,
    sequence: u64,
    position: &'a str,
    queue: &'a str,
    id: u64,
    kind: &'a str,
    #[serde(flatten)]
    texts: BTreeMap<&'static str, &'a str>,
    #[serde(flatten)]
    numbers: BTreeMap<&'static str, u64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    headers: BTreeMap<&'a String, &'a String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body_start: Option<&'a str>,
}

impl Printer {
    pub(super) fn new(json: bool) -> Self {
        Self { json, begun: BTreeMap::new() }
    }

    pub(super) fn print(&mut self, event: &JobEvent) -> io::Result<()> {
        // `dead` follows `failed`, which has said it.
        let took =
            self.duration_of(event).or_else(|| event.ran_ms.filter(|_| event.kind != "dead"));
        match self.json {
            true => print(&record(event, took)),
            false => writeln!(io::stdout(), "{}{}", line(event, took), traceback(event)),
        }
    }

    /// How long the attempt took that an event ends, in milliseconds, if its hand-out was seen.
    fn duration_of(&mut self, event: &JobEvent) -> Option<u64> {
        if event.kind == "saved" && event.state == "leased" {
            return None;
        }
        if event.kind != "handed_out" {
            let begun = self.begun.remove(&event.lease).filter(|_| !event.late)?;
            return Some(event.time_ms.saturating_sub(begun));
        }
        if self.begun.len() == RUNNING {
            self.begun.pop_first();
        }
        self.begun.extend((!event.late).then_some((event.lease, event.time_ms)));
        None
    }
}

fn record(event: &JobEvent, took: Option<u64>) -> Record<'_> {
    let JobEvent { state, group, key, worker, error, to_queue, .. } = event;
    let texts = [
        ("state", state),
        ("task", &event.task),
        ("group", group),
        ("key", key),
        ("sender", &event.sender),
        ("worker", worker),
        ("error", error),
        ("traceback", &event.traceback),
        ("to_queue", to_queue),
    ];
    let numbers =
        [("attempt", event.attempt.into()), ("lease", event.lease), ("to_id", event.to_id)];
    let numbers = numbers.into_iter().filter(|(_, number)| *number > 0);
    let durations = [("waited_ms", event.waited_ms), ("ran_ms", took.or(event.ran_ms))];
    let durations = durations.into_iter().filter_map(|(name, time)| Some((name, time?)));
    Record {
        time_ms: event.time_ms,
        late: event.late,
        sequence: event.sequence,
        position: &event.position,
        queue: &event.queue,
        id: event.id,
        kind: &event.kind,
        texts: texts
            .into_iter()
            .filter(|(_, it)| !it.is_empty())
            .map(|(name, it)| (name, &**it))
            .collect(),
        numbers: numbers.chain(durations).collect(),
        headers: event.headers.iter().collect(),
        body_start: event.body_start.as_deref(),
    }
}

/// The lines below an event. Each is marked, so that none can pass for an event.
fn traceback(event: &JobEvent) -> String {
    let marked = |line: &str| format!("\n    | {}", shown(line.replace('\t', "    ")));
    event.traceback.trim_end().lines().map(marked).collect()
}

/// The error comes last, so that no text of a worker can pass for another detail.
fn line(event: &JobEvent, took: Option<u64>) -> String {
    let named = |name: &str, text: &str| {
        (!text.is_empty()).then(|| format!("{name} {}", shown_apart(text)))
    };
    let headers: BTreeMap<_, _> = event.headers.iter().collect();
    let headers =
        headers.into_iter().map(|(name, value)| format!("header {}={}", shown(name), shown(value)));
    let details = [
        event.late.then(|| "happened earlier".to_owned()),
        (event.kind == "pushed" && event.state == "delayed").then(|| "delayed".to_owned()),
        (event.kind == "expired" && event.state.is_empty())
            .then(|| "removed by max-age".to_owned()),
        (event.kind == "removed" && event.error == KEEP_DEAD).then(|| "by keep-dead".to_owned()),
        (event.kind == "removed" && event.error == EXPORT).then(|| "by export --remove".to_owned()),
        (event.kind == "saved" && event.state == "delayed")
            .then(|| "waits for its children, a signal or a time".to_owned()),
        (event.kind == "dropped").then(|| "published, but the queue had no room".to_owned()),
        named("to", &event.to_queue).map(|to| format!("{to} as job {}", event.to_id)),
        named("task", &event.task),
        named("group", &event.group),
        named("key", &event.key),
        named("sender", &event.sender),
        (event.attempt > 0).then(|| format!("attempt {}", event.attempt)),
        named("worker", &event.worker),
        took.map(|took| format!("took {}", length(took))),
    ];
    let last = [
        event.body_start.as_ref().map(|body| format!("body {}", set_apart(shown(body)))),
        (!event.error.is_empty() && event.error != event.kind && event.kind != "removed")
            .then(|| format!("error: {}", shown(&event.error))),
    ];
    let details: Vec<_> =
        details.into_iter().flatten().chain(headers).chain(last.into_iter().flatten()).collect();
    let id = if event.id == 0 { "-".to_owned() } else { event.id.to_string() };
    let kind = shown(&event.kind).replace('_', " ");
    format!("{}  job {id:<6} {kind:<10}  {}", utc(event.time_ms), details.join(", "))
        .trim_end()
        .to_owned()
}
