//! What happens to items after their push: they are handed out on leases, and done.

use crate::operation::work::limits::{HOUR, MAX_ANSWER};
use crate::operation::work::{
    Item, JobReply, ReceiveExtras, Released, SettingChanges, State, Which,
};
use crate::operation::{Name, QueueId, Rejection};
use crate::planted::planted;
use crate::queue::Queues;
use crate::queue::items::{Lease, StoredQueue};
use crate::queue::memory::size::{Measure, Size};

/// The answer to a receive, while it is filled.
struct HandOut<'a> {
    /// That of the last item.
    lease: Lease<'a>,
    most: usize,
    items: Vec<Item>,
    bytes: usize,
    /// Whether an item had no room for its record.
    is_full: bool,
}

impl Queues {
    /// Gives the leases that do not count, by bit. So do [`Self::renew`] and [`Self::release`].
    pub(in crate::queue) fn ack(&mut self, leases: &[u64]) -> u128 {
        self.each_lease(leases, |state, lease, (queue, id)| {
            if planted!(in state.planted, EndedLeaseIsLost)
                && state.queues.get(&queue)?.item(id, state.clock)?.state != State::Leased
            {
                return None;
            }
            let clock = state.clock;
            let value =
                state.change(queue, |queue, leases| queue.ack((id, lease), clock, leases))??;
            state.bodies.leave(&value);
            state.note(queue, |events| events.done += 1);
            Some(())
        })
    }

    pub(in crate::queue) fn renew(&mut self, leases: &[u64], seconds: Option<u32>) -> u128 {
        self.each_lease(leases, |state, lease, (queue, id)| {
            let (clock, skips) = (state.clock, planted!(in state.planted, RenewKeepsTimer));
            let has_memory = state.memory_for_records(queue).is_some();
            state
                .change(queue, |queue, _| {
                    skips || queue.renew(id, lease, seconds, clock, has_memory)
                })?
                .then_some(())
        })
    }

    /// Acks what rides on a receive, and then hands out items.
    pub(in crate::queue) fn receive(
        &mut self,
        names: &[Box<str>],
        (most, seconds): (u32, Option<u32>),
        ReceiveExtras { acks, worker }: &ReceiveExtras,
    ) -> Result<JobReply, Rejection> {
        self.note_ask(names, worker.as_ref());
        let lost = self.ack(acks);
        let room = self.memory_for_notes();
        let worker = worker
            .as_ref()
            .filter(|name| u64::from(most) * Size::of_notes(None, Some(name)).memory <= room);
        let lease = Lease { number: self.last_lease, seconds, worker };
        let mut batch =
            HandOut { lease, most: most as usize, items: Vec::new(), bytes: 0, is_full: false };
        for id in names.iter().filter_map(|name| self.find(name)).collect::<Vec<_>>() {
            self.hand_out(id, &mut batch);
        }
        self.last_lease = batch.lease.number;
        if !acks.is_empty() {
            return Ok(JobReply::Exchanged(lost, batch.items));
        }
        // Not an empty answer: a caller that waits would be told at once that there are items.
        if batch.is_full && batch.items.is_empty() {
            return Err(self.full());
        }
        Ok(JobReply::Received(batch.items))
    }

    /// Adds items of one queue to an answer.
    fn hand_out(&mut self, id: QueueId, batch: &mut HandOut<'_>) {
        let (now, measure) = (self.now(), self.measure());
        let Some(mut room) = self.memory_for_records(id) else {
            batch.is_full |=
                self.queues.get(&id).is_some_and(|it| it.allowance() > 0 && it.first().is_some());
            return;
        };
        self.serve(id, |queue, leases| {
            while batch.items.len() < batch.most
                && queue.allowance() > 0
                && let Some((mut first, mut value)) = queue.first()
            {
                let left = room.checked_sub(measure.of_record(queue.needs(first, &value)));
                if left.is_none() {
                    batch.is_full = true;
                    // Items with a record need no room, and finishing them makes some.
                    let Some(other) =
                        queue.first_with_record().filter(|_| measure != Measure::Prepaid)
                    else {
                        batch.bytes += value.content().full_len();
                        break;
                    };
                    (first, value) = other;
                }
                batch.bytes += value.content().full_len();
                if batch.bytes > MAX_ANSWER && !batch.items.is_empty() {
                    break;
                }
                batch.lease.number += 1;
                let Some(item) = queue.hand_out(first, &batch.lease, now, leases) else { break };
                room = left.unwrap_or(room);
                leases.insert(item.lease, (id, first));
                batch.items.push(item);
            }
        });
    }

