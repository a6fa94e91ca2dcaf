//! Which items a new one replaces, before and after the level rises.

use super::levels::at;
use super::*;
use crate::model::types::Level;

/// It is pushed if the topic is empty.
fn version(topic: &str) -> ItemOptions {
    let topic = (!topic.is_empty()).then(|| topic.into());
    ItemOptions { key: Some("k".into()), replace: Some(true), topic, ..Default::default() }
}

fn publication(topic: &str) -> Publication {
    let items = vec![Content::with_options(1, &version(topic), Vec::new(), b"")];
    Publication { topic: topic.into(), items }
}

#[test]
fn an_earlier_version_is_gone_after_its_attempt_or_its_window() {
    for (level, left) in [(Level::V0_4, &[1, 2][..]), (Level::V0_5, &[2])] {
        // Its lease runs or has ended, or it still waits when the window is over.
        for (leased, ticks, window) in [(1, 0, 0), (1, 2, 0), (0, 2, 1)] {
            let mut queues = at(level);
            configure(
                &mut queues,
                "q",
                SettingChanges { key_window: Some(window), ..Default::default() },
            );
            push_with(&mut queues, "q", &[version("")]);
            let held = receive(&mut queues, "q", leased, Some(1));
            (0..ticks).for_each(|_| tick(&mut queues));
            push_with(&mut queues, "q", &[version("")]);
            for item in held {
                release(&mut queues, item.lease, Released::Failed(None), "broken").unwrap();
            }
            assert_eq!(ids_of(&listed(&mut queues, "q")), left, "{leased} {ticks} {window}");
        }
    }
}

#[test]
fn the_follow_up_of_an_outdated_version_does_not_replace_the_later_one() {
    // Job 1 runs, and has a follow-up in each queue. Job 2 can be a later version.
    for (level, is_outdated, left) in
        [(Level::V0_6, true, 2), (Level::V0_6, false, 2), (Level::V0_5, true, 3)]
    {
        let mut queues = at(level);
        push_with(&mut queues, "q", &[version("")]);
        let acks = vec![receive(&mut queues, "q", 1, None)[0].lease];
        if is_outdated {
            push_with(&mut queues, "q", &[version("")]);
        }
        let items = vec![Content::with_options(1, &version(""), Vec::new(), b"")];
        let pushes = ["q", "other"].map(|it| Batch { queue: it.into(), items: items.clone() });
        let mut queues = again(&queues);
        call(&mut queues, JobOp::Commit { acks, pushes: pushes.into() }).unwrap();
        assert_eq!(ids_of(&listed(&mut queues, "q")), [left], "{level:?} {is_outdated}");
        assert_eq!(ids_of(&listed(&mut queues, "other")), [1]);
    }
}

#[test]
fn no_event_and_no_moved_job_makes_a_follow_up_stale() {
    let mut queues = at(Level::V0_6);
    call(&mut queues, subscribe("q", "*", false)).unwrap();
    push_with(&mut queues, "q", &[version("")]);
    let acks = vec![receive(&mut queues, "q", 1, None)[0].lease];
    let publications = vec![publication("paid")];
    call(&mut queues, JobOp::Publish { acks: vec![], pushes: vec![], publications }).unwrap();
    let ids = push_with(&mut queues, "other", &[version("")]);
    moves::move_items(&mut queues, ["other", "q"], ids, 1).unwrap();
    let items = vec![Content::with_options(1, &version(""), Vec::new(), b"")];
    call(&mut queues, JobOp::Commit { acks, pushes: vec![Batch { queue: "q".into(), items }] })
        .unwrap();
    assert_eq!(ids_of(&listed(&mut queues, "q")), [4]);
}

