//! Delays that the calendar ends.

use super::lean::*;
use super::*;
use crate::model::operation::{Terms, Timing, decode_operations};
use crate::model::types::Level;

pub(super) fn release_at(
    queues: &mut Queues,
    lease: u64,
    as_what: Released,
    time: u64,
    surplus: u64,
) {
    let work = JobOp::Release { leases: vec![lease], as_what, error: "broken".into() };
    let terms = Terms { timing: Some(Timing { time, surplus }), ..Terms::default() };
    let (operation, mut bytes) = (Operation::new(work, None).with_terms(terms), Vec::new());
    operation.encode(&mut bytes);
    assert_eq!(operation.level(), Level::V0_6);
    queues.deliver(ORIGIN, &decode_operations(&bytes).unwrap()[0]);
}

#[test]
fn a_delay_ends_at_its_millisecond_and_holds_up_its_group_until_then() {
    for (as_what, surplus, delay) in [
        (Released::Failed(Some(1)), 800, 200),
        (Released::Failed(None), 0, 1_000),
        (Released::Snoozed(86_400), 0, 86_400_000),
    ] {
        let queues = &mut lean_at(Level::V0_6, 1 << 30);
        push_with(queues, "q", &[in_group("g"), in_group("g")]);
        let lease = receive(queues, "q", 1, None)[0].lease;
        release_at(queues, lease, as_what, NOW, surplus);
        *queues = again(queues);
        assert_eq!((queues.next_timer(), queues.needs_clock()), (Some(NOW + delay), false));
        assert_eq!(listed(queues, "q")[0].delay_end, Some(NOW + delay));
        (0..3).for_each(|_| tick(queues));
        internal(queues, InternalOp::Due { now: NOW + delay - 1 });
        assert_eq!(receive(queues, "q", 1, None), []);
        internal(queues, InternalOp::Due { now: NOW + delay });
        assert_eq!(ids_of(&receive(queues, "q", 1, None)), [1]);
    }
}

#[test]
fn only_a_release_with_a_delay_has_a_timing() {
    let decodes = |hex| decode_operations(&crate::test_tools::unhex(hex)).is_ok();
    assert!(decodes("56 09 e707  0c 01 01 01 01 00"));
    assert!(!decodes("56 09 e807  0c 01 01 01 01 00"), "its surplus is a second");
    assert!(!decodes("56 09 00  0c 01 01 01 00 00"));
    assert!(!decodes("56 09 00  0a 01 01"));
}

#[test]
fn a_job_that_would_expire_during_its_delay_is_dead_at_once_and_frees_its_key() {
    for (surplus, state) in [(0, State::Dead), (1, State::Delayed)] {
        let queues = &mut lean_at(Level::V0_6, 1 << 30);
        let options = [ItemOptions { key: Some("k".into()), ttl: Some(5_000), ..in_group("g") }];
        push_with(queues, "q", &options);
        let job = receive(queues, "q", 1, None).remove(0);
        release_at(
            queues,
            job.lease,
            Released::Failed(Some(5)),
            job.expires.unwrap() - 5_000,
            surplus,
        );
        *queues = again(queues);
        let job = listed(queues, "q").remove(0);
        assert_eq!(job.state, state);
        if state == State::Dead {
            assert_eq!(job.last_error.as_deref(), Some("expired; last error: broken"));
        }
        push_with(queues, "q", &options);
        assert_eq!(receive(queues, "q", 1, None).len(), usize::from(state == State::Dead));
    }
}