    /// Does something with the item of each lease that counts; gives which do not, by bit.
    fn each_lease(
        &mut self,
        leases: &[u64],
        mut each: impl FnMut(&mut Self, u64, (QueueId, u64)) -> Option<()>,
    ) -> u128 {
        let mut lost = 0;
        for (place, lease) in leases.iter().enumerate() {
            let item = self.leases.get(*lease);
            if item.and_then(|item| each(self, *lease, item)).is_none() {
                lost |= 1 << place;
            }
        }
        lost
    }

    pub(in crate::queue) fn release(
        &mut self,
        leases: &[u64],
        as_what: Released,
        error: &str,
    ) -> u128 {
        self.each_lease(leases, |state, lease, (id, item)| {
            let (now, room) = (state.now(), state.memory_for_notes());
            let released = state
                .change(id, |queue, _| queue.release((item, lease), as_what, (error, room), now))?;
            if released && !matches!(as_what, Released::Untried(_)) {
                state.note(id, |events| events.failed += 1);
            }
            released.then_some(())
        })
    }

    /// Items were handed out to callers that are gone.
    pub(in crate::queue) fn give_back(&mut self, leases: &[u64]) {
        self.release(leases, Released::Untried(0), "");
    }

    pub(in crate::queue) fn set(
        &mut self,
        name: &str,
        changes: &SettingChanges,
    ) -> Result<JobReply, Rejection> {
        let id = match self.find(name) {
            Some(id) if self.queues.get(&id).is_some_and(StoredQueue::is_in_use) => id,
            Some(id) => self.admit(Size::IN_USE, [id]).map(|()| id)?,
            None => self.admit_queues(1, Size::IN_USE).map(|()| self.make(Name::from(name)))?,
        };
        let clock = self.clock;
        let rate_period = changes.rate_period.or_else(|| changes.max_per_period.and(Some(HOUR)));
        let changes = &SettingChanges { rate_period, ..*changes };
        let report = self.change(id, |queue, _| {
            queue.set(queue.settings().with(changes), clock);
            queue.report(id)
        });
        report.map(Box::new).map(JobReply::Settings).ok_or(Rejection::NameNotFound)
    }

    pub(in crate::queue) fn remove(
        &mut self,
        name: &str,
        which: &Which,
    ) -> Result<JobReply, Rejection> {
        let id = self.find(name).ok_or(Rejection::NameNotFound)?;
        let ids = self.queues.get(&id).map(|queue| match which {
            Which::Ids(ids) => ids.clone(),
            Which::State(state) => queue.first_in(*state, self.level),
            Which::Key(key) => queue.with_key(key),
        });
        if let (Which::Ids(ids), Some(queue)) = (which, self.queues.get(&id)) {
            // A removal from the middle of integers begins a run, which takes far more memory than an integer frees.
            let cuts = ids.iter().filter(|id| queue.line().fresh().is_between_integers(**id));
            self.admit(cuts.map(|_| Size::CUT).sum(), [id])?;
        }
        changed(ids.map(|ids| self.remove_items(id, &ids)))
    }

    /// Gives how many of them the queue had.
    pub(in crate::queue) fn remove_items(&mut self, id: QueueId, items: &[u64]) -> usize {
        let saves_runs = self.is_lean();
        let removed = self.change(id, |queue, leases| {
            let removed: Vec<_> =
                items.iter().filter_map(|item| queue.remove(*item, leases)).collect();
            items.iter().filter(|_| saves_runs).for_each(|item| queue.dissolve_runs_beside(*item));
            removed
        });
        removed.iter().flatten().for_each(|value| self.bodies.leave(value));
        removed.map_or(0, |removed| removed.len())
    }

    pub(in crate::queue) fn retry(
        &mut self,
        name: &str,
        ids: &[u64],
    ) -> Result<JobReply, Rejection> {
        let id = self.find(name).ok_or(Rejection::NameNotFound)?;
        let level = self.level;
        changed(self.change(id, |queue, _| {
            let ids =
                if ids.is_empty() { queue.first_in(State::Dead, level) } else { ids.to_vec() };
            ids.into_iter().filter(|item| queue.retry(*item)).count()
        }))
    }
}

fn changed(count: Option<usize>) -> Result<JobReply, Rejection> {
    let count = count.ok_or(Rejection::NameNotFound)?;
    Ok(JobReply::Changed(u32::try_from(count).unwrap_or(u32::MAX)))
}
