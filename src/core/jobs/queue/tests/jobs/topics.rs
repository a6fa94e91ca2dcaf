//! The bytes and the limits of topics, `max_age` and `max_idle`. The simulator's oracle has their rules.

use super::lean::*;
use super::*;
use crate::model::operation::decode_operations;
use crate::model::operation::work::limits::{
    MAX_COPIES, MAX_IDS, MAX_ITEMS, MAX_NAMES, MAX_SUBSCRIPTIONS,
};
use crate::model::types::Level;
use crate::test_tools::{Random, unhex};

const AMPLE: u64 = 1 << 40;

fn encoded(operation: &Operation) -> Vec<u8> {
    let mut bytes = Vec::new();
    operation.encode(&mut bytes);
    bytes
}

fn set(queue: &str, max_age: Option<u32>, max_idle: Option<u32>) -> JobOp {
    let changes = SettingChanges { max_age, max_idle, ..Default::default() };
    JobOp::Set { queue: queue.into(), changes, texts: Default::default() }
}

/// How many items were stored, and how many were dropped.
fn copies(queues: &mut Queues, work: JobOp) -> Result<(usize, usize), Rejection> {
    let Copies { stored, dropped } = call(queues, work)?.copies(0);
    Ok((stored as usize, dropped as usize))
}

#[test]
fn the_operations_have_these_bytes_and_need_the_new_level() {
    let after = Some((1, pattern("t")));
    for (work, bytes) in [
        (publish("t", vec![content("b")]), "40 00 00 01 0174 01 03 010062"),
        (subscribe("q", "t*", true), "41 0171 02742a 01"),
        (JobOp::Unsubscribe { queue: "q".into(), pattern: pattern("t*") }, "42 0171 02742a"),
        (
            JobOp::ListSubscriptions { queue: Some("q".into()), topic: None, after, most: 3 },
            "43 0171 00 01 02 0174 03",
        ),
        (set("q", Some(5), None), "13 0171 0f05 00"),
        (set("q", None, Some(6)), "13 0171 1006 00"),
    ] {
        let (operation, bytes) = (Operation::new(work, None), unhex(bytes));
        assert_eq!((operation.level(), &encoded(&operation)), (Level::V0_4, &bytes));
        assert!((1..bytes.len()).all(|end| decode_operations(&bytes[..end]).is_err()));
        assert_eq!(decode_operations(&bytes), Ok(vec![operation]));
    }
    for (what, bytes) in [("no pattern", "41 0171 00 01"), ("an early *", "41 0171 022a74 01")] {
        assert!(decode_operations(&unhex(bytes)).is_err(), "{what}");
    }
}

/// An operation with a known length goes into the log unchecked.
#[test]
fn only_a_publication_that_can_be_read_has_a_known_length() {
    let long = "t".repeat(101);
    // Acks, batches and publications; the topic, and the items of each publication.
    for (counts, topic, items, is_valid) in [
        ([MAX_IDS, MAX_NAMES - 1, 1], &long[1..], MAX_ITEMS - (MAX_NAMES - 1), true),
        ([0, 0, MAX_NAMES], "t", 1, true),
        ([MAX_IDS + 1, 0, 1], "t", 1, false),
        ([0, 1, MAX_NAMES], "t", 1, false),
        ([1, 1, 0], "t", 1, false),
        ([0, 1, 1], "t", MAX_ITEMS, false),
        ([0, 0, 1], "t", 0, false),
        ([0, 0, 1], "t*", 1, false),
        ([0, 0, 1], "", 1, false),
        ([0, 0, 1], &long, 1, false),
    ] {
        let batch = Batch { queue: "q".into(), items: vec![content("a")] };
        let publication = Publication { topic: topic.into(), items: vec![content("b"); items] };
        let work = JobOp::Publish {
            acks: vec![300; counts[0]],
            pushes: vec![batch; counts[1]],
            publications: vec![publication; counts[2]],
        };
        let operation = Operation::new(work, None);
        let bytes = encoded(&operation);
        assert_eq!(operation.known_len(), is_valid.then_some(bytes.len()), "{counts:?} {topic}");
        assert_eq!(decode_operations(&bytes).is_ok(), is_valid, "{counts:?} {topic}");
    }
}

#[test]
fn subscriptions_have_a_limit_that_changes_and_deletions_do_not_meet() {
    let mut queues = lean(AMPLE);
    for number in 0..MAX_SUBSCRIPTIONS {
        let new = subscribe(["a", "b"][number % 2], &format!("t{number}"), false);
        assert_eq!(call(&mut queues, new), Ok(JobReply::Changed(1)));
    }
    let mut queues = again(&queues);
    assert_eq!(call(&mut queues, subscribe("c", "t", false)), Err(Rejection::SubscriptionsFull));
    assert_eq!(queues.find("c"), None);
    assert_eq!(call(&mut queues, subscribe("a", "t0", true)), Ok(JobReply::Changed(0)));
    call(&mut queues, JobOp::Delete { queue: "b".into() }).unwrap();
    assert_eq!(call(&mut queues, subscribe("c", "t", false)), Ok(JobReply::Changed(1)));
}

