//! What differs in a test server. It is one replica that never starts again from its files, so these changes need no operations.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::timers::first_until;
use crate::core::jobs::queue::admission::questions::Leeway;
use crate::core::jobs::queue::events::ledger::{Declared, Ledger, Left, Listed};
use crate::core::jobs::queue::items::details::Details;
use crate::core::jobs::queue::items::item_record::{ItemState, calendar_time, end_of};
use crate::core::jobs::queue::items::{Lease, StoredQueue};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::limits::MAX_ANSWER;
use crate::model::operation::work::{
    Content, Handled, Item, ItemOptions, JobOp, Link, Mailbox, Publication, State, TopicPattern,
};
use crate::model::operation::{Name, QueueId};

/// What a listed job takes at most besides its body and headers, in bytes.
const LISTED: usize = 2_000;

/// The caller's clock has run on since the test began. A job that it sends for now must be ready, however slow the test is.
pub(super) fn follow_test_clock(
    ledger: &Ledger,
    kept: &mut Content,
    stored: &mut Option<(Box<Details>, Option<u64>)>,
) {
    let options = kept.options();
    let (Some((details, due)), Some(given)) = (stored, options.due_time) else { return };
    *due = ledger.due(kept);
    // A record keeps no expiry of its own: that follows from the content.
    if let Some(ttl) = options.ttl {
        // Callers should see the times that they gave. Beside a due time, `delay` has no effect, so it can keep their `ttl`.
        let options = match ttl.checked_sub(ledger.early_by(given)) {
            moved @ Some(1..) => ItemOptions { ttl: moved, delay: Some(ttl), ..options },
            _ => ItemOptions { due_time: *due, ..options },
        };
        *kept = Content::with_options(kept.push_time(), &options, kept.headers(), kept.body());
        details.expires = options.expiry(kept.push_time());
    }
}

impl Queues {
    /// Makes this the state of a test server, whose calendar shows `time`, and has stood still for `elapsed`. Both are milliseconds.
    pub(crate) fn set_test_time(&mut self, time: u64, elapsed: u64) {
        let ledger = self.recorder.ledger.get_or_insert_default();
        (ledger.time, ledger.elapsed) = (time, elapsed);
    }

    /// The clock of ticks jumps to this second. No lease ends, as if its worker renewed it. Workers wait at the `polled` queues.
    pub(crate) fn jump_to_tick(&mut self, clock: u64, polled: &[Box<str>]) {
        if std::mem::replace(&mut self.clock, clock) == clock {
            return;
        }
        let running = self.queues.values().flat_map(|queue| {
            let leased = queue.work().into_iter().flat_map(|work| work.indexes.leased.iter());
            leased.filter_map(|(_, id)| Some(queue.record(*id)?.lease))
        });
        for lease in Vec::from_iter(running) {
            self.renew(&[lease], None);
        }
        self.used(polled);
    }

    /// Does all that is due, and all that a cluster would do within its next ticks.
    pub(crate) fn catch_up(&mut self) {
        self.end_all_due();
        self.end_stops();
        self.end_all_due();
    }

    /// A cluster adds a tick to each time, because it does not know how much of this second has passed. Here none has.
    fn end_all_due(&mut self) {
        let time = self.recorder.ledger.as_ref().map_or(0, |ledger| ledger.time);
        let tick = end_of(self.clock, 0);
        loop {
            self.pass_on_waiting();
            self.end_due_by(tick);
            self.reach(time);
            self.note_deleted_children();
            self.go_on_walking();
            let is_due = [&self.due, &self.cleanings].map(|it| first_until(it, tick).is_some());
            if is_due == [false; 2]
                && self.next_timer().is_none_or(|next| next > time)
                && !self.untold.has_deleted()
                && self.agenda.is_empty()
            {
                return;
            }
        }
    }

    /// A cancelled job has stopped at once.
    fn end_stops(&mut self) {
        for id in Vec::from_iter(self.due.iter().map(|(_, id)| *id)) {
            self.change(id, |queue, _| {
                while let Some((_, job)) =
                    queue.work().and_then(|it| it.indexes.dead.first_stopping())
                {
                    queue.end_stop(job);
                }
            });
        }
    }

    pub(super) fn note_published(&mut self, publications: &[Publication]) {
        let Some(ledger) = &mut self.recorder.ledger else { return };
        for Publication { topic, items } in publications {
            let ids = self.subscriptions.subscribers(topic).into_keys();
            let subscribers: BTreeSet<_> =
                ids.filter_map(|id| Some(self.queues.get(&id)?.name.clone())).collect();
            items.iter().for_each(|event| ledger.published(event, subscribers.clone()));
        }
    }

