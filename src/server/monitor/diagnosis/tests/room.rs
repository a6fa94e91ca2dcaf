//! Memory, disks and bodies.

use crate::net::proto::{Holder, Holding, Resource, StatusResponse, Usage};
use crate::server::monitor::diagnosis::finding::Severity;
use crate::server::monitor::diagnosis::{Answer, diagnose, disk_percent, memory_percent};

/// Three replicas that serve, by the percentages of their memory and disks.
fn cluster(memory: u64, disks: [u64; 3]) -> Vec<Answer> {
    let mut answers = super::cluster("ok ok ok");
    for (id, disk) in disks.into_iter().enumerate() {
        status(&mut answers, id).usage = Some(Usage {
            items_memory_bytes: memory << 20,
            items_memory_limit_bytes: 100 << 20,
            disk_size_bytes: 125,
            disk_free_bytes: 125 - disk,
            disk_reserve_bytes: 25,
            disk_is_short: disk > 100,
            disks_refuse_pushes: Some(disk > 100),
            ..Usage::default()
        });
    }
    answers
}

fn status(answers: &mut [Answer], id: usize) -> &mut StatusResponse {
    answers[id].1.as_mut().unwrap()
}

/// The findings after the verdict.
fn said(answers: &[Answer]) -> Vec<String> {
    diagnose(answers, None)[1..].iter().map(ToString::to_string).collect()
}

#[test]
fn a_person_is_warned_before_pushes_are_refused() {
    for (memory, disks, expected) in [
        (79, [79; 3], &[][..]),
        (
            80,
            [0; 3],
            &["The queues are 80% full. Pushes are refused once their jobs take 100.0 MiB"],
        ),
        (98, [0; 3], &["The queues are 98% full. "]),
        (99, [0; 3], &["The queues are full; "]),
        (130, [0; 3], &["The queues are full; pushes are refused. "]),
        (0, [0, 80, 0], &["The disk of replica 1 is 80% full. "]),
        (0, [85, 0, 91], &["The disks of replicas 0 and 2 are 85 to 91% full. "]),
        (
            100,
            [101, 110, 90],
            &[
                "The queues are full; pushes are refused. ",
                "The disks of replicas 0 and 1 are full; pushes are refused",
                "The disk of replica 2 is 90% full. ",
            ],
        ),
    ] {
        let said = said(&cluster(memory, disks));
        assert_eq!(said.len(), expected.len(), "{said:?}");
        assert!(said.iter().zip(expected).all(|(it, begin)| it.starts_with(begin)), "{said:?}");
    }
}

/// It holds 90 of 100 bytes.
fn holder(queue: &str, state: &str) -> Holder {
    let (queue, state) = (queue.to_owned(), state.to_owned());
    Holder { total_bytes: 100, queue_bytes: 90, queue, state, ..Holder::default() }
}

/// The findings for memory and disks that are nearly full, and then full.
fn said_of(holder: &Holder) -> Vec<String> {
    said_with(holder, None)
}

/// The same from replicas that know prefixes. This one holds the most of 100 MiB.
fn said_with(holder: &Holder, prefix: Option<&Holding>) -> Vec<String> {
    let resources = |it: &Holding| {
        ["memory", "disk"].map(|name| Resource {
            name: name.to_owned(),
            used: 100 << 20,
            holders: vec![it.clone()],
            ..Resource::default()
        })
    };
    let findings = [(80, 80), (111, 101)].into_iter().flat_map(|(memory, disk)| {
        let mut answers = cluster(memory, [disk; 3]);
        for id in 0..3 {
            let usage = status(&mut answers, id).usage.as_mut().unwrap();
            (usage.memory_holder, usage.disk_holder) = (Some(holder.clone()), Some(holder.clone()));
            usage.resources = prefix.into_iter().flat_map(resources).collect();
        }
        said(&answers)
    });
    let findings: Vec<_> = findings.collect();
    assert_eq!(findings.len(), 4, "{findings:?}");
    findings
}

