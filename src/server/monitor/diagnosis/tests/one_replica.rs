//! The diagnosis from the report of one replica, as the page has it.

use super::{cluster, verdict};
use crate::net::proto::{Configuration, Place};
use crate::server::monitor::diagnosis::diagnose;
use crate::server::monitor::diagnosis::finding::Severity;

#[test]
fn one_replica_claims_only_what_it_can_know() {
    for (words, severity, expected) in [
        ("ok ok ok", Severity::Ok, "All 3 replicas serve."),
        ("ok down ok", Severity::Warning, "Replica 1 is down; calls go on. Start it before"),
        (
            "ok down down",
            Severity::Critical,
            "Replicas 1 and 2 are down; no call is answered here. Start them: one is enough. If a replica runs but counts \
             as down, check its log, and the network between the replicas (UDP). Replica 0 reports: no_majority.",
        ),
        // The others serve in these.
        ("cut ok ok", Severity::Critical, "Replicas 1 and 2 are down; no call is answered here."),
        (
            "behind ok ok",
            Severity::Critical,
            "Replica 0 does not serve. The reason: catching_up. Another replica may know more.",
        ),
        (
            "full ok ok",
            Severity::Critical,
            "Replica 0 does not serve. The reason: storage_full. The disk of replica 0 is full. Free space on it",
        ),
    ] {
        let first = diagnose(&cluster(words)[..1], None).remove(0);
        assert_eq!((first.kind, first.severity), ("replicas", severity), "{words}");
        assert!(first.to_string().starts_with(expected), "{words}: {first}");
    }
}

#[test]
fn the_heartbeats_say_why_another_replica_is_no_member() {
    for (state, suspected, disk_is_short, expected) in [
        ("recovering", "it is leaving", false, "Replica 2 is catching up; calls go on."),
        ("ready", "", false, "Replica 2 is catching up; calls go on."),
        ("unable", "", false, "Replica 2 does not take part; calls go on."),
        ("unable", "it is leaving", true, "The disk of replica 2 is full; calls go on."),
    ] {
        let mut answers = cluster("ok ok behind");
        let status = answers[0].1.as_mut().unwrap();
        let place = |(replica, state): (u32, &str)| Place {
            replica,
            role: "voter".to_owned(),
            state: state.to_owned(),
            ..Place::default()
        };
        let places = (0..).zip(["member", "member", state]).map(place).collect();
        status.configuration = Some(Configuration { number: 1, in_force: true, places });
        suspected.clone_into(&mut status.peers[1].suspected);
        status.peers[1].disk_is_short = disk_is_short;
        let said = verdict(&answers[..1]);
        assert!(said.starts_with(expected), "{state}: {said}");
    }
}
