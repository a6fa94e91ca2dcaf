//! Acks, renewals and releases of items that are named by their ids.

use super::lean::lean;
use super::*;

fn report(queues: &mut Queues, ids: &[u64], report: Report) -> Result<JobReply, Rejection> {
    call(queues, JobOp::ById { queue: "q".into(), ids: ids.to_vec(), report })
}

/// Items 1 to 6 are leased, timed out, released, delayed, dead, and never handed out.
fn one_in_each_state() -> Queues {
    let mut queues = lean(1 << 30);
    push(&mut queues, "q", &["a"; 6]);
    receive(&mut queues, "q", 1, Some(99));
    let held = receive(&mut queues, "q", 4, Some(1));
    let ways = [Released::Failed(Some(0)), Released::Failed(Some(99)), Released::Dead];
    for (item, as_what) in held[1..].iter().zip(ways) {
        assert_eq!(release(&mut queues, item.lease, as_what, ""), NONE_LOST);
    }
    (0..2).for_each(|_| tick(&mut queues));
    queues
}

#[test]
fn a_report_acts_on_the_latest_hand_out() {
    use State::{Dead, Delayed, Leased, Ready};
    let cases: [(Report, u128, &[State]); 3] = [
        (Report::Ack, 0b111_0000, &[Dead, Ready]),
        (Report::Renew(Some(9)), 0b111_1000, &[Leased, Leased, Leased, Delayed, Dead, Ready]),
        (
            Report::Release(Released::Dead, "".into()),
            0b111_0000,
            &[Dead, Dead, Ready, Delayed, Dead, Ready],
        ),
    ];
    for (said, lost, states) in cases {
        let mut queues = one_in_each_state();
        assert_eq!(report(&mut queues, &[1, 2, 3, 4, 5, 6, 7], said), Ok(JobReply::Lost(lost)));
        let after = listed(&mut again(&queues), "q");
        assert_eq!(Vec::from_iter(after.iter().map(|item| item.state)), states);
    }
    assert_eq!(report(&mut lean(1 << 30), &[1], Report::Ack), Err(Rejection::NameNotFound));
}

#[test]
fn a_renewal_that_is_lost_does_not_make_the_old_lease_count() {
    let mut queues = one_in_each_state();
    configure(&mut queues, "q", SettingChanges { max_leased: Some(1), ..Default::default() });
    assert_eq!(report(&mut queues, &[3], Report::Renew(None)), LOST);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![3] }), LOST);
}

#[test]
fn a_released_item_that_stands_in_for_a_skipped_push_runs_again() {
    let mut queues = lean(1 << 30);
    let keyed = [ItemOptions { key: Some("k".into()), ..Default::default() }];
    assert_eq!(push_with(&mut queues, "q", &keyed), [1]);
    let lease = receive(&mut queues, "q", 1, None)[0].lease;
    assert_eq!(release(&mut queues, lease, Released::Failed(Some(0)), ""), NONE_LOST);
    assert_eq!(push_with(&mut queues, "q", &keyed), [0]);
    for said in [Report::Ack, Report::Renew(None)] {
        assert_eq!(report(&mut queues, &[1], said), LOST);
    }
    assert_eq!(ids_of(&receive(&mut queues, "q", 1, None)), [1]);
}
