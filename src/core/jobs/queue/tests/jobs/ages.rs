//! A job's own `max_age`.

use super::lean::*;
use super::*;
use crate::model::types::Level;

#[test]
fn each_job_is_removed_at_its_own_age_unless_a_worker_has_it() {
    let queues = &mut lean_at(Level::SIGNALS, 1 << 30);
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
    assert_eq!(queues.next_expiry(&"q".into()), Some(2_001), "receives wait for its removal");
    assert_eq!(left_at(queues, 2_001), [1]);
    assert_eq!(left_at(queues, 9_001), [0_u64; 0]);
    assert_eq!((queues.items_memory(), queues.next_timer()), (empty, None));
}
