//! What the operator has asked for. Each order excuses only what it overrides.

use ftqueue::testing::RetryAsked;
use ftqueue::testing::work::Way;

use super::{Actor, Oracle, Stage, require};
use crate::story::Path;

impl Oracle<'_> {
    pub(crate) fn cancelled(&mut self, actor: Actor) {
        let job = match actor {
            Actor::Job(number) => &mut self.jobs[number],
            Actor::Handler(number) => return self.handlers[number].is_cancelled = true,
        };
        job.is_cancelled = true;
        job.death.iter_mut().for_each(|death| death.is_named = false);
        if job.parent().is_some() {
            self.books.cancel(&job.place);
        }
    }

    /// A live job then gets no handler. A handler that runs can then overlap with anything.
    pub(crate) fn purged(&mut self, actor: Actor) {
        let job = match actor {
            Actor::Job(number) => &mut self.jobs[number],
            Actor::Handler(number) => return self.handlers[number].is_purged = true,
        };
        job.is_purged = true;
        if job.parent().is_some() && job.death.is_none() {
            self.books.cancel(&job.place);
        }
    }

    pub(crate) fn purge_all(&mut self) {
        self.jobs.iter_mut().for_each(|it| it.is_purged = true);
        self.handlers.iter_mut().for_each(|it| it.is_purged = true);
    }

    /// A retry was accepted for this job or handler.
    pub(crate) fn retried(&mut self, actor: Actor, asked: RetryAsked) {
        let number = match actor {
            Actor::Job(number) => number,
            Actor::Handler(number) => return self.retried_handler(number, asked),
        };
        if asked.way == Way::Restart {
            self.drop_signals(number);
        }
        for job in Vec::from_iter(self.line(number)) {
            self.jobs[job].death.iter_mut().for_each(|death| death.is_retried = true);
        }
        if let Some(death) = &mut self.jobs[number].death {
            death.is_named |= !asked.failed_only;
            death.ways.push(asked.way);
        }
    }

    /// It then runs after the handlers above it, and outside its key's turn.
    fn retried_handler(&mut self, number: usize, asked: RetryAsked) {
        Path::HandlerRetried.reach();
        self.handlers[number].is_retried = true;
        let job = self.handlers[number].job;
        let is_asked = !asked.failed_only || self.jobs[job].stage == Stage::Listed;
        require!(
            self,
            job,
            Retries,
            is_asked,
            "a bulk retry takes handler {number}, whose job is gone"
        );
    }

    /// The jobs with this one's key can then return after a later success.
    pub(crate) fn key_freed(&mut self, job: usize) {
        for it in Vec::from_iter(self.with_key_of(job).chain([job])) {
            self.jobs[it].outdated_by = None;
        }
    }
}
