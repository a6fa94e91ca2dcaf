//! Starts children, each once, and never more at a time than a window.

use super::Flow;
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
    unlabelled: bool,
    siblings: bool,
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
    /// Those between are skipped by [`Iterator::nth`].
    ///
    /// # Errors
    /// One that ends the run, also in order to wait while the window or the children's queue is full. Pass it on.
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
        inputs: I,
        child: impl FnMut(I::Item) -> (String, NewJob),
    ) -> Result<(), Release> {
        let mut turn = self.begin("spawn", &options.name)?;
        turn.send(options, inputs, child).await?;
        turn.end();
        Ok(())
    }
}

impl Turn<'_> {
    /// Succeeds once all inputs are sent.
    pub(super) async fn send<I: Iterator>(
        &mut self,
        options: &Spawn,
        mut inputs: I,
        mut child: impl FnMut(I::Item) -> (String, NewJob),
    ) -> Result<(), Release> {
        if self.entry.sent == 0 {
            (self.entry.checked, self.entry.unlabelled) =
                (options.window.max(CHECKED), options.unlabelled);
        } else if self.entry.unlabelled != options.unlabelled {
            return Err(self
                .run
                .die(changed(&self.entry.call, "differs in whether it expects results")));
        }
        if self.pass_sent(&mut inputs, |input| child(input).1) != Some(true) {
            let call = &self.entry.call;
            return Err(self.run.die(format!("the input differs from that of an earlier run of {call}: save it in a step, and give it a fixed order")));
        }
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
        if self.entry.unlabelled { 0 } else { self.entry.sent }
    }

    /// Whether the inputs begin with those that were sent. None if they end before.
    fn pass_sent<I: Iterator>(
        &self,
        inputs: &mut I,
        mut job: impl FnMut(I::Item) -> NewJob,
    ) -> Option<bool> {
        let (entry, mut head, mut last) = (&self.entry, 0, 0);
        for _ in 0..entry.sent.min(entry.checked) {
            last = fingerprint(&job(inputs.next()?));
            head = hash(head, &last.to_le_bytes());
        }
        if entry.sent > entry.checked {
            last = fingerprint(&job(
                inputs.nth(usize::try_from(entry.sent - entry.checked - 1).ok()?)?
            ));
        }
        Some((head, last) == (entry.head, entry.last) && (!entry.ended || inputs.next().is_none()))
    }

    /// Adds a child to the entry, and labels it.
    fn count(&mut self, mut job: NewJob) -> NewJob {
        let entry = &mut self.entry;
        entry.last = fingerprint(&job);
        if entry.sent < entry.checked {
            entry.head = hash(entry.head, &entry.last.to_le_bytes());
        }
        match entry.unlabelled {
            true => job.0.headers.remove(LABEL),
            false => job
                .0
                .headers
                .insert(LABEL.to_owned(), (self.log.labels.end + entry.sent).to_string()),
        };
        entry.sent += 1;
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
        self.marks.push(Mark { batch, sent: entry.sent, head: entry.head, last: entry.last });
    }
}

/// The index of a child's batch, and the entry's fields once that child is sent.
struct Mark {
    batch: usize,
    sent: u64,
    head: u64,
    last: u64,
}

/// Leaves the first half of the children in a request, with their checkpoint.
fn halve(marks: &mut Vec<Mark>, request: &mut SaveRequest, entry: &mut Entry, log: &mut Log) {
    for mark in marks.drain(marks.len() / 2..) {
        request.children[mark.batch].items.pop();
    }
    request.checkpoint = marks.last().and_then(|&Mark { sent, head, last, .. }| {
        (entry.sent, entry.head, entry.last, entry.ended) = (sent, head, last, false);
        log.put(entry).ok()
    });
    // Batches are in the order of their first children, so those that stay keep their indexes.
    request.children.retain(|batch| !batch.items.is_empty() && request.checkpoint.is_some());
}

/// Other headers and the options can differ between runs, as a trace id or a due time does.
fn fingerprint(NewJob(job): &NewJob) -> u64 {
    hash(hash(0, job.headers.get("task").map_or(&[], String::as_bytes)), &job.body)
}

/// FNV-1a with a seed. Checkpoints hold its values, so it must never change.
fn hash(seed: u64, bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bytes.iter().fold(seed ^ 0xcbf2_9ce4_8422_2325, step)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_hash_is_that_of_stored_checkpoints() {
        assert_eq!(super::hash(0, b"foobar"), 0x8594_4171_f739_67e8);
    }
}
