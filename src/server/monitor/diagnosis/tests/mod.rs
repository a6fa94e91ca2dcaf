//! The situations that an operator meets, and what the diagnosis says of them.

mod one_replica;
mod resources;
mod room;

use super::finding::Severity;
use super::{Answer, list};
use crate::net::proto::{Configuration, Member, Peer, Place, StatusResponse, View};

/// The first finding, as a paragraph.
fn verdict(answers: &[Answer]) -> String {
    super::diagnose(answers, None)[0].to_string()
}

/// What the replicas of a cluster answer, by a word for each:
///
/// - `ok`: it takes part; so it serves where a majority does
/// - `down`: nobody hears it
/// - `far`: it takes part, and does not answer here; `unasked`: the same, and nobody asked
/// - `full`, `small`, `hangs`, `lost`, `diverged`, `behind`, `stopping`: that is the matter with it
/// - `new`: its disk is; `twice`: another process has its id
/// - `key`, `name`: another one than the others have; `cut`: neither hears the other
pub(crate) fn cluster(words: &str) -> Vec<Answer> {
    let words: Vec<_> = words.split(' ').collect();
    let able = words.iter().filter(|word| ["ok", "far", "unasked"].contains(word)).count();
    let works = able > words.len() / 2;
    let members: Vec<_> = (0..words.len() as u32).collect();
    let apart = |word: &str| ["down", "key", "name", "cut"].contains(&word);
    let answer = |id: usize| {
        let word = words[id];
        let (status, reason) = match word {
            "ok" if works => ("member", ""),
            "ok" => ("member", "NO_MAJORITY"),
            "full" => ("outside", "STORAGE_FULL"),
            "small" => ("outside", "MEMORY_FULL"),
            "hangs" => ("member", "DISK_STALLED"),
            "lost" => ("recovering", "RECOVERING"),
            "diverged" => ("outside", "DIVERGED"),
            "behind" => ("catching up", "CATCHING_UP"),
            "stopping" => ("leaving", "SHUTTING_DOWN"),
            "twice" => ("outside", "ID_IN_USE"),
            "new" => ("new", "FIRST_START"),
            _ if words.contains(&"new") => ("new", "FIRST_START"),
            _ => ("outside", "NO_MAJORITY"),
        };
        let peer = |other: usize| {
            let heard = !apart(word) && !apart(words[other]);
            Peer {
                replica: other as u32,
                unheard_ms: if heard { Some(20) } else { works.then_some(9_000) },
                ..Peer::default()
            }
        };
        let view = View {
            members: (members
                .iter()
                .filter(|id| ["ok", "far", "unasked"].contains(&words[**id as usize])))
            .map(|id| Member { replica: *id, incarnation: 1 })
            .collect(),
            ..View::default()
        };
        let odd = words.iter().find(|word| ["key", "name"].contains(word));
        StatusResponse {
            replica: id as u32,
            incarnation: 1,
            status: status.to_owned(),
            reason: reason.to_owned(),
            serving: reason.is_empty(),
            why_not: reason.to_lowercase(),
            view: reason.is_empty().then_some(view),
            peers: (0..words.len()).filter(|other| *other != id).map(peer).collect(),
            rejects: odd
                .map_or("", |odd| if *odd == "key" { "bad_tag" } else { "foreign_cluster" })
                .to_owned(),
            ..StatusResponse::default()
        }
    };
    let endpoint = |id: usize| format!("127.0.0.1:{}", 7001 + id);
    let asked = (0..words.len()).filter(|id| words[*id] != "unasked");
    asked
        .map(|id| match words[id] {
            "down" | "far" => (endpoint(id), Err("refused".to_owned())),
            _ => (endpoint(id), Ok(answer(id))),
        })
        .collect()
}

#[test]
fn a_replica_that_times_out_may_have_to_be_killed_first() {
    let hint =
        "127.0.0.1:7001 times out, so its process may hang. If it still runs, kill it first.";
    for (words, has_hint) in [("down ok ok", true), ("down", true), ("far ok ok", false)] {
        let mut answers = cluster(words);
        for why in ["no answer in time", "no connection in time"] {
            answers[0].1 = Err(why.to_owned());
            assert_eq!(verdict(&answers).ends_with(hint), has_hint, "{words}: {why}");
        }
    }
    let mut answers = cluster("down down ok");
    answers[..2].iter_mut().for_each(|it| it.1 = Err("no answer in time".to_owned()));
    assert!(verdict(&answers).contains("127.0.0.1:7001 and 127.0.0.1:7002 time out"));
}