#[test]
fn a_publisher_replaces_only_the_items_of_its_topic() {
    for (level, left) in [(Level::V0_4, &[1, 5][..]), (Level::V0_5, &[1, 2, 5, 6])] {
        let mut queues = at(level);
        call(&mut queues, subscribe("q", "*", false)).unwrap();
        push_with(&mut queues, "q", &[version("")]);
        let lease = receive(&mut queues, "q", 1, None)[0].lease;
        // Item 2 waits. It comes by a move, because a push would outdate item 1.
        let ids = push_with(&mut queues, "other", &[version("")]);
        moves::move_items(&mut queues, ["other", "q"], ids, 1).unwrap();
        for topics in [&["paid"][..], &["shipped"], &["paid", "shipped", "paid"]] {
            let publications = topics.iter().copied().map(publication).collect();
            call(&mut queues, JobOp::Publish { acks: vec![], pushes: vec![], publications })
                .unwrap();
        }
        assert_eq!(release(&mut queues, lease, Released::Failed(None), "broken"), NONE_LOST);
        assert_eq!(ids_of(&listed(&mut queues, "q")), left);
    }
}

#[test]
fn a_new_version_removes_dead_ones_also_from_the_dead_queue() {
    for (level, stay) in [(Level::V0_5, 1), (Level::V0_6, 0)] {
        for lies_in in ["q", "failed"] {
            let mut queues = at(level);
            configure(&mut queues, lies_in, SettingChanges::default());
            for queue in ["q", "other"] {
                moves::redirect(&mut queues, queue, "failed");
                push_with(&mut queues, queue, &[version("")]);
                let lease = receive(&mut queues, queue, 1, None)[0].lease;
                release(&mut queues, lease, Released::Dead, "broken").unwrap();
            }
            push_with(&mut queues, "q", &[version("")]);
            // The new version is in one, and the letter of the other queue in the other.
            assert_eq!(listed(&mut queues, lies_in).len(), 1 + stay, "{level:?} {lies_in}");
        }
    }
}

#[test]
fn the_letters_of_other_queues_and_tasks_hide_no_earlier_version() {
    let scoped = |task: &str| ItemOptions { key_scope: Some(task.into()), ..version("") };
    let mut queues = at(Level::V0_6);
    configure(&mut queues, "failed", SettingChanges::default());
    let others = (0..300).map(|number| (format!("q{number}"), "mail".to_owned()));
    let tasks = (0..30).map(|number| ("q".to_owned(), format!("task{number}")));
    for (queue, task) in [("q".into(), "mail".into())].into_iter().chain(others).chain(tasks) {
        moves::redirect(&mut queues, &queue, "failed");
        push_with(&mut queues, &queue, &[scoped(&task)]);
        let lease = receive(&mut queues, &queue, 1, None)[0].lease;
        release(&mut queues, lease, Released::Dead, "broken").unwrap();
    }
    let mut queues = again(&queues);
    push_with(&mut queues, "q", &[scoped("mail")]);
    assert_eq!(ids_of(&listed(&mut queues, "failed")), Vec::from_iter(2..=331));
    push_with(&mut queues, "q", &[version("")]);
    assert_eq!(ids_of(&listed(&mut queues, "failed")), Vec::from_iter(2..=301));
}

#[test]
fn a_key_that_a_version_took_skips_no_later_version() {
    let plain = SettingChanges::default();
    for changes in [
        SettingChanges { keep_keys: Some(9), ..plain },
        SettingChanges { key_window: Some(9), ..plain },
    ] {
        for (level, replace, is_stored) in [
            (Level::V0_6, Some(true), true),
            (Level::V0_6, None, false),
            (Level::V0_5, Some(true), false),
        ] {
            let mut queues = at(level);
            configure(&mut queues, "q", changes);
            push_with(&mut queues, "q", &[ItemOptions { replace, ..version("") }]);
            let leases = vec![receive(&mut queues, "q", 1, None)[0].lease];
            let running = again(&queues);
            call(&mut queues, JobOp::Ack { leases }).unwrap();
            for mut queues in [running, again(&queues)] {
                let once = ItemOptions { replace: None, ..version("") };
                assert_eq!(push_with(&mut queues, "q", &[once]), [0]);
                assert_eq!(push_with(&mut queues, "q", &[version("")])[0] > 0, is_stored);
            }
        }
    }
}
