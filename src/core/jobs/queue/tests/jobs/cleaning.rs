//! Cleaning can be late, and nothing else waits for it.

use super::lean::*;
use super::*;
use crate::model::types::Level;

/// More than three ticks can clean.
const MANY: usize = 3 * MAX_TOUCHED + 100;

fn keys(queues: &mut Queues) {
    configure(queues, "old", SettingChanges { key_window: Some(1), ..Default::default() });
    for _ in 0..MANY / 100 {
        push_hundred(queues, "old", |n| ItemOptions { key: name(n, 20), ..PLAIN(n) }, 1).unwrap();
    }
}

fn dead_jobs(queues: &mut Queues) {
    configure(queues, "old", SettingChanges { keep_dead: Some(1), ..Default::default() });
    (0..MANY / 100).for_each(|_| drop(push_hundred(queues, "old", PLAIN, 1).unwrap()));
    fail_each(queues, "old", Released::Dead, 1);
}

fn idle_queues(queues: &mut Queues) {
    let changes = SettingChanges { max_idle: Some(1), ..Default::default() };
    (0..MANY).for_each(|number| configure(queues, &format!("old{number}"), changes));
}

/// The state at tick 4, at which a lease of this queue ends. Much has waited to be cleaned since tick 2.
fn at_end_of_lease(level: Level, fill: impl Fn(&mut Queues), queue: &str) -> Queues {
    let mut queues = lean(1 << 40);
    internal(&mut queues, InternalOp::Raise { level });
    fill(&mut queues);
    push(&mut queues, queue, &["x"]);
    assert_eq!(receive(&mut queues, queue, 1, Some(3)).len(), 1);
    (0..4).for_each(|_| tick(&mut queues));
    again(&queues)
}

#[test]
fn a_lease_ends_at_its_tick_however_much_is_to_be_cleaned() {
    for (fill, queue) in [(keys as fn(&mut Queues), "old"), (dead_jobs, "q"), (idle_queues, "q")] {
        // The logs of release 0.4.0 keep their effects.
        for (level, leased) in [(Level::V0_4, 1), (Level::V0_5, 0)] {
            let mut queues = at_end_of_lease(level, fill, queue);
            assert_eq!(queues.summary(queue).unwrap().counts[1], leased);
            assert_eq!((queues.is_overdue(), queues.holds_clock()), (true, leased == 1));
            internal(&mut queues, InternalOp::Sweep { at: 4 });
            assert!(!queues.needs_clock());
        }
    }
}

#[test]
fn late_cleaning_deletes_no_queue_that_had_a_lease_when_its_idle_time_ended() {
    let fill = |queues: &mut Queues| {
        keys(queues);
        configure(queues, "q", SettingChanges { max_idle: Some(2), ..Default::default() });
    };
    let mut queues = at_end_of_lease(Level::V0_5, fill, "q");
    internal(&mut queues, InternalOp::Sweep { at: 4 });
    assert!(!queues.is_overdue());
    assert_eq!(queues.summary("q").unwrap().counts, [1, 0, 0, 0]);
}
