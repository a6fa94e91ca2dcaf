//! Jobs that the cluster sends by itself, at fixed times.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use super::{NewJob, Page, given, page, time};
use crate::client::{Answered, CallError, Client};
use crate::net::proto::{self, DeleteScheduleRequest, ListSchedulesRequest, SetScheduleRequest};

/// When to send which job: see [`Client::set_schedule`].
#[derive(Clone, PartialEq, Debug)]
pub struct NewSchedule(proto::Schedule);

impl NewSchedule {
    /// Sends `job` at the times of `cron`: minute, hour, day of month, month and day of week, such as `30 2 * * MON-FRI`.
    /// It can also be an interval of 1 s to 366 days, such as `@every 10s`, `@every 1h30m` or `@every 300d`.
    /// The job has up to 32 KiB, and neither a delay nor a due time.
    pub fn new(cron: impl Into<String>, job: impl Into<NewJob>) -> Self {
        Self(proto::Schedule { cron: cron.into(), item: Some(job.into().0), ..Default::default() })
    }

    /// The time zone of the cron, such as `Europe/Berlin`. The default is UTC.
    #[must_use]
    pub fn time_zone(mut self, name: impl Into<String>) -> Self {
        self.0.time_zone = name.into();
        self
    }
}

/// A schedule of a queue.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Schedule {
    /// The queue that gets its jobs.
    pub queue: String,
    /// Its name in that queue.
    pub name: String,
    /// Minute, hour, day of month, month and day of week; or an interval, such as `@every 10s`.
    pub cron: String,
    /// The time zone of the cron, such as `Europe/Berlin` or `UTC`.
    pub time_zone: String,
    /// When it fires next; none if its cron has no further time.
    pub next_time: Option<SystemTime>,
    /// The time for which it last sent a job, if it has.
    pub last_time: Option<SystemTime>,
    /// How many firings sent nothing, because its key was taken.
    pub skipped: u64,
    /// The time of the last of those.
    pub last_skipped_time: Option<SystemTime>,
    /// The body of its jobs.
    pub body: Vec<u8>,
    /// Their headers.
    pub headers: BTreeMap<String, String>,
    /// Their group.
    pub group: Option<String>,
    /// Their priority.
    pub priority: i32,
    /// Their key.
    pub key: Option<String>,
    /// The scope of their key.
    pub key_scope: Option<String>,
    /// How long after their push they are removed.
    pub max_age: Option<Duration>,
    /// How long after their time they expire.
    pub ttl: Option<Duration>,
    /// Whether each replaces the one before, if that still waits.
    pub replace: bool,
}

impl From<proto::Schedule> for Schedule {
    fn from(schedule: proto::Schedule) -> Self {
        let item = schedule.item.unwrap_or_default();
        Self {
            queue: schedule.queue,
            name: schedule.name,
            cron: schedule.cron,
            time_zone: given(schedule.time_zone).unwrap_or_else(|| "UTC".to_owned()),
            next_time: time(schedule.next_time),
            last_time: time(schedule.last_time),
            skipped: schedule.skipped,
            last_skipped_time: time(schedule.last_skipped_time),
            body: item.body.into(),
            headers: item.headers.into_iter().collect(),
            group: given(item.group),
            priority: item.priority,
            key: given(item.key),
            key_scope: given(item.key_scope),
            max_age: item.max_age.and_then(proto::length),
            ttl: item.ttl.and_then(proto::length),
            replace: item.replace,
        }
    }
}

/// Schedules.
///
/// ```no_run
/// # async fn run(client: ftqueue::Client) -> Result<(), ftqueue::CallError> {
/// let nightly = ftqueue::NewSchedule::new("30 2 * * *", "sales").time_zone("Europe/Berlin");
/// client.set_schedule("reports", "nightly", nightly).await?;
/// # Ok(())
/// # }
/// ```
impl Client {
    /// Creates or replaces the schedule of this name, which has 1 to 100 bytes. Creates the queue if there is none. With the
    /// same cron and time zone as before, the next time stays, so every start of a program can repeat this call.
    ///
    /// # Errors
    /// A [`CallError`]. Its reason is `SCHEDULES_FULL`, `QUEUES_FULL` or `ITEMS_FULL` if there is no capacity left, and
    /// `CLOCKS_DIFFER` if the replicas disagree about the time.
    pub async fn set_schedule(
        &self,
        queue: &str,
        name: &str,
        schedule: NewSchedule,
    ) -> Result<Answered<Schedule>, CallError> {
        let (queue, name) = (queue.to_owned(), name.to_owned());
        let schedule = Some(proto::Schedule { queue, name, ..schedule.0 });
        let called = self.call(SetScheduleRequest { schedule }).await;
        called.typed(|answer| answer.schedule.map(Schedule::from))
    }

    /// Deletes a schedule. Succeeds if there is none. Jobs that it has sent stay in the queue.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn delete_schedule(
        &self,
        queue: &str,
        name: &str,
    ) -> Result<Answered<()>, CallError> {
        let request = DeleteScheduleRequest { queue: queue.to_owned(), name: name.to_owned() };
        self.call(request).await.typed(|_| Some(()))
    }

    /// A page of a queue's schedules by name: up to `size`, which is 1,000 at most, beginning where the page before ended (its
    /// `next`).
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn list_schedules(
        &self,
        queue: &str,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<Schedule>>, CallError> {
        let (page_size, page_token) = page(size, after);
        let request =
            ListSchedulesRequest { queue: queue.to_owned(), page_size, page_token, as_text: false };
        let called = self.call(request).await;
        called.typed(|answer| Some(Page::new(answer.schedules, answer.next_page_token)))
    }
}