#[test]
fn each_situation_is_told_with_what_works_and_what_to_do() {
    for (words, expected) in [
        ("ok ok ok", "All 3 replicas serve. Calls go on if one of them fails."),
        ("ok ok ok ok ok", "All 5 replicas serve. Calls go on if up to 2 of them fail."),
        ("ok", "The only replica serves. While it is down, no call is answered."),
        ("ok unasked unasked", "All 3 replicas serve. Calls go on if one of them fails."),
        // One is down.
        ("ok down ok", "Replica 1 is down; calls go on. Start it before another one fails."),
        ("ok down ok ok ok", "Replica 1 is down; calls go on. Start it: 1 more may fail."),
        (
            "ok down full ok ok",
            "Replica 1 is down, and the disk of replica 2 is full; calls go on. Start replica 1, and free space on the disk \
             of replica 2 (outside the data directory) before another one fails.",
        ),
        (
            "ok ok stopping",
            "Replica 2 is stopping; calls go on. Start it before another one fails.",
        ),
        // No majority.
        (
            "ok down down",
            "Replicas 1 and 2 are down; no call is answered. Start them: one is enough.",
        ),
        (
            "down down down ok down",
            "Replicas 0, 1, 2 and 4 are down; no call is answered. Start them: 2 are enough.",
        ),
        (
            "ok down full",
            "Replica 1 is down, and the disk of replica 2 is full; no call is answered. Start replica 1, and free space on \
             the disk of replica 2 (outside the data directory): one is enough.",
        ),
        (
            "full",
            "The disk of replica 0 is full; no call is answered. Free space on it (outside the data directory).",
        ),
        (
            "down",
            "No replica answers at 127.0.0.1:7001. Start it, or say with --endpoints where the cluster is.",
        ),
        (
            "down down down",
            "No replica answers. Start them, or say with --endpoints where the cluster is.",
        ),
        // It goes on by itself.
        (
            "ok behind ok",
            "Replica 1 is catching up; calls go on. Wait until all serve before you stop another one. If a replica keeps \
             falling behind, check its CPU limit, its swapping and its network, or replace it.",
        ),
        (
            "ok behind ok ok ok",
            "Replica 1 is catching up; calls go on. Nothing needs to be done. If a replica keeps \
             falling behind, check its CPU limit, its swapping and its network, or replace it.",
        ),
        (
            "ok ok small",
            "Replica 2 has too little memory for the queues; calls go on. Restart it with more --memory before another one \
             fails.",
        ),
        // Disks.
        (
            "ok ok full",
            "The disk of replica 2 is full; calls go on. Free space on it (outside the data directory) before another one fails.",
        ),
        (
            "ok ok hangs",
            "The disk of replica 2 hangs; calls go on. Check it before another one fails.",
        ),
        (
            "ok ok lost",
            "Replica 2 lost its disk; calls go on. Wait until all serve before you stop another one.",
        ),
        (
            "ok down lost",
            "Replica 1 is down, and replica 2 lost its disk; no call is answered. Start replica 1.",
        ),
        (
            "ok lost lost",
            "Replicas 1 and 2 lost their disks; no call is answered. The other replicas are no majority, so nothing can be \
             recovered from them. Try to get the lost disks back. If that fails, see 'ftqueue recover --help'.",
        ),
        (
            "ok ok diverged",
            "Replica 2 has operations that the others lack; calls go on. See 'ftqueue recover --help' before another one \
             fails.",
        ),
        (
            "ok ok twice",
            "Another process has the id of replica 2; calls go on. Start each replica with an --id of its own before another \
             one fails.",
        ),
        // The first start.
        ("new new new", "The cluster is starting for the first time. Ask again in a moment."),
        (
            "new new down",
            "A cluster's first start needs all 3 replicas, and replica 2 is down. Start it.",
        ),
        // Settings and networks.
        (
            "new new key",
            "A cluster's first start needs all 3 replicas, and replica 2 has another cluster key than the others. Start it \
             with the cluster key of the others.",
        ),
        (
            "name ok ok",
            "Replica 0 has another --cluster-name than the others; calls go on. Start it with the --cluster-name of the \
             others and another data directory before another one fails.",
        ),
        (
            "ok ok cut",
            "Replica 2 and the others do not hear each other; calls go on. Check the network (UDP), CPU limit and swapping \
             of replica 2 before another one fails.",
        ),
        (
            "ok ok far",
            "Calls go on. The other replicas hear replica 2, but from here there is no answer: check --endpoints and the \
             network.",
        ),
    ] {
        assert_eq!(verdict(&cluster(words)), expected, "{words}");
    }
}

