//! An attempt ends, or a time comes. Whatever that has killed gets its handler at once, and versions give way.

use crate::core::jobs::queue::items::deadlines::{End, Timer};
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::{Now, StoredQueue};
use crate::core::jobs::queue::operations::leases::event_of;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::state::totals::Shared;
use crate::core::planted::planted_panic;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::{Link, Released, Saved};
use crate::model::operation::{QueueId, Timing};

impl ItemRecord {
    /// It has saved. No later version replaces a parent.
    pub(in crate::core::jobs::queue) fn note_save_frozen(&mut self) {
        let is_parent = self.children().is_some();
        if let ItemState::Leased { is_outdated, .. } = &mut self.state {
            *is_outdated &= !is_parent;
        }
    }
}

impl StoredQueue {
    /// A job is done, so its successors can go on. Gives its key, if that can supersede another job.
    pub(in crate::core::jobs::queue) fn note_ack_frozen(
        &mut self,
        done: &ItemRecord,
        now: Now,
    ) -> Option<Key> {
        let handled = done.held_key().map(|key| Key::new(key, None));
        if let Some(key) = done.children().and_then(|_| done.scoped_key()).or(handled) {
            self.with_work(|work, ready| work.review_successors(ready, &key, now));
        }
        self.superseding_key(done)
    }

    /// An ack or a release names a job's last lease, which may no longer count.
    pub(in crate::core::jobs::queue) fn note_late_report_frozen(
        &mut self,
        id: u64,
        clock: u64,
        shared: &mut Shared<'_>,
    ) {
        if self.accept_late_report(id, clock) {
            self.end_stop_frozen(id, shared);
        }
    }
}

impl Queues {
    /// None if the lease does not count.
    pub(in crate::core::jobs::queue) fn release_frozen(
        &mut self,
        (id, item): (QueueId, u64),
        lease: u64,
        how @ (as_what, _): (Released, Option<Timing>),
        error: &str,
    ) -> Option<()> {
        let (now, room) = (self.now(), self.admission().room_for_notes());
        // A worker that stops must not end a healthy flow.
        let can_go = as_what.is_failure() || matches!(as_what, Released::Snoozed(_));
        self.release_by((id, item), how, |queue, shared| {
            queue.note_late_report_frozen(item, now.clock, shared);
            let release =
                |queue: &mut StoredQueue| queue.release((item, lease), how, (error, room), now);
            queue
                .end_attempt_frozen((item, event_of(as_what), can_go), shared, release)
                .then_some(())
        })?;
        // Without a failure, it can have expired meanwhile.
        if as_what.is_failure() {
            self.pass_on_dead_frozen(id, item)
        } else {
            self.try_handler(id, item)
        }
        Some(())
    }

    pub(in crate::core::jobs::queue) fn begin_wait_frozen(
        &mut self,
        job @ Link { queue, id }: Link,
        saved: &Saved,
    ) {
        let now = self.now();
        self.skip_overlapping_firing(job);
        self.change(queue, |queue, shared| {
            queue.end_attempt_frozen((id, EventKind::Saved, true), shared, |queue| {
                let waits = queue.with_work(|work, ready| {
                    work.wait(ready, id, saved, now);
                    work.note_wait(ready, id, now);
                });
                waits.is_some()
            });
            // Afterwards, because the event has the attempt.
            queue.change_record(id, |record| record.attempts = 0);
        });
        // It can have expired meanwhile.
        self.try_handler(queue, id);
    }

    /// Gives whether it has ended what is due. A wait for a handler that has begun under these rules ends here at any level.
    pub(in crate::core::jobs::queue) fn end_frozen(
        &mut self,
        id: QueueId,
        next @ (_, end): (u64, End),
        now: Now,
    ) -> bool {
        match end {
            End::Delay(item) if self.stays_behind_handler(id, item, now.clock) => {}
            _ if !self.is_frozen() => return false,
            End::Dead(item) => self.remove_dead(id, item),
            End::Stop(item) => {
                self.change(id, |queue, shared| queue.end_stop_frozen(item, shared));
            }
            End::Delay(item) => {
                self.change(id, |queue, _| {
                    planted_panic("tick", &queue.name);
                    queue.with_work(|work, ready| {
                        work.end(ready, next, now);
                        work.hold_behind_flow(ready, item, now);
                    })
                });
            }
            End::Lease(item) => {
                self.change(id, |queue, shared| {
                    planted_panic("tick", &queue.name);
                    queue.end_attempt_frozen((item, EventKind::Failed, true), shared, |queue| {
                        queue.with_work(|work, ready| work.end(ready, next, now));
                        queue.change_record(item, |it| it.error.simplify_frozen(now.level));
                        true
                    })
                });
                self.note(id, |events| events.leases_ended += 1);
                self.pass_on_dead_frozen(id, item);
            }
            _ => return false,
        }
        true
    }

    /// Ends a queue's next time of the calendar.
    pub(in crate::core::jobs::queue) fn end_timer_frozen(&mut self, id: QueueId) {
        let (next, now) = (self.queues.get(&id).and_then(|it| it.work()?.next_timer()), self.now());
        if let Some(item) = self.end_timer(id) {
            self.try_handler(id, item);
        } else if let Some((_, item, Timer::Due)) = next {
            self.change(id, |queue, _| {
                queue.with_work(|work, ready| work.hold_behind_flow(ready, item, now))
            });
        }
    }
}
