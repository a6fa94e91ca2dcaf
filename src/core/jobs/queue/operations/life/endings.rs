//! Cancels and removals. A removal cancels a job that others can wait for, and the job leaves once it is settled.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::life::deaths::Canceller;
use crate::core::jobs::queue::items::life::news::News;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{EventKind, KEEP_DEAD};
use crate::model::operation::work::{Cause, Leaving, Link, Retry};

impl StoredQueue {
    /// One that has failed then counts as cancelled, so that no plain retry takes it. False for an integer in a run.
    fn cancel_by_caller(&mut self, id: u64, clock: u64) -> bool {
        self.give_record(id);
        let Some(record) = self.record(id) else { return false };
        if !record.is_dead() {
            return self
                .with_work(|work, ready| work.end_life(ready, id, clock, Some(Canceller::Caller)))
                .is_some();
        }
        let has_failed = record.death() == Some(Cause::Failed);
        let has_orphans = record.has_live_children() && !record.life().ends_children;
        if !has_failed && !has_orphans && record.life().retry.is_none() {
            return false;
        }
        self.change_record(id, |record| {
            if record.death() != Some(Cause::Cancelled) {
                record.cancel_failure();
            }
            record.change_life(|life| life.ended_with_parent = false);
        });
        self.halt(id);
        true
    }

    /// A dead job no longer returns, and nothing below it goes on.
    fn halt(&mut self, id: u64) {
        let mut has_flow = false;
        self.change_record(id, |record| {
            let is_parent = record.children().is_some();
            has_flow = record.flow().is_some();
            record.change_life(|life| (life.retry, life.ends_children) = (None, is_parent));
        });
        if has_flow {
            self.report_news(News::Walk(id));
        }
    }

    /// Whether a dead job has saved steps that a retry of its failed handler would read.
    fn keeps_steps(&self, id: u64, record: &ItemRecord) -> bool {
        record.saved().is_some_and(|it| it.checkpoint.is_some())
            && self.handlers_of(&self.name, id).next().is_some()
    }

    /// Whether anything of a job would outlast its removal, or can be waiting for it.
    fn must_settle(&self, id: u64, record: &ItemRecord, why: Leaving) -> bool {
        let is_running = matches!(record.state, ItemState::Leased { .. });
        let has_handler =
            || self.work().is_some_and(|it| it.handled_task(self.ready(), id).is_some());
        record.has_children()
            || match record.is_dead() {
                true => {
                    !record.is_settled()
                        || self.live_handler(id).is_some()
                        || self.keeps_steps(id, record)
                }
                false if is_running && (record.key().is_some() || record.flow().is_some()) => true,
                false => record.is_handled_after(Canceller::Removal(why)) && has_handler(),
            }
    }
}

impl Queues {
    /// A caller cancels jobs. Gives how many have changed.
    pub(super) fn cancel_all(&mut self, id: QueueId, jobs: &[u64]) -> usize {
        let clock = self.clock;
        self.change_each(id, jobs, EventKind::Cancelled, |queue, job| {
            queue.cancel_by_caller(job, clock)
        })
        .len()
    }

    /// False unless the job has a record, and lives.
    pub(super) fn cancel_live(&mut self, job: Link, canceller: Canceller) -> bool {
        let (clock, id) = (self.clock, job.id);
        self.record_of(job).is_some_and(|it| !it.is_dead())
            && self
                .change(job.queue, |queue, shared| {
                    queue.with_work(|work, ready| work.end_life(ready, id, clock, Some(canceller)));
                    shared.recorder.of_item(EventKind::Cancelled, queue, id);
                })
                .is_some()
    }

    pub(super) fn halt(&mut self, job: Link) {
        self.change(job.queue, |queue, _| queue.halt(job.id));
    }

    /// Gives how many of them the queue had, apart from those that were leaving already.
    pub(in crate::core::jobs::queue) fn remove_jobs(
        &mut self,
        id: QueueId,
        jobs: &[u64],
        why: Leaving,
    ) -> usize {
        if self.is_frozen() {
            return self.remove_jobs_frozen(id, jobs, why);
        }
        let Some(queue) = self.queues.get(&id) else { return 0 };
        let (mut now, mut later) = (Vec::new(), Vec::new());
        let waits = !planted!(in self.planted, RemoveUnsettled);
        for job in jobs {
            match waits.then(|| queue.record(*job)).flatten() {
                Some(record) if record.life().leaves.is_some() => {}
                Some(record) if queue.must_settle(*job, &record, why) => later.push(*job),
                Some(record) if !record.is_dead() => {
                    self.news.extend(record.end_of_turn(*job).map(|it| (id, it)));
                    now.push(*job);
                }
                _ => now.push(*job),
            }
        }
        later.sort_unstable();
        later.dedup();
        for job in later.iter().map(|job| Link { queue: id, id: *job }) {
            self.cancel_live(job, Canceller::Removal(why));
            self.change(id, |queue, _| {
                queue.change_record(job.id, |it| it.change_life(|life| life.leaves = Some(why)));
                queue.halt(job.id);
            });
        }
        later.len() + self.remove_now(id, &now, why)
    }

    /// A job that leaves is settled. Its children go first, because only it can find them.
    pub(super) fn finish_removal(&mut self, job: Link, record: &ItemRecord, why: Leaving) {
        if record.has_children() {
            return;
        }
        if !self.queues.get(&job.queue).is_some_and(|it| it.keeps_steps(job.id, record)) {
            self.remove_now(job.queue, &[job.id], why);
        } else if self.lineage(job).any(|(_, it)| it.life().retry == Some(Retry::Restarting)) {
            // That brings this job back here.
            self.drop_handlers(job);
        }
    }

    fn remove_now(&mut self, id: QueueId, jobs: &[u64], why: Leaving) -> usize {
        let event = match why {
            Leaving::Purged | Leaving::KeptLongEnough => EventKind::Removed,
            Leaving::Aged => EventKind::Expired,
            Leaving::Replaced => EventKind::Replaced,
        };
        self.close_windows(id, jobs);
        let cause = self.recorder.cause;
        self.recorder.cause = if why == Leaving::KeptLongEnough { KEEP_DEAD } else { cause };
        let removed = if jobs.is_empty() { 0 } else { self.remove_items(id, jobs, event) };
        self.recorder.cause = cause;
        removed
    }
}
