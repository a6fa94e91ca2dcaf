//! Schedules. Replicas find their times and send them in `Fire`; the state only makes sure that each time fires once.

use crate::core::jobs::queue::admission::arrivals::Leeway;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::items::stall::Stall;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::tables::schedules::Stored;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_SCHEDULES};
use crate::model::operation::work::{
    Content, ItemAction, ItemOptions, JobReply, Link, Occurrence, Schedule, Selection, Skips,
    State, StateSet,
};
use crate::model::operation::{Name, QueueId, Rejection, Resource, prefix_of};
use crate::model::types::Level;

/// How long a schedule waits after its item was refused, in milliseconds.
const TRY_AGAIN: u64 = 60_000;
/// How many jobs with its key a schedule looks at.
const MOST_HOLDERS: usize = 16;

fn key_of(options: &ItemOptions) -> Option<Key> {
    Some(Key::new(options.key.as_deref()?, options.key_scope.as_deref()))
}

impl Queues {
    pub(super) fn set_schedule(
        &mut self,
        queue: &str,
        new: &Schedule,
    ) -> Result<JobReply, Rejection> {
        let old = self.find(queue).and_then(|id| self.schedules.get(id, &new.name));
        let (held, total) = ((prefix_of(queue), Resource::Schedules), self.schedules.len() as u64);
        self.admission().admit_to_quota(held, old.is_none().into(), 0)?;
        if old.is_none() && !self.admission().counts_fit(held, [total, 1], MAX_SCHEDULES as u64) {
            return Err(Rejection::SchedulesFull);
        }
        let more = Size::of_schedule(new).beyond(old.map(Size::of_schedule).unwrap_or_default());
        self.admission().admit_size_to_quota(prefix_of(queue), more, 0)?;
        self.admission().admit_to(more, (self.find(queue), queue))?;
        let same_times = old.filter(|old| (&old.cron, &old.zone) == (&new.cron, &new.zone));
        let (last, skips) = old.map(|old| (old.last, old.skips)).unwrap_or_default();
        let next = same_times.unwrap_or(new).next;
        let schedule = Schedule { next, last, skips, ..new.clone() };
        let id = self.find_or_make(Name::from(queue))?;
        self.change_rules(&queue.into(), |all, _| all.put(id, schedule.clone(), next.time));
        Ok(JobReply::Schedules(vec![schedule], false))
    }

    pub(super) fn delete_schedule(&mut self, queue: &str, name: &str) -> JobReply {
        if let Some(id) = self.find(queue) {
            self.change_rules(&queue.into(), |all, _| all.remove(id, name));
        }
        JobReply::Deleted
    }

    pub(super) fn list_schedules(
        &self,
        queue: &str,
        after: &str,
        most: u32,
    ) -> Result<JobReply, Rejection> {
        let id = self.find(queue).ok_or(Rejection::NameNotFound)?;
        let (mut page, mut bytes) = (Vec::new(), 0);
        for Stored { schedule, .. } in self.schedules.of(id, after) {
            bytes += Size::of_schedule(schedule).lean;
            if page.len() == most as usize || bytes > MAX_ANSWER as u64 {
                return Ok(JobReply::Schedules(page, true));
            }
            page.push(schedule.clone());
        }
        Ok(JobReply::Schedules(page, false))
    }

    /// See `InternalOp::Fire`.
    pub(super) fn fire(&mut self, version: u64, now: u64, at: u64, next: Occurrence) {
        let Some((id, schedule)) = self.schedules.with_version(version) else { return };
        let Some(queue) = self.queues.get(&id).map(|queue| queue.name.to_string()) else { return };
        let mut schedule = schedule.clone();
        if at > schedule.last {
            let item = &schedule.item;
            let options = ItemOptions { due_time: Some(at), ..item.options() };
            let items = [Content::with_options(now, &options, item.headers(), item.body())];
            if let Some(key) = key_of(&options) {
                self.cancel_misfits(&queue, &key, item);
                self.free_for_firing(id, &key);
            }
            let overlaps = key_of(&options).is_some_and(|key| self.has_flow_with(id, &key));
            match (!overlaps)
                .then(|| self.store(&[], std::iter::once((&*queue, &items[..])), Leeway::None))
            {
                // A jump of a test's clock would stop for each minute.
                Some(Err(_)) if self.is_test() => {
                    return self.schedules.put(id, schedule, next.time);
                }
                Some(Err(_)) => {
                    let latest = if schedule.is_interval() { next.time } else { u64::MAX };
                    return self.schedules.put(id, schedule, latest.min(now + TRY_AGAIN));
                }
                Some(Ok(JobReply::Pushed { .. })) => self.note(id, |events| events.fired += 1),
                _ if self.level >= Level::V0_4 => {
                    let (count, last_pushed) = (schedule.skips.count + 1, schedule.last_pushed());
                    schedule.skips = Skips { count, last: at, last_pushed };
                }
                _ => {}
            }
        }
        self.schedules.put(
            id,
            Schedule { next, last: schedule.last.max(at), ..schedule },
            next.time,
        );
    }

