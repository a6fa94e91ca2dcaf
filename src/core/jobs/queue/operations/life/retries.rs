//! A dead job returns: once it is settled and has its key's turn, and after its children.

use std::borrow::Cow;

use super::verdicts::{Obstacle, Start};
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Link, Retry, Way};

/// How many results of a restarted job are removed with one look. A look counts as one step, and this is about as much work.
const RESULTS_PER_LOOK: usize = MAX_TOUCHED / 100;

impl Queues {
    /// A caller asks for a dead job. One below a dead parent then waits for that parent's retry.
    pub(super) fn ask_retry(&mut self, job: Link, way: Way) -> Result<(), Obstacle> {
        self.check_return(job)?;
        if self.lets_return(self.record_of(job).and_then(|it| it.parent())) {
            self.start_of(job, way)?;
        }
        self.call_back(job, way);
        // If the retry at the top is given up, the walk that tells this job passes only parents that wait too.
        for parent in self.unasked_between(job) {
            self.call_back(parent, Way::ByTask);
        }
        // Its job must have the turn before this handler can run.
        self.job_of_handler(job).into_iter().for_each(|its| self.advance(its));
        Ok(())
    }

    /// The ancestors below the topmost dead one that will return with it, and do not wait for that yet.
    fn unasked_between(&self, job: Link) -> Vec<Link> {
        let mut path = self.path_to_root(job).unwrap_or_default();
        path.pop();
        let is_unasked = |it: &ItemRecord| it.life().retry.is_none() && it.returns_with_parent();
        path.into_iter().skip(1).filter(|(_, it)| is_unasked(it)).map(|(link, _)| link).collect()
    }

    pub(super) fn call_back(&mut self, job: Link, way: Way) {
        let stage = self.record_of(job).and_then(|it| it.life().retry);
        if matches!(stage, Some(Retry::Resuming(_) | Retry::Restarting)) {
            return;
        }
        if stage.is_none() && self.check_return(job).is_err() {
            return;
        }
        self.change(job.queue, |queue, shared| {
            queue.change_record(job.id, |it| {
                if way == Way::Restart && stage != Some(Retry::Asked(way)) {
                    it.drop_signals();
                }
                it.change_life(|life| life.retry = Some(Retry::Asked(way)))
            });
            if stage.is_none() {
                shared.recorder.of_item(EventKind::Retried, queue, job.id);
            }
        });
        self.advance(job);
    }

    /// The job is settled, and has its turn. What its handler has done is only known now.
    pub(super) fn begin_retry(&mut self, job: Link, way: Way) {
        let Ok(start) = self.check_return(job).and_then(|()| self.start_of(job, way)) else {
            return self.halt(job);
        };
        self.drop_handlers(job);
        let stage = if start == Start::Restart { Retry::Restarting } else { Retry::Resuming(way) };
        let Some(record) = self.record_of(job).map(Cow::into_owned) else { return };
        if !record.has_children() && start == Start::Resume {
            return self.revive(job, &record, start);
        }
        // Its parent must not take it for dead meanwhile.
        self.change_life(job, |life| {
            (life.retry, life.is_unsettled, life.ends_children) = (Some(stage), true, false)
        });
        match record.has_children() {
            true => self.agenda.begin_walk(job),
            false => self.advance(job),
        }
    }

    /// A parent that ran before all its children had returned would find some dead, and fail again.
    pub(super) fn finish_retry(&mut self, job: Link, record: &ItemRecord) {
        if record.life().retry != Some(Retry::Restarting) {
            if !self.agenda.is_walking(job) {
                self.revive(job, record, Start::Resume);
            }
        } else if !record.has_children() {
            let has_results = self.change(job.queue, |queue, _| {
                queue.with_work(|work, _| {
                    let flows = work.flows.as_mut()?;
                    flows.drop_results(job.id, RESULTS_PER_LOOK);
                    flows.results.has(job.id).then_some(())
                })?
            });
            match has_results.flatten() {
                Some(()) => self.agenda.pause_walk(job, Link::FIRST),
                None => self.revive(job, record, Start::Restart),
            }
        }
    }

    fn revive(&mut self, job: Link, record: &ItemRecord, start: Start) {
        let is_flawed = self.record_of(job).is_some_and(|it| it.life().is_flawed);
        // A retry that waits holds its key, so only a job without one can ask who else does.
        self.change_life(job, |life| life.retry = None);
        let is_skipped = self.holder_for(job, record).is_some();
        self.change(job.queue, |queue, _| {
            queue.with_work(|work, ready| work.revive(ready, job.id, start == Start::Restart))
        });
        self.note_flaw(record.parent(), [is_flawed, false]);
        if is_skipped {
            self.skip_returned(job, record);
        }
    }
}
