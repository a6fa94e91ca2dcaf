//! What happens to items after their push: they are handed out on leases, and done.

use crate::core::jobs::queue::frozen::has_anonymous_slots;
use crate::core::jobs::queue::items::{Lease, StoredQueue};
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::state::totals::Shared;
use crate::core::planted::{planted, planted_panic};
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_TOUCHED};
use crate::model::operation::work::{
    Cause, Content, Item, JobReply, Link, ReceiveExtras, Released, State,
};
use crate::model::operation::{QueueId, Rejection, Timing};

/// The leases of one receive take less than so many bytes. With that much room, they need not be counted one by one.
const ANY_BATCH: u64 = 1 << 20;

/// The answer to a receive, while it is filled.
struct HandOut<'a> {
    /// That of the last item.
    lease: Lease<'a>,
    most: usize,
    runs: bool,
    items: Vec<Item>,
    bytes: usize,
    /// Whether an item had no room for its record.
    is_full: bool,
}

impl Queues {
    /// Gives the leases that do not count, by bit. So do [`Self::renew`] and [`Self::release`].
    pub(super) fn ack(&mut self, leases: &[u64]) -> u128 {
        let (mut lost, mut rest) = (0, leases.iter().copied().enumerate().peekable());
        let (now, needs_running) = (self.now(), planted!(in self.planted, EndedLeaseIsLost));
        while let Some((first, lease)) = rest.next() {
            let (Some((id, item)), steps) = (self.leases.get(lease), self.steps) else {
                lost |= 1 << first;
                continue;
            };
            let (mut keys, mut unread) = (Vec::new(), 0);
            // The leases of one queue that follow each other share one update of the totals.
            let counts = self.change(id, |queue, shared| {
                let (mut next, mut looked, mut done) = (Some((first, lease, item)), 0, 0);
                while let Some((place, lease, item)) = next {
                    let is_refused =
                        needs_running && !matches!(queue.state_of(item), Some((State::Leased, _)));
                    let note = |queue: &_, record: &_| {
                        shared.recorder.done(queue, item, record, shared.bodies)
                    };
                    match (!is_refused).then(|| queue.ack((item, lease), now, shared.leases, note))
                    {
                        Some(Some(record)) => {
                            shared.bodies.leave(record.value.stub());
                            if shared.is_frozen {
                                keys.extend(
                                    queue.note_ack_frozen(&record, now).map(|key| (item, key)),
                                );
                            }
                            let mailbox = record.saved().and_then(|it| it.mailbox.as_deref());
                            unread += mailbox.map_or(0, |it| it.signals.len() as u64);
                            done += 1;
                        }
                        _ => {
                            match shared.is_frozen {
                                true => queue.note_late_report_frozen(item, now.clock, shared),
                                false => queue.note_late_report(item),
                            }
                            lost |= 1 << place;
                        }
                    }
                    looked += 1;
                    let its = rest.peek().and_then(|(_, lease)| shared.leases.get(*lease));
                    next = its.filter(|(of, _)| *of == id).and_then(|(_, item)| {
                        rest.next().map(|(place, lease)| (place, lease, item))
                    });
                }
                (looked, done)
            });
            let Some((looked, done)) = counts else {
                lost |= 1 << first;
                continue;
            };
            self.steps = steps + looked;
            keys.iter().for_each(|(item, key)| self.supersede_frozen(id, *item, key));
            if done > 0 {
                self.note(id, |events| {
                    events.done += done;
                    events.unread_signals += unread;
                });
                self.note_use(id);
            }
        }
        lost
    }

    pub(super) fn renew(&mut self, leases: &[u64], seconds: Option<u32>) -> u128 {
        self.each_lease(leases, |state, lease, (queue, id)| {
            let (now, skips) = (state.now(), planted!(in state.planted, RenewKeepsTimer));
            let has_memory = state.admission().room_for_hand_outs(queue).is_some();
            state
                .change(queue, |queue, _| {
                    skips || queue.renew(id, lease, seconds, now, has_memory)
                })?
                .then_some(())
        })
    }

    /// Acks what rides on a receive, and then hands out items.
    pub(super) fn receive(
        &mut self,
        names: &[Box<str>],
        (most, seconds): (u32, Option<u32>),
        ReceiveExtras { acks, worker, runs, time }: &ReceiveExtras,
    ) -> Result<JobReply, Rejection> {
        self.noted.iter_mut().for_each(|noted| noted.ask(names, worker.as_ref()));
        let lost = self.ack(acks);
        if !acks.is_empty() {
            self.go_on();
        }
        let worker = worker.as_ref().filter(|name| self.admission().admits_worker(name, most));
        let lease = Lease { number: self.last_lease, seconds, worker, time: *time };
        let mut batch = HandOut {
            lease,
            most: most as usize,
            runs: *runs,
            items: Vec::new(),
            bytes: 0,
            is_full: false,
        };
        for id in names.iter().filter_map(|name| self.find(name)).collect::<Vec<_>>() {
            self.note_use(id);
            self.hand_out(id, &mut batch);
        }
        self.last_lease = batch.lease.number;
        if !acks.is_empty() {
            return Ok(JobReply::Exchanged(lost, batch.items));
        }
        // Not an empty answer: a caller that waits would be told at once that there are items.
        if batch.is_full && batch.items.is_empty() {
            return Err(self.admission().full());
        }
        Ok(JobReply::Received(batch.items))
    }

