//! Jobs that ask to run later.

use super::levels::at;
use super::*;
use crate::model::operation::decode_operations;
use crate::model::operation::work::limits::MAX_RELEASE_DELAY;
use crate::model::types::Level;

#[test]
fn a_snoozed_job_keeps_its_only_attempt_and_holds_up_only_its_group() {
    for (options, order) in [(ItemOptions::default(), &[2, 1][..]), (in_group("g"), &[1])] {
        for (delay, ticks) in [(0, 0), (1, 2)] {
            let mut queues = at(Level::V0_5);
            configure(
                &mut queues,
                "q",
                SettingChanges { max_attempts: Some(1), ..Default::default() },
            );
            push_with(&mut queues, "q", &[options.clone(), options.clone()]);
            let lease = receive(&mut queues, "q", 1, None)[0].lease;
            assert_eq!(release(&mut queues, lease, Released::Snoozed(delay), ""), NONE_LOST);
            assert_eq!(queues.take_events().failed, 0);

            let mut queues = again(&queues);
            (0..ticks).for_each(|_| tick(&mut queues));
            let items = receive(&mut queues, "q", 9, None);
            assert_eq!(ids_of(&items), order);
            assert!(items.iter().all(|it| (it.attempts, it.max_attempts) == (1, Some(1))));
        }
    }
}

#[test]
fn the_longest_delay_survives_the_log_and_a_snapshot() {
    for kind in [Released::Snoozed, Released::Untried, |delay| Released::Failed(Some(delay))] {
        let mut queues = at(Level::V0_5);
        push(&mut queues, "q", &["a"]);
        let lease = receive(&mut queues, "q", 1, None)[0].lease;
        let logged = |delay| {
            let work =
                JobOp::Release { leases: vec![lease], as_what: kind(delay), error: "".into() };
            let mut bytes = Vec::new();
            Operation::new(work, None).encode(&mut bytes);
            decode_operations(&bytes)
        };
        assert!(logged(MAX_RELEASE_DELAY + 1).is_err());
        queues.deliver(ORIGIN, &logged(MAX_RELEASE_DELAY).unwrap()[0]);

        let mut queues = again(&queues);
        queues.clock += u64::from(MAX_RELEASE_DELAY) - 1;
        assert_eq!(listed(&mut queues, "q")[0].time_left.as_secs(), 1);
        for state in [State::Delayed, State::Ready] {
            tick(&mut queues);
            assert_eq!(listed(&mut queues, "q")[0].state, state);
        }
    }
}
