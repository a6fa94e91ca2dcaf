//! A job dies, or returns.

use super::news::News;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, Stop};
use crate::core::jobs::queue::items::keys::KeyRole;
use crate::core::jobs::queue::items::ready_list::ReadyList;
use crate::core::jobs::queue::items::work_state::WorkState;
use crate::core::jobs::queue::items::{Now, StoredQueue};
use crate::model::operation::work::{Cause, Handled, Leaving, Life, Saved};

/// What cancels a job.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Canceller {
    Caller,
    Parent,
    Removal(Leaving),
}

impl ItemRecord {
    /// Whether a worker has had it, or may have before a move.
    pub(in crate::core::jobs::queue) fn has_begun(&self) -> bool {
        self.lease > 0 || self.past().is_some_and(|it| it.move_time > 0 || it.source.is_some())
    }

    /// Whether it gets its task's handler if this cancels it. A job that never began has nothing to undo, so only its caller is told.
    /// The work of a dead letter was undone when it died.
    pub(in crate::core::jobs::queue) fn is_handled_after(&self, canceller: Canceller) -> bool {
        match canceller {
            Canceller::Caller => true,
            Canceller::Removal(Leaving::Purged) => false,
            Canceller::Parent | Canceller::Removal(_) => {
                self.has_begun() && self.source().is_none()
            }
        }
    }

    /// Whether the retry of its parent takes this dead child along. Release 0.6.0 did not note why it cancelled one.
    pub(in crate::core::jobs::queue) fn returns_with_parent(&self) -> bool {
        let life = self.life();
        life.leaves.is_none()
            && match self.death() {
                _ if life.retry.is_some() => true,
                Some(Cause::Failed) => true,
                Some(Cause::Cancelled) => {
                    life.ended_with_parent || life.handler == Handled::Unknown
                }
                Some(Cause::Expired) | None => false,
            }
    }

    /// Whether nothing of this dead job and its descendants can be left, if its handler undoes all. That one is so far.
    pub(in crate::core::jobs::queue) fn was_undone(&self, handler: Handled) -> bool {
        handler != Handled::Failed
            && self.life().flaws == 0
            && self.children().is_none_or(|it| it.removed == 0)
    }

    /// It has failed or expired, and now counts as cancelled. After a retry, a flow reads in the text what it has died of.
    pub(in crate::core::jobs::queue) fn cancel_failure(&mut self) {
        self.error = Error::CancelledAfter(self.error.told_text().unwrap_or_default().into());
    }
}

impl WorkState {
    /// A job has failed for good, or has expired.
    pub(in crate::core::jobs::queue) fn bury(&mut self, ready: &mut ReadyList, id: u64, now: Now) {
        match now.is_frozen() {
            true => self.bury_frozen(ready, id, now, None),
            false => self.end_life(ready, id, now.clock, None),
        }
    }

    /// Every death passes here. What must end before the job is settled is noted at once, so that no other job sees it as over.
    pub(in crate::core::jobs::queue) fn end_life(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        clock: u64,
        canceller: Option<Canceller>,
    ) {
        let (has_handler, keeps_dead) =
            (self.handled_task(ready, id).is_some(), self.settings.keep_dead > 0);
        let has_dead_queue = self.texts().is_some_and(|it| it.dead_queue.is_some());
        let (mut ended, mut is_parent, mut goes_on) = (None, false, false);
        self.change(ready, id, |record| {
            let is_stopping =
                canceller.is_some() && matches!(record.state, ItemState::Leased { .. });
            let owes = has_handler && canceller.is_none_or(|it| record.is_handled_after(it));
            let is_unsettled = is_stopping || owes || record.has_live_children();
            let has_turn = record.key().is_some() && KeyRole::of(record) == KeyRole::Turn;
            let since = if is_stopping || keeps_dead { clock } else { 0 };
            record.state =
                ItemState::Dead { since, waits: false, stop: is_stopping.then_some(Stop::Plain) };
            if canceller.is_some() {
                record.error = Error::Cancelled;
            }
            if owes {
                record.flow_mut().owes_handler = true;
            }
            let before = *record.life();
            let handler = match () {
                () if owes => Handled::Pending,
                // A letter still tells of the handler in its source.
                () if record.source().is_some() || record.flow().is_none() => before.handler,
                () => Handled::Absent,
            };
            // Its function would have joined them. A cancel would lose the last thing that it has asked for.
            let spares_children = before.has_just_spawned && record.death() == Some(Cause::Failed);
            // Most deaths have no sequel, and a large flow or a bulk cancel must not pay for one.
            goes_on = is_unsettled
                || before.is_replaced
                || match canceller {
                    None => has_dead_queue,
                    Some(Canceller::Parent) => false,
                    Some(Canceller::Caller | Canceller::Removal(_)) => record.parent().is_some(),
                };
            (ended, is_parent) = (record.end_of_turn(id), record.children().is_some());
            record.change_life(|life| {
                *life = Life {
                    has_turn: has_turn && is_unsettled,
                    is_blocked: false,
                    is_unsettled,
                    ends_children: is_parent && !spares_children,
                    ended_with_parent: canceller == Some(Canceller::Parent),
                    handler,
                    leaves: before.is_replaced.then_some(Leaving::Replaced),
                    ..before
                }
            });
        });
        self.pending.extend(ended);
        self.pending.extend(if is_parent {
            Some(News::Walk(id))
        } else {
            goes_on.then_some(News::Look(id))
        });
    }

