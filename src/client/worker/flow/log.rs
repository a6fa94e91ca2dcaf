//! The checkpoint of a flow: one entry for each call of its function, and how far this run has come in them.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::time::SystemTime;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::inputs::Inputs;
use crate::client::worker::results::{LONGEST, is_default};
use crate::client::worker::saver::NO_SPACE;
use crate::client::{Children, Job, Release, WaitState};

/// The error of a failed join has these words.
pub(super) const FAILED: &str = "of its children failed";

/// The error of a wait for this signal that has timed out.
pub(super) fn timeout_of(name: &str) -> String {
    format!("the wait for the signal '{name}' has timed out")
}

/// Whether the job was retried after this wait's timeout. The error of a join can quote that of a child.
fn has_died_of(job: &Job, wait: &Entry) -> bool {
    wait.timed_out
        && job.attempts == 1
        && job.last_error.contains(&timeout_of(&wait.call.name))
        && !job.last_error.contains(FAILED)
}

const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize, Default)]
struct Checkpoint {
    flow: u32,
    /// The program whose calls these are.
    #[serde(default, skip_serializing_if = "is_default")]
    code: String,
    /// Since when, in Unix seconds, only programs with other calls have got the job.
    #[serde(skip_serializing_if = "is_default")]
    mismatch: Option<u64>,
    log: Vec<Entry>,
    /// The steps after a join that was judged again, until a run calls them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    kept: Vec<Entry>,
}

impl Checkpoint {
    /// None for another format.
    fn decode(bytes: &[u8]) -> Option<Self> {
        match bytes {
            [] => Some(Self { flow: FORMAT, ..Self::default() }),
            _ => serde_json::from_slice::<Self>(bytes).ok().filter(|it| it.flow == FORMAT),
        }
    }
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Default)]
pub(super) struct Call {
    #[serde(rename = "call")]
    pub(super) kind: String,
    pub(super) name: String,
}

impl Call {
    fn is_wait(&self) -> bool {
        ["wait", "sleep"].contains(&&*self.kind)
    }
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
    #[serde(flatten)]
    pub(super) inputs: Inputs,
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
    pub(super) skipped: Option<u64>,
    /// How many results had no body.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) lost: u64,
    /// It includes all children without a result.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) failed: Option<u64>,
    /// How many of `failed` are no failure: skipped or plainly acked ones whose results were not needed. A stored verdict keeps its count.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) excused: u64,
    /// Set if a signal has ended the wait.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) sender: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) timed_out: bool,
    /// The end of a wait that the cluster has forgotten.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) until: Option<SystemTime>,
}

impl Entry {
    pub(super) fn is_waiting(&self) -> bool {
        self.call.is_wait() && self.sender.is_none() && !self.timed_out
    }
}

/// Why a call cannot be made.
pub(super) enum Unfit {
    Mistake(String),
    /// The program of another deploy may fit.
    Mismatch(String),
}

#[derive(Default)]
pub(super) struct Log {
    checkpoint: Checkpoint,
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
    /// As of the latest page of results.
    /// The labels that no join has covered.
    pub(super) labels: Range<u64>,
    pub(super) needs_join: bool,
    /// Those of the previous join or fold.
    pub(super) through: u64,
    pub(super) bad: u64,
    pub(super) skipped: u64,
    /// Whether later runs read the results so far again.
    pub(super) keeps_results: bool,
    /// The name of the wait whose timeout has woken the job.
    timed_out: Option<String>,
    /// The end of the wait that the cluster knows.
    until: Option<SystemTime>,
    /// By number.
    pub(super) read_signals: BTreeSet<u64>,
    /// The length of the checkpoint for which the previous run found no space.
    pub(super) lacked: Option<usize>,
}

