//! Finds where an import goes on, and sends the rest in batches, one at a time, so that the order stays.

use std::time::{Duration, SystemTime};

use prost::Message as _;
use tokio::time::timeout;

use super::arguments::{Events, FlowJobs, ImportArguments};
use super::checkpoint::{Mark, Position, Store};
use super::entry::{Entry, Skip};
use super::input::Input;
use super::origins::Origins;
use super::report::Report;
use super::stop::Stop;
use super::topics::Refused;
use super::versions::{Versions, key_hash};
use crate::cli::output::progress::Progress;
use crate::cli::output::utc::utc;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::since_1970;
use crate::cli::queues::common::output::jobs;
use crate::client::{Commit, NewJob};
use crate::model::operation::work::limits::{MAX_BODY, MAX_ITEMS, MAX_NAMES};

/// The checkpoint is one job of each commit.
const BATCH: usize = MAX_ITEMS - 1;
/// How long a batch waits for its next job from a slow pipe.
const LINGER: Duration = Duration::from_millis(100);

pub(super) struct Importer<'a> {
    caller: &'a Caller,
    arguments: &'a ImportArguments,
    progress: Progress,
    input: Input,
    /// With `--dead`: the dead-letter queue of the queue that gets the jobs.
    dead_queue: Option<String>,
    /// A job that was read, and is not in a batch yet.
    held: Option<Entry>,
    store: Option<Store>,
    refused: Refused,
    begun: SystemTime,
    /// All before it is done.
    position: Position,
    origins: Origins,
    versions: Versions,
    report: Report,
}

impl<'a> Importer<'a> {
    pub(super) fn new(
        caller: &'a Caller,
        arguments: &'a ImportArguments,
        input: Input,
        progress: Progress,
    ) -> Self {
        let (begun, position, report) = (SystemTime::now(), Position::default(), Report::default());
        Self {
            caller,
            arguments,
            progress,
            input,
            dead_queue: None,
            held: None,
            store: None,
            refused: Refused::default(),
            begun,
            position,
            origins: Origins::default(),
            versions: Versions::default(),
            report,
        }
    }

    /// Takes the bar off the screen.
    pub(super) fn end(self) -> Report {
        self.report
    }

    pub(super) async fn run(&mut self) -> Result<(), Stop> {
        if self.arguments.dead {
            let queue = self.caller.client.describe_queue(&self.arguments.queue).await?;
            self.dead_queue = queue.and_then(|it| it.dead_queue().map(str::to_owned));
        }
        let Some(first) = self.next().await? else { return Ok(()) };
        let first = self.held.insert(first).hash;
        if let Some(queue) = self.arguments.checkpoint_queue() {
            let store = Store::open(&self.caller.client, &queue, &self.arguments.queue).await?;
            let mark = if self.arguments.dead { store.last.dead } else { store.last.live };
            self.store = Some(store);
            if !self.arguments.restart {
                self.origins = mark.origins;
                // Another input must not take the place of one that is unfinished.
                if mark.is_open || mark.position.first == first {
                    self.pass_over(&mark).await?;
                }
                // What was appended to a finished input counts as another one.
                if !mark.is_open {
                    self.origins.close();
                }
            }
        }
        loop {
            let mut batch = Vec::new();
            let filled = self.fill(&mut batch).await;
            let is_open = !matches!(filled, Ok(false));
            self.check_overlap(&batch)?;
            self.send_what_fits(&batch, is_open).await?;
            if !filled? {
                return Ok(());
            }
        }
    }

    fn check_overlap(&self, batch: &[Entry]) -> Result<(), Stop> {
        let found = batch.iter().find_map(|it| Some((it.line, self.origins.overlap(it.origin?)?)));
        match found.filter(|_| !self.arguments.allow_overlap) {
            None => Ok(()),
            Some((line, [first, last])) => Err(Stop::Refused(format!(
                "line {line} may be imported already: an earlier import had jobs of the same queue with ids from {first} to {last}. \
                Take the jobs of that import out of this input, if it has any. Then continue with --allow-overlap"
            ))),
        }
    }

    /// The next job of the kind that this import takes.
    async fn next(&mut self) -> Result<Option<Entry>, Stop> {
        if let Some(entry) = self.held.take() {
            return Ok(Some(entry));
        }
        while let Some(entry) = self.input.recv().await.transpose().map_err(Stop::Line)? {
            if let Some(source) = entry.source_if_letter_of(&self.arguments.queue) {
                self.report.source_of_letters.get_or_insert_with(|| source.to_owned());
            }
            let is_foreign =
                |dead_queue| entry.is_letter_of_another(&self.arguments.queue, dead_queue);
            if self.dead_queue.as_deref().is_some_and(is_foreign) {
                self.report.of_other_queues += 1;
            } else if entry.is_dead == self.arguments.dead {
                return Ok(Some(entry));
            } else {
                self.report.left_out += 1;
            }
        }
        Ok(None)
    }

    /// Reads the jobs that an earlier run has done. They must be the same.
    async fn pass_over(&mut self, mark: &Mark) -> Result<(), Stop> {
        while self.position.jobs < mark.position.jobs
            && let Some(entry) = self.next().await?
        {
            self.position = self.position.after(&entry);
            self.versions.note(&entry);
        }
        if self.position == mark.position {
            self.report.earlier = mark.position.jobs;
            return Ok(());
        }
        let (time, done) = (utc(mark.time_ms), jobs(mark.position.jobs));
        let why = match mark.is_open {
            true => format!(
                "the import of {time} is unfinished after {done}, and this input begins with others. Give it the same input to continue"
            ),
            false => format!(
                "this input begins like the {done} of the import of {time}, but then differs"
            ),
        };
        Err(Stop::Refused(format!(
            "{why}. With --restart, all of this input is imported, even jobs that were imported before"
        )))
    }

