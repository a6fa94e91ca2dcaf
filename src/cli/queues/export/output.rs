//! The lines of an export, and what it tells a person at its end.

use std::io::{self, Write as _};

use serde::Serialize;

use crate::cli::queues::json::{ItemRecord, since_1970};
use crate::cli::queues::{jobs, named, tell};
use crate::client::Job;
use crate::model::text::shown_json;
use crate::net::proto::{self, item::State};

/// What `peek --json` prints, and what an import needs besides.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    item: ItemRecord<'a>,
    /// When its retry delay or its snooze ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_time_ms: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    replace: bool,
}

/// Writes jobs to standard output, and counts them.
#[derive(Default)]
pub(super) struct Output {
    written: u64,
    leased: u64,
    lost: u64,
    /// What is told after a complete export.
    pub(super) notes: Vec<String>,
}

impl Output {
    /// Writes jobs that were in their states at `time`, in milliseconds since 1970.
    pub(super) fn write(&mut self, page: Vec<proto::Item>, time: u64) -> io::Result<()> {
        let mut text = String::new();
        for mut item in page {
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
            let retry_time_ms =
                retries.then(|| time.saturating_add(job.time_left.as_millis() as u64));
            let line = Line { item: ItemRecord::from(&job), retry_time_ms, replace };
            text += &shown_json(serde_json::to_string(&line)?);
            text.push('\n');
        }
        io::stdout().write_all(text.as_bytes())
    }

    pub(super) fn note_dead_queue(&mut self, name: Option<&str>) {
        self.notes.extend(name.map(|name| {
            format!("its dead letters are in {}, which needs its own export", named(name))
        }));
    }

    pub(super) fn report(&self, queue: &str, is_complete: bool) {
        if !is_complete {
            if self.written > 0 {
                tell(&format!("the output is incomplete: it ends after {}", jobs(self.written)));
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
        self.notes.iter().for_each(|note| tell(note));
    }
}