/// A moment without a view is no reason to start anything.
#[test]
fn a_majority_that_agrees_on_a_view_is_left_alone() {
    let mut answers = cluster("ok ok ok");
    for (_, answer) in &mut answers {
        let status = answer.as_mut().unwrap();
        (status.serving, status.view, status.reason) = (false, None, "CHANGING_VIEW".to_owned());
    }
    let said = verdict(&answers);
    assert!(said.starts_with("No call is answered for the moment"), "{said}");
}

#[test]
fn replicas_that_serve_under_two_names_are_two_clusters() {
    let named = |names: [&str; 3]| {
        let mut answers = cluster("ok ok ok");
        for ((_, answer), name) in answers.iter_mut().zip(names) {
            let status = answer.as_mut().unwrap();
            (status.cluster_name, status.serving) = (name.to_owned(), name != "alone");
        }
        verdict(&answers)
    };
    let said = named(["", "old", "new"]);
    let headline = "Two clusters answer: old at 127.0.0.1:7002, and new at 127.0.0.1:7003.";
    assert!(said.starts_with(headline), "{said}");
    let said = named(["new", "new", "alone"]);
    assert!(said.contains("differ: new at 127.0.0.1:7001, and alone at 127.0.0.1:7003"), "{said}");
    assert!(named(["", "new", "new"]).starts_with("All 3 replicas serve"));
}

#[test]
fn two_replicas_with_one_id_are_noticed() {
    let mut answers = cluster("ok ok ok");
    let status = answers[2].1.as_mut().unwrap();
    (status.replica, status.incarnation) = (0, 2);
    let said = verdict(&answers);
    assert!(
        said.starts_with(
            "Two replicas with the id 0 answer, at 127.0.0.1:7001 and at 127.0.0.1:7003."
        ),
        "{said}"
    );
    // One that is asked twice is one.
    let mut answers = cluster("ok ok ok");
    answers.push(answers[0].clone());
    assert!(verdict(&answers).starts_with("All 3 replicas serve."));
}

/// For a moment the others still hear one that is gone, and suspect it already.
#[test]
fn one_that_has_just_gone_is_down() {
    let mut answers = cluster("ok far ok");
    for status in answers.iter_mut().flat_map(|(_, answer)| answer) {
        let gone = status.peers.iter_mut().find(|peer| peer.replica == 1).unwrap();
        gone.suspected = "nothing listens at its address".to_owned();
    }
    let said = verdict(&answers);
    assert_eq!(said, "Replica 1 is down; calls go on. Start it before another one fails.");
    // One that nobody asked may be there.
    let asked = [0, 2].map(|id| answers[id].clone());
    assert!(verdict(&asked).starts_with("Replica 1 does not take part; calls go on."));
}

/// Three voters with the ids 0, 4 and 11, and replica 7 in this role and for this reason.
fn changing(role: &str, reason: &str) -> Vec<Answer> {
    let mut answers = cluster("ok ok ok behind");
    let (ids, roles) = ([0, 4, 11, 7], ["voter", "voter", "voter", role]);
    let place =
        |(replica, role): (u32, &str)| Place { replica, role: role.to_owned(), ..Place::default() };
    let places = ids.into_iter().zip(roles).map(place).collect();
    let list = Configuration { number: 2, in_force: false, places };
    for status in answers.iter_mut().filter_map(|(_, answer)| answer.as_mut().ok()) {
        status.replica = ids[status.replica as usize];
        status.peers.iter_mut().for_each(|peer| peer.replica = ids[peer.replica as usize]);
        status.configuration = Some(list.clone());
        if !status.serving {
            reason.clone_into(&mut status.reason);
        }
    }
    answers
}

