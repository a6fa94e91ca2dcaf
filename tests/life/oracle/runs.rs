//! What workers do: deliveries, steps and successes.

use ftqueue::testing::work::Item;

use super::{Actor, Delivery, Oracle, Origin, Stage, require};
use crate::plan::{Call, Handling};
use crate::story::{Path, tell};
use crate::workers::calls_in;

impl Oracle<'_> {
    /// A worker begins an attempt.
    pub(crate) fn delivered(&mut self, actor: Actor, item: &Item) -> Delivery {
        let calls = calls_in(item.flow.as_ref().and_then(|it| it.checkpoint()));
        tell!("{actor} runs after {calls} calls");
        match actor {
            Actor::Job(job) => {
                self.begin_job(job, calls, item);
                Delivery { actor, returns: self.returns_of(job) }
            }
            Actor::Handler(number) => {
                self.begin_handler(number, item);
                Delivery { actor, returns: 0 }
            }
        }
    }

    fn begin_job(&mut self, number: usize, calls: usize, item: &Item) {
        let job = &self.jobs[number];
        let starts_again = calls == 0 && job.returns > 0 && !job.has_run;
        let is_kept = calls == job.saved || starts_again;
        require!(self, number, Progress, is_kept, "job {number} has lost its checkpoint");
        let is_asked = job.has_begun || !self.books.is_cancelled(&job.place);
        require!(self, number, Retries, is_asked, "job {number} stands in for a cancelled child");
        let was_handled = self.handlers.iter().any(|it| it.job == number && it.has_begun);
        Path::ResumesAfterHandler.reach_if(calls > 0 && was_handled);
        self.require_not_outdated(number);
        self.require_signals(number, item);
        self.take_turn(number);
        let job = &mut self.jobs[number];
        (job.has_begun, job.has_run, job.saved) = (true, true, calls);
        if starts_again {
            job.children.clear();
        }
        self.require_counts(number, item);
    }

    /// A join relies on these counts.
    fn require_counts(&self, job: usize, item: &Item) {
        let counts = item.flow.as_ref().and_then(|it| it.saved.as_ref()?.children);
        let Some(counts) = counts.filter(|_| !self.task_of(job).calls.contains(&Call::Crowd))
        else {
            return;
        };
        let children = || self.jobs[job].children.iter().map(|it| &self.jobs[*it]);
        let done = children().filter(|it| it.stage == Stage::Succeeded).count() as u64;
        let live = children().filter(|it| it.is_live()).count() as u64;
        let needless = children().filter(|it| it.stage == Stage::Needless).count() as u64;
        let are_right = (done..=done + needless).contains(&counts.done) && counts.live >= live;
        require!(self, job, Progress, are_right, "job {job} miscounts its children\n{counts:?}");
    }

    fn begin_handler(&mut self, number: usize, item: &Item) {
        self.handlers[number].has_begun = true;
        self.require_place_of_handler(number);
        let job = self.handlers[number].job;
        let is_below = |it: usize| self.jobs[it].parent() == Some(job);
        Path::HandlerAfterChildsHandler
            .reach_if(self.handlers.iter().any(|it| it.has_begun && is_below(it.job)));
        // Only a delivery shows whether a job that has returned starts again.
        if self.jobs[job].has_run && !self.handlers[number].is_retried {
            let has_steps = calls_in(item.dead_checkpoint.as_ref()) == self.jobs[job].saved;
            require!(self, job, Handlers, has_steps, "handler {number} lacks its job's steps");
        }
    }

    /// A handler is at work.
    fn require_place_of_handler(&mut self, number: usize) {
        let handler = &self.handlers[number];
        let job = handler.job;
        if handler.is_purged {
            return;
        }
        let is_in_time = handler.returns == self.jobs[job].returns;
        require!(self, job, Order, is_in_time, "handler {number} runs after its job has returned");
        if handler.is_retried {
            return;
        }
        if let Some(above) = self.ancestors(job).find_map(|it| self.begun_handler(it)) {
            require!(
                self,
                job,
                Order,
                false,
                "handler {number} runs after handler {above} above it"
            );
        }
        self.take_turn(job);
    }

    /// A step has its effect.
    pub(crate) fn step(&mut self, delivery: &Delivery, call: usize) {
        tell!("{} does step {call}", delivery.actor);
        let job = match delivery.actor {
            Actor::Job(job) => job,
            Actor::Handler(number) => return self.step_of_handler(number, call),
        };
        Path::StepAfterCancel.reach_if(self.jobs[job].death.is_some());
        let is_current = delivery.returns == self.returns_of(job);
        require!(self, job, Order, is_current, "an old attempt of job {job} runs after a retry");
        self.require_no_handler_above(job);
        self.take_turn(job);
        let is_new = self.books.charge(&self.jobs[job].place, call);
        require!(self, job, Books, is_new, "job {job} repeats step {call}, which was not undone");
    }

    fn require_no_handler_above(&self, job: usize) {
        if let Some(handler) = self.line(job).find_map(|it| self.begun_handler(it)) {
            require!(
                self,
                job,
                Order,
                false,
                "job {job} does a step after handler {handler} began"
            );
        }
    }

    /// Children of this job run, of which the oracle knows nothing else.
    pub(crate) fn crowd_runs(&self, parent: usize) {
        if !self.line(parent).any(|it| self.jobs[it].awaits_retry()) {
            self.require_no_handler_above(parent);
        }
    }

    /// The first step of a handler undoes the steps of its job, and the second those of the children.
    fn step_of_handler(&mut self, number: usize, call: usize) {
        self.require_place_of_handler(number);
        let handler = &self.handlers[number];
        let job = handler.job;
        if self.task_of(job).handling != Handling::Undoes {
            return;
        }
        // The operator has run a handler whose job is gone, or has purged one that runs. Other jobs can be in its place by now.
        let is_excused =
            handler.is_purged || handler.is_retried && self.jobs[job].stage != Stage::Listed;
        match call {
            0 => self.books.refund_own(&self.jobs[job].place, is_excused),
            _ => self.undo_children(job, is_excused),
        }
    }

    /// A child that has not succeeded is left to its own handler, if that undoes.
    fn undo_children(&mut self, job: usize, is_excused: bool) {
        for child in self.jobs[job].children.clone() {
            if self.jobs[child].stage == Stage::Succeeded {
                self.books.refund_all(&self.jobs[child].place, is_excused);
            } else if self.task_of(child).handling != Handling::Undoes {
                self.books.refund_own(&self.jobs[child].place, is_excused);
                self.undo_children(child, is_excused);
            }
        }
    }

    pub(crate) fn succeeded(&mut self, delivery: &Delivery) {
        tell!("{} succeeds", delivery.actor);
        let number = match delivery.actor {
            Actor::Job(number) => number,
            Actor::Handler(number) => return self.handlers[number].has_succeeded = true,
        };
        let job = &mut self.jobs[number];
        (job.stage, job.succeeded_at) = (Stage::Succeeded, Some(self.now));
        self.books.allow_all(&job.place);
        if let Some(undone) = self.first_undone(number) {
            require!(
                self,
                number,
                Books,
                false,
                "job {number} succeeds, but job {undone} was undone"
            );
        }
        self.outdate_earlier(number);
        for child in self.jobs[number].children.clone() {
            if self.jobs[child].stage == Stage::Listed {
                self.detach(child);
            }
        }
    }

    /// A parent has succeeded without this dead child. A retry can still run it, but no longer as a part of that flow.
    fn detach(&mut self, child: usize) {
        let below = (child..self.jobs.len()).filter(|it| self.line(*it).any(|it| it == child));
        let (below, old) = (Vec::from_iter(below), self.jobs[child].place.clone());
        self.books.move_all(&old, child);
        self.jobs[child].origin = Origin::Orphan;
        for job in below {
            self.jobs[job].place.splice(..old.len(), [child]);
            self.jobs[job].returns_above =
                self.jobs[job].parent().map_or(0, |it| self.returns_of(it));
        }
    }

    /// A job relies on its own steps, and on those of the children that have succeeded.
    fn first_undone(&self, job: usize) -> Option<usize> {
        if self.books.has_refund(&self.jobs[job].place) {
            return Some(job);
        }
        let children = self.jobs[job].children.iter().copied();
        let mut done = children.filter(|it| self.jobs[*it].stage == Stage::Succeeded);
        done.find_map(|it| self.first_undone(it))
    }
}
