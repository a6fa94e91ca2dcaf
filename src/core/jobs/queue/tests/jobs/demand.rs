//! How many jobs could be running at once.

use std::time::Duration;

use super::lean::lean_at;
use super::*;
use crate::model::types::Level;

/// The queue `q`, with so many jobs of each group. The empty name is no group.
fn filled(changes: SettingChanges, groups: &[(&str, usize)]) -> Queues {
    let mut queues = lean_at(Level::HIGHEST, 1 << 30);
    configure(&mut queues, "q", changes);
    for &(group, count) in groups {
        let options = if group.is_empty() { ItemOptions::default() } else { in_group(group) };
        push_with(&mut queues, "q", &vec![options; count]);
    }
    queues
}

fn demand(queues: &Queues, seconds: u64) -> u64 {
    queues.demand(&Name::from("q"), Duration::from_secs(seconds))
}

fn per_group(most: u32) -> SettingChanges {
    SettingChanges { max_leased_per_group: Some(most), ..Default::default() }
}

#[test]
fn demand_is_the_backlog_up_to_the_concurrency_limit_and_a_pause_leaves_what_runs() {
    let mut queues = filled(SettingChanges::default(), &[("", 30)]);
    assert_eq!(demand(&queues, 5), 30);
    receive(&mut queues, "q", 8, None);
    for (most, paused, expected) in [(0, false, 30), (12, false, 12), (5, false, 8), (0, true, 8)] {
        let (max_leased, paused) = (Some(most), Some(paused));
        configure(&mut queues, "q", SettingChanges { max_leased, paused, ..Default::default() });
        assert_eq!(demand(&queues, 5), expected, "{most}, {paused:?}");
    }
}

#[test]
fn demand_with_a_rate_follows_the_length_of_attempts_and_not_the_free_slots() {
    let rate =
        SettingChanges { max_per_period: Some(10), rate_period: Some(1), ..Default::default() };
    let mut queues = filled(rate, &[("", 100)]);
    assert_eq!([0, 5, 3_600].map(|seconds| demand(&queues, seconds)), [1, 50, 100]);
    assert_eq!(receive(&mut queues, "q", 100, None).len(), 10);
    assert_eq!([0, 5, 3_600].map(|seconds| demand(&queues, seconds)), [10, 50, 100]);
}

#[test]
fn demand_counts_a_group_up_to_its_limit_and_a_blocked_one_not_at_all() {
    let mut queues = filled(SettingChanges::default(), &[("a", 3), ("b", 2), ("", 1)]);
    assert_eq!(demand(&queues, 5), 3);
    let held = receive(&mut queues, "q", 9, None);
    assert_eq!(demand(&queues, 5), 3);
    let first = held.iter().find(|item| item.id == 1).unwrap().lease;
    release(&mut queues, first, Released::Failed(Some(3_600)), "no").unwrap();
    assert_eq!(demand(&queues, 5), 2);
    configure(&mut queues, "q", per_group(2));
    assert_eq!(demand(&queues, 5), 5);
}

#[test]
fn demand_with_a_rate_per_group_is_the_same_whether_or_not_the_groups_wait_for_it() {
    let rate = SettingChanges { max_per_group: Some(2), group_period: Some(1), ..per_group(0) };
    let mut queues = filled(rate, &[("a", 20), ("b", 20)]);
    assert_eq!([0, 5, 3_600].map(|seconds| demand(&queues, seconds)), [2, 20, 40]);
    let mut held = receive(&mut queues, "q", 1, None);
    assert_eq!(demand(&queues, 5), 20);
    held.extend(receive(&mut queues, "q", 9, None));
    assert_eq!((held.len(), demand(&queues, 5)), (4, 20));
    configure(&mut queues, "q", per_group(3));
    assert_eq!(demand(&queues, 5), 6);
    // The last worker must stay while jobs wait for the rate.
    call(&mut queues, JobOp::Ack { leases: held.iter().map(|item| item.lease).collect() }).unwrap();
    assert_eq!(demand(&queues, 0), 1);
}

#[test]
fn demand_learns_of_the_attempts_that_begin_under_a_rate() {
    let rate = SettingChanges { max_per_group: Some(2), group_period: Some(1), ..per_group(0) };
    let mut queues = filled(rate, &[("a", 5)]);
    push(&mut queues, "plain", &["x"]);
    queues.take_activity();
    for queue in ["q", "plain"] {
        receive(&mut queues, queue, 9, None);
    }
    assert_eq!(queues.take_activity().begun, [(Name::from("q"), 2)]);
}
