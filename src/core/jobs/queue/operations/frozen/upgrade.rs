//! Today's life cycle takes over what is in progress.
//!
//! A retry that already waits for a handler or a stop goes on as it began: `stays_behind_handler` ends that wait at any level.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState, Stop};
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::tables::agenda::Agenda;
use crate::model::operation::work::{Leaving, Link};
use crate::model::types::Level;

impl Queues {
    /// See `InternalOp::Raise`.
    pub(in crate::core::jobs::queue) fn raise_frozen(&mut self, level: Level) {
        let was_frozen = self.is_frozen();
        self.level = self.level.max(level);
        self.limit_answers();
        if was_frozen && !self.is_frozen() {
            self.hand_over();
        }
    }

    /// Until then, no change of a job concerns another one later.
    pub(in crate::core::jobs::queue) fn forget_news_frozen(&mut self) {
        self.news.clear();
        if !self.agenda.is_empty() {
            self.agenda = Agenda::default();
        }
    }

    /// The level has just risen. This looks at leased jobs, handlers and the deaths that have not ended, and at no backlog.
    fn hand_over(&mut self) {
        let unfinished = self.queues.iter().map(|(id, queue)| (*id, queue.unfinished()));
        for (queue, jobs) in Vec::from_iter(unfinished.filter(|(_, jobs)| !jobs.is_empty())) {
            self.change(queue, |queue, _| {
                for id in &jobs {
                    queue.change_record(*id, take_over);
                    // Today a handler pays ahead, so that it can save its steps in a full memory.
                    if let Some(handler) = queue.live_handler(*id) {
                        queue.change_record(handler, |it| it.flow_mut().is_prepaid = true);
                    }
                }
            });
            jobs.into_iter().for_each(|id| self.agenda.look_at(Link { queue, id }));
        }
    }
}

impl StoredQueue {
    /// The versions that run and are outdated, and the dead jobs whose stops or handlers have not ended.
    fn unfinished(&self) -> Vec<u64> {
        let Some(work) = self.work() else { return Vec::new() };
        let dead = &work.indexes.dead;
        let owing = std::iter::successors(dead.waiting_from(0), |id| dead.waiting_from(id + 1));
        let handlers = self.flows().into_iter().flat_map(|flows| flows.handlers.keys());
        let handled =
            handlers.filter_map(|(_, inverted)| Some(self.record(!inverted)?.failure()?.id));
        let outdated =
            work.records.leased_after(0).map(|(id, _)| id).filter(|id| self.is_outdated(*id));
        let handled = handled.filter(|id| self.live_handler(*id).is_some());
        let owing = owing.filter(|id| self.record(*id).is_some_and(|it| it.owes_handler()));
        dead.stopping().map(|(_, id)| id).chain(owing).chain(handled).chain(outdated).collect()
    }
}

/// A dead job takes its key's turn at once, even if another one has it too. Its handler can be running.
fn take_over(record: &mut ItemRecord) {
    let has_key = record.turn_key().is_some();
    match &mut record.state {
        ItemState::Leased { is_outdated, .. } => {
            let is_replaced = std::mem::take(is_outdated) && has_key;
            record.change_life(|life| life.is_replaced |= is_replaced);
        }
        ItemState::Dead { stop, .. } => {
            let is_replaced = *stop == Some(Stop::Outdated);
            *stop = stop.map(|_| Stop::Plain);
            record.change_life(|life| {
                (life.is_unsettled, life.has_turn) = (true, has_key);
                life.leaves = life.leaves.or_else(|| is_replaced.then_some(Leaving::Replaced));
            });
        }
        _ => {}
    }
}