    /// Says whether more can follow. After an error, the batch has the jobs before the bad line.
    async fn fill(&mut self, batch: &mut Vec<Entry>) -> Result<bool, Stop> {
        let mut bytes = 0;
        while batch.len() < BATCH {
            let entry = match timeout(LINGER, self.next()).await {
                Ok(next) => next?,
                Err(_) if batch.is_empty() => self.next().await?,
                Err(_) => break,
            };
            let Some(entry) = entry else { return Ok(false) };
            if entry.is_in_flow() && self.arguments.flow_jobs.is_none() {
                return Err(Stop::Flow(entry.line));
            }
            // A request has 8 KiB beyond this, which is enough for the jobs' times and the checkpoint.
            bytes += entry.item.encoded_len() + entry.topic.as_ref().map_or(0, String::len);
            if bytes > MAX_BODY && !batch.is_empty() {
                self.held = Some(entry);
                break;
            }
            batch.push(entry);
        }
        Ok(true)
    }

    /// Sends smaller parts if the queue is near its limit. A whole batch might never fit.
    async fn send_what_fits(&mut self, mut batch: &[Entry], is_open: bool) -> Result<(), Stop> {
        let mut most = batch.len();
        loop {
            let (part, rest) = batch.split_at(most.min(self.next_part(batch)?));
            match self.send(part, is_open || !rest.is_empty()).await {
                Err(Stop::Call(error)) if self.refused.note(&error) => {}
                Err(Stop::Call(error)) if error.reason() == "QUEUE_AT_LIMIT" && part.len() > 1 => {
                    most = part.len() / 2
                }
                Ok(()) if !rest.is_empty() => batch = rest,
                ended => return ended,
            }
        }
    }

    /// How many of the first jobs can go into one commit.
    fn next_part(&self, batch: &[Entry]) -> Result<usize, Stop> {
        let stops = self.arguments.events == Events::Stop;
        let batch = match batch.iter().position(|entry| stops && self.refused.has(entry)) {
            Some(0) => return Err(Stop::Event(batch[0].line)),
            event => &batch[..event.unwrap_or(batch.len())],
        };
        // Each change of the topic takes one of a commit's batches, and so does the checkpoint.
        let runs =
            batch.chunk_by(|one, next| self.refused.topic_of(one) == self.refused.topic_of(next));
        Ok(runs.take(MAX_NAMES - 1).map(<[Entry]>::len).sum())
    }

    async fn send(&mut self, batch: &[Entry], is_open: bool) -> Result<(), Stop> {
        let taken =
            self.versions.taken_keys(&self.caller.client, &self.arguments.queue, batch).await?;
        let now = SystemTime::now();
        let (mut commit, mut skips) = (Commit::default(), Vec::new());
        let skips_events = self.arguments.events == Events::Skip;
        for entry in batch {
            let item = match self.arguments.flow_jobs {
                Some(FlowJobs::Skip) if entry.is_in_flow() => Err(Skip::InFlow),
                Some(FlowJobs::Rerun) if entry.is_child => Err(Skip::InFlow),
                _ if skips_events && self.refused.has(entry) => Err(Skip::Event),
                _ if entry.is_unwanted && self.arguments.failed => Err(Skip::NotFailed),
                _ if taken.contains(&key_hash(&entry.item)) => Err(Skip::KeyTaken),
                _ => entry.to_push(self.begun, now, self.arguments.dead),
            };
            skips.push(item.as_ref().err().copied());
            if let Ok(item) = item {
                let topic = self.refused.topic_of(entry).unwrap_or_default();
                commit = commit.restore(&self.arguments.queue, topic, NewJob(item));
            }
        }
        let position = batch.iter().fold(self.position, Position::after);
        let origins = batch.iter().filter_map(|it| it.origin).fold(self.origins, Origins::with);
        let mark = Mark { position, is_open, time_ms: since_1970(self.begun), origins };
        let mut ids = self.commit(commit, &mark).await?.into_iter();
        (self.position, self.origins) = (position, origins);
        for (entry, skip) in batch.iter().zip(skips) {
            self.versions.note(entry);
            if let Some(skip) = skip.or_else(|| (ids.next() == Some(0)).then_some(Skip::KeyTaken)) {
                self.progress.suspend(|| self.report.skip(entry, skip, self.caller.json));
                continue;
            }
            self.report.imported += 1;
            self.report.not_failed += u64::from(entry.is_unwanted);
            self.report.without_flow += u64::from(entry.is_in_flow());
            self.report.without_retry_delay += u64::from(entry.loses_delay(now));
            self.report.without_topic +=
                u64::from(entry.has_topic && self.refused.topic_of(entry).is_none());
        }
        Ok(())
    }

    async fn commit(&mut self, commit: Commit, mark: &Mark) -> Result<Vec<u64>, Stop> {
        match &mut self.store {
            Some(store) => {
                let mut next = store.last;
                *(if self.arguments.dead { &mut next.dead } else { &mut next.live }) = *mark;
                store.commit(&commit, &next).await
            }
            None if commit == Commit::default() => Ok(Vec::new()),
            None => Ok(self.caller.client.commit(commit).await?.answer),
        }
    }
}
