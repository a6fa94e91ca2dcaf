//! Jobs that have failed and are settled go to their dead-letter queue: at once, or with a later tick if the memory or their group's order demands that.

use std::collections::VecDeque;
use std::ops::Bound::Included;

use super::moves::Moving;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::limits::{MAX_IDS, MAX_TOUCHED};
use crate::model::operation::work::{Cause, Link, Source, State};
use crate::model::operation::{QueueId, Rejection};

impl Queues {
    /// An item moves to its queue's dead queue, if it is dead of a failure. It can have to wait for that.
    pub(super) fn offer_letter(&mut self, id: QueueId, item: u64) {
        if self.could_overtake(id, item) && self.dead_letter(id, item).is_some() {
            return self.set_waiting(id, item, true);
        }
        self.send_letter_or_wait(id, item);
    }

    pub(super) fn send_letter_or_wait(&mut self, id: QueueId, item: u64) {
        let sent = self.send_letter(id, item);
        if matches!(sent, Some(Err(Rejection::BytesFull { .. } | Rejection::OverQuota { .. })))
            && self.admission().has_overdraft()
        {
            self.set_waiting(id, item, true);
        }
    }

    /// Stores the handlers and moves the dead letters that wait, with each tick. Each tick begins at another queue, so that none holds up the others.
    pub(super) fn pass_on_waiting(&mut self) {
        let mut hash = Digest::new();
        hash.add(self.clock);
        let start = (0, (hash.finish() % (self.last_id.cast_unsigned() + 1)).cast_signed());
        let before = self.letters.iter().take_while(|it| **it < start);
        let all = self.letters.iter_from(Included(&start)).chain(before);
        let mut turns: VecDeque<_> = all.take(MAX_TOUCHED).map(|(_, id)| (*id, 0)).collect();
        for _ in 0..MAX_TOUCHED {
            let Some((id, from)) = turns.pop_front() else { return };
            let Some(item) = self.queues.get(&id).and_then(|it| it.letter_from(from)) else {
                continue;
            };
            self.steps += 1;
            if self
                .queues
                .get(&id)
                .and_then(|it| it.record(item))
                .is_some_and(|it| it.owes_handler())
            {
                match self.is_frozen() {
                    true => self.pass_on_dead_frozen(id, item),
                    false => self.advance(Link { queue: id, id: item }),
                }
                if self.queues.get(&id).and_then(|it| it.letter_from(item)) == Some(item) {
                    continue;
                }
            } else if !self.is_behind_lease(id, item) {
                match self.send_letter(id, item) {
                    Some(Ok(())) => {}
                    Some(Err(Rejection::BytesFull { .. } | Rejection::OverQuota { .. })) => {
                        continue;
                    }
                    Some(Err(_)) | None => self.set_waiting(id, item, false),
                }
            }
            turns.push_back((id, item + 1));
        }
    }

    /// Whether an earlier item of this one's group may yet become a dead letter. Any letter that waits counts, because those have no
    /// index by group. With `keep_dead`, the item could be removed while it waits, which is worse than a wrong order.
    fn could_overtake(&self, id: QueueId, item: u64) -> bool {
        let Some(queue) = self.queues.get(&id) else { return false };
        queue.settings().max_leased_per_group == 1
            && queue.settings().keep_dead == 0
            && queue.texts().is_some_and(|it| it.dead_queue.is_some())
            && queue
                .record(item)
                .is_some_and(|it| it.state() == State::Dead && it.group().is_some())
            && (queue.first_letter().is_some_and(|first| first < item)
                || self.is_behind_lease(id, item))
    }

    /// Whether an earlier item of the same run is still leased. The leases of a run follow each other.
    fn is_behind_lease(&self, id: QueueId, item: u64) -> bool {
        let earlier = || {
            let queue = self.queues.get(&id)?;
            let (groups, record) = (queue.ordered_groups()?, queue.record(item)?);
            let name = record.group().filter(|name| groups.leases_of(name) > 0)?;
            let leases = (record.lease.saturating_sub(MAX_IDS as u64)..record.lease).rev();
            let others = leases
                .filter_map(|it| self.leases.get(it))
                .filter(|(of, other)| *of == id && *other < item);
            others
                .filter_map(|(_, other)| queue.work()?.records.leased(other))
                .find(|it| it.group() == Some(name))
        };
        earlier().is_some()
    }

    /// None if the item is no dead letter, or has no dead queue.
    fn send_letter(&mut self, id: QueueId, item: u64) -> Option<Result<(), Rejection>> {
        let (to, letter) = self.dead_letter(id, item)?;
        let lease = letter.arriving.lease;
        Some(self.transfer([id, to], vec![letter]).map(|()| self.last_lease = lease))
    }

    pub(super) fn set_waiting(&mut self, id: QueueId, item: u64, waits: bool) {
        let set = |record: &mut ItemRecord| {
            if let ItemState::Dead { waits: its, .. } = &mut record.state {
                *its = waits;
            }
        };
        self.change(id, |queue, _| queue.with_work(|work, ready| work.change(ready, item, set)));
    }

    fn dead_letter(&self, id: QueueId, item: u64) -> Option<(QueueId, Moving)> {
        let queue = self.queues.get(&id)?;
        let to = self.find(queue.texts()?.dead_queue.as_deref()?).filter(|to| *to != id)?;
        let record = queue
            .record(item)
            .filter(|it| it.state() == State::Dead && !it.has_expired() && !it.is_tied())
            .filter(|it| it.is_settled() && it.life().leaves.is_none())
            .filter(|it| it.cause() != Some(Cause::Cancelled))
            .filter(|it| self.may_arrive(it, to, queue.settings().trusts_dead_queue))?;
        let mut past = record.past().cloned().unwrap_or_default();
        let here = || Source { queue: queue.name.to_string().into(), id: item, attempts: 0 };
        let source = past.source.get_or_insert_with(here);
        source.attempts = source.attempts.saturating_add(record.attempts);
        let mut letter = Moving::of(queue, item, &record, past)?;
        self.vouch_for(&mut letter, &record, [id, to], queue.settings().trusts_dead_queue);
        // Notes are dropped in the order of their leases. The old one cannot serve: rights rely on it to keep its queue.
        (letter.arriving.lease, letter.arriving.error) =
            (self.last_lease + 1, record.error.clone());
        letter.arriving.set_worker(record.worker().cloned());
        letter.arriving.set_superseded(record.is_superseded());
        Some((to, letter))
    }
}
