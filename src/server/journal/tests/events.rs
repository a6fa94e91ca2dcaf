//! What events hold, and what searches find.

use super::*;
use crate::core::jobs::queue::check_of;
use crate::model::operation::{RequestName, Sender};

#[test]
fn every_kind_of_event_has_its_fields() {
    let mut rig = Rig::new(KEEP);
    let grouped = ItemOptions { group: Some("g".into()), ..keyed("k") };
    let debounced = ItemOptions { replace: Some(true), delay: Some(500), ..keyed("d") };
    let fleeting = ItemOptions { ttl: Some(5), ..ItemOptions::default() };
    let tick = |from| internal(InternalOp::Tick { from });
    let [set, subscribe] = subscribe_without_space("mail");
    let story: [(Operation, &[&str]); _] = [
        (push("mail", &grouped), &["pushed, 1, ready, g, k"]),
        (push("mail", &keyed("k")), &["skipped, 1, k"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 1 lease 1, ann"]),
        (
            release(1, Released::Untried(0), ""),
            &["released, 1, ready, g, k, attempt 1 lease 1, ann"],
        ),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 1 lease 2, ann"]),
        (
            release(2, Released::Failed(Some(9)), "no"),
            &["failed, 1, delayed, g, k, attempt 1 lease 2, ann, no"],
        ),
        (change("mail", ItemAction::RetryNow, 1), &["retried, 1, ready, g, k"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 2 lease 3, ann"]),
        (tick(0), &[]),
        (tick(1), &["failed, 1, ready, g, k, attempt 2 lease 3, ann, lease ended"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 3 lease 4, ann"]),
        (
            release(4, Released::Dead, "never"),
            &[
                "failed, 1, dead, g, k, attempt 3 lease 4, ann, never",
                "dead, 1, dead, g, k, attempt 3 lease 4, ann, never",
            ],
        ),
        (change("mail", ItemAction::Retry, 1), &["retried, 1, ready, g, k"]),
        (receive("mail", 1), &["handed_out, 1, leased, g, k, attempt 1 lease 5, ann"]),
        (
            change("mail", ItemAction::Cancel, 1),
            &["cancelled, 1, dead, g, k, attempt 1 lease 5, ann, cancelled"],
        ),
        (ack(5), &[]),
        (change("mail", ItemAction::Remove, 1), &["removed, 1, g, k"]),
        (change("mail", ItemAction::Remove, 1), &[]),
        (push("mail", &debounced), &["pushed, 2, delayed, d"]),
        (push("mail", &debounced), &["replaced, 2, d", "pushed, 3, delayed, d"]),
        (push("mail", &fleeting), &["pushed, 4, ready"]),
        (internal(InternalOp::Due { now: START + 500 }), &["expired, 4, dead, expired"]),
        (receive("mail", 9), &["handed_out, 3, leased, d, attempt 1 lease 6, ann"]),
        (ack(6), &["done, 3, d, attempt 1 lease 6, ann"]),
        (set, &[]),
        (subscribe, &[]),
        (publish(&grouped), &["dropped, 0, g, k"]),
        (push("mail", &grouped), &["pushed, 5, ready, g, k"]),
        (push("hooks", &keyed("other")), &[]),
        (move_to("hooks", "mail", 5), &["moved, 5, g, k, to hooks 2"]),
        (move_to("mail", "hooks", 2), &["pushed, 6, ready, g, k"]),
    ];
    let (mut token, mut kinds) = (None, BTreeSet::new());
    for (operation, expected) in story {
        rig.one(operation);
        let page = rig.journal.search(&Search { token, ..rig.everything("mail") }, TIMELESS);
        assert_eq!(Vec::from_iter(page.events.iter().map(told)), expected);
        for event in page.events {
            assert_eq!((event.sequence, event.time_ms), (rig.queues.sequence(), rig.stamp.time));
            kinds.insert(event.kind);
        }
        assert_eq!((page.gaps, page.start_time_ms), (Vec::new(), START + STEP));
        token = Some(page.end_position.parse().unwrap());
    }
    rig.run_a_flow();
    let (flow, _) = rig.pages(rig.everything("flows"));
    assert_eq!(
        Vec::from_iter(flow[2..].iter().map(told)),
        ["saved, 1, delayed, attempt 1 lease 7, ann", "woken, 1, ready"]
    );
    kinds.extend(flow.into_iter().map(|event| event.kind));
    assert_eq!(kinds.len(), EventKind::NAMED.len());
}

#[test]
fn a_push_names_its_sender_also_in_pieces_and_the_state_does_not() {
    let by = |name: &str, mut operation: Operation| {
        operation.set_sender(Sender::new(name));
        operation
    };
    let plain = push("mail", &ItemOptions::default());
    let request = Some(RequestName { client: "c".into(), number: 1 });
    let named = Operation::new(plain.command.clone(), request);
    // The second job is skipped, and the third replaces the first.
    let replacing = ItemOptions { replace: Some(true), ..keyed("k") };
    let calls = [push("mail", &replacing), push("mail", &keyed("k")), push("mail", &replacing)];
    let (mut rig, mut nameless) = (Rig::new(KEEP), Rig::new(KEEP));
    for (operation, name) in calls.into_iter().chain([named.clone()]).zip(["a", "b", "c", "d"]) {
        rig.one(by(name, operation.clone()));
        nameless.one(operation);
    }
    assert_eq!(rig.queues.digest(), nameless.queues.digest());
    assert!(rig.queues.apply(&named).duplicate, "the name is no part of the request");

    let mut bytes = Vec::new();
    by("e", plain.clone()).encode(&mut bytes);
    let (length, check) = (bytes.len() as u64, check_of(&bytes, Level::V0_3));
    let piece =
        |part: &[u8]| internal(InternalOp::Piece { upload: 1, bytes: part.to_vec().into() });
    let mut entry = Vec::from_iter(bytes.chunks(2).map(piece));
    entry.extend([internal(InternalOp::Whole { upload: 1, length, check }), plain]);
    rig.run(&[entry]);
    let (events, _) = rig.pages(rig.everything("mail"));
    assert_eq!(
        Vec::from_iter(events.iter().map(|it| format!("{} {}", it.kind, it.sender))),
        ["pushed a", "skipped b", "replaced ", "pushed c", "pushed d", "pushed e", "pushed "]
    );
}

#[test]
fn headers_and_the_start_of_a_body_reach_the_disk_only_if_that_is_asked_for() {
    for has_bodies in [false, true] {
        let mut rig = Rig::new(KEEP);
        rig.recording.has_bodies = has_bodies;
        rig.drain();
        let body = "secret".repeat(33) + "..tail";
        let items = vec![Content::new(START, vec![("token", "secret")], body.as_bytes())];
        rig.one(call(JobOp::Push { queue: "mail".into(), items }));
        let (events, _) = rig.pages(rig.everything("mail"));
        assert_eq!(events[0].body_start.as_deref(), has_bodies.then(|| &body[..200]));
        assert_eq!(events[0].headers.get("token").map(|it| &**it), has_bodies.then_some("secret"));
        let bytes = rig.files().iter().flat_map(|file| fs::read(file).unwrap()).collect::<Vec<_>>();
        let text = String::from_utf8_lossy(&bytes);
        assert_eq!((text.contains("secret"), text.contains("tail")), (has_bodies, false));
    }
}

#[test]
fn a_queue_that_is_made_again_does_not_show_the_events_of_the_earlier_one() {
    let mut rig = Rig::new(KEEP);
    rig.one(push("mail", &keyed("old")));
    rig.one(call(JobOp::Delete { queue: "mail".into() }));
    rig.one(push("mail", &keyed("new")));
    let (events, _) = rig.pages(rig.everything("mail"));
    assert_eq!(Vec::from_iter(events.iter().map(told)), ["pushed, 2, ready, new"]);
}

#[test]
fn positions_are_the_same_however_the_drains_are_cut() {
    let untimed = |rig: &Rig| {
        let events = QUEUES.map(|queue| rig.pages(rig.everything(queue)).0).concat();
        Vec::from_iter(events.into_iter().map(|event| JobEvent { time_ms: 0, ..event }))
    };
    let (log, mut whole) = (random_log(1, 150), Rig::new(KEEP));
    whole.run(&log);
    assert!(whole.given.is_sorted_by(|(_, one), (_, next)| one.position < next.position));
    for rarity in [1, 3, 40] {
        let (mut random, mut rig) = (Random::new(rarity), Rig::new(KEEP));
        for entry in &log {
            rig.execute(entry, |rig| {
                if random.below(rarity) == 0 {
                    rig.drain();
                }
                if random.below(5) == 0 {
                    rig.journal.flush(TIMELESS);
                }
            });
        }
        rig.drain();
        assert_eq!((untimed(&rig), rig.gaps()), (untimed(&whole), Vec::new()));
    }
}

#[test]
fn recording_changes_nothing_of_the_state_or_the_answers() {
    let (mut rig, mut silent) = (Rig::new(KEEP), Queues::new(Limits::DEFAULT));
    silent.deliver(ORIGIN, &internal(InternalOp::Raise { level: Level::V0_4 }));
    rig.queues.begin_entry(1);
    for operation in random_log(2, 300).iter().flatten() {
        assert_eq!(rig.queues.deliver(ORIGIN, operation), silent.deliver(ORIGIN, operation));
    }
    rig.drain();
    assert!(!rig.given.is_empty());
    assert_eq!(rig.queues.digest(), silent.digest());
}

#[test]
fn any_search_finds_what_a_plain_list_has() {
    let (mut random, mut rig) = (Random::new(3), Rig::new(KEEP));
    rig.run(&random_log(3, 400));
    rig.run_a_flow();
    let kinds = BTreeSet::from_iter(rig.given.iter().map(|(_, event)| &event.kind));
    assert_eq!(kinds.len(), EventKind::NAMED.len(), "the log has only {kinds:?}");
    assert!(rig.files().len() > 60);
    let mut fruitful = 0;
    for round in 0..300 {
        if round == 150 {
            rig.reopen();
        }
        let search = random_search(&mut random, &rig);
        let expected = rig.expected(&search);
        fruitful += usize::from(!expected.is_empty());
        assert_eq!(rig.pages(search), (expected, Vec::new()), "round {round}");
    }
    assert!(fruitful > 150, "only {fruitful} searches found something");
}
