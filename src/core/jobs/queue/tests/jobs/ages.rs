//! A job's own `max_age`.

use super::lean::*;
use super::*;
use crate::model::types::Level;

#[test]
fn each_job_is_removed_at_its_own_age_unless_a_worker_has_it() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    configure(queues, "q", SettingChanges::default());
    let empty = queues.items_memory();
    let aged = |age, delay| ItemOptions { max_age: Some(age), delay, ..Default::default() };
    let year = Some(limits::MAX_AHEAD);
    push_with(
        queues,
        "q",
        &[aged(9_000, year), aged(2_000, year), aged(2_000, None), aged(2_000, None)],
    );
    let held = receive(queues, "q", 2, None);
    release(queues, held[0].lease, Released::Dead, "").unwrap();
    let left_at = |queues: &mut Queues, now| {
        *queues = again(queues);
        internal(queues, InternalOp::Due { now });
        ids_of(&listed(queues, "q"))
    };
    assert_eq!(left_at(queues, 2_000), [1, 2, 3, 4]);
    assert_eq!(left_at(queues, 2_001), [1, 4]);
    assert_eq!(release(queues, held[1].lease, Released::Failed(Some(0)), ""), NONE_LOST);
    assert_eq!(left_at(queues, 2_001), [1]);
    assert_eq!(left_at(queues, 9_001), [0_u64; 0]);
    assert_eq!((queues.items_memory(), queues.next_timer()), (empty, None));
}

#[test]
fn removals_hold_up_no_due_time_and_no_receive() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    let old = vec![ItemOptions { max_age: Some(1_000), ..Default::default() }; 100];
    (0..11).for_each(|_| drop(push_with(queues, "results", &old)));
    push_with(queues, "q", &[ItemOptions { delay: Some(5_000), ..Default::default() }]);
    assert_eq!(queues.next_expiry(&"results".into()), None);
    internal(queues, InternalOp::Due { now: 9_000 });
    assert_eq!(receive(queues, "q", 1, None).len(), 1);
}

#[test]
fn a_dead_job_that_owes_its_handler_outlasts_its_age_and_a_later_version() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    let (key, replace) = (Some("k".into()), Some(true));
    let version = ItemOptions { key, replace, ..Default::default() };
    push_with(queues, "q", &[ItemOptions { max_age: Some(1_000), ..version.clone() }]);
    let texts = TextChanges { on_failure: [("t".into(), true)].into(), ..Default::default() };
    set_texts(queues, "q", SettingChanges::default(), texts);
    // As a death leaves it while the memory is full.
    let now = queues.now();
    queues.change(1, |queue, _| {
        queue.cancel(1, now);
        queue.with_work(|work, ready| work.change(ready, 1, |it| it.flow_mut().owes_handler = true))
    });
    push_with(queues, "q", &[version]);
    internal(queues, InternalOp::Due { now: 9_000 });
    assert_eq!(ids_of(&listed(queues, "q")), [1, 2]);
}