    /// In production, workers have declared their subscriptions and failure handlers long ago. A test runs its worker last.
    /// So what this call has declared also holds for earlier events and deaths.
    pub(crate) fn backdate(&mut self, call: &JobOp) {
        match call {
            JobOp::Subscribe { queue, pattern, .. } => self.store_missed_events(queue, pattern),
            JobOp::SetSchedule { queue, schedule } => {
                self.declare(queue, Declared::Schedule(Arc::clone(&schedule.name)))
            }
            JobOp::Set { queue, .. } => self.owe_missed_handlers(queue),
            _ => None,
        };
    }

    /// None if this was declared before.
    fn declare(&mut self, queue: &str, what: Declared) -> Option<()> {
        self.recorder.ledger.as_mut()?.declared.insert((Name::from(queue), what)).then_some(())
    }

    /// Whether a queue of a test server has ever had a schedule with this name.
    pub(crate) fn has_had_schedule(&self, queue: &str, name: &Arc<str>) -> bool {
        let schedule = (Name::from(queue), Declared::Schedule(Arc::clone(name)));
        self.recorder.ledger.as_ref().is_some_and(|ledger| ledger.declared.contains(&schedule))
    }

    fn store_missed_events(&mut self, name: &str, pattern: &TopicPattern) -> Option<()> {
        self.find(name)?;
        self.declare(name, Declared::Subscription(pattern.clone()))?;
        let ledger = self.recorder.ledger.as_mut()?;
        for event in ledger.take_missed(&Name::from(name), |topic| pattern.matches(topic)) {
            // The publisher has had its response, so it cannot wait for room.
            drop(self.store(&[], std::iter::once((name, &[event][..])), Leeway::Beyond));
        }
        Some(())
    }

    fn owe_missed_handlers(&mut self, name: &str) -> Option<()> {
        let id = self.find(name)?;
        let (queue, ledger) = (self.queues.get(&id)?, self.recorder.ledger.as_mut()?);
        let is_new = |task: &&str| {
            ledger.declared.insert((queue.name.clone(), Declared::Handler((*task).into())))
        };
        let new = Vec::from_iter(queue.texts()?.on_failure.iter().map(|it| &**it).filter(is_new));
        let mut dead = if new.is_empty() { Vec::new() } else { ledger.jobs_of(&queue.name) };
        dead.retain(|job| {
            let task = queue.work().and_then(|work| work.handled_task(queue.ready(), *job));
            task.is_some_and(|task| new.contains(&&*task))
                && queue.record(*job).is_some_and(|it| {
                    matches!(it.life().handler, Handled::Unknown | Handled::Absent)
                })
                && matches!(queue.state_of(*job), Some((State::Dead, _)))
        });
        for job in dead {
            self.change(id, |queue, _| {
                queue.change_record(job, |it| it.flow_mut().owes_handler = true)
            });
            self.advance(Link { queue: id, id: job });
        }
        self.go_on();
        Some(())
    }

    /// The queues with these names, at which a worker asks now.
    fn used(&mut self, names: &[Box<str>]) -> Vec<QueueId> {
        let ids = Vec::from_iter(names.iter().filter_map(|name| self.find(name)));
        ids.iter().for_each(|id| self.note_use(*id));
        ids
    }

    fn all_named(&self, names: &[Box<str>]) -> impl Iterator<Item = &StoredQueue> {
        names.iter().filter_map(|name| Some(self.named_queue(name).ok()?.1))
    }

    /// A cluster learns only at a delivery that a job must wait for its key's turn. A test must know before it stops the clock.
    pub(crate) fn block_firsts(&mut self, names: &[Box<str>]) {
        for id in Vec::from_iter(names.iter().filter_map(|name| self.find(name))) {
            self.change(
                id,
                |queue, _| while queue.first().is_some_and(|(job, _)| queue.block(job)) {},
            );
        }
        self.go_on();
    }

    /// Whether one of these queues can deliver a job now.
    pub(crate) fn can_deliver(&self, names: &[Box<str>]) -> bool {
        self.all_named(names).any(|queue| queue.available() > 0)
    }

    /// Whether the schedule with this version sends to one of these queues, and that is not paused.
    pub(crate) fn fires_into(&self, version: u64, names: &[Box<str>]) -> bool {
        let id = self.schedules.with_version(version).map(|(id, _)| id);
        let mut served = names.iter().filter_map(|name| self.named_queue(name).ok());
        served.any(|(its, queue)| Some(its) == id && !queue.settings().paused)
    }

    /// Whether one of these queues has a leased job.
    pub(crate) fn has_leased(&self, names: &[Box<str>]) -> bool {
        self.all_named(names).any(|queue| queue.leased() > 0)
    }

    /// When a job of these queues is due next, in milliseconds since 1970, and the next tick at which a rate allows one.
    pub(crate) fn next_chances(&self, names: &[Box<str>]) -> (Option<u64>, Option<u64>) {
        let served = || self.all_named(names).filter(|queue| !queue.settings().paused);
        (served().filter_map(next_due).min(), served().filter_map(next_slot).min())
    }