    /// Adds items of one queue to an answer.
    fn hand_out(&mut self, id: QueueId, batch: &mut HandOut<'_>) {
        let now = self.now();
        let Some(mut room) = self.admission().room_for_hand_outs(id) else {
            batch.is_full |=
                self.queues.get(&id).is_some_and(|it| it.allowance() > 0 && it.first().is_some());
            return;
        };
        let (for_leases, before, mut has_rate) = (room.for_leases, batch.items.len(), false);
        let (keeps_turns, mut blocks) = (self.keeps_turns(), MAX_TOUCHED);
        self.serve(id, |queue, Shared { leases, recorder, .. }| {
            planted_panic("receive", &queue.name);
            has_rate = queue.settings().has_rate();
            let most_leases = (for_leases < ANY_BATCH).then(|| queue.size().leases + for_leases);
            let mut run = None;
            while batch.items.len() < batch.most
                && queue.allowance() > 0
                && most_leases.is_none_or(|most| queue.size().leases < most)
                && let Some(mut offer) = queue.next_of(&mut run)
            {
                let left = room.after(offer.needs);
                if left.is_none() {
                    batch.is_full = true;
                    let Some(other) = queue.first_with_record().filter(|_| room.lets_overtake())
                    else {
                        batch.bytes += offer.bytes;
                        break;
                    };
                    offer = other;
                }
                let first = offer.id;
                if keeps_turns && queue.block(first) {
                    blocks -= 1;
                    if blocks == 0 {
                        break;
                    }
                    continue;
                }
                let (dead_checkpoint, archive) =
                    (!now.is_frozen()).then(|| queue.dead_steps(first)).flatten().unzip();
                batch.bytes += offer.bytes + dead_checkpoint.as_ref().map_or(0, Content::full_len);
                batch.bytes +=
                    queue.if_saved(first, |it| Some(it.flow()?.delivered_len())).unwrap_or(0);
                if batch.bytes > MAX_ANSWER && !batch.items.is_empty() {
                    break;
                }
                batch.lease.number += 1;
                let Some(item) = queue.hand_out(first, &batch.lease, now, leases) else { break };
                room = left.unwrap_or(room);
                leases.insert(item.lease, (id, first));
                recorder.of_item(EventKind::HandedOut, queue, first);
                let max_attempts = queue.work().map(|it| it.most_attempts(queue.ready(), first));
                let dead_archive = archive.map_or(0, |it| it.bytes());
                batch.items.push(Item { max_attempts, dead_checkpoint, dead_archive, ..item });
                if batch.runs && run.is_none() {
                    run = queue.run_begun_by(first);
                }
            }
        });
        if has_rate && let Some(noted) = &mut self.noted {
            noted.begin(id, (batch.items.len() - before) as u64);
        }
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
            match item.filter(|item| each(self, *lease, *item).is_some()) {
                Some((queue, _)) => self.note_use(queue),
                None => lost |= 1 << place,
            }
        }
        lost
    }

    pub(super) fn release(
        &mut self,
        leases: &[u64],
        (as_what, timing): (Released, Option<Timing>),
        error: &str,
    ) -> u128 {
        self.each_lease(leases, |state, lease, (id, item)| {
            if state.is_frozen() {
                return state.release_frozen((id, item), lease, (as_what, timing), error);
            }
            let job = Link { queue: id, id: item };
            let how @ (as_what, _) = state.limit_stall(job, lease, (as_what, timing), error);
            let (now, room) = (state.now(), state.admission().room_for_notes());
            state.release_by((id, item), how, |queue, shared| {
                queue.note_late_report(item);
                queue.release((item, lease), how, (error, room), now).then(|| {
                    shared.recorder.end_of_attempt(event_of(as_what), queue, item);
                })
            })
        })
    }

    /// Counts the release that `release` makes. None if its lease does not count.
    pub(super) fn release_by(
        &mut self,
        (id, item): (QueueId, u64),
        (as_what, timing): (Released, Option<Timing>),
        release: impl FnOnce(&mut StoredQueue, &mut Shared<'_>) -> Option<()>,
    ) -> Option<()> {
        let awaits_turn =
            matches!(as_what, Released::Snoozed(1..)) && self.admission().has_many_flows(id);
        self.change(id, release)??;
        let cause = || self.queues.get(&id)?.record(item)?.cause();
        if timing.is_some() && cause() == Some(Cause::Expired) {
            self.note(id, |events| events.expired += 1);
        }
        if as_what.is_failure() {
            self.note(id, |events| events.failed += 1);
        } else if awaits_turn {
            self.change(id, |queue, _| queue.with_work(|work, ready| work.keep_turn(ready, item)));
        }
        Some(())
    }

    /// Items were handed out to callers that are gone.
    pub(super) fn give_back(&mut self, leases: &[u64]) {
        let as_what =
            if has_anonymous_slots(self.level) { Released::Untried } else { Released::NotBegun };
        self.release(leases, (as_what(0), None), "");
    }
}

pub(super) fn event_of(release: Released) -> EventKind {
    if release.is_failure() { EventKind::Failed } else { EventKind::Released }
}