    /// A deploy or a rollback has changed a schedule's arguments, and no worker takes its earlier job. That job would hold the
    /// key and the group for a day. A flow stays, because the new job would repeat its steps.
    fn cancel_misfits(&mut self, name: &str, key: &Key, new: &Content) {
        let Some((_, queue)) = self.named_queue(name).ok().filter(|_| self.level >= Level::V0_6)
        else {
            return;
        };
        let is_misfit = |it: &ItemRecord| {
            let old = it.value.content();
            // A long body is not in memory.
            let differs = match old.stub() {
                Some(_) => old.payload_len() != new.payload_len(),
                None => old.body() != new.body(),
            };
            it.state() != State::Leased
                && it.stall() == Some(Stall::OtherCode)
                && it.flow().is_none()
                && differs
        };
        let holders = queue.live_with(key).take(MOST_HOLDERS);
        let ids = holders.filter(|id| queue.record(*id).is_some_and(|it| is_misfit(&it))).collect();
        let selection = Selection { ids, states: StateSet::default(), before_lease: 0 };
        drop(self.change_items(name, ItemAction::Cancel, &selection));
    }

    /// All firings have one key. If it stayed kept once its job has ended, the schedule would fire only once in that time.
    fn free_for_firing(&mut self, id: QueueId, key: &Key) {
        let queue = self.queues.get(&id).filter(|it| it.settings().key_time() > 0);
        if self.level >= Level::V0_6 && queue.is_some_and(|it| it.live_with(key).next().is_none()) {
            self.change(id, |queue, _| queue.with_work(|work, _| work.indexes.free_key(key)));
        }
    }

    /// Whether a flow has begun with this key. It frees its group while it waits, so only this keeps a schedule's flows apart.
    fn has_flow_with(&self, id: QueueId, key: &Key) -> bool {
        let Some(queue) = self.queues.get(&id).filter(|_| self.level >= Level::V0_6) else {
            return false;
        };
        let mut holders = queue.live_with(key).take(MOST_HOLDERS);
        holders.any(|id| queue.if_saved(id, |it| Some(it.resumes())) == Some(true))
    }

    /// A job begins to wait. If its schedule has fired again before it first saved, that firing must not run beside it.
    pub(super) fn skip_overlapping_firing(&mut self, job: Link) {
        let firing = || {
            let queue = self.queues.get(&job.queue).filter(|_| self.level >= Level::V0_6)?;
            let key = queue.record(job.id)?.scoped_key()?;
            let later = queue.live_with(&key).take(MOST_HOLDERS).find(|id| *id > job.id)?;
            let record = queue.record(later).filter(|it| it.lease == 0 && it.flow().is_none())?;
            let time = record.value.content().options().due_time?;
            let mut schedules = self.schedules.of(job.queue, "").map(|it| &it.schedule);
            let key = record.scoped_key();
            schedules
                .any(|it| it.last_pushed() == time && key_of(&it.item.options()) == key)
                .then_some(later)
        };
        if let Some(id) = firing() {
            self.remove_items(job.queue, &[id], EventKind::Replaced);
        }
    }

    /// All schedules in the order in which they are tried: that time in milliseconds since 1970, the version, the schedule.
    pub fn firings(&self) -> impl Iterator<Item = (u64, u64, &Schedule)> {
        self.schedules.by_next_try()
    }
}
