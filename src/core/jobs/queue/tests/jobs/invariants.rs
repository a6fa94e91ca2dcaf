//! The check of the invariants finds a change that has bypassed what keeps the parts in step.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::{in_group, push, push_with, receive};
use crate::core::jobs::queue::items::item_record::ItemState;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::{Limits, Queues};
use crate::model::types::Stub;

/// Changes a record's state, but no index.
fn put(queues: &mut Queues, id: u64, state: ItemState) {
    let queue = queues.queues.get_mut(&1).unwrap();
    queue.with_work(|work, _| work.records.change(id, |record| record.state = state));
}

#[test]
fn each_kind_of_damage_names_its_invariant() {
    type Damage = fn(&mut Queues);
    let cases: [(Damage, &str); 7] = [
        (|it| put(it, 1, ItemState::Waiting), "a waiting job has a cause"),
        (|it| put(it, 3, ItemState::Delayed { until: 9 }), "each delayed item is listed"),
        (|it| assert_eq!(it.queues.get_mut(&1).unwrap().push(Value::Integer(0), 1), 4), "totals"),
        (|it| it.due = Default::default(), "by the tick that it waits for"),
        (|it| it.leases.remove(1), "a lease finds its item"),
        (|it| assert!(it.leases.insert(9, (1, 2))), "a lease leaves with its item"),
        (|it| assert!(it.bodies.note_live(Stub::of(1, b"body"))), "a body is live while"),
    ];
    for (damage, invariant) in cases {
        let mut queues = Queues::new(Limits::DEFAULT);
        push(&mut queues, "mail", &["a", "b"]);
        receive(&mut queues, "mail", 1, None);
        push_with(&mut queues, "mail", &[in_group("g")]);
        damage(&mut queues);
        let panic = catch_unwind(AssertUnwindSafe(|| queues.check_invariants())).unwrap_err();
        let said = panic.downcast_ref::<String>().map(String::as_str);
        let said = said.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap();
        assert!(said.contains(invariant), "{said}, not {invariant}");
    }
}
