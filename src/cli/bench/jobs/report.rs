//! The figures of a load of jobs, for people and for machines.

use std::time::Duration;

use bytesize::ByteSize;
use hdrhistogram::Histogram;
use serde::Serialize;

use super::JobArguments;
use super::load::Load;
use crate::cli::bench::BenchArguments;
use crate::cli::bench::measure::{Errors, Latency, per_second};
use crate::cli::bench::report::table;
use crate::client::Endpoint;

/// How a load ended.
pub(super) struct Ended {
    pub measured: Duration,
    /// Whether a person ended it early.
    pub interrupted: bool,
    /// How many jobs never came, although their push was answered. None if that could not be checked.
    pub lost: Option<u64>,
    pub is_deleted: bool,
}

/// All results of a run. `docs/reference/bench.md` explains the keys.
#[derive(Serialize)]
pub(super) struct Report {
    jobs_per_second: f64,
    jobs: u64,
    /// From push to worker.
    #[serde(flatten)]
    to_worker: Times,
    /// From push to answer.
    push: Times,
    received: u64,
    lost: Option<u64>,
    changed: u64,
    repeated: u64,
    not_pushed: u64,
    errors: Errors,
    measured_seconds: f64,
    interrupted: bool,
    settings: Settings,
}

/// Percentiles, and how many times they are of. Of none, all are 0.
#[derive(Serialize, Clone, Copy)]
struct Times {
    samples: u64,
    #[serde(flatten)]
    latency: Latency,
}

impl Times {
    fn of(times: &Histogram<u64>) -> Self {
        Self { samples: times.len(), latency: Latency::of(times) }
    }
}

/// What the run was asked to do.
#[derive(Serialize)]
struct Settings {
    #[serde(flatten)]
    shape: JobArguments,
    duration_seconds: f64,
    endpoints: Vec<String>,
    queue: String,
    timeout_seconds: f64,
    warmup_seconds: f64,
}

impl Report {
    pub(super) fn new(
        arguments: &BenchArguments,
        endpoints: &[Endpoint],
        load: &Load,
        ended: &Ended,
    ) -> Self {
        let (figures, ledger) = (load.figures.borrow(), load.ledger.borrow());
        Self {
            jobs_per_second: per_second(figures.finished, ended.measured),
            jobs: figures.finished,
            to_worker: Times::of(&figures.to_worker),
            push: Times::of(&figures.to_answer),
            received: ledger.arrived,
            lost: ended.lost,
            changed: ledger.changed,
            repeated: ledger.repeated,
            not_pushed: load.not_pushed(),
            errors: figures.errors.clone(),
            measured_seconds: ended.measured.as_secs_f64(),
            interrupted: ended.interrupted,
            settings: Settings {
                shape: load.shape,
                duration_seconds: arguments.duration.as_secs_f64(),
                endpoints: endpoints.iter().map(ToString::to_string).collect(),
                queue: load.queue.clone(),
                timeout_seconds: arguments.connection.timeout.as_secs_f64(),
                warmup_seconds: arguments.warmup.as_secs_f64(),
            },
        }
    }

    /// Why the run has failed, if it has.
    pub(super) fn fault(&self) -> Option<String> {
        match (self.lost, self.changed) {
            (Some(0), 0) if self.received > 0 || self.interrupted => None,
            (Some(0), 0) => Some("no job reached a worker".to_owned()),
            (Some(lost @ 1..), _) => {
                Some(format!("{lost} jobs were LOST, although their pushes were answered"))
            }
            (_, changed @ 1..) => {
                Some(format!("{changed} jobs came with a body that was never pushed"))
            }
            (None, 0) => Some("the queue was not emptied, so lost jobs would not show".to_owned()),
        }
    }

    /// A table, and what else there is to say.
    pub(super) fn text(&self) -> String {
        let Self { jobs, jobs_per_second, received, changed, repeated, not_pushed, .. } = self;
        let JobArguments { size, batch, producers, workers, .. } = self.settings.shape;
        let rows = [("push to answer", self.push), ("push to worker", self.to_worker)];
        let rows =
            rows.map(|(name, it)| (vec![name.to_owned(), it.samples.to_string()], it.latency));
        let lost = self.lost.map_or_else(|| "?".to_owned(), |lost| lost.to_string());
        let mut lines = vec![
            format!(
                "{producers} producers, {workers} workers, jobs of {}, {batch} in a push, {} endpoints, measured for {:.1} s{}",
                ByteSize(size as u64).display().si(),
                self.settings.endpoints.len(),
                self.measured_seconds,
                if self.interrupted { " (interrupted)" } else { "" }
            ),
            format!("{jobs} jobs finished, {jobs_per_second:.0} a second"),
            table(&["time", "samples"], rows.into(), &self.errors.0),
            format!(
                "whole run: {received} jobs received, {lost} lost, {changed} changed, {repeated} repeated"
            ),
        ];
        if *not_pushed > 0 {
            lines.push(format!(
                "the rate was NOT reached: {not_pushed} jobs were due, but never pushed"
            ));
        }
        lines.join("\n")
    }
}
