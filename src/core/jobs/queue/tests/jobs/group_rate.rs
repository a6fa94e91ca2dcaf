//! `rate_per_group`. The simulator's oracle crosses it with all other calls.

use super::footprint::measured;
use super::lean::*;
use super::*;
use crate::core::jobs::queue::{HeldFor, Hindrance, Taken};
use crate::model::types::Level;

const DAY: u32 = 86_400;
const OWN_GROUP: Kind = |n| ItemOptions { group: name(n, 16), ..PLAIN(n) };

pub(super) fn refill_of(Taken { group, batch, count, .. }: Taken) -> InternalOp {
    match group {
        Some(group) => InternalOp::RefillGroup { group, batch, count },
        None => InternalOp::Refill { batch, count },
    }
}

fn rate(count: u32, period: u32) -> SettingChanges {
    let (max_per_group, group_period) = (Some(count), Some(period));
    SettingChanges {
        max_per_group,
        group_period,
        max_leased_per_group: Some(0),
        ..Default::default()
    }
}

fn rated(count: u32, period: u32, memory: u64) -> Queues {
    let mut queues = lean_at(Level::HIGHEST, memory);
    configure(&mut queues, "q", rate(count, period));
    queues
}

/// Finishes all jobs that can start, and gives their ids.
fn work(queues: &mut Queues) -> Vec<u64> {
    let mut ids = Vec::new();
    while let items @ [_, ..] = &take(queues, "q").unwrap()[..] {
        call(queues, JobOp::Ack { leases: items.iter().map(|it| it.lease).collect() }).unwrap();
        ids.extend(ids_of(items));
    }
    ids
}

fn sweep(queues: &mut Queues) {
    while queues.is_overdue() {
        let (at, steps) = (queues.clock(), queues.steps());
        internal(queues, InternalOp::Sweep { at });
        assert!(queues.steps() - steps <= 1 + MAX_TOUCHED as u64);
    }
}

#[test]
fn a_group_at_its_rate_delays_no_other_and_says_why_it_waits() {
    let mut queues = rated(2, 1, 1 << 30);
    push_with(&mut queues, "q", &vec![ItemOptions { priority: Some(9), ..in_group("a") }; 5]);
    push_with(&mut queues, "q", &[PLAIN(0), PLAIN(0), PLAIN(0), in_group("b")]);
    assert_eq!(work(&mut queues), [1, 2, 6, 9, 7, 8]);
    let facts = queues.facts(&Name::from("q")).unwrap();
    assert_eq!(
        (facts.hindrance, facts.waits_since, facts.blocked_group),
        (Some(Hindrance::RatePerGroup), None, None)
    );
    tick(&mut queues);
    assert!(work(&mut queues).is_empty(), "a tick can follow a hand-out at once");
    tick(&mut queues);
    assert_eq!(work(&mut queues), [3, 4]);
}

#[test]
fn only_another_rate_starts_the_count_again() {
    let mut queues = rated(1, DAY, 1 << 30);
    let empty = queues.items_memory();
    push_with(&mut queues, "q", &[in_group("a")]);
    assert_eq!(work(&mut queues), [1]);
    let mut queues = again(&queues);
    for _ in 0..2 {
        configure(&mut queues, "q", rate(1, DAY));
        push_with(&mut queues, "q", &[in_group("a")]);
        assert!(work(&mut queues).is_empty());
        let purge = JobOp::Remove { queue: "q".into(), which: Which::State(State::Ready) };
        assert_eq!(call(&mut queues, purge), Ok(JobReply::Changed(1)));
    }
    configure(&mut queues, "q", rate(2, DAY));
    assert_eq!((queues.items_memory(), queues.needs_clock()), (empty, false));
}

#[test]
fn the_last_second_still_counts_under_another_rate_from_level_5_on() {
    for (level, more) in [(Level::V0_5, 3), (Level::V0_6, 1)] {
        let mut queues = lean_at(level, 1 << 30);
        configure(&mut queues, "q", rate(2, 1));
        push_with(&mut queues, "q", &vec![in_group("a"); 9]);
        assert_eq!(work(&mut queues).len(), 2);
        configure(&mut queues, "q", rate(3, 1));
        assert_eq!(work(&mut queues).len(), more);
    }
}

#[test]
fn an_internal_operation_is_not_charged_with_the_slots_of_the_call_before() {
    let mut queues = rated(1, 1, 1 << 30);
    push_with(&mut queues, "q", &[in_group("a")]);
    assert_eq!(receive(&mut queues, "q", 9, None).len(), 1);
    assert_eq!(queues.taken.len(), 1);
    tick(&mut queues);
    assert_eq!(queues.drain_taken().count(), 0);
}

