//! What happens to items after their push: they are handed out on leases, and done. The clock ends leases and delays.

use super::items::Gone;
use super::{Queues, StoredQueue};
use crate::operation::work::limits::{MAX_ANSWER, MAX_TOUCHED};
use crate::operation::work::{Done, Released, Settings, State, Which};
use crate::operation::{Name, QueueId, Rejection};
use crate::planted::planted;

impl Queues {
    pub(super) fn ack(&mut self, leases: &[u64]) -> Done {
        self.each_lease(leases, |state, lease, (queue, id)| {
            if planted!(in state.planted, EndedLeaseIsLost)
                && state.queues.get(&queue)?.item(id, state.clock)?.state != State::Leased
            {
                return None;
            }
            let gone = state.change(queue, |queue| queue.ack(id, lease))??;
            state.forget(&gone);
            state.events.done += 1;
            Some(())
        })
    }

    pub(super) fn renew(&mut self, leases: &[u64], seconds: Option<u32>) -> Done {
        self.each_lease(leases, |state, lease, (queue, id)| {
            let queue = state.queues.get_mut(&queue)?;
            if planted!(in state.planted, RenewKeepsTimer) {
                return Some(());
            }
            queue.renew(id, lease, seconds, state.clock).then_some(())
        })
    }

    pub(super) fn receive(
        &mut self,
        names: &[Box<str>],
        most: u32,
        seconds: Option<u32>,
    ) -> Result<Done, Rejection> {
        let (mut handed, mut bytes, mut is_full) = (Vec::new(), 0, false);
        for name in names {
            let Some(id) = self.find(name) else {
                continue;
            };
            let Some(queue) = self.queues.get_mut(&id).filter(|queue| !queue.settings().paused)
            else {
                continue;
            };
            let before = queue.bytes;
            while handed.len() < most as usize
                && let Some(first) = queue.first()
            {
                bytes += first.content().len();
                if bytes > MAX_ANSWER && !handed.is_empty() {
                    break;
                }
                // An integer takes far more memory once it was handed out.
                let needs = queue.first_needs();
                let after = self.bytes + (queue.bytes - before) + needs;
                if needs > 0 && after > self.limits.bytes {
                    is_full = true;
                    break;
                }
                let lease = self.last_lease + 1;
                let Some((item, before)) = queue.hand_out(lease, seconds, self.clock) else {
                    break;
                };
                self.last_lease = lease;
                if let Some(before) = before {
                    self.leases.remove(&before);
                }
                self.leases.insert(lease, (id, item.id));
                handed.push(item);
            }
            self.bytes += queue.bytes - before;
            self.note_due(id);
        }
        // Not an empty answer: who waits would be told at once that there are items.
        if is_full && handed.is_empty() {
            return Err(Rejection::BytesFull { limit: self.limits.bytes });
        }
        Ok(Done::Received(handed))
    }

    /// Does something with the item of each lease that counts; gives which do not, by bit.
    fn each_lease(
        &mut self,
        leases: &[u64],
        mut each: impl FnMut(&mut Self, u64, (QueueId, u64)) -> Option<()>,
    ) -> Done {
        let mut lost = 0;
        for (place, lease) in leases.iter().enumerate() {
            let item = self.leases.get(lease).copied();
            if item.and_then(|item| each(self, *lease, item)).is_none() {
                lost |= 1 << place;
            }
            if let Some((queue, _)) = item {
                self.note_due(queue);
            }
        }
        Done::Lost(lost)
    }

    pub(super) fn release(&mut self, leases: &[u64], as_what: Released, error: &str) -> Done {
        self.each_lease(leases, |state, lease, (id, item)| {
            let (clock, room) = (state.clock, state.limits.bytes.saturating_sub(state.bytes));
            let (released, died) = state.change(id, |queue| {
                let [.., dead] = queue.counts();
                let released = queue.release((item, lease), as_what, (error, room), clock);
                let [.., dead_now] = queue.counts();
                (released, dead_now - dead)
            })?;
            state.events.died += died;
            state.events.failed += u64::from(released && !matches!(as_what, Released::Untried(_)));
            state.stir(id);
            released.then_some(())
        })
    }

    /// Items were handed out to callers that are gone.
    pub(super) fn give_back(&mut self, leases: &[u64]) {
        self.release(leases, Released::Untried(0), "");
    }

    pub(super) fn set(
        &mut self,
        id: QueueId,
        (paused, lease, max_attempts): (Option<bool>, Option<u32>, Option<u32>),
    ) -> Result<Done, Rejection> {
        let queue = self.queues.get_mut(&id).ok_or(Rejection::NameNotFound)?;
        let before = queue.settings();
        queue.set(Settings {
            paused: paused.unwrap_or(before.paused),
            lease: lease.unwrap_or(before.lease),
            max_attempts: max_attempts.unwrap_or(before.max_attempts),
        });
        let report = queue.report(id);
        self.stir(id);
        Ok(Done::Settings(report))
    }

