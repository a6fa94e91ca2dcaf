//! Memory, disks and bodies.

use crate::monitor::diagnosis::finding::Severity;
use crate::monitor::diagnosis::{Answer, diagnose, disk_percent, memory_percent};
use crate::proto::{StatusResponse, Usage};

/// Three replicas that serve, by the percentages of their memory and disks. Like those of 0.3.0, they do not say whether
/// the disks refuse pushes.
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
            &["The queues are 80% full. Pushes are refused once their items take 100.0 MiB"],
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
    assert!(said[0].starts_with("The bodies of 2 items are lost"), "{said:?}");
    assert_eq!(
        said[1..],
        ["Replica 1 lacks 10 bodies (3.0 GiB). It fetches them from the others."]
    );
}

#[test]
fn nothing_is_said_of_what_is_not_known() {
    let mut answers = cluster(100, [110; 3]);
    (0..3).for_each(|id| status(&mut answers, id).usage = None);
    assert_eq!(said(&answers), [""; 0]);
    let unknown = Usage::default();
    assert_eq!((memory_percent(&unknown), disk_percent(&unknown)), (None, None));
}
