//! Starts children, each once, and never more at a time than a window.

use super::Flow;
use super::entry::Entry;
use super::inputs::Inputs;
use super::run::Run;
use super::turn::Turn;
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
    /// Once all are sent, only inputs that know their exact length are checked. Others are not read again.
    ///
    /// While the window, the children's queue or the cluster is full, the job waits without a worker.
    ///
    /// # Errors
    /// The job is dead if a child is invalid, or the worker lacks the permission to push it.
    pub async fn spawn<I: IntoIterator>(
        &self,
        options: Spawn,
        inputs: I,
        mut job: impl FnMut(I::Item) -> NewJob,
    ) -> Result<(), Release> {
        let child = |input| (options.queue.clone(), job(input));
        self.run.call(self.run.spawn(&options, inputs.into_iter(), child)).await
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
        let (entry, (least, most)) = (&mut self.entry, inputs.size_hint());
        if entry.inputs.sent == 0 {
            (entry.inputs, entry.unlabelled) =
                (Inputs::checking(options.window.max(CHECKED)), options.unlabelled);
        } else if entry.unlabelled != options.unlabelled {
            let why = format!("code changed: {} differs in whether it expects results", entry.call);
            return Err(self.run.differ(why));
        }
        // Such an iterator can be a query, whose rows have changed since.
        if entry.ended && most != Some(least) {
            return Ok(());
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
                load.add(queue, job, &self.entry.inputs);
                (room, next) = (room - 1, inputs.next().map(&mut child));
            }
            self.entry.ended = next.is_none();
            let request = SaveRequest {
                children: load.batches,
                allow_siblings: options.siblings,
                ..SaveRequest::default()
            };
            let unended = Entry { ended: false, ..self.entry.clone() };
            let trim = |request: &mut _, fits| {
                Some(Entry { inputs: trim(&load.marks, request, fits)?, ..unended.clone() })
            };
            self.save_part(request, trim).await?;
        }
        self.log.spawned(&self.entry);
        Ok(())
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

    fn add(&mut self, queue: String, job: NewJob, inputs: &Inputs) {
        self.bytes += job.encoded_len();
        let batch = self.batches.iter().position(|it| it.queue == queue).unwrap_or_else(|| {
            self.batches.push(Batch { queue, ..Batch::default() });
            self.batches.len() - 1
        });
        self.marks.push(Mark {
            batch,
            index: self.batches[batch].items.len(),
            inputs: inputs.clone(),
        });
        self.batches[batch].items.push(job.0);
    }
}

/// A child's place in the batches, and the entry's fields once that child is sent.
struct Mark {
    batch: usize,
    index: usize,
    inputs: Inputs,
}

/// Leaves only children that fit in a request, and gives their fields. The cluster counts batch by batch, but the entry input by input.
fn trim(marks: &[Mark], request: &mut SaveRequest, fits: usize) -> Option<Inputs> {
    let before = |batch| request.children[..batch].iter().map(|it| it.items.len()).sum::<usize>();
    let kept = marks.iter().take_while(|it| before(it.batch) + it.index < fits).count();
    for mark in &marks[kept..] {
        request.children[mark.batch].items.truncate(mark.index);
    }
    request.children.retain(|batch| !batch.items.is_empty());
    marks[..kept].last().filter(|_| kept < marks.len()).map(|it| it.inputs.clone())
}
