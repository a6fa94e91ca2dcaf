//! Which items are there, as far as is known, and which answers passed them over.

use super::queue::{Item, Missed};
use super::replay::{At, Replay};
use crate::check::history::Class;

impl Replay<'_> {
    /// An item that has been ready since sequence `since` was passed over. If no call can have taken it, the answer is
    /// wrong.
    fn pass_over(&mut self, at: At, (item, since): (usize, u64), how: Missed) {
        let Some(ready) = self.items[item].ready.filter(|ready| ready.sequence == since) else {
            return;
        };
        self.items[item].ready = None;
        let queue = self.items[item].queue;
        let may_be_taken = self.open.queue(queue).receives.may_be(at.latest)
            && self.unknown_since(ready) > 0
            || self.may_be_removed(at, queue);
        if !may_be_taken {
            self.miss(at, item, how);
        }
    }

    /// Notes that an answer lacks an item that should have been there.
    pub(super) fn miss(&mut self, at: At, item: usize, how: Missed) {
        self.items[item].missed = Some((at.call, how));
        self.be_sure(item, false);
    }

    /// A queue had nothing to hand out, or was paused.
    pub(super) fn nothing_ready(&mut self, at: At, queue: usize, may_be_paused: bool) {
        let of = &mut self.queues[queue];
        let is_open = self.open.queue(queue).pauses.may_be(at.latest);
        if may_be_paused && (of.paused != Some(false) || is_open) {
            return;
        }
        if may_be_paused && !of.lacks_limits {
            self.findings.unchecked += usize::from(!of.fresh.is_empty() || !of.returned.is_empty());
            return;
        }
        let (fresh, returned) = (std::mem::take(&mut of.fresh), std::mem::take(&mut of.returned));
        for waiting in fresh.into_iter().chain(returned) {
            self.pass_over(at, waiting, Missed::Empty);
        }
    }

    /// An item is first in its queue: of those that were never handed out, all that were pushed before it are gone.
    pub(super) fn comes_first(&mut self, at: At, item: usize) {
        let Item { queue, id, push, .. } = self.items[item];
        while let Some((first, since)) = self.queues[queue].fresh.front().copied() {
            let other = &self.items[first];
            let is_ready = other.ready.is_some_and(|ready| ready.sequence == since);
            let is_before = match (push, other.push) {
                (Some((_, position)), Some((_, others))) => others < position,
                _ => other.id.is_some() && other.id < id,
            };
            if is_ready && !is_before {
                return;
            }
            self.queues[queue].fresh.pop_front();
            self.pass_over(at, (first, since), Missed::Overtaken);
        }
    }

    /// An item appears in an answer. If an earlier answer missed it, that answer was wrong.
    pub(super) fn comes(&mut self, at: At, item: usize) {
        if let Some((by, how)) = self.items[item].missed.take() {
            let (class, what) = match how {
                Missed::Empty => {
                    (Class::Stale, "was ready while its queue was said to have nothing")
                }
                Missed::Overtaken => (Class::Reordered, "came after one that was pushed later"),
                Missed::Unlisted => (Class::Stale, "was there while a list lacked it"),
            };
            self.found_of_pushed(class, item, &[by, at.call], what);
        }
        let lease = self.items[item].handed.map(|handed| handed.lease);
        let may_be_acked = lease.is_some_and(|lease| self.open.lease(lease).ack.may_ever_be());
        self.be_sure(item, !may_be_acked);
    }

    /// Notes whether an item exists for sure.
    pub(super) fn be_sure(&mut self, item: usize, sure: bool) {
        let item = &mut self.items[item];
        let queue = &mut self.queues[item.queue];
        let was_sure = item.epoch == queue.epoch;
        if sure && !was_sure && item.end.is_none() {
            (item.epoch, queue.sure) = (queue.epoch, queue.sure + 1);
        } else if !sure && was_sure {
            (item.epoch, queue.sure) = (0, queue.sure - 1);
        }
    }

    /// An item is gone for good.
    pub(super) fn end_item(&mut self, item: usize, by: usize) {
        self.be_sure(item, false);
        let known = &mut self.items[item];
        (known.end, known.ready) = (Some(by), None);
        let queue = &mut self.queues[known.queue];
        match known.id {
            Some(id) => drop(queue.live.remove(&id)),
            None => drop(queue.unnamed.remove(&item)),
        }
    }

    /// Some items have ended, and it is not known which.
    pub(super) fn lose_track(&mut self, queue: usize) {
        let queue = &mut self.queues[queue];
        queue.epoch += 1;
        queue.sure = 0;
        for (item, _) in queue.fresh.drain(..).chain(queue.returned.drain(..)) {
            self.items[item].ready = None;
        }
    }

    /// A queue was deleted with all its items.
    pub(super) fn delete(&mut self, queue: usize, by: usize) {
        let of = &mut self.queues[queue];
        let live = std::mem::take(&mut of.live).into_values();
        let ended: Vec<usize> = live.chain(std::mem::take(&mut of.unnamed)).collect();
        for item in ended {
            (self.items[item].end, self.items[item].ready) = (Some(by), None);
        }
        let of = &mut self.queues[queue];
        (of.epoch, of.sure) = (of.epoch + 1, 0);
        of.fresh.clear();
        of.returned.clear();
        of.integers.clear();
        of.paused = None;
        of.is_opaque = false;
        if !self.open.is_lost {
            of.is_made();
        }
    }
}