impl Log {
    pub(super) fn of(job: &Job) -> Self {
        let mut checkpoint = Checkpoint::decode(job.saved().map_or(&[], |it| &it.checkpoint));
        // A retry waits again. With the saved timeout, the job would only die again.
        if let Some(saved) = &mut checkpoint {
            saved.log.pop_if(|it| has_died_of(job, it));
        }
        let wait = job.saved().and_then(|it| it.wait_for.as_ref());
        let lacked = job.last_error.split_once(NO_SPACE).and_then(|(_, it)| it.split_once(' '));
        Self {
            is_foreign: checkpoint.is_none(),
            is_letter: job.source().is_some(),
            checkpoint: checkpoint.unwrap_or_default(),
            children: job.children().unwrap_or_default(),
            timed_out: wait
                .filter(|it| it.state == WaitState::TimedOut)
                .map(|it| it.name.clone().unwrap_or_default()),
            until: wait.and_then(|it| it.end_time),
            lacked: lacked.and_then(|(bytes, _)| bytes.parse().ok()).filter(|it| *it <= LONGEST),
            ..Self::default()
        }
    }

    /// Whether an earlier run has come further.
    pub(super) fn replays(&self) -> bool {
        self.cursor < self.checkpoint.log.len()
    }

    pub(super) fn has_finished_step(&self) -> bool {
        self.checkpoint.log.iter().any(|it| it.call.kind == "step" || it.call.is_wait())
    }

    /// Whether the last entry is a wait whose time is over.
    pub(super) fn has_timed_out(&self) -> bool {
        let last = self.checkpoint.log.last().filter(|it| it.is_waiting());
        last.is_some_and(|it| self.timed_out.as_ref() == Some(&it.call.name))
    }

    /// Gives the call's entry, which is empty unless the log [replays](Self::replays).
    pub(super) fn begin(&mut self, call: Call) -> Result<Entry, Unfit> {
        match self.open.replace(call.clone()) {
            Some(open) if open.kind != "step" => return Err(dropped(&open)),
            Some(open) if open != call => {
                return Err(Unfit::Mistake(format!(
                    "{call} follows {open}, which failed: handle the error inside the step, so that later runs take the same path. To act on a job's death, use on_failure"
                )));
            }
            None if call.kind != "join"
                && !call.is_wait()
                && !self.names.insert(call.name.clone()) =>
            {
                return Err(Unfit::Mistake(format!(
                    "the name of {call} is used twice: in a loop, add the index to it"
                )));
            }
            _ => {}
        }
        self.forget_outdated_verdict(&call);
        let calls = || format!("calls {call}");
        match self.checkpoint.log.get(self.cursor) {
            // It has no place to note a mismatch.
            None if self.is_foreign => {
                Err(Unfit::Mistake(changed("a checkpoint of another format", &calls())))
            }
            None => Ok(Entry { call, ..Entry::default() }),
            Some(entry) if entry.call == call => Ok(entry.clone()),
            Some(entry) => Err(Unfit::Mismatch(changed(&entry.call, &calls()))),
        }
    }

    /// A join or fold judges again if its failed children were retried, and only steps have relied on it.
    fn forget_outdated_verdict(&mut self, call: &Call) {
        let Checkpoint { log, kept, .. } = &mut self.checkpoint;
        if let Some([entry, later @ ..]) = log.get_mut(self.cursor..)
            && entry.call == *call
            && entry.failed > Some(entry.excused)
            && (self.children.live > 0 || self.children.failed() < entry.bad)
            && later.iter().all(|it| it.call.kind == "step")
        {
            (entry.failed, entry.excused) = (None, 0);
            kept.extend(log.drain(self.cursor + 1..));
            log.pop_if(|it| it.call.kind == "join");
        }
    }

    /// The value of a step that ran before a join was judged again.
    pub(super) fn kept(&self, call: &Call) -> Option<Value> {
        self.checkpoint.kept.iter().find(|it| it.call == *call).map(|it| it.value.clone())
    }

    /// Sets the entry of the open call, and gives the checkpoint.
    pub(super) fn put(&mut self, entry: &Entry) -> Result<Vec<u8>, String> {
        let Checkpoint { log, kept, .. } = &mut self.checkpoint;
        kept.retain(|it| it.call != entry.call);
        log.truncate(self.cursor);
        log.push(entry.clone());
        let bytes = self.encode();
        // The parser refuses deep nesting, which the writer allows.
        match serde_json::from_slice::<Value>(&bytes) {
            Ok(_) if bytes.len() <= LONGEST => Ok(bytes),
            Ok(_) => Err(format!(
                "with {}, the checkpoint has over 64 KiB: store large values elsewhere, and save their names",
                entry.call
            )),
            Err(error) => Err(format!("the value of {} cannot be saved: {error}", entry.call)),
        }
    }