#[test]
fn only_voters_count_whatever_their_ids_are() {
    for (role, reason) in [("joining", "CATCHING_UP"), ("leaving", "REMOVED")] {
        let answers = changing(role, reason);
        assert_eq!(verdict(&answers), "All 3 replicas serve. Calls go on if one of them fails.");
        assert_eq!(list::counted(&answers), 3);
        assert!(
            list::diagnose(&answers)
                .unwrap()
                .to_string()
                .contains("Configuration 2 is not in force")
        );
        assert!(verdict(&answers[3..]).starts_with("Replica 7 does not serve. The reason: "));
        let apart = [answers[3].clone(), answers[3].clone()];
        assert!(verdict(&apart).starts_with("The replicas that answer belong to no cluster"));
        assert!(verdict(&apart).contains("count from 0 without a gap"));
    }
}

#[test]
fn a_change_names_the_new_replica_that_it_waits_for() {
    for (state, severity, expected) in [
        ("unheard", Severity::Warning, "yet. Replica 7 is down. Start it. 'ftqueue"),
        ("catching_up", Severity::Note, "yet. Replica 7 is catching up. 'ftqueue"),
        ("ready", Severity::Note, "yet. 'ftqueue"),
    ] {
        let mut answers = changing("joining", "CATCHING_UP");
        let list = answers[0].1.as_mut().unwrap().configuration.as_mut().unwrap();
        state.clone_into(&mut list.places[3].state);
        let finding = list::diagnose(&answers[..1]).unwrap();
        assert!(
            finding.severity == severity && finding.to_string().contains(expected),
            "{finding:?}"
        );
    }
}

#[test]
fn a_replica_that_rejects_only_one_member_is_not_taken_to_be_catching_up() {
    let mut answers = cluster("ok ok behind");
    let left_out = answers[2].1.as_mut().unwrap();
    // A stranger's datagrams alone prove nothing.
    left_out.rejects = "unknown_key".to_owned();
    assert!(verdict(&answers).starts_with("Replica 2 is catching up"));
    answers[2].1.as_mut().unwrap().peers[0].unheard_ms = Some(9_000);
    assert!(verdict(&answers).starts_with("Replica 2 has another cluster key than the others"));
}

#[test]
fn a_voter_that_joins_with_another_key_is_not_taken_for_down() {
    let mut answers = cluster("ok ok down");
    let (reason, rejects) = ("JOINING".to_owned(), "unknown_key".to_owned());
    answers[2].1 = Ok(StatusResponse { replica: 2, reason, rejects, ..Default::default() });
    assert!(verdict(&answers).starts_with("Replica 2 has another cluster key than the others"));
}

#[test]
fn different_backups_are_named_and_not_the_network() {
    let mut answers = cluster("ok diverged diverged");
    assert!(!verdict(&answers).contains("restore"));
    for status in answers.iter_mut().filter_map(|(_, it)| it.as_mut().ok()) {
        (status.serving, status.reason) = (false, "OTHER_BACKUP".to_owned());
    }
    assert!(verdict(&answers).starts_with("The replicas were restored from different backups"));
}

#[test]
fn a_majority_is_not_named_as_the_replicas_that_differ() {
    let told = verdict(&cluster("ok diverged diverged"));
    assert!(told.starts_with("The replicas have different operations"), "{told}");
    assert!(verdict(&cluster("ok down diverged")).contains("replica 2 has operations"));
}

#[test]
fn another_address_is_named_only_if_its_replica_does_not_get_in() {
    for (words, is_named) in [("ok ok behind", true), ("ok ok cut", true), ("ok ok ok", false)] {
        let mut answers = cluster(words);
        for status in answers.iter_mut().flat_map(|(_, answer)| answer) {
            let place = |replica| Place {
                replica,
                address: format!(
                    "q{replica}:{}",
                    if (status.replica, replica) == (2, 0) { 711 } else { 7101 }
                ),
                role: "voter".to_owned(),
                ..Place::default()
            };
            let places = (0..3).map(place).collect();
            status.configuration = Some(Configuration { number: 1, in_force: true, places });
        }
        let told = "Replica 2 has the address q0:711 for replica 0, but replica 0 has q0:7101.";
        assert_eq!(verdict(&answers).contains(told), is_named, "{}", verdict(&answers));
    }
}
