//! The schedules of a queue, and which are overdue.

use std::time::Duration;

use crate::client::{CallError, Client, Schedule};

/// A firing is stored within a second or so. The rest allows for this machine's clock.
const OVERDUE: Duration = Duration::from_secs(5);

/// The schedules of a queue. A cluster has 10,000 at most.
pub(crate) async fn all(client: &Client, queue: &str) -> Result<Vec<Schedule>, CallError> {
    let (mut schedules, mut next) = (Vec::new(), None);
    loop {
        let page = client.list_schedules(queue, 1_000, next.as_deref()).await?.answer;
        schedules.extend(page.entries);
        next = page.next;
        if next.is_none() {
            return Ok(schedules);
        }
    }
}

pub(crate) fn is_overdue(schedule: &Schedule) -> bool {
    schedule.next_time.and_then(|it| it.elapsed().ok()).is_some_and(|late| late > OVERDUE)
}
