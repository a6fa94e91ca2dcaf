//! How much of the agenda each operation does. A replica sends `Sweep` until it is empty.

use crate::core::jobs::queue::items::life::news::News;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{Handled, Link};

/// How many steps an operation spends here. It can have touched its most jobs before, and the two must not hold up the replica.
const BUDGET: u64 = 600;
/// About how many steps a child takes at most when a walk passes it.
const PER_CHILD: u64 = 4;

impl Queues {
    /// Does what an operation has caused. Long walks are left to [`Self::go_on_walking`], so that they slow down no call.
    pub(in crate::core::jobs::queue) fn go_on(&mut self) {
        self.work_off(false);
    }

    pub(in crate::core::jobs::queue) fn go_on_walking(&mut self) {
        self.work_off(true);
    }

    fn work_off(&mut self, is_walking: bool) {
        self.take_news();
        // The count of steps differs between replicas, but not its growth here.
        let end = self.steps + BUDGET;
        while self.steps < end && !self.agenda.is_empty() {
            let (job, after) = match self.agenda.take_look() {
                Some((job, walks)) => (job, walks.then_some(Link::FIRST)),
                // The children of deleted queues count until their parents are told, and only then do replicas list the same ones.
                None if !is_walking || self.untold.has_deleted() => break,
                None => match self.agenda.take_walk() {
                    Some((job, after)) => (job, Some(after)),
                    None => break,
                },
            };
            if let Some(after) = after {
                let most = usize::try_from((end - self.steps) / PER_CHILD).unwrap_or(0);
                self.walk_on(job, after, most + 1);
            }
            self.advance(job);
            self.steps += 1;
            self.note_news();
            // Each telling writes the parent's record, so a stride of children tells it once.
            if !self.agenda.has_looks() {
                self.take_news();
            }
        }
        self.take_news();
    }

    /// Tells the parents, and puts all news on the agenda. No operation ends without this: neither is in a snapshot.
    pub(in crate::core::jobs::queue) fn take_news(&mut self) {
        self.tell_parents();
        if self.is_frozen() { self.forget_news_frozen() } else { self.note_news() }
    }

    pub(super) fn note_news(&mut self) {
        while !self.news.is_empty() {
            for (queue, news) in std::mem::take(&mut self.news) {
                match news {
                    News::Look(id) => self.agenda.look_at(Link { queue, id }),
                    News::Walk(id) => self.agenda.begin_walk(Link { queue, id }),
                    News::Handled(id, name) if self.find(&name) == Some(queue) => {
                        self.note_handled(Link { queue, id })
                    }
                    News::Handled(..) => {}
                    News::Ended(key, first_id) => self.outdate_earlier(queue, &key, first_id),
                }
            }
        }
    }

    fn note_handled(&mut self, job: Link) {
        if self.record_of(job).is_some_and(|it| it.is_dead()) {
            self.change_life(job, |life| life.handler = Handled::Succeeded);
            self.agenda.look_at(job);
        }
    }
}
