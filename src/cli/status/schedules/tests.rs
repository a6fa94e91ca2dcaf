//! Which skips are worth a paragraph, and where `status` looks for them.

use super::*;
use crate::net::proto::item::State;
use crate::net::proto::{self, QueueRights, QueueStatus};

/// It has sent a job at a midnight, and has skipped a firing so many seconds later.
fn skipping(cron: &str, seconds: u64) -> Schedule {
    let sent = UNIX_EPOCH + Duration::from_secs(20_000 * 86_400);
    Schedule {
        last_time: Some(sent),
        last_skipped_time: Some(sent + Duration::from_secs(seconds)),
        ..proto::Schedule { cron: cron.into(), skipped: 99, ..Default::default() }.into()
    }
}

fn job(state: State, error: &str) -> Job {
    let (state, attempts) = (state.into(), u32::from(!error.is_empty()));
    proto::Item { id: 7, state, attempts, last_error: error.into(), ..Default::default() }.into()
}

#[test]
fn skips_count_if_the_holder_is_in_backoff_or_they_go_on_for_long() {
    let (backoff, held) = (Some(Cause::Backoff(7)), Some(Cause::KeyHeld(7)));
    for (cron, seconds, state, error, expected) in [
        ("0 * * * *", 3_600, State::Delayed, "HTTP 503", backoff),
        ("0 * * * *", 3_600, State::Delayed, "", None),
        ("0 * * * *", 3_600, State::Ready, "HTTP 503", None),
        ("0 * * * *", 3_600, State::Ready, "", None),
        ("0 * * * *", 7_200, State::Ready, "", held),
        ("0 * * * *", 7_200, State::Leased, "", held),
        ("0 * * * *", 7_200, State::Dead, "HTTP 503", None),
        ("@every 10s", 590, State::Ready, "", None),
        ("@every 10s", 600, State::Ready, "", held),
    ] {
        let cause = Cause::of_skips(&skipping(cron, seconds), &job(state, error));
        assert_eq!(cause, expected, "{cron} after {seconds} s: {state:?} {error}");
    }
}

#[test]
fn a_schedule_that_has_never_sent_a_job_counts_from_the_push_of_the_holder() {
    let mut schedule = skipping("0 * * * *", 7_200);
    let pushed = schedule.last_time.take();
    let holder =
        Job::from(proto::Item { id: 7, push_time: pushed.map(Into::into), ..Default::default() });
    assert_eq!(Cause::of_skips(&schedule, &holder), Some(Cause::KeyHeld(7)));
    schedule.skipped = 1;
    assert_eq!(Cause::of_skips(&schedule, &holder), None);
}

#[test]
fn only_queues_that_can_block_a_schedule_and_can_be_read_are_searched() {
    let queue = |name: &str| QueueStatus {
        name: name.into(),
        may: Some(QueueRights { read: name != "secret", ..Default::default() }),
        ..Default::default()
    };
    let queues = [
        QueueStatus { ready: 1, ..queue("busy") },
        queue("empty"),
        QueueStatus { delayed: 1, ..queue("ftqueue.results.busy") },
        QueueStatus { at_limit: true, ..queue("full") },
        QueueStatus { ready: 1, paused: true, ..queue("paused") },
        QueueStatus { delayed: 1, ..queue("retries") },
        QueueStatus { delayed: 1, ..queue("secret") },
    ];
    let names: Vec<_> = search::suspects(&queues).into_iter().map(|it| &it.name).collect();
    assert_eq!(names, ["retries", "busy", "full"]);
}
