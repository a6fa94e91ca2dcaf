//! What an import tells of its jobs.

use std::io;

use serde::Serialize;
use serde_json::json;

use super::entry::{Entry, Skip};
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{jobs, named, print, tell};
use crate::model::text::shown_apart;

/// Counts of jobs.
#[derive(Default, Serialize)]
pub(super) struct Report {
    pub(super) imported: u64,
    /// Those that an earlier run has imported or skipped.
    pub(super) earlier: u64,
    pub(super) skipped: u64,
    /// The dead ones, or with `--dead` the others.
    pub(super) left_out: u64,
    /// The letters of other queues that share the dead-letter queue.
    pub(super) of_other_queues: u64,
    /// Imported jobs that were cancelled or had expired.
    pub(super) not_failed: u64,
    pub(super) without_retry_delay: u64,
    pub(super) without_topic: u64,
    pub(super) without_flow: u64,
    /// Where the first dead letter came from, if the import goes into its dead-letter queue.
    #[serde(skip)]
    pub(super) source_of_letters: Option<String>,
}

impl Report {
    /// Names a job at once, because a later run cannot know why it was skipped.
    pub(super) fn skip(&mut self, entry: &Entry, skip: Skip, json: bool) {
        self.skipped += 1;
        let (line, key) = (entry.line, &entry.item.key);
        let (cause, why) = match skip {
            Skip::KeyTaken => ("key_taken", format!("its key {} is taken", shown_apart(key))),
            Skip::Expired => ("expired", "it expires before it could run".to_owned()),
            Skip::NotFailed => ("not_failed", "it was cancelled or had expired".to_owned()),
            Skip::InFlow => ("in_flow", "it belongs to a flow, or is a failure handler".to_owned()),
            Skip::Event => ("event", "it is an event of a topic".to_owned()),
            Skip::BodyLost => ("body_lost", "its body was lost".to_owned()),
        };
        // A reader that has left must not end the import.
        if !json || print(&json!({ "line": line, "cause": cause, "key": key })).is_err() {
            tell(&format!("line {line}: skipped, because {why}"));
        }
    }

    pub(super) fn print(&self, caller: &Caller, queue: &str, only_dead: bool) -> io::Result<()> {
        let source = self.source_of_letters.as_deref().map(named);
        let left_out = match &source {
            _ if only_dead => "left out, because --dead takes only dead jobs",
            None => "left out as dead: to run those, import the same input with --dead",
            Some(source) => &format!(
                "left out as dead: to run dead letters, import them with --dead into the queue that they came from, such as {source}"
            ),
        };
        let mut text = format!("imported {} into {}", jobs(self.imported), named(queue));
        for (count, what) in [
            (
                self.earlier,
                "imported or skipped by an earlier import of this input: --restart would try those again",
            ),
            (self.skipped, "skipped"),
            (self.left_out, left_out),
            (
                self.of_other_queues,
                "left out as dead letters of other queues: import the same input into those too",
            ),
            (self.not_failed, "imported although cancelled or expired: --failed skips those"),
            (self.without_flow, "imported without parent, children and checkpoint"),
            (
                self.without_retry_delay,
                "ready before the end of a retry delay, so that groups keep their order",
            ),
            (self.without_topic, "imported without the name of the topic"),
        ] {
            if count > 0 {
                text += &format!("\n{} {what}", jobs(count));
            }
        }
        if let Some(source) = source.filter(|_| only_dead && self.imported > 0) {
            text += &format!(
                "\nno retry takes these dead letters back, because an import forgets their source. To run those of {source}, \
                 purge them here, and import them into {source}"
            );
        }
        caller.done(&text, self).map(drop)
    }
}
