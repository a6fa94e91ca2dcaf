//! The lines of an export, and what it tells a person at its end.

use std::fs::File;
use std::io::{self, BufWriter, Write};

use serde::Serialize;

use super::order::Held;
use crate::cli::queues::common::json::{ItemRecord, since_1970};
use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::select::flows;
use crate::client::Job;
use crate::model::text::shown_json;
use crate::net::proto::{self, item::State};

/// How many ids a warning names.
const NAMED: usize = 10;

/// What `peek --json` prints, and what an import needs besides.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    item: ItemRecord<'a>,
    /// The same as `task`. By that, an import tells an edit of `task` from one of the header.
    #[serde(skip_serializing_if = "Option::is_none")]
    exported_task: Option<&'a str>,
    /// When its retry delay or its snooze ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    replace: bool,
    /// It has finished steps of which the backup knows nothing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    saved_since_backup: bool,
}

/// Writes jobs to a file or to standard output, and counts them.
#[derive(Default)]
pub(super) struct Output {
    file: Option<File>,
    written: u64,
    leased: u64,
    lost: u64,
    /// Parents, children, and jobs with checkpoints.
    in_flows: u64,
    /// Jobs with a wait or signals, and failure handlers.
    with_signals: u64,
    /// The ids of the jobs that have saved since the backup.
    saved_since: Vec<u64>,
    held: Held,
    /// What is told after a complete export.
    pub(super) notes: Vec<String>,
}

fn writer(file: Option<&File>) -> BufWriter<Box<dyn Write + '_>> {
    BufWriter::new(match file {
        Some(file) => Box::new(file),
        None => Box::new(io::stdout().lock()),
    })
}

impl Output {
    pub(super) fn to(file: Option<File>) -> Self {
        Self { file, ..Self::default() }
    }

    /// Takes jobs with rising ids that were in their states at `time`, in milliseconds since 1970.
    pub(super) fn write(
        &mut self,
        page: Vec<proto::Item>,
        places: &[proto::GroupPlace],
        time: u64,
        has_saved_since: impl Fn(u64) -> bool,
    ) -> io::Result<()> {
        let mut out = writer(self.file.as_ref());
        for (index, mut item) in page.into_iter().enumerate() {
            let (state, replace) = (item.state(), item.replace);
            // After `retry --now`, a job no longer waits for its due time.
            let is_waiting = matches!(state, State::Delayed | State::Dead) && item.lease == 0;
            item.due_time
                .take_if(|due| !is_waiting && (*due).try_into().map_or(0, since_1970) > time);
            let retries = state == State::Delayed && (item.lease > 0 || item.due_time.is_none());
            self.written += 1;
            self.leased += u64::from(state == State::Leased);
            self.lost += u64::from(item.body_lost);
            let job = Job::from(item);
            let has_state =
                job.saved().is_some_and(|it| it.children.is_some() || !it.checkpoint.is_empty());
            self.in_flows += u64::from(job.is_child() || has_state);
            let has_signals =
                job.saved().is_some_and(|it| it.wait_for.is_some() || !it.signals.is_empty());
            self.with_signals += u64::from(has_signals || job.failure().is_some());
            let waits = flows::waits_for_children(&job) || job.signal_wait().is_some();
            let retry_time_ms =
                (retries && !waits).then(|| time.saturating_add(job.time_left.as_millis() as u64));
            let saved_since_backup = has_saved_since(job.id);
            self.saved_since.extend(saved_since_backup.then_some(job.id));
            let line = Line {
                item: ItemRecord::from(&job),
                exported_task: job.task(),
                retry_time_ms,
                replace,
                saved_since_backup,
            };
            let key = match places.get(index) {
                Some(place) if place.behind > 0 => [place.behind, place.turn, job.id],
                // It will join the end of its group, which can be before the import.
                _ if state == State::Delayed && !retries && job.group().is_some() => {
                    [u64::MAX, job.due_time().map_or(0, since_1970), job.id]
                }
                _ => [job.id, 0, job.id],
            };
            self.held.add(key, shown_json(serde_json::to_string(&line)?) + "\n")?;
            self.held.release(job.id, &mut out)?;
        }
        out.flush()
    }

    /// Writes the jobs that stand behind all others.
    pub(super) fn finish(&mut self) -> io::Result<()> {
        let mut out = writer(self.file.as_ref());
        self.held.release(u64::MAX, &mut out)?;
        out.flush()
    }

    pub(super) fn note_dead_queue(&mut self, name: Option<&str>) {
        self.notes.extend(name.map(|name| {
            format!("its dead letters are in {}, which needs its own export", named(name))
        }));
    }

    pub(super) fn report(&self, queue: &str, is_complete: bool) {
        if !is_complete {
            if self.written > 0 && self.file.is_none() {
                tell("the output is incomplete");
            }
            return;
        }
        tell(&format!("exported {} of {}", jobs(self.written), named(queue)));
        if self.leased > 0 {
            tell(&format!(
                "workers were running {} of them: an import runs those again",
                self.leased
            ));
        }
        if self.lost > 0 {
            tell(&format!(
                "no replica had the body of {} of them: those have \"body_lost\"",
                self.lost
            ));
        }
        if self.in_flows > 0 {
            tell(&format!(
                "warning: an import cannot restore the parent, children or checkpoint of {} of them, and needs --flow-jobs. `ftqueue restore` keeps flows whole",
                self.in_flows
            ));
        }
        if self.with_signals > 0 {
            tell(&format!(
                "warning: an import cannot restore the wait, the signals or the handled failure of {} of them, and needs --flow-jobs",
                self.with_signals
            ));
        }
        if !self.saved_since.is_empty() {
            let ids = Vec::from_iter(self.saved_since.iter().take(NAMED).map(u64::to_string));
            tell(&format!(
                "warning: {} of them saved steps after the backup, and would repeat those, so an import needs --flow-jobs. \
                 Their lines have \"saved_since_backup\". Ids: {}{}",
                self.saved_since.len(),
                ids.join(", "),
                if self.saved_since.len() > NAMED { ", …" } else { "" }
            ));
        }
        self.notes.iter().for_each(|note| tell(note));
    }
}