    pub(super) fn remove(&mut self, name: &str, which: &Which) -> Result<Done, Rejection> {
        let id = self.find(name).ok_or(Rejection::NameNotFound)?;
        let queue = self.queues.get_mut(&id).ok_or(Rejection::NameNotFound)?;
        let ids = match which {
            Which::Ids(ids) => ids.clone(),
            Which::State(state) => queue.first_in(*state),
        };
        let remove = |queue: &mut StoredQueue| -> Vec<Gone> {
            ids.into_iter().filter_map(|item| queue.remove(item)).collect()
        };
        let gone = self.change(id, remove).unwrap_or_default();
        gone.iter().for_each(|gone| self.forget(gone));
        self.note_due(id);
        Ok(Done::Changed(u32::try_from(gone.len()).unwrap_or(u32::MAX)))
    }

    pub(super) fn retry(&mut self, name: &str, ids: &[u64]) -> Result<Done, Rejection> {
        let id = self.find(name).ok_or(Rejection::NameNotFound)?;
        let queue = self.queues.get_mut(&id).ok_or(Rejection::NameNotFound)?;
        let first = || queue.first_in(State::Dead);
        let ids = if ids.is_empty() { first() } else { ids.to_vec() };
        let retried = ids.into_iter().filter(|item| queue.retry(*item)).count();
        self.stir(id);
        Ok(Done::Changed(u32::try_from(retried).unwrap_or(u32::MAX)))
    }

    /// Changes a queue and, with it, what all items count for.
    pub(super) fn change<T>(
        &mut self,
        id: QueueId,
        change: impl FnOnce(&mut StoredQueue) -> T,
    ) -> Option<T> {
        let queue = self.queues.get_mut(&id)?;
        let before = queue.bytes;
        let changed = change(queue);
        self.bytes = self.bytes - before + queue.bytes;
        Some(changed)
    }

    /// An item has left its queue.
    pub(super) fn forget(&mut self, gone: &Gone) {
        self.items -= 1;
        if let Some(lease) = gone.lease {
            self.leases.remove(&lease);
        }
    }

    /// Writes down when a queue's next lease or delay ends.
    pub(super) fn note_due(&mut self, id: QueueId) {
        let Some(queue) = self.queues.get_mut(&id) else {
            return;
        };
        let due = queue.next_due();
        if due != queue.noted_due {
            if let Some(before) = queue.noted_due {
                self.due.remove(&(before, id));
            }
            if let Some(due) = due {
                self.due.insert((due, id));
            }
            queue.noted_due = due;
        }
    }
}

impl Queues {
    /// A second is over: the clock goes on, unless it has done so already.
    pub(super) fn tick(&mut self, from: u64) {
        if from == self.clock || planted!(in self.planted, LateTickCounts) {
            self.clock += 1;
            self.end_due();
        }
    }

    /// Ends some more of what has ended by now.
    pub(super) fn sweep(&mut self, at: u64) {
        if at == self.clock {
            self.end_due();
        }
    }

    /// Ends leases and delays whose time has come: as many as an operation may touch.
    fn end_due(&mut self) {
        let clock = self.clock + u64::from(planted!(in self.planted, LeaseEndsEarly));
        for _ in 0..MAX_TOUCHED {
            let Some((_, id)) = self.due.first().copied().filter(|(due, _)| *due <= clock) else {
                return;
            };
            let ended = self.change(id, |queue| {
                let [_, leased, _, dead] = queue.counts();
                queue.end_next();
                let [_, leased_now, _, dead_now] = queue.counts();
                (leased - leased_now, dead_now - dead)
            });
            let (leases_ended, died) = ended.unwrap_or_default();
            self.events.leases_ended += leases_ended;
            self.events.died += died;
            self.note_due(id);
            self.stir(id);
        }
    }

    /// What the replicated clock shows, in seconds.
    pub(crate) fn clock(&self) -> u64 {
        self.clock
    }

    /// Whether any lease or delay runs: only then does the clock go on.
    pub(crate) fn needs_clock(&self) -> bool {
        !self.due.is_empty()
    }

    /// Whether leases or delays have ended that no operation has ended yet.
    pub(crate) fn is_overdue(&self) -> bool {
        self.due.first().is_some_and(|(due, _)| *due <= self.clock)
    }
}

impl Queues {
    /// From now on [`Self::take_stirred`] tells which queues may have more to hand out.
    pub(crate) fn watch(&mut self) {
        self.stirred.get_or_insert_default();
    }

    /// The names of the queues that may have more to hand out than the last time, and how many items that is now.
    pub(crate) fn take_stirred(&mut self) -> Vec<(Name, u64)> {
        let mut stirred = self.stirred.as_mut().map(std::mem::take).unwrap_or_default();
        stirred.sort_unstable();
        stirred.dedup();
        let queues = stirred.iter().filter_map(|id| self.queues.get(id));
        queues.map(|queue| (queue.name.clone(), queue.available())).collect()
    }

    pub(super) fn stir(&mut self, id: QueueId) {
        if let Some(stirred) = &mut self.stirred
            && stirred.last() != Some(&id)
        {
            stirred.push(id);
        }
    }

    /// How many items of a queue can be handed out now.
    pub fn available(&self, name: &Name) -> u64 {
        let id = match name {
            Name::Label(label) => self.labels.get(label),
            Name::Text(text) => self.names.get(text),
        };
        id.and_then(|id| self.queues.get(id)).map_or(0, StoredQueue::available)
    }
}
