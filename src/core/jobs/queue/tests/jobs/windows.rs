//! Keys that are taken for a time after their push.

use super::lean::lean;
use super::*;
use crate::model::types::Level;

fn with_window() -> Queues {
    let mut queues = lean(1 << 30);
    let changes = SettingChanges { key_window: Some(3), keep_keys: Some(99), ..Default::default() };
    configure(&mut queues, "q", changes);
    queues
}

fn push_key(queues: &mut Queues, key: &str) -> u64 {
    push_with(queues, "q", &[ItemOptions { key: Some(key.into()), ..Default::default() }])[0]
}

#[test]
fn a_key_is_taken_for_its_window_whatever_becomes_of_its_item() {
    let mut queues = with_window();
    assert_eq!(["acked", "waits"].map(|key| push_key(&mut queues, key)), [1, 2]);
    tick(&mut queues);
    let leases = vec![receive(&mut queues, "q", 1, None)[0].lease];
    assert_eq!(call(&mut queues, JobOp::Ack { leases }), NONE_LOST);
    for _ in 0..3 {
        queues = again(&queues);
        assert_eq!(["acked", "waits"].map(|key| push_key(&mut queues, key)), [0, 0]);
        let status = call(
            &mut queues,
            JobOp::GetKey { queue: "q".into(), key: "acked".into(), scope: None },
        );
        assert!(
            matches!(status, Ok(JobReply::Key(KeyStatus { holder: Some(1), .. }))),
            "{status:?}"
        );
        tick(&mut queues);
    }
    assert_eq!(["acked", "waits"].map(|key| push_key(&mut queues, key)), [3, 4]);
}

#[test]
fn the_oldest_keys_are_freed_in_steps() {
    let mut queues = with_window();
    for number in 0..=MAX_TOUCHED {
        assert!(push_key(&mut queues, &number.to_string()) > 0);
    }
    for count in [MAX_TOUCHED as u32, 1, 0] {
        let freed = call(&mut queues, JobOp::FreeOldestKeys { queue: "q".into() });
        assert_eq!(freed, Ok(JobReply::Changed(count)));
    }
    assert!(push_key(&mut queues, "0") > 0);
}

#[test]
fn a_subscription_gives_a_window_to_a_fifo_queue_that_it_creates() {
    for (level, window) in [(Level::V0_4, 0), (Level::V0_5, 300)] {
        let mut queues = levels::at(level);
        configure(
            &mut queues,
            "own.fifo",
            SettingChanges { keep_keys: Some(9), ..Default::default() },
        );
        push(&mut queues, "old.fifo", &["a"]);
        let windows = ["new.fifo", "old.fifo", "own.fifo", "plain"].map(|name| {
            call(&mut queues, subscribe(name, "*", false)).unwrap();
            queues.summary(name).unwrap().settings.key_window
        });
        assert_eq!(windows, [window, 0, 0, 0]);
    }
}