#[test]
fn a_late_refill_frees_no_slot_of_the_next_rate() {
    let mut queues = rated(1, 1, 1 << 30);
    push_with(&mut queues, "q", &vec![in_group("a"); 4]);
    let start_one = |queues: &mut Queues| {
        assert_eq!(receive(queues, "q", 9, None).len(), 1);
        refill_of(queues.drain_taken().next().unwrap())
    };
    let late = start_one(&mut queues);
    configure(&mut queues, "q", rate(0, 1));
    configure(&mut queues, "q", rate(1, 1));
    let timely = start_one(&mut queues);
    internal(&mut queues, late);
    assert!(work(&mut queues).is_empty());
    internal(&mut queues, timely);
    assert_eq!(work(&mut queues), [3]);
}

#[test]
fn a_full_queue_keeps_its_rate_and_drains_without_growing() {
    let fill = |queues: &mut Queues| while push_hundred(queues, "q", OWN_GROUP, 0).is_ok() {};
    let mut queues = rated(1, 5, 1 << 20);
    fill(&mut queues);
    let (jobs, (full, limit)) = (queues.counts().1, queues.fill());
    assert!(full <= limit);
    assert_eq!(fail_each(&mut queues, "q", Released::Untried(0), 0), jobs);
    assert_eq!(queues.fill().0, full);
    (0..6).for_each(|_| tick(&mut queues));
    sweep(&mut queues);
    assert_eq!(work(&mut queues).len() as u64, jobs);

    let mut queues = rated(0, 5, 1 << 20);
    fill(&mut queues);
    let set = JobOp::Set { queue: "q".into(), changes: rate(1, 5), texts: Default::default() };
    assert_eq!(call(&mut queues, set), Err(queues.admission().full()));
}

#[test]
fn the_setting_is_named_that_keeps_the_memory_of_a_drained_queue() {
    const OWN_KEY: Kind = |n| ItemOptions { key: name(n, 16), ..PLAIN(n) };
    for (changes, kind, expected) in [
        (SettingChanges { keep_keys: Some(DAY), ..rate(1, DAY) }, OWN_GROUP, HeldFor::GroupRate),
        (SettingChanges { keep_keys: Some(DAY), ..rate(1, DAY) }, OWN_KEY, HeldFor::KeptKeys),
        (SettingChanges { key_window: Some(DAY), ..rate(1, DAY) }, OWN_KEY, HeldFor::KeyWindow),
    ] {
        let mut queues = lean_at(Level::HIGHEST, 1 << 30);
        configure(&mut queues, "q", changes);
        for _ in 0..20 {
            push_hundred(&mut queues, "q", kind, 200).unwrap();
        }
        assert_eq!(queues.holder_of_memory().unwrap().held_for, None, "it is a backlog");
        assert_eq!(work(&mut queues).len(), 2_000);
        assert_eq!(queues.holder_of_memory().unwrap().held_for, Some(expected));
    }
}

#[test]
fn slots_take_no_more_memory_than_they_count_for() {
    for (count, groups, length) in [(1, 1_000, 16), (1, 1_000, 100), (50, 1, 100)] {
        for is_emptied in [false, true] {
            let (taken, counted) = measured(|queues| {
                internal(queues, InternalOp::Raise { level: Level::HIGHEST });
                for queue in (0..count).map(|number| format!("q{number}")) {
                    configure(queues, &queue, rate(3, 2));
                    for group in (0..groups).flat_map(|number| name(number, length)) {
                        push_with(queues, &queue, &[in_group(&group)]);
                    }
                    assert_eq!(fail_each(queues, &queue, Released::Untried(0), 0), 2 * groups);
                    if is_emptied {
                        let which = Which::State(State::Ready);
                        call(queues, JobOp::Remove { queue: queue.into(), which }).unwrap();
                    }
                }
                // This list is as long as one call, whatever the state holds.
                queues.taken = Vec::new();
            });
            assert!(
                taken <= counted,
                "{groups} groups of {length}, {is_emptied}: {taken} > {counted}"
            );
        }
    }
}

#[test]
fn a_hundred_thousand_groups_wait_and_go_on_in_steps() {
    const GROUPS: u64 = 100_000;
    let throttled =
        |it: &Queues| it.named(&Name::from("q")).unwrap().groups().unwrap().throttled()[0];
    let mut queues = rated(1, DAY, 128 << 20);
    (0..GROUPS / 100).for_each(|_| drop(push_hundred(&mut queues, "q", OWN_GROUP, 0).unwrap()));
    assert_eq!(fail_each(&mut queues, "q", Released::Untried(0), 0), GROUPS);
    let newcomer = push_with(&mut queues, "q", &[in_group("new")]);
    assert_eq!((work(&mut queues), throttled(&queues)), (newcomer, GROUPS));

    configure(&mut queues, "q", rate(2, DAY));
    assert_eq!(throttled(&queues), GROUPS - MAX_TOUCHED as u64);
    assert!(!queues.holds_clock());
    let mut queues = again(&queues);
    assert_eq!(fail_each(&mut queues, "q", Released::Untried(0), 0), MAX_TOUCHED as u64);
    sweep(&mut queues);
    assert_eq!(throttled(&queues), MAX_TOUCHED as u64, "those of the new rate still wait");
}