#[test]
fn the_advice_names_the_queue_and_fits_its_state() {
    for (holder, expected, wants_workers) in [
        (
            holder("mail", "ready"),
            "Queue mail holds 90 B, 90% of what all queues hold. Its jobs are mostly ready",
            true,
        ),
        (Holder { paused: true, ..holder("mail", "ready") }, "'ftqueue resume mail'", false),
        (
            Holder { held_for: "flows".into(), ..holder("mail", "ready") },
            "drain by themselves",
            false,
        ),
        (
            Holder { held_for: "signals".into(), ..holder("mail", "delayed") },
            "no worker frees",
            false,
        ),
        (
            Holder { held_for: "dead_letters".into(), ..holder("mail", "ready") },
            "'ftqueue retry mail --failed'",
            false,
        ),
        (holder("mail", "leased"), "'ftqueue workers mail'", false),
        (holder("mail", "delayed"), "'ftqueue purge mail --state delayed'", false),
        (holder("mail", "dead"), "'ftqueue purge mail --state dead'", false),
        (holder("mail", ""), "--keep-keys, --key-window, --rate-per-group and annotations", false),
        (holder("", "dead"), "Another queue, on which you have no permission, holds", false),
        (holder("a\x1b[2J", "dead"), r"Queue a\u{1b}[2J holds", false),
        (holder("a; reboot", "dead"), "'ftqueue retry NAME --failed'", false),
        (holder("--yes", "dead"), "'ftqueue retry NAME --failed'", false),
        (
            Holder { queue_bytes: 0, prefix: "acme-".into(), prefix_bytes: 80, ..holder("", "") },
            "begin with acme- hold about 80 B, 80%",
            true,
        ),
        (Holder { queue_bytes: 0, ..holder("", "") }, "spread over many queues", true),
    ] {
        for finding in said_of(&holder) {
            assert!(finding.contains(expected) && !finding.contains('\x1b'), "{finding}");
            assert_eq!(finding.contains("more workers"), wants_workers, "{finding}");
        }
    }
}

#[test]
fn small_queues_are_said_to_take_pushes_only_while_they_do() {
    for small_queues_fit in [false, true] {
        for finding in &said_of(&Holder { small_queues_fit, ..holder("mail", "dead") })[2..] {
            assert_eq!(
                finding.contains("Small queues go on while the reserve lasts."),
                small_queues_fit,
                "{finding}"
            );
        }
    }
}

#[test]
fn memory_that_a_setting_holds_is_blamed_on_that_setting_alone() {
    let settings = [
        ("group_rate", "'ftqueue set mail --rate-per-group 0'"),
        ("kept_keys", "'ftqueue set mail --keep-keys 1m'"),
        ("key_window", "'ftqueue set mail --key-window 1m'"),
        ("annotations", "--remove-annotation"),
    ];
    for (state, (held_for, cure)) in ["", "ready"].into_iter().cycle().zip(settings) {
        let finding =
            said_of(&Holder { held_for: held_for.into(), ..holder("mail", state) }).remove(0);
        assert!(finding.contains(cure) && !finding.contains("more workers"), "{finding}");
        assert_eq!(finding.contains("--keep-keys"), held_for == "kept_keys", "{finding}");
    }
}

fn prefix(name: &str, mebibytes: u64) -> Holding {
    Holding { holder: name.to_owned(), hidden: name.is_empty(), held: mebibytes << 20, quota: 0 }
}

#[test]
fn the_prefix_that_holds_the_most_is_named_once() {
    let large = |queue: &str, bytes: u64, family: &str| Holder {
        total_bytes: 100 << 20,
        queue_bytes: bytes << 20,
        prefix: family.to_owned(),
        prefix_bytes: if family.is_empty() { 0 } else { 80 << 20 },
        ..holder(queue, "ready")
    };
    for (holder, largest, expected, unexpected) in [
        (
            large("a.x", 90, ""),
            prefix("a", 95),
            "Prefix a holds the most: 95.0 MiB, or 95%. Queue a.x",
            "begin",
        ),
        (
            large("", 0, "a.b"),
            prefix("a", 85),
            "Prefix a holds the most: 85.0 MiB, or 85%. See",
            "begin",
        ),
        (large("", 0, ""), prefix("", 85), "Another prefix holds the most", "spread"),
        (large("", 0, "shop"), prefix("shop7", 12), "begin with shop hold about", "Prefix"),
        (large("mail", 90, ""), prefix("mail", 90), "Queue mail holds", "Prefix"),
        (large("", 0, ""), prefix("a", 9), "spread over many queues", "Prefix"),
    ] {
        for finding in said_with(&holder, Some(&largest)) {
            assert!(finding.contains(expected) && !finding.contains(unexpected), "{finding}");
        }
    }
}

