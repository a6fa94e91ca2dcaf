//! Deaths, returns and removals, from the difference between two listings.

use ftqueue::testing::Name;
use ftqueue::testing::work::{Item, State, Way};

use super::{Actor, Death, Handler, Job, Oracle, Origin, Stage, require};
use crate::plan::{Handling, Keys, LETTERS, QUEUE_AGE};
use crate::senders::FIRING;
use crate::story::{Path, tell};
use crate::workers::NO_CODE;

pub(super) fn is_letter(item: &Item) -> bool {
    matches!(&item.queue, Name::Text(name) if &**name == LETTERS)
}

pub(super) fn is_dead(item: &Item) -> bool {
    item.state == State::Dead || is_letter(item)
}

fn error_of(item: &Item) -> &str {
    item.last_error.as_deref().unwrap_or_default()
}

fn has_expired(item: &Item) -> bool {
    error_of(item).starts_with("expired")
}

/// Whether a dead job was neither cancelled nor has expired.
pub(super) fn has_failed(item: &Item) -> bool {
    !has_expired(item) && !error_of(item).starts_with("cancelled")
}

fn is_returning(item: &Item) -> bool {
    error_of(item) == "its retry is in progress"
}

fn waits_for_other_job(item: &Item) -> bool {
    item.state == State::Delayed && (error_of(item).starts_with("waits ") || is_returning(item))
}

/// Tells what a listing shows of something, if that is new.
fn tell_change(actor: Actor, before: Option<&Item>, after: Option<&Item>) {
    fn shown(it: &Item) -> (&Name, u64, State, &str, bool) {
        (&it.queue, it.id, it.state, error_of(it), it.is_outdated)
    }
    match after.map(shown) {
        same if same == before.map(shown) => {}
        Some((queue, id, state, error, is_outdated)) => {
            let outdated = if is_outdated { ", outdated" } else { "" };
            tell!("    {actor} ({queue} {id}) is {state:?}{outdated} {error}");
        }
        None => tell!("    {actor} is gone"),
    }
}

