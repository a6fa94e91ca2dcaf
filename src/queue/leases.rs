//! What happens to items after their push: they are handed out on leases, and done. The clock ends leases and delays.

use super::Queues;
use crate::operation::work::limits::{MAX_ANSWER, MAX_TOUCHED};
use crate::operation::work::{Done, Released, SettingChanges, State, Which};
use crate::operation::{QueueId, Rejection};
use crate::planted::planted;

impl Queues {
    pub(super) fn ack(&mut self, leases: &[u64]) -> Done {
        self.each_lease(leases, |state, lease, (queue, id)| {
            if planted!(in state.planted, EndedLeaseIsLost)
                && state.queues.get(&queue)?.item(id, state.clock)?.state != State::Leased
            {
                return None;
            }
            let value = state.change(queue, |queue, leases| queue.ack(id, lease, leases))??;
            state.bodies.leave(&value);
            state.events.done += 1;
            Some(())
        })
    }

    pub(super) fn renew(&mut self, leases: &[u64], seconds: Option<u32>) -> Done {
        self.each_lease(leases, |state, lease, (queue, id)| {
            let (clock, skips) = (state.clock, planted!(in state.planted, RenewKeepsTimer));
            state
                .change(queue, |queue, _| skips || queue.renew(id, lease, seconds, clock))?
                .then_some(())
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
            let (clock, mut room, mut lease) =
                (self.clock, self.room_for_records(), self.last_lease);
            let counts_memory = self.memory.is_some();
            self.change(id, |queue, leases| {
                while handed.len() < most as usize
                    && queue.available() > 0
                    && let Some((mut first, mut value)) = queue.first()
                {
                    // An item takes far more memory once it was handed out.
                    let needs = queue.needs(first, &value);
                    let needs = if counts_memory { needs.memory } else { needs.prepaid };
                    let left = room.checked_sub(needs);
                    if left.is_none() {
                        is_full = true;
                        // Items that came back need no room, and finishing them makes some.
                        let Some(returned) = queue.first_returned().filter(|_| counts_memory)
                        else {
                            bytes += value.content().full_len();
                            break;
                        };
                        (first, value) = returned;
                    }
                    bytes += value.content().full_len();
                    if bytes > MAX_ANSWER && !handed.is_empty() {
                        break;
                    }
                    let Some(item) = queue.hand_out((first, lease + 1), seconds, clock, leases)
                    else {
                        break;
                    };
                    (room, lease) = (left.unwrap_or(room), lease + 1);
                    leases.insert(lease, (id, first));
                    handed.push(item);
                }
            });
            self.last_lease = lease;
        }
        // Not an empty answer: who waits would be told at once that there are items.
        if is_full && handed.is_empty() {
            return Err(self.full());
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
        }
        Done::Lost(lost)
    }

    pub(super) fn release(&mut self, leases: &[u64], as_what: Released, error: &str) -> Done {
        self.each_lease(leases, |state, lease, (id, item)| {
            let (clock, room) = (state.clock, state.room());
            let released = state.change(id, |queue, _| {
                queue.release((item, lease), as_what, (error, room), clock)
            })?;
            state.events.failed += u64::from(released && !matches!(as_what, Released::Untried(_)));
            released.then_some(())
        })
    }

    /// Items were handed out to callers that are gone.
    pub(super) fn give_back(&mut self, leases: &[u64]) {
        self.release(leases, Released::Untried(0), "");
    }

    pub(super) fn set(&mut self, id: QueueId, changes: &SettingChanges) -> Result<Done, Rejection> {
        let report = self.change(id, |queue, _| {
            queue.set(queue.settings().with(changes));
            queue.report(id)
        });
        report.map(Done::Settings).ok_or(Rejection::NameNotFound)
    }

    pub(super) fn remove(&mut self, name: &str, which: &Which) -> Result<Done, Rejection> {
        let id = self.find(name).ok_or(Rejection::NameNotFound)?;
        let removed = self.change(id, |queue, leases| {
            let ids = match which {
                Which::Ids(ids) => ids.clone(),
                Which::State(state) => queue.first_in(*state),
            };
            ids.into_iter().filter_map(|item| queue.remove(item, leases)).collect::<Vec<_>>()
        });
        removed.iter().flatten().for_each(|value| self.bodies.leave(value));
        changed(removed.map(|removed| removed.len()))
    }

    pub(super) fn retry(&mut self, name: &str, ids: &[u64]) -> Result<Done, Rejection> {
        let id = self.find(name).ok_or(Rejection::NameNotFound)?;
        changed(self.change(id, |queue, _| {
            let ids = if ids.is_empty() { queue.first_in(State::Dead) } else { ids.to_vec() };
            ids.into_iter().filter(|item| queue.retry(*item)).count()
        }))
    }
}

fn changed(count: Option<usize>) -> Result<Done, Rejection> {
    let count = count.ok_or(Rejection::NameNotFound)?;
    Ok(Done::Changed(u32::try_from(count).unwrap_or(u32::MAX)))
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
            let ended = self.change(id, |queue, _| {
                let [_, leased, ..] = queue.counts();
                queue.end_next();
                let [_, leased_now, ..] = queue.counts();
                leased - leased_now
            });
            self.events.leases_ended += ended.unwrap_or(0);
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