#[test]
fn pushes_are_not_said_to_be_refused_while_all_prefixes_can_use_the_reserve() {
    for (held, small_queues_fit, expected) in [
        (95, true, "The queues are full; pushes are refused. "),
        (30, true, "The queues are full, and use their reserve. "),
        (30, false, "The queues are full; pushes are refused. "),
    ] {
        let holder = Holder { small_queues_fit, ..holder("a.x", "ready") };
        let finding = said_with(&holder, Some(&prefix("a", held))).remove(2);
        assert!(finding.starts_with(expected), "{finding}");
        assert_eq!(finding.contains("Other prefixes and small queues go on"), small_queues_fit);
    }
}

#[test]
fn a_queue_for_each_request_is_not_taken_for_a_backlog() {
    for (held, are_blamed) in [(6_000, true), (2_000, false)] {
        let holders = vec![Holding { holder: "etl".into(), held, ..Holding::default() }];
        let resources = vec![Resource { name: "queues".into(), holders, ..Default::default() }];
        let advice = super::super::memory_advice(&Usage {
            items_memory_bytes: 16 << 20,
            resources,
            ..Usage::default()
        });
        assert_eq!(
            advice.starts_with(&format!("Prefix etl has {held} queues")),
            are_blamed,
            "{advice}"
        );
    }
}

#[test]
fn queues_are_not_blamed_for_other_files() {
    let finding = said_of(&Holder { total_bytes: 5, ..Holder::default() }).remove(3);
    assert!(finding.contains("Bodies are only 5 B of the 101 B in use"), "{finding}");
    assert!(!finding.contains("more workers"), "{finding}");
}

#[test]
fn a_replica_that_has_left_the_view_refuses_no_push_of_the_others() {
    let mut answers = cluster(0, [0, 0, 110]);
    let left = status(&mut answers, 2);
    left.serving = false;
    left.usage.as_mut().unwrap().items_memory_bytes = u64::MAX;
    assert_eq!(said(&answers), [""; 0]);
}

#[test]
fn memory_that_grows_has_a_forecast() {
    let finding = diagnose(&cluster(90, [0; 3]), Some(600)).remove(1);
    assert!(finding.to_string().contains("At this rate, that is in about 10 min."), "{finding}");
}

#[test]
fn one_replica_knows_the_short_disks_of_the_others() {
    for (refuse, severity, expected) in [
        (false, Severity::Warning, "The disk of replica 2 is full. Pushes go on"),
        (true, Severity::Critical, "The disk of replica 2 is full; pushes are refused."),
    ] {
        let mut answers = cluster(0, [0; 3]);
        let asked = status(&mut answers, 0);
        asked.peers[1].disk_is_short = true;
        asked.usage.as_mut().unwrap().disks_refuse_pushes = Some(refuse);
        let finding = diagnose(&answers[..1], None).remove(1);
        assert_eq!(finding.severity, severity);
        assert!(finding.to_string().starts_with(expected), "{finding}");
    }
}

#[test]
fn lost_bodies_are_not_fetched() {
    let mut answers = cluster(0, [0; 3]);
    let usage = status(&mut answers, 1).usage.as_mut().unwrap();
    (usage.missing_bodies, usage.lost_bodies, usage.missing_bytes) = (12, 2, 3 << 30);
    let said = said(&answers);
    assert!(said[0].starts_with("The bodies of 2 jobs are lost"), "{said:?}");
    assert_eq!(
        said[1..],
        ["Replica 1 lacks 10 bodies (3.0 GiB). It fetches them from the others."]
    );
}

#[test]
fn a_full_disk_is_named_as_what_keeps_bodies_away() {
    let mut answers = cluster(0, [0; 3]);
    let usage = status(&mut answers, 1).usage.as_mut().unwrap();
    (usage.missing_bodies, usage.missing_bytes, usage.disk_is_short) = (10, 3 << 30, true);
    let said = said(&answers).join("\n");
    assert!(said.contains("Replica 1 lacks 10 bodies (3.0 GiB). Its disk is full."), "{said}");
}

#[test]
fn nothing_is_said_of_what_is_not_known() {
    let mut answers = cluster(100, [110; 3]);
    (0..3).for_each(|id| status(&mut answers, id).usage = None);
    assert_eq!(said(&answers), [""; 0]);
    let unknown = Usage::default();
    assert_eq!((memory_percent(&unknown), disk_percent(&unknown)), (None, None));
}
