//! Starts children, each once, and never more at a time than a window.

use super::Flow;
use super::inputs::Inputs;
use super::log::{Entry, Log, changed};
use super::run::{Run, Turn};
use crate::client::worker::results::{LABEL, LONGEST};
use crate::client::{NewJob, Release};
use crate::model::operation::work::limits::{MAX_BODY, MAX_ITEMS, MAX_NAMES};
use crate::net::proto::{Batch, SaveRequest};

/// At least so many inputs are compared between runs.
const CHECKED: u64 = 1_000;

/// The options of [`Flow::spawn`] and [`Flow::fold`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Spawn {
    pub(super) name: String,
    pub(super) queue: String,
    window: u64,
    pub(super) unlabelled: bool,
    pub(super) siblings: bool,
}

impl Spawn {
    /// Children in this queue. No other step, spawn or fold of the job can have the same name.
    pub fn new(name: impl Into<String>, queue: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            queue: queue.into(),
            window: 10_000,
            unlabelled: false,
            siblings: false,
        }
    }

    /// The most live children: 10,000 by default; 0 counts as 1. At that number, the job waits until half of them have ended.
    #[must_use]
    pub fn window(self, children: u64) -> Self {
        Self { window: children.max(1), ..self }
    }

    /// Expects no results, only acks. Use it for workers that cannot return any, such as those of SQS.
    #[must_use]
    pub fn without_results(self) -> Self {
        Self { unlabelled: true, ..self }
    }

    /// From now on, all children of this job can add [siblings](Flow::siblings).
    #[must_use]
    pub fn allow_siblings(self) -> Self {
        Self { siblings: true, ..self }
    }
}

impl Flow {
    /// Starts one child for each input, exactly once. `job` makes the child. A function that returns without a
    /// [join](Self::join) joins first.
    ///
    /// The inputs must be the same in each run, in the same order. The first window of them and the last one sent are checked.
    /// Those between are skipped by [`Iterator::nth`]. The check ignores new and removed fields, and any order inside one child.
    ///
    /// # Errors
    /// One that ends the run, also in order to wait while the window, the children's queue or the cluster is full. Pass it on.
    pub async fn spawn<I: IntoIterator>(
        &self,
        options: Spawn,
        inputs: I,
        mut job: impl FnMut(I::Item) -> NewJob,
    ) -> Result<(), Release> {
        self.run
            .spawn(&options, inputs.into_iter(), |input| (options.queue.clone(), job(input)))
            .await
    }
}

impl Run {
    /// `child` gives a queue and a job.
    pub(super) async fn spawn<I: Iterator>(
        &self,
        options: &Spawn,
        mut inputs: I,
        mut child: impl FnMut(I::Item) -> (String, NewJob),
    ) -> Result<(), Release> {
        let mut turn = self.begin("spawn", &options.name)?;
        turn.pass_sent(options, &mut inputs, |input| child(input).1)?;
        turn.send(options, inputs, child).await?;
        turn.end();
        Ok(())
    }
}

impl Turn<'_> {
    /// Checks that the inputs begin with those that were sent.
    pub(super) fn pass_sent<I: Iterator>(
        &mut self,
        options: &Spawn,
        inputs: &mut I,
        job: impl FnMut(I::Item) -> NewJob,
    ) -> Result<(), Release> {
        let entry = &mut self.entry;
        if entry.inputs.sent == 0 {
            (entry.inputs, entry.unlabelled) =
                (Inputs::checking(options.window.max(CHECKED)), options.unlabelled);
        } else if entry.unlabelled != options.unlabelled {
            return Err(self
                .run
                .differ(changed(&entry.call, "differs in whether it expects results")));
        }
        let difference = match entry.inputs.replay(inputs, job) {
            Ok(_) if entry.ended && inputs.next().is_some() => "it is longer".to_owned(),
            Ok(again) => {
                entry.inputs = again;
                return Ok(());
            }
            Err(difference) => difference,
        };
        let call = &entry.call;
        Err(self.run.differ(format!("the input differs from that of an earlier run of {call}: {difference}. Save it in a step, and give it a fixed order")))
    }

    /// Succeeds once all further inputs are sent.
    pub(super) async fn send<I: Iterator>(
        &mut self,
        options: &Spawn,
        mut inputs: I,
        mut child: impl FnMut(I::Item) -> (String, NewJob),
    ) -> Result<(), Release> {
        let mut room = options.window.saturating_sub(self.log.children.live);
        let mut next = if self.entry.ended { None } else { inputs.next().map(&mut child) };
        while !self.entry.ended {
            if room == 0 && next.is_some() {
                return Err(self.run.wait(options.window / 2));
            }
            let mut load = Load::default();
            while let Some((queue, job)) = next.take_if(|(_, job)| room > 0 && load.fits(job)) {
                let job = self.count(job);
                load.add(queue, job, &self.entry);
                (room, next) = (room - 1, inputs.next().map(&mut child));
            }
            self.entry.ended = next.is_none();
            let request = SaveRequest {
                children: load.batches,
                allow_siblings: options.siblings,
                ..SaveRequest::default()
            };
            self.save_part(request, |request, entry, log| {
                halve(&mut load.marks, request, entry, log)
            })
            .await?;
        }
        self.log.labels.end += self.labelled();
        self.log.needs_join = true;
        Ok(())
    }

    /// How many labels this call has given.
    pub(super) fn labelled(&self) -> u64 {
        if self.entry.unlabelled { 0 } else { self.entry.inputs.sent }
    }

    /// Adds a child to the entry, and labels it.
    fn count(&mut self, mut job: NewJob) -> NewJob {
        let entry = &mut self.entry;
        match entry.unlabelled {
            true => job.0.headers.remove(LABEL),
            false => job
                .0
                .headers
                .insert(LABEL.to_owned(), (self.log.labels.end + entry.inputs.sent).to_string()),
        };
        entry.inputs.add(&job);
        job
    }
}

/// The children of one save.
#[derive(Default)]
struct Load {
    batches: Vec<Batch>,
    marks: Vec<Mark>,
    bytes: usize,
}

impl Load {
    fn fits(&self, job: &NewJob) -> bool {
        let has_space = self.bytes + job.encoded_len() <= MAX_BODY - LONGEST;
        self.marks.is_empty()
            || self.marks.len() < MAX_ITEMS && self.batches.len() < MAX_NAMES && has_space
    }

    fn add(&mut self, queue: String, job: NewJob, entry: &Entry) {
        self.bytes += job.encoded_len();
        let batch = self.batches.iter().position(|it| it.queue == queue).unwrap_or_else(|| {
            self.batches.push(Batch { queue, ..Batch::default() });
            self.batches.len() - 1
        });
        self.batches[batch].items.push(job.0);
        self.marks.push(Mark { batch, inputs: entry.inputs.clone() });
    }
}

/// The index of a child's batch, and the entry's fields once that child is sent.
struct Mark {
    batch: usize,
    inputs: Inputs,
}

/// Leaves the first half of the children in a request, with their checkpoint.
fn halve(marks: &mut Vec<Mark>, request: &mut SaveRequest, entry: &mut Entry, log: &mut Log) {
    for mark in marks.drain(marks.len() / 2..) {
        request.children[mark.batch].items.pop();
    }
    request.checkpoint = marks.last().and_then(|mark| {
        (entry.inputs, entry.ended) = (mark.inputs.clone(), false);
        log.put(entry).ok()
    });
    // Batches are in the order of their first children, so those that stay keep their indexes.
    request.children.retain(|batch| !batch.items.is_empty() && request.checkpoint.is_some());
}