    /// The checks of spawns give way to the job's own values.
    pub(super) fn encode(&mut self) -> Vec<u8> {
        let encode = |it: &Checkpoint| serde_json::to_vec(it).unwrap_or_default();
        let bytes = encode(&self.checkpoint);
        if bytes.len() <= LONGEST {
            return bytes;
        }
        self.checkpoint.log.iter_mut().for_each(|it| it.inputs.forget_fields());
        encode(&self.checkpoint)
    }

    pub(super) fn is_of(&self, code: &str) -> bool {
        !code.is_empty() && self.checkpoint.code == code
    }

    pub(super) fn mismatch(&self) -> Option<u64> {
        self.checkpoint.mismatch
    }

    /// This program has made all calls of the log.
    pub(super) fn adopt(&mut self, code: &str) {
        (self.checkpoint.code, self.checkpoint.mismatch) = (code.to_owned(), None);
    }

    /// Gives the checkpoint. Saving it makes the cluster forget a wait, so the entry takes over its timeout.
    pub(super) fn note_mismatch(&mut self, now: u64) -> Vec<u8> {
        let has_timed_out = self.has_timed_out();
        if let Some(last) = self.checkpoint.log.last_mut().filter(|it| it.is_waiting()) {
            last.timed_out = has_timed_out;
            last.until = self.until.or(last.until);
        }
        self.checkpoint.mismatch = Some(now);
        self.encode()
    }

    /// The open call has succeeded.
    pub(super) fn advance(&mut self) {
        (self.cursor, self.open) = (self.cursor + 1, None);
    }

    /// How many children were skipped up to this join or fold. A stored entry can lack that count.
    pub(super) fn skipped_by(&self, entry: &Entry) -> u64 {
        entry.skipped.unwrap_or_else(|| self.children.skipped.min(entry.bad))
    }

    /// This join or fold covers all children so far.
    pub(super) fn joined(&mut self, entry: &Entry) {
        (self.through, self.bad, self.skipped) = (entry.through, entry.bad, self.skipped_by(entry));
        (self.labels.start, self.needs_join) = (self.labels.end, false);
    }

    /// The function has returned.
    pub(super) fn end(&self) -> Result<(), Unfit> {
        match (&self.open, self.checkpoint.log.get(self.cursor)) {
            (Some(open), _) if open.kind != "step" => Err(dropped(open)),
            (_, Some(entry)) if !self.is_letter || self.cursor > 0 => {
                Err(Unfit::Mismatch(changed(&entry.call, "returns")))
            }
            _ => Ok(()),
        }
    }
}

impl Job {
    /// For a failure handler: what the dead job's [step](crate::Flow::step) of this name has returned. None if it has not saved
    /// that step, though the step may have begun.
    ///
    /// ```
    /// # async fn refund(charge: &str) {}
    /// # async fn handle(job: ftqueue::Job) -> Result<(), ftqueue::Release> {
    /// if let Some(charge) = job.failure_step::<String>("charge")? {
    ///     refund(&charge).await;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The attempt has failed if the value is no `T`, or the checkpoint is not that of a flow.
    pub fn failure_step<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Release> {
        let unfit = |why: &dyn fmt::Display| {
            Release::failed(format!("cannot read step '{name:.100}' of the dead job: {why}"))
        };
        let Checkpoint { log, kept, .. } = Checkpoint::decode(self.failure_checkpoint())
            .ok_or_else(|| unfit(&"its checkpoint has another format"))?;
        let mut entries = log.iter().chain(&kept);
        let step = entries.find(|it| it.call.kind == "step" && it.call.name == name);
        step.map(|it| T::deserialize(&it.value).map_err(|error| unfit(&error))).transpose()
    }
}

pub(super) fn changed(earlier: impl fmt::Display, now: &str) -> String {
    format!(
        "code changed: an earlier run saved {earlier}, but this one {now}. Roll back and retry the job, or send it again"
    )
}

fn dropped(call: &Call) -> Unfit {
    Unfit::Mistake(format!(
        "{call} was dropped before its end: await each call of a flow, one at a time"
    ))
}