#[test]
fn too_many_copies_refuse_the_call_unless_they_are_lossy() {
    let (mut queues, count) = (lean(AMPLE), MAX_COPIES / MAX_ITEMS);
    let full = || publish("t", vec![content("a"); MAX_ITEMS]);
    // The oldest queue is served last if it is lossy.
    for number in 0..=count {
        call(&mut queues, subscribe(&format!("q{number}"), "t", false)).unwrap();
    }
    let named = Operation::new(full(), Some(RequestName { client: "me".into(), number: 1 }));
    assert_eq!(queues.apply(&named).result, Err(Rejection::TooManyCopies));
    assert_eq!(queues.counts().1, 0);

    call(&mut queues, subscribe("q0", "t", true)).unwrap();
    let repeated = again(&queues).apply(&named);
    assert_eq!((repeated.duplicate, repeated.result), (true, Err(Rejection::TooManyCopies)));
    assert_eq!(copies(&mut queues, full()), Ok((MAX_COPIES, MAX_ITEMS)));
    assert_eq!(queues.take_events().dropped, MAX_ITEMS as u64);
    assert_eq!(receive(&mut queues, "q0", 1, None), []);
    assert_eq!(copies(&mut queues, publish("t", vec![content("a")])), Ok((count + 1, 0)));
}

#[test]
fn a_full_cluster_refuses_only_for_a_strict_subscription() {
    let mut queues = Queues::new(Limits { items: 3, ..Limits::DEFAULT });
    let two = || publish("t", vec![content("a"); 2]);
    for queue in ["a", "b"] {
        call(&mut queues, subscribe(queue, "t", false)).unwrap();
    }
    assert_eq!(copies(&mut queues, two()), Err(Rejection::ItemsFull { limit: 3 }));
    call(&mut queues, subscribe("a", "t", true)).unwrap();
    assert_eq!(copies(&mut queues, two()), Ok((2, 2)));
    assert_eq!(receive(&mut queues, "b", 9, None).len(), 2);
}

/// The parts of a state with subscriptions, both new settings and a shared body.
fn parts() -> Vec<Vec<u8>> {
    let mut queues = lean(AMPLE);
    tick(&mut queues);
    let item = Content::new(NOW, Vec::new(), &[b'x'; 300]);
    let subscriptions = [subscribe("a", "t*", true), subscribe("b", "t", false)];
    for work in
        subscriptions.into_iter().chain([set("a", Some(5), Some(6)), publish("t", vec![item])])
    {
        call(&mut queues, work).unwrap();
    }
    assert_eq!(again(&queues).stubs().count(), 1);
    let mut parts = Vec::new();
    let mut each = |part: &[u8]| -> Result<(), ()> {
        parts.push(part.to_vec());
        Ok(())
    };
    queues.encode(&mut each).and_then(|()| queues.encode_loose(&mut each)).unwrap();
    parts
}

fn read(parts: &[Vec<u8>]) -> Option<Queues> {
    let mut queues = Queues::new(Limits::DEFAULT);
    parts.iter().try_for_each(|part| queues.take_part(&mut Reader::new(part))).ok()?;
    queues.parts_end().ok().map(|()| queues)
}

#[test]
fn a_subscription_is_a_part_that_cannot_be_doubled_cut_or_without_a_queue() {
    let written = parts();
    let place = written.iter().position(|part| *part == unhex("0f 02742a 01")).unwrap();
    let digest_after = |change: &dyn Fn(&mut Vec<Vec<u8>>)| {
        let mut changed = written.clone();
        change(&mut changed);
        read(&changed).map(|queues| queues.digest())
    };
    assert_eq!(digest_after(&|parts| parts.insert(place, written[place].clone())), None);
    assert_eq!(digest_after(&|parts| parts.insert(1, written[place].clone())), None);
    assert_eq!(digest_after(&|parts| parts[place].truncate(4)), None);
    assert_ne!(digest_after(&|parts| parts[place][4] = 0).unwrap(), digest_after(&|_| {}).unwrap());
}

#[test]
fn junk_in_the_parts_never_panics() {
    let (written, mut random, mut accepted) = (parts(), Random::new(1), 0);
    for _ in 0..5_000 {
        let (mut changed, place) = (written.clone(), random.index(written.len()));
        changed[place] = random.mutated(&changed[place]);
        let Some(mut queues) = read(&changed) else { continue };
        accepted += 1;
        call(&mut queues, publish("t", vec![content("a")])).ok();
        internal(&mut queues, InternalOp::Due { now: 2 * NOW });
        call(&mut queues, JobOp::Delete { queue: "b".into() }).ok();
        queues.free_deleted(u64::MAX);
    }
    assert!(accepted > 100, "the mutations are too wild to test anything: {accepted}");
}

#[test]
fn many_old_items_are_removed_in_steps_and_count_as_expired() {
    let mut queues = lean(AMPLE);
    (0..15).for_each(|_| drop(push_hundred(&mut queues, "q", PLAIN, 600).unwrap()));
    call(&mut queues, set("q", Some(2), None)).unwrap();
    for (now, expired) in [(1_999, 0), (2_000, MAX_TOUCHED), (2_000, 1_500 - MAX_TOUCHED)] {
        internal(&mut queues, InternalOp::Due { now: NOW + now });
        assert_eq!(queues.take_events().expired, expired as u64);
    }
    assert_eq!((queues.next_timer(), queues.bodies().bytes()), (None, 0));
}
