//! The next step of one job.
//!
//! A dead job is *settled* once its worker has stopped, its children are settled, and its handler has ended. Its parent's join
//! and handler, the next job of its key, its retry, its move and its removal all wait for that.

use std::borrow::Cow;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::life::news::News;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::work::{Cause, Handled, Leaving, Life, Link, Retry};

impl Queues {
    /// Takes a job as far as it can go now.
    pub(in crate::core::jobs::queue) fn advance(&mut self, job: Link) {
        // Its counts of children must be those of this moment.
        if self.untold.has_shift(job) {
            self.tell_parents();
        }
        match self.record_of(job).map(Cow::into_owned) {
            Some(record) if record.is_dead() => self.advance_dead(job, &record),
            Some(record) => self.advance_live(job, &record),
            None => {}
        }
    }

    fn advance_live(&mut self, job: Link, record: &ItemRecord) {
        let life = record.life();
        if let Some(parent) = record.parent() {
            self.follow(job, self.lead_of(parent));
        } else if life.is_replaced && !record.is_at_work() {
            self.remove_jobs(job.queue, &[job.id], Leaving::Replaced);
        } else if life.is_blocked && self.blocker_of_turn(job, record).is_none() {
            self.change(job.queue, |queue, _| queue.unblock(job.id));
        }
    }

    fn advance_dead(&mut self, job: Link, record: &ItemRecord) {
        let (Some(queue), before) = (self.queues.get(&job.queue), *record.life()) else { return };
        if let Some(Retry::Resuming(_) | Retry::Restarting) = before.retry {
            return self.finish_retry(job, record);
        }
        let is_busy = record.stop_end().is_some()
            || record.has_live_children() && !planted!(in self.planted, HandlerBeforeChildren);
        let handler = queue.handled(job.id, record, false);
        let is_unsettled = is_busy || handler == Handled::Pending;
        let is_called = before.retry.is_some() && self.lets_return(record.parent());
        let needs_turn = (is_unsettled || is_called) && record.turn_key().is_some();
        let is_blocked = needs_turn && self.blocker_of_turn(job, record).is_some();
        let is_flawed = record.parent().is_some()
            && (!record.was_undone(handler)
                || record.death() == Some(Cause::Cancelled) && !record.returns_with_parent());
        let has_turn = needs_turn && !is_blocked;
        let life = Life { has_turn, is_blocked, is_unsettled, is_flawed, handler, ..before };
        if life != before {
            self.change_life(job, |it| *it = life);
            self.note_flaw(record.parent(), [before.is_flawed, is_flawed]);
        }
        // A handler that is settled has ended.
        if let Some(its) = record.failure().and_then(|_| self.job_of_handler(job)) {
            self.agenda.look_at(its);
        }
        if is_busy || is_blocked {
            // It must not stand first in the line for room: the handlers of its own children can be behind it.
            if record.owes_handler() && matches!(record.state, ItemState::Dead { waits: true, .. })
            {
                self.set_waiting(job.queue, job.id, false);
                self.call_next_owing(job.queue);
            }
            return;
        }
        if record.owes_handler() {
            self.store_handler(job);
        } else if !is_unsettled {
            self.advance_settled(job, record, is_called);
        }
    }

    /// It leaves, returns, or becomes a dead letter. A handler stays with its job, so that their retries find each other.
    fn advance_settled(&mut self, job: Link, record: &ItemRecord, is_called: bool) {
        let life = record.life();
        if let Some(why) = life.leaves {
            self.finish_removal(job, record, why);
        } else if let Some(Retry::Asked(way)) = life.retry.filter(|_| is_called) {
            self.begin_retry(job, way);
        } else if life.retry.is_none()
            && record.failure().is_none()
            && !self.has_failed_handler(job)
        {
            self.offer_letter(job.queue, job.id);
        }
    }

    pub(super) fn change_life(&mut self, job: Link, change: impl FnOnce(&mut Life)) {
        self.change(job.queue, |queue, _| queue.change_record(job.id, |it| it.change_life(change)));
    }

    /// A parent counts its children that were not undone. So a restart needs no walk to know that all below it were.
    pub(super) fn note_flaw(&mut self, parent: Option<Link>, [was, is]: [bool; 2]) {
        let Some(parent) = parent.filter(|_| was != is) else { return };
        self.change_life(parent, |life| {
            life.flaws = (life.flaws + u64::from(is)).saturating_sub(was.into())
        });
        if self.record_of(parent).is_some_and(|it| it.is_dead()) {
            self.agenda.look_at(parent);
        }
    }
}

impl StoredQueue {
    /// A cancelled job has stopped.
    pub(in crate::core::jobs::queue) fn end_stop(&mut self, id: u64) {
        self.set_stop(id, None);
        self.report_news(News::Look(id));
    }

    /// An ack or a release names a job's last lease, which may no longer count. So that worker no longer runs the job.
    pub(in crate::core::jobs::queue) fn note_late_report(&mut self, id: u64) {
        if self.stop_of(id).is_some() {
            self.end_stop(id);
        }
    }
}
