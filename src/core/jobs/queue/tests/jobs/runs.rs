//! Runs of a group, and the time of a first hand-out.

use super::lean::lean;
use super::*;

fn receive_with(queues: &mut Queues, most: u32, extras: ReceiveExtras) -> Vec<Item> {
    let receive = JobOp::Receive { queues: vec!["q".into()], most, lease: Some(1), extras };
    call(queues, receive).unwrap().handed_out().to_vec()
}

fn runs(queues: &mut Queues, most: u32) -> Vec<Item> {
    receive_with(queues, most, ReceiveExtras { runs: true, ..Default::default() })
}

#[test]
fn a_group_gives_its_first_items_and_then_waits_for_all_of_them() {
    let mut queues = lean(1 << 30);
    push_with(&mut queues, "q", &["a", "b", "a", "b", "a", "b"].map(in_group));
    let held = runs(&mut queues, 5);
    assert_eq!(ids_of(&held), [1, 3, 5, 2, 4]);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![held[3].lease] }), NONE_LOST);
    assert_eq!(release(&mut queues, held[0].lease, Released::Failed(Some(0)), ""), NONE_LOST);
    assert_eq!(runs(&mut queues, 9), []);
    queues = again(&queues);
    (0..2).for_each(|_| tick(&mut queues));
    assert_eq!(ids_of(&runs(&mut queues, 9)), [1, 3, 5, 4, 6]);
}

#[test]
fn a_run_obeys_the_limit_of_its_queue() {
    let mut queues = lean(1 << 30);
    configure(&mut queues, "q", SettingChanges { max_leased: Some(2), ..Default::default() });
    push_with(&mut queues, "q", &["a"; 3].map(in_group));
    assert_eq!(ids_of(&runs(&mut queues, 9)), [1, 2]);
}

#[test]
fn the_first_time_is_that_of_the_first_attempt_that_counts() {
    let mut queues = lean(1 << 30);
    push(&mut queues, "q", &["a"]);
    let steps = [
        (10, Released::Untried(0), 10),
        (20, Released::Failed(Some(0)), 20),
        (30, Released::Dead, 20),
    ];
    for (time, as_what, first_time) in steps {
        let item =
            receive_with(&mut queues, 1, ReceiveExtras { time, ..Default::default() }).remove(0);
        assert_eq!(item.past.unwrap().first_time, first_time);
        assert_eq!(release(&mut queues, item.lease, as_what, ""), NONE_LOST);
        queues = again(&queues);
    }
}
