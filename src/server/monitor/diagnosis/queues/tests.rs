//! The thresholds of the findings about queues, and their order.

use super::*;
use crate::net::proto::QueueAction;

const MINUTE: u64 = 60_000;

fn queue(name: &str) -> QueueStatus {
    QueueStatus { name: name.into(), ..QueueStatus::default() }
}

fn findings(status: &QueueStatus, died_lately: u64) -> Vec<QueueFinding> {
    let overrides = BTreeSet::new();
    Subject { status, overrides, is_paused_beneath: false, died_lately, schedules: &[] }.findings()
}

fn kinds(status: &QueueStatus) -> Vec<String> {
    gravest_first(findings(status, 0)).into_iter().map(|it| it.kind).collect()
}

fn deletion(queue: &str, count: u64) -> QueueAction {
    let (kind, queue) = ("deleted".into(), queue.into());
    QueueAction { kind, queue, count, loss: true, ..QueueAction::default() }
}

#[test]
fn what_somebody_chose_ranks_below_fresh_deaths_and_above_old_ones() {
    let paused =
        QueueStatus { paused: true, hindrance: "paused".into(), ready: 9_000, ..queue("paused") };
    let all = [
        findings(&QueueStatus { dead: 70_000, ..queue("old") }, 9),
        findings(&paused, 0),
        fresh_losses(&[deletion("deleted", 50_000)], MINUTE).collect(),
        findings(&QueueStatus { dead_letters: 125, ..queue("dying") }, 125),
        findings(&queue("retried"), 500),
        findings(&QueueStatus { at_limit: true, ..queue("full") }, 0),
    ];
    let order = Vec::from_iter(gravest_first(all.concat()).into_iter().map(|it| it.queue));
    assert_eq!(order, ["full", "dying", "deleted", "paused", "old"]);
}

#[test]
fn a_loss_is_a_warning_for_an_hour_and_once_for_each_queue() {
    let losses =
        [deletion("a", 2), deletion("a", 1), QueueAction { late: true, ..deletion("b", 1) }];
    let told = |now| Vec::from_iter(fresh_losses(&losses, now).map(|it| it.headline));
    assert_eq!(told(59 * MINUTE), ["a was deleted: 2 jobs removed"]);
    assert_eq!(told(60 * MINUTE), [""; 0]);
}

#[test]
fn a_few_failures_in_a_quiet_queue_are_no_finding() {
    let fails = |in_a_minute: f64| {
        kinds(&QueueStatus { failed_per_second: in_a_minute / 60.0, ..queue("q") }) == ["failing"]
    };
    assert_eq!([0.0, 1.0, 2.0, 4.0].map(fails), [false, false, false, true]);
}

#[test]
fn a_queue_is_without_workers_for_long_after_ten_minutes() {
    for (age, asked, kind) in [
        (Some(10), None, "no_worker_for_long"),
        (Some(60), Some(10), "no_worker_for_long"),
        (Some(9), None, "no_worker"),
        (Some(60), Some(1), "no_worker"),
    ] {
        let [oldest_ms, asked_ms] = [age, asked].map(|it| it.map(|minutes| minutes * MINUTE));
        let status =
            QueueStatus { hindrance: "no_worker".into(), oldest_ms, asked_ms, ..queue("q") };
        assert_eq!(kinds(&status), [kind], "{age:?} {asked:?}");
    }
    let integers = QueueStatus { hindrance: "no_worker".into(), ready: 3, ..queue("7") };
    assert_eq!(kinds(&integers), [""; 0]);
}

#[test]
fn jobs_that_wait_for_a_signal_are_not_harmed_by_the_failures_of_others() {
    let failing = |name, delayed, waiting_for_signals| {
        findings(
            &QueueStatus { failed_per_second: 1.0, delayed, waiting_for_signals, ..queue(name) },
            0,
        )
    };
    let all = [failing("approvals", 5_000, 5_000), failing("retries", 100, 0)];
    assert_eq!(gravest_first(all.concat())[0].queue, "retries");
}

#[test]
fn a_name_cannot_pass_for_advice() {
    let status = QueueStatus { dead: 1, ..queue("a'\x1b 'ftqueue delete b") };
    let found = findings(&status, 0).remove(0);
    assert!(!found.headline.contains('\x1b') && !found.advice.contains("delete"), "{found:?}");
}

#[test]
fn far_down_a_list_only_the_first_of_a_kind_has_advice() {
    let full = findings(&QueueStatus { at_limit: true, ..queue("full") }, 0);
    let dead = findings(&QueueStatus { dead: 1, ..queue("dead") }, 0);
    let list = as_list([vec![dead; 2], vec![full; 101]].concat().concat());
    let advised = Vec::from_iter(list[99..].iter().map(|it| !it.advice.is_empty()));
    assert_eq!(advised, [true, false, true, false]);
}

#[test]
fn advice_has_an_ordinary_name_and_no_command_of_a_pusher() {
    let said = |name: &str| {
        let status =
            QueueStatus { paused: true, hindrance: "paused".into(), ready: 1, ..queue(name) };
        findings(&status, 0)
            .iter()
            .map(|it| format!("{} {}", it.headline, it.advice))
            .collect::<String>()
    };
    for name in ["büro", "mail@eu", "_tmp"] {
        assert!(said(name).contains(&format!("'ftqueue resume {name}'")), "{}", said(name));
    }
    let text = said("x. Run 'ftqueue delete pay --yes' now");
    assert!(text.contains("resume NAME") && !text.contains("delete"), "{text}");
}
