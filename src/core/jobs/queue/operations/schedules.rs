//! Schedules. Replicas find their times and send them in `Fire`; the state only makes sure that each time fires once.

use std::iter::once;

use super::new_items::Target;
use crate::core::jobs::queue::frozen::counts_no_skips;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::tables::schedules::Stored;
use crate::core::planted::planted;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_SCHEDULES};
use crate::model::operation::work::{Content, ItemOptions, JobReply, Occurrence, Schedule, Skips};
use crate::model::operation::{Name, QueueId, Rejection, Resource, prefix_of};

/// How long a schedule waits after its item was refused, in milliseconds.
const TRY_AGAIN: u64 = 60_000;

pub(in crate::core::jobs::queue) fn key_of(options: &ItemOptions) -> Option<Key> {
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
        self.admission().admit_schedule(more, (self.find(queue), queue))?;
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
            let key = key_of(&options);
            let is_skipped = key.is_some_and(|key| match self.is_frozen() {
                true => self.skips_firing_frozen((id, &queue), &key, item),
                false => self.skips_firing(id, &key),
            });
            let target = Target { is_firing: true, ..Target::of(0, &queue, &items) };
            let stored =
                (!is_skipped).then(|| self.store_all(&[], once(target), self.bodies.last()));
            match stored {
                // A jump of a test's clock would stop for each minute.
                Some(Err(_)) if self.is_test() => {
                    return self.schedules.put(id, schedule, next.time);
                }
                Some(Err(_)) => {
                    let latest = if schedule.is_interval() { next.time } else { u64::MAX };
                    return self.schedules.put(id, schedule, latest.min(now + TRY_AGAIN));
                }
                Some(Ok(outcome)) if outcome.ids.skipped == 0 => {
                    self.note(id, |events| events.fired += 1)
                }
                _ if counts_no_skips(self.level) => {}
                _ => {
                    let (count, last_pushed) = (schedule.skips.count + 1, schedule.last_pushed());
                    schedule.skips = Skips { count, last: at, last_pushed };
                }
            }
        }
        self.schedules.put(
            id,
            Schedule { next, last: schedule.last.max(at), ..schedule },
            next.time,
        );
    }

    /// Only the previous firing skips one, and only until it begins. So nothing else can stop a schedule in silence.
    fn skips_firing(&self, id: QueueId, key: &Key) -> bool {
        self.queues.get(&id).is_some_and(|queue| {
            let has_turn = || queue.keys().and_then(|keys| keys.turn_of(key)).is_some();
            queue.waiting_firing(key).is_some()
                || planted!(in self.planted, FlowSkipsFiring) && has_turn()
        })
    }

    /// All schedules in the order in which they are tried: that time in milliseconds since 1970, the version, the schedule.
    pub fn firings(&self) -> impl Iterator<Item = (u64, u64, &Schedule)> {
        self.schedules.by_next_try()
    }
}