impl Oracle<'_> {
    /// The job that an item is, or whose handler it is.
    fn job_of(&self, item: &Item) -> usize {
        let (body, time) = (item.content.body(), item.content.push_time());
        if body == FIRING {
            let is_it = |it: &Job| it.origin == Origin::Firing && it.push_time == time;
            return self.jobs.iter().position(is_it).expect("the schedule has fired then");
        }
        body.iter().fold(0, |number, digit| number * 10 + usize::from(digit - b'0'))
    }

    /// What a listed item is.
    pub(crate) fn actor_of(&self, item: &Item) -> Actor {
        match self.handler_numbers.get(&(item.queue.clone(), item.id)) {
            Some(number) => Actor::Handler(*number),
            None => Actor::Job(self.job_of(item)),
        }
    }

    /// These are all jobs and handlers.
    pub(crate) fn see(&mut self, items: impl Iterator<Item = Item>) {
        let (mut jobs, mut handlers) = (vec![None; self.jobs.len()], Vec::new());
        for item in items {
            if item.flow.as_ref().is_some_and(|it| it.failure.is_some()) {
                handlers.push(item);
                continue;
            }
            let job = self.job_of(&item);
            let twin = jobs[job].replace(item);
            require!(self, job, Progress, twin.is_none(), "job {job} is stored twice");
        }
        for (job, item) in jobs.into_iter().enumerate() {
            if item.is_some() || self.jobs[job].item.is_some() {
                tell_change(Actor::Job(job), self.jobs[job].item.as_ref(), item.as_ref());
            }
            match (item, self.jobs[job].stage) {
                (Some(item), _) => self.see_job(job, item),
                (None, Stage::Pushed) if self.jobs[job].parent().is_some() => self.skipped(job),
                (None, Stage::Pushed | Stage::Listed) => self.see_removal(job),
                (None, _) => self.jobs[job].item = None,
            }
        }
        self.see_handlers(handlers);
    }

    fn see_job(&mut self, number: usize, item: Item) {
        let is_expected = matches!(self.jobs[number].stage, Stage::Pushed | Stage::Listed);
        require!(self, number, Progress, is_expected, "job {number} is listed, but had left");
        let job = &mut self.jobs[number];
        let (is_dead, waits) = (is_dead(&item), waits_for_other_job(&item));
        let (has_failed, has_expired) = (has_failed(&item), has_expired(&item));
        Path::RetryWaitsAndStaysDead.reach_if(is_dead && job.awaits_retry() && !job.is_cancelled);
        Path::OtherCodeGivesUp.reach_if(is_dead && has_failed && error_of(&item).contains(NO_CODE));
        job.was_delivered |= item.state == State::Leased;
        job.has_begun_retry |= is_returning(&item);
        (job.stage, job.item) = (Stage::Listed, Some(item));
        match &mut job.death {
            None if is_dead => self.see_death(number, has_failed, has_expired),
            None => Path::WaitsForTurn.reach_if(waits),
            Some(death) if is_dead => death.is_failure &= has_failed,
            Some(_) if waits => Path::RetryWaits.reach(),
            Some(_) => {
                // Its ancestors still show as waiting until their last child has returned.
                let dead = self.ancestors(number).take_while(|it| !self.jobs[*it].is_live());
                let waiting =
                    dead.filter(|it| self.jobs[*it].item.as_ref().is_some_and(is_returning));
                Vec::from_iter(waiting).into_iter().rev().for_each(|it| self.see_return(it));
                self.see_return(number);
            }
        }
    }

    fn see_death(&mut self, number: usize, is_failure: bool, has_expired: bool) {
        let is_with_ancestor = self.ancestors(number).any(|it| !self.jobs[it].is_live());
        let job = &self.jobs[number];
        let is_by_ttl = has_expired && job.has_ttl && !self.is_aged(number);
        // A sender expects a handler also for a job that no worker has begun, if that is how it learns of the end.
        let is_owed = job.has_run || (is_by_ttl || job.is_cancelled) && !is_with_ancestor;
        let is_owed_handler =
            is_owed && !job.is_purged && self.task_of(number).handling != Handling::None;
        let is_for_key = job.item.as_ref().is_some_and(|it| error_of(it).contains("has its key"));
        Path::ChildFailsForKey.reach_if(is_for_key);
        let is_by_server = !is_failure && !job.is_cancelled && !job.is_purged;
        Path::Expired.reach_if(is_by_ttl);
        Path::Aged.reach_if(is_by_server && job.has_run && self.is_aged(number));
        Path::BegunVersionReplaced
            .reach_if(is_by_server && job.has_run && self.is_replaced(number));
        Path::GrandchildEndsWithFlow
            .reach_if(is_by_server && is_with_ancestor && self.line(number).count() > 2);
        let has_reason = !is_by_server
            || is_with_ancestor
            || has_expired && job.has_ttl
            || self.is_aged(number)
            || self.is_replaced(number)
            || !job.is_judged && job.origin == Origin::Firing;
        require!(self, number, Progress, has_reason, "job {number} is ended for no reason");
        self.jobs[number].death =
            Some(Death { is_failure, is_with_ancestor, is_owed_handler, ..Death::default() });
    }

    fn see_return(&mut self, number: usize) {
        tell!("    job {number} has returned");
        self.require_handler(number);
        let job = &mut self.jobs[number];
        let death = job.death.take().expect("it was dead");
        let needs_name = job.is_cancelled || !death.is_failure && !death.is_with_ancestor;
        let is_asked = match needs_name {
            true => death.is_named,
            false => death.is_retried || job.parent().is_some(),
        };
        let is_asked = is_asked && !job.is_purged;
        Path::CancelledJobReturns.reach_if(needs_name);
        Path::ChildReturnsWithParent.reach_if(!needs_name && !death.is_failure);
        (job.has_run, job.is_cancelled) = (false, false);
        job.returns += 1;
        self.books.allow(&job.place);
        if death.ways.contains(&Way::Resume) {
            self.books.excuse_resume(&job.place);
        }
        if death.ways.contains(&Way::Restart) {
            self.books.excuse_restart(&job.place);
        }
        self.forget_turn(number);
        require!(self, number, Retries, is_asked, "job {number} returns unasked");
    }

    fn see_removal(&mut self, number: usize) {
        let job = &self.jobs[number];
        let is_needless =
            !job.takes_turns() && job.death.is_some() && self.is_done_by_another(number);
        let has_left = |it: usize| self.jobs[it].stage != Stage::Listed || self.jobs[it].is_purged;
        let has_reason = job.is_purged
            || self.ancestors(number).any(has_left)
            || self.line(number).any(|it| self.is_aged(it) || self.is_replaced(it))
            || self.line(number).any(|it| self.is_kept_long_enough(it))
            || self.starts_again_above(number)
            || is_needless
            || !job.is_judged && job.origin == Origin::Firing && !job.has_begun;
        require!(self, number, Progress, has_reason, "job {number} is lost");
        // The operator has asked for this cancelled child, and a new start above it sends another in its place.
        if job.awaits_retry() && self.starts_again_above(number) {
            self.books.allow(&job.place);
        }
        if job.death.is_none() {
            let is_owed_handler =
                job.has_run && !job.is_purged && self.task_of(number).handling != Handling::None;
            self.jobs[number].death = Some(Death { is_owed_handler, ..Death::default() });
        }
        let stage = if is_needless { Stage::Needless } else { Stage::Gone };
        (self.jobs[number].stage, self.jobs[number].item) = (stage, None);
    }

    /// Whether a retry above a job can have removed it.
    fn starts_again_above(&self, number: usize) -> bool {
        let job = &self.jobs[number];
        job.parent().is_some_and(|parent| self.returns_of(parent) > job.returns_above)
            || self
                .ancestors(number)
                .any(|it| self.jobs[it].awaits_retry() || self.jobs[it].has_begun_retry)
    }

    fn is_aged(&self, job: usize) -> bool {
        self.jobs[job].aged_at.is_some_and(|time| time <= self.now)
    }

    fn is_kept_long_enough(&self, job: usize) -> bool {
        self.jobs[job].death.is_some() && self.plan.queue_of(self.jobs[job].task).has_keep_dead
    }

    fn is_replaced(&self, job: usize) -> bool {
        self.task_of(job).keys == Keys::Replace
            && self.with_key_of(job).any(|it| it > job && self.jobs[it].stage != Stage::Unsent)
    }

    fn see_handlers(&mut self, items: Vec<Item>) {
        let mut listed = vec![None; self.handlers.len()];
        for item in items {
            match self.actor_of(&item) {
                Actor::Handler(number) => listed[number] = Some(item),
                Actor::Job(job) => {
                    self.see_new_handler(job, &item);
                    listed.push(Some(item));
                }
            }
        }
        for (number, item) in listed.into_iter().enumerate() {
            let handler = &self.handlers[number];
            tell_change(Actor::Handler(number), handler.item.as_ref(), item.as_ref());
            let (job, is_failed) = (handler.job, |it: &Item| is_dead(it) && has_failed(it));
            if handler.is_live() && item.as_ref().is_none_or(is_dead) {
                let is_aged = self.plan.queue_of(self.jobs[job].task).has_max_age
                    && self.now + 1 >= handler.stored_at + u64::from(QUEUE_AGE);
                // Its last attempt has failed, and a retry that waited for that has dropped it.
                let is_dropped = handler.item.as_ref().is_some_and(|it| it.state == State::Leased)
                    && (handler.returns != self.jobs[job].returns
                        || self.jobs[job].item.as_ref().is_some_and(is_returning)
                        || self.starts_again_above(job));
                let has_reason = handler.has_succeeded
                    || is_dropped
                    || handler.is_purged
                    || handler.is_cancelled
                    || item.as_ref().is_some_and(is_failed)
                    || is_aged;
                Path::HandlerFails.reach_if(item.as_ref().is_some_and(is_failed));
                require!(self, job, Handlers, has_reason, "handler {number} is lost");
            }
            self.handlers[number].item = item;
        }
    }

    fn see_new_handler(&mut self, job: usize, item: &Item) {
        let number = self.handlers.len();
        tell!("    handler {number} is for job {job}");
        let is_first = self.jobs[job].death.as_ref().is_some_and(|it| it.handler.is_none());
        // Under the rules of 0.6.0, a handler that fails or moves back has a new id.
        let has_moved = item.past.is_some();
        require!(self, job, Handlers, is_first || has_moved, "job {job} gets a handler too many");
        if let Some(death) = self.jobs[job].death.as_mut().filter(|_| !has_moved) {
            death.handler = Some(number);
        }
        self.handler_numbers.insert((item.queue.clone(), item.id), number);
        self.handlers.push(Handler {
            job,
            returns: self.jobs[job].returns,
            stored_at: self.now,
            item: None,
            has_begun: false,
            has_succeeded: false,
            is_cancelled: false,
            is_retried: has_moved,
            is_purged: false,
        });
    }

    fn require_handler(&self, job: usize) {
        let death = self.jobs[job].death.as_ref();
        let is_missing = death.is_some_and(|it| it.is_owed_handler && it.handler.is_none());
        require!(self, job, Handlers, !is_missing, "job {job} never gets its handler");
    }

    /// The server has no work left over from the last listing. So no job can live below one that has ended.
    pub(crate) fn see_cascades_end(&self) {
        for job in (0..self.jobs.len()).filter(|it| self.jobs[*it].is_live()) {
            for above in self.ancestors(job).filter(|it| !self.jobs[*it].is_live()) {
                let goes_on = self.lets_children_go_on(above);
                Path::ChildOutlivesFailedSpawner.reach_if(goes_on);
                require!(self, job, Order, goes_on, "job {job} outlives job {above} above it");
            }
        }
    }

    /// Whether a job has failed straight after a spawn, and nobody has ended it since.
    fn lets_children_go_on(&self, job: usize) -> bool {
        let job = &self.jobs[job];
        job.death.as_ref().is_some_and(|it| it.is_failure)
            && job.has_just_spawned
            && !job.is_purged
            && !job.is_cancelled
    }

    pub(crate) fn first_unfinished(&self) -> Option<(Actor, &Item)> {
        self.listed().find(|(_, item)| !is_dead(item))
    }

    /// The workers have had all the time that they need.
    pub(crate) fn see_end(&self) {
        if let Some((actor, item)) = self.first_unfinished() {
            self.require_progress(false, &format!("{actor} is stuck\n{item:?}"));
        }
        (0..self.jobs.len()).for_each(|job| self.require_handler(job));
    }
}