    /// Leases the next job of these queues: by priority, and then by the time since which it has waited.
    pub(crate) fn take_next(&mut self, names: &[Box<str>]) -> Option<Item> {
        let ids = self.used(names);
        self.block_firsts(names);
        let firsts = ids.into_iter().filter_map(|id| {
            let queue = self.queues.get(&id).filter(|queue| queue.allowance() > 0)?;
            let (job, _) = queue.first()?;
            let turn = self.recorder.ledger.as_ref()?.turn_of(&queue.name, job);
            Some((queue.record(job).map_or(0, |record| record.rank()), turn, id, job))
        });
        let (.., id, job) = firsts.min()?;
        self.take(id, job)
    }

    /// Leases this job, unless it waits for other jobs. A sleep or a wait for a signal goes on afterwards.
    pub(crate) fn take_early(&mut self, name: &str, job: u64) -> Option<Item> {
        let (id, queue) = self.named_queue(name).ok().filter(|(_, it)| !it.settings().paused)?;
        let has_wait = queue.record(job).is_some_and(|record| {
            record.state == ItemState::Waiting
                && record.mailbox().and_then(Mailbox::open_wait).is_some()
        });
        let can_run = self.change(id, |queue, _| match has_wait {
            // A job that waits has no place in its line, and a leased one needs that.
            true => queue
                .with_work(|work, ready| work.change(ready, job, |it| it.place = (job, 0)))
                .is_some(),
            false => queue.end_delay(job) || matches!(queue.state_of(job), Some((State::Ready, _))),
        })?;
        let can_run = can_run && !self.change(id, |queue, _| queue.block(job))?;
        self.go_on();
        can_run.then(|| self.take(id, job))?
    }

    fn take(&mut self, id: QueueId, job: u64) -> Option<Item> {
        // Until the first call of `Queues`, ids can still change.
        let number = self.has_worked.then_some(self.last_lease + 1)?;
        let (lease, now) = (Lease { number, seconds: None, worker: None, time: 0 }, self.now());
        let mut taken = None;
        self.serve(id, |queue, shared| {
            let (dead_checkpoint, archive) = queue.dead_steps(job).unzip();
            let dead_archive = archive.map_or(0, |it| it.bytes());
            let item = queue.hand_out(job, &lease, now, shared.leases)?;
            shared.leases.insert(number, (id, job));
            shared.recorder.ledger.as_mut()?.end_turn(&queue.name, job);
            let max_attempts = queue.work().map(|work| work.most_attempts(queue.ready(), job));
            taken.replace(Item { max_attempts, dead_checkpoint, dead_archive, ..item })
        });
        self.last_lease = number;
        self.go_on();
        taken
    }

    /// A page of the ledger from this place on, and whether more follows. None if there have been too many jobs.
    pub(crate) fn list_ledger(&self, from: usize) -> Option<(Vec<Listed>, bool)> {
        let rest = self.recorder.ledger.as_ref()?.entries()?.get(from..).unwrap_or_default();
        let (mut page, mut bytes) = (Vec::new(), 0);
        for entry in rest {
            bytes += entry.item.content.full_len() + LISTED;
            if bytes > MAX_ANSWER && !page.is_empty() {
                return Some((page, true));
            }
            let queue = self.named(&entry.item.queue).filter(|_| entry.left.is_none());
            page.push(match queue.and_then(|queue| queue.item(entry.item.id, self.clock)) {
                Some(item) => Listed { item: item.without_checkpoint(), ..*entry },
                // Nothing is noted of the jobs of a deleted queue.
                None => Listed { left: entry.left.or(Some(Left::Removed)), ..entry.clone() },
            });
        }
        Some((page, false))
    }
}

/// The next end of a delay, a sleep or a timeout. An expiry does not count: no worker waits for that.
fn next_due(queue: &StoredQueue) -> Option<u64> {
    let work = queue.work()?;
    let due_time = work.indexes.of_options.as_ref().and_then(|it| it.due_times.first_prefix());
    let retry = work.indexes.delayed.keys().find_map(|(until, _)| calendar_time(until));
    let timeout = work.flows.as_ref().and_then(|flows| flows.timeouts.first_prefix());
    [due_time, retry, timeout.filter(|time| *time < u64::MAX)].into_iter().flatten().min()
}

/// The next tick that frees a slot of a rate, if a ready job can be waiting for one.
fn next_slot(queue: &StoredQueue) -> Option<u64> {
    let [ready, ..] = queue.counts();
    let work = queue.work().filter(|_| ready > 0)?;
    work.slots.next_end().into_iter().chain(work.next_group_end().map(|(tick, _)| tick)).min()
}
