//! What `status` shows of each replica.

use super::{security, space, table};
use crate::net::proto::{Security, Usage};
use crate::server::monitor::diagnosis::tests::cluster;

#[test]
fn the_table_fits_every_terminal() {
    let mut answers = cluster("ok down ok full ok");
    for (id, (endpoint, answer)) in answers.iter_mut().enumerate() {
        *endpoint = format!("replica-{id}.ftqueue-headless.messaging.svc.cluster.local:7001");
        if let Ok(status) = answer {
            (status.serving_ms, status.sequence) = (123 * 60_000, u64::MAX - id as u64);
            status.usage = Some(Usage { disk_is_short: true, ..Usage::default() });
        }
    }
    let text = table::narrow(&answers).set_width(80).trim_fmt();
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert!(
        text.contains("2 h ago") && text.contains("no, for 2 h") && text.contains("no answer"),
        "{text}"
    );
}

#[test]
fn only_replicas_that_say_how_full_they_are_have_percentages() {
    let mut answers = cluster("ok ok ok");
    assert!(!table::narrow(&answers).trim_fmt().contains("full"));
    let usage = Usage { items_memory_bytes: 1, items_memory_limit_bytes: 4, ..Usage::default() };
    answers[1].1.as_mut().unwrap().usage = Some(usage);
    let text = table::narrow(&answers).trim_fmt();
    let last_words = |line: &str| line.split_whitespace().skip(5).collect::<Vec<_>>().join(" ");
    let ends: Vec<_> = text.lines().map(last_words).collect();
    assert_eq!(ends, ["memory full disk full", "0", "0 25% ?", "0"], "{text}");
}

#[test]
fn a_broken_file_warns_against_a_restart() {
    let mut answers = cluster("ok ok ok");
    answers[0].1.as_mut().unwrap().security = Some(Security::default());
    assert_eq!(security::cannot_start(&answers), None);
    let broken = Security { file_errors: vec!["callers.toml".into()], ..Security::default() };
    answers[1].1.as_mut().unwrap().security = Some(broken);
    assert!(security::cannot_start(&answers).unwrap().contains("at replica 1. Correct"));
}

#[test]
fn long_tasks_are_shown() {
    let mut answers = cluster("ok ok ok");
    assert_eq!(space::remarks(&answers, true), [""; 0]);
    let usage = answers[1].1.as_mut().unwrap().usage.insert(Usage::default());
    (usage.copy_percent, usage.snapshot_percent) = (Some(0), Some(7));
    usage.backup_percent = Some(99);
    assert_eq!(
        space::remarks(&answers, false),
        [
            "replica 1 is copying from the others: 0%",
            "replica 1 is writing a snapshot: 7%",
            "replica 1 is sending a backup: 99%",
        ]
    );
}
