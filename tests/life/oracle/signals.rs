//! Which job must get a signal, and that it keeps it.

use ftqueue::testing::Rejection;
use ftqueue::testing::work::{By, Item};

use super::sight::is_letter;
use super::{Address, Job, Oracle, Stage, require};
use crate::plan::{Handling, Keys};
use crate::story::Path;

fn has_signal(item: &Item, sender: &str) -> bool {
    let mailbox = item.flow.as_ref().and_then(|it| it.saved.as_ref()?.mailbox.as_ref());
    mailbox.is_some_and(|it| it.signals.iter().any(|signal| &*signal.sender == sender))
}

impl Oracle<'_> {
    /// The listed jobs of some tasks.
    pub(crate) fn visible_jobs(&self, has_task: impl Fn(usize) -> bool) -> Vec<usize> {
        let is_meant = |it: &Job| it.stage == Stage::Listed && has_task(it.task);
        (0..self.jobs.len()).filter(|it| is_meant(&self.jobs[*it])).collect()
    }

    pub(crate) fn is_letter(&self, job: usize) -> bool {
        self.jobs[job].item.as_ref().is_some_and(is_letter)
    }

    pub(crate) fn address_of(&self, job: usize) -> Address {
        let item = self.jobs[job].item.as_ref().expect("it is listed");
        let source = item.past.as_ref().and_then(|it| it.source.as_ref());
        let (queue, id) = match source.filter(|_| is_letter(item)) {
            Some(source) => (source.queue.to_string(), source.id),
            None => (item.queue.to_string(), item.id),
        };
        let scope = self.task_of(job).name.as_str();
        let key = self.jobs[job].key.as_deref().map(|key| (scope.into(), key.into()));
        Address { queue: queue.into(), id, key }
    }

    /// A signal was sent to a job, or to its key. If it was accepted, the answer has its sender.
    pub(crate) fn signalled(&mut self, job: usize, by: &By, answer: Result<Box<str>, Rejection>) {
        let sender = match answer {
            Ok(sender) => sender,
            Err(Rejection::BytesFull { .. } | Rejection::SignalsFull) => return,
            Err(rejection) => {
                let must_take = self.jobs[job].is_live() || self.can_surely_return(job);
                let is_missed = matches!(by, By::Id(_)) && rejection == Rejection::ItemNotFound;
                require!(
                    self,
                    job,
                    Signals,
                    !must_take && !is_missed,
                    "job {job} refuses a signal: {rejection:?}"
                );
                return;
            }
        };
        let has_it = |it: &Job| it.item.as_ref().is_some_and(|item| has_signal(item, &sender));
        let Some(got) = self.jobs.iter().position(has_it) else {
            require!(self, job, Signals, false, "no job has the signal for job {job}");
            return;
        };
        // By a key, a job that has ended must not take it from one that lives.
        let is_by_key = !matches!(by, By::Id(_))
            && self.with_key_of(job).any(|it| it == got)
            && (!self.jobs[job].is_live()
                || self.jobs[got].is_live()
                || self.jobs[got].awaits_retry());
        require!(self, job, Signals, got == job || is_by_key, "job {got} gets job {job}'s signal");
        let it = &self.jobs[got];
        let has_ended = it.is_purged || it.is_cancelled && !it.awaits_retry();
        require!(self, got, Signals, !has_ended, "job {got} takes a signal, but was cancelled");
        Path::LetterSignalled.reach_if(self.is_letter(got));
        self.signals.insert(sender, got);
    }

    /// Whether a job has failed, and nothing at all speaks against its retry.
    fn can_surely_return(&self, number: usize) -> bool {
        let (job, task) = (&self.jobs[number], self.task_of(number));
        let has_plain_key = matches!(task.keys, Keys::None | Keys::Plain)
            && !self.plan.queue_of(job.task).keeps_keys;
        let is_undone = task.handling == Handling::Undoes || !task.declares_undoes;
        job.death.as_ref().is_some_and(|it| it.is_failure)
            && job.takes_turns()
            && job.children.is_empty()
            && job.aged_at.is_none()
            && !self.plan.queue_of(job.task).has_keep_dead
            && !(job.is_cancelled || job.is_purged)
            && job.item.as_ref().is_some_and(|it| !it.is_outdated)
            && !self.with_key_of(number).any(|it| it > number && self.jobs[it].was_delivered)
            && has_plain_key
            && (task.handling == Handling::None || !is_undone && self.plan.memory.is_none())
    }

    /// A job has saved that it has read a signal.
    pub(crate) fn read(&mut self, sender: &str) {
        self.signals.remove(sender);
    }

    /// The operator has asked for a clean start.
    pub(super) fn drop_signals(&mut self, job: usize) {
        self.signals.retain(|_, to| *to != job);
    }

    /// A delivery has the unread signals.
    pub(super) fn require_signals(&self, job: usize, item: &Item) {
        let mut unread = self.signals.iter().filter(|(_, to)| **to == job);
        let has_all = unread.all(|(sender, _)| has_signal(item, sender));
        require!(self, job, Signals, has_all, "job {job} has lost a signal");
    }
}
