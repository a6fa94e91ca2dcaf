//! The checkpoint of a flow: one entry for each call of its function, and how far this run has come in them.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::client::worker::results::{LONGEST, is_default};
use crate::client::{Children, Job};

const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Checkpoint<T> {
    flow: u32,
    log: T,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Default)]
pub(super) struct Call {
    #[serde(rename = "call")]
    pub(super) kind: String,
    pub(super) name: String,
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.name {
            "" => f.write_str(&self.kind),
            name => write!(f, "{} '{name:.100}'", self.kind),
        }
    }
}

/// docs/reference/task-convention.md explains the fields.
#[derive(Serialize, Deserialize, Clone, Default)]
#[serde(default)]
pub(super) struct Entry {
    #[serde(flatten)]
    pub(super) call: Call,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) value: Value,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) sent: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) checked: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) head: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) last: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) ended: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) unlabelled: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) through: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) got: i64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) bad: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) failed: Option<u64>,
}

/// The methods give a mistake in the job's code as their error.
#[derive(Default)]
pub(super) struct Log {
    entries: Vec<Entry>,
    /// Such a checkpoint is the function's own business, as long as it makes no call.
    is_foreign: bool,
    /// So is that of a dead letter: its handler is seldom the function that saved it.
    is_letter: bool,
    cursor: usize,
    names: BTreeSet<String>,
    /// The call that has begun and not succeeded.
    open: Option<Call>,
    /// As of the latest response.
    pub(super) children: Children,
    /// The labels that no join has covered.
    pub(super) labels: Range<u64>,
    pub(super) needs_join: bool,
    /// Those of the previous join or fold.
    pub(super) through: u64,
    pub(super) bad: u64,
    /// Whether later runs read the results so far again.
    pub(super) keeps_results: bool,
}

impl Log {
    pub(super) fn of(job: &Job) -> Self {
        let entries = match job.saved().map_or(&[][..], |it| &it.checkpoint) {
            [] => Some(Vec::new()),
            bytes => serde_json::from_slice::<Checkpoint<_>>(bytes)
                .ok()
                .filter(|it| it.flow == FORMAT)
                .map(|it| it.log),
        };
        let children = job.children().unwrap_or_default();
        Self {
            is_foreign: entries.is_none(),
            is_letter: job.source().is_some(),
            entries: entries.unwrap_or_default(),
            children,
            ..Self::default()
        }
    }

    /// Whether an earlier run has come further.
    pub(super) fn replays(&self) -> bool {
        self.cursor < self.entries.len()
    }

    /// Gives the call's entry, which is empty unless the log [replays](Self::replays).
    pub(super) fn begin(&mut self, call: Call) -> Result<Entry, String> {
        match self.open.replace(call.clone()) {
            Some(open) if open.kind != "step" => return Err(dropped(&open)),
            Some(open) if open != call => {
                return Err(format!(
                    "{call} follows {open}, which failed: handle the error inside the step, so that later runs take the same path"
                ));
            }
            None if call.kind != "join" && !self.names.insert(call.name.clone()) => {
                return Err(format!(
                    "the name of {call} is used twice: in a loop, add the index to it"
                ));
            }
            _ => {}
        }
        match self.entries.get(self.cursor) {
            None if self.is_foreign => {
                Err(changed("a checkpoint of another format", &format!("calls {call}")))
            }
            None => Ok(Entry { call, ..Entry::default() }),
            Some(entry) if entry.call == call => Ok(entry.clone()),
            Some(entry) => Err(changed(&entry.call, &format!("calls {call}"))),
        }
    }

    /// Sets the entry of the open call, and gives the checkpoint.
    pub(super) fn put(&mut self, entry: &Entry) -> Result<Vec<u8>, String> {
        self.entries.truncate(self.cursor);
        self.entries.push(entry.clone());
        let bytes = serde_json::to_vec(&Checkpoint { flow: FORMAT, log: &self.entries });
        // The parser refuses deep nesting, which the writer allows.
        match bytes.and_then(|it| serde_json::from_slice::<Value>(&it).map(|_| it)) {
            Ok(bytes) if bytes.len() <= LONGEST => Ok(bytes),
            Ok(_) => Err(format!(
                "with {}, the checkpoint has over 64 KiB: store large values elsewhere, and save their names",
                entry.call
            )),
            Err(error) => Err(format!("the value of {} cannot be saved: {error}", entry.call)),
        }
    }

    /// The open call has succeeded.
    pub(super) fn advance(&mut self) {
        (self.cursor, self.open) = (self.cursor + 1, None);
    }

    /// This join or fold covers all children so far.
    pub(super) fn joined(&mut self, entry: &Entry) {
        (self.through, self.bad) = (entry.through, entry.bad);
        (self.labels.start, self.needs_join) = (self.labels.end, false);
    }

    /// The function has returned.
    pub(super) fn end(&self) -> Result<(), String> {
        match (&self.open, self.entries.get(self.cursor)) {
            (Some(open), _) if open.kind != "step" => Err(dropped(open)),
            (_, Some(entry)) if !self.is_letter || self.cursor > 0 => {
                Err(changed(&entry.call, "returns"))
            }
            _ => Ok(()),
        }
    }
}

pub(super) fn changed(earlier: impl fmt::Display, now: &str) -> String {
    format!(
        "code changed: an earlier run saved {earlier}, but this one {now}. Roll back and retry the job, or send it again"
    )
}

fn dropped(call: &Call) -> String {
    format!("{call} was dropped before its end: await each call of a flow, one at a time")
}