    /// A settled job lives again. Its attempts count from 0, and it no longer expires. With `restarts`, it loses what it has saved.
    pub(in crate::core::jobs::queue) fn revive(
        &mut self,
        ready: &mut ReadyList,
        id: u64,
        restarts: bool,
    ) {
        let place = ready.place_at_end();
        self.change(ready, id, |record| {
            (record.attempts, record.place) = (0, place);
            record.state = ItemState::Ready { claimed: false };
            if let Some(details) = &mut record.details {
                (details.expires, details.has_expired) = (None, false);
            }
            if restarts {
                record.start_again();
            }
            let is_letter = record.source().is_some();
            record.change_life(|life| {
                let Life { has_turn, is_firing, first_id, ages_from, label, .. } = *life;
                let told = if is_letter && !restarts { *life } else { Life::NONE };
                let flaws = if restarts { 0 } else { life.flaws };
                *life =
                    Life { has_turn, is_firing, first_id, ages_from, label, flaws, ..Life::NONE };
                (life.handler, life.undoes) = (told.handler, told.undoes);
            });
        });
    }
}

impl ItemRecord {
    /// Its unread signals stay. No handler has undone what they tell of, and their senders will not repeat them.
    pub(in crate::core::jobs::queue) fn start_again(&mut self) {
        self.change_saved(|saved| saved.last_result = 0);
        self.forget_steps();
    }

    pub(in crate::core::jobs::queue) fn forget_steps(&mut self) {
        self.change_saved(|saved| {
            (saved.checkpoint, saved.progress, saved.wait) = (None, None, None);
            (saved.archive, saved.has_recovered) = Default::default();
            (saved.children, saved.allows_siblings, saved.has_waited) = (None, false, false);
            saved.mailbox.iter_mut().for_each(|it| it.wait = None);
        });
    }

    /// An operator has asked for a clean start.
    pub(in crate::core::jobs::queue) fn drop_signals(&mut self) {
        self.change_saved(|saved| saved.mailbox.iter_mut().for_each(|it| it.signals = Vec::new()));
    }

    fn change_saved(&mut self, change: impl FnOnce(&mut Saved)) {
        if self.saved().is_some() {
            change(self.flow_mut().saved.get_or_insert_default());
        }
    }
}

impl StoredQueue {
    /// Ends a change of the queue.
    pub(in crate::core::jobs::queue) fn take_news(&mut self) -> Vec<News> {
        self.work.as_mut().map(|work| work.pending.take_news()).unwrap_or_default()
    }

    pub(in crate::core::jobs::queue) fn report_news(&mut self, news: News) {
        if let Some(work) = &mut self.work {
            work.pending.push(news);
        }
    }

    /// Changes a job's record, if it has one.
    pub(in crate::core::jobs::queue) fn change_record(
        &mut self,
        id: u64,
        change: impl FnOnce(&mut ItemRecord),
    ) {
        self.with_work(|work, ready| work.change(ready, id, change));
    }
}
