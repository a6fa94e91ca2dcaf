//! Each rule by itself: a right history, and what becomes of it by one change.

use ftqueue::testing::{Answer, IntegerOp, Name};

use crate::check::history::work::{Asked, Back, Body, Call, Item, ListedQueue, Told};
use crate::check::history::{Call as IntegerCall, Checks, Class, History, Outcome, Tries};

const SECOND: u64 = 1_000_000_000;

/// What the check of work queues says, class by class.
fn classes(history: &History, checks: Checks) -> Vec<Class> {
    let found = history.check(checks);
    let findings = found.last().expect("there are checks").1.each();
    findings.map(|finding| finding.class).collect()
}

fn mail() -> Name {
    Name::from("mail")
}

/// The calls, each at its second and within a tenth of it.
fn calls(answers: Vec<(u64, Asked, Told)>) -> Vec<Call> {
    let call = |(position, (second, action, result))| {
        let invoked = second * SECOND;
        let outcome = Outcome::Executed { sequence: position, result };
        Call { action, invoked, returned: Some(invoked + SECOND / 10), outcome, tries: Tries::ONE }
    };
    (1..).zip(answers).map(call).collect()
}

fn push(ids: &[u64]) -> (Asked, Told) {
    let items = ids.iter().map(|id| Body::Other(*id)).collect();
    (Asked::Push { queue: mail(), items }, Told::Pushed(ids.to_vec()))
}

fn receive(items: &[(u64, u64, u64)]) -> (Asked, Told) {
    let item = |(id, lease, attempts): &(u64, u64, u64)| Item {
        queue: mail(),
        id: *id,
        lease: *lease,
        attempts: *attempts,
        lasts: 10 * SECOND,
        body: Body::Other(*id),
        has_options: false,
    };
    let asked = Asked::Receive { queues: vec![mail()], most: 1, waits: false, acks: Vec::new() };
    (asked, Told::Handed(items.iter().map(item).collect()))
}

fn ack(lease: u64, is_lost: bool) -> (Asked, Told) {
    (Asked::Ack { leases: vec![lease] }, Told::Lost(is_lost.then_some(lease).into_iter().collect()))
}

fn counts(counts: [u64; 4]) -> (Asked, Told) {
    let queue = ListedQueue { name: mail(), id: Some(1), paused: false, counts, has_limits: false };
    (Asked::Set { queue: mail(), pauses: false }, Told::Queues(vec![queue]))
}

/// Three items. The worker that has the second one dies, so it comes again.
fn story() -> Vec<(u64, (Asked, Told))> {
    vec![
        (0, push(&[1, 2, 3])),
        (1, receive(&[(1, 1, 1)])),
        (2, ack(1, false)),
        (3, receive(&[(2, 2, 1)])),
        (20, receive(&[(3, 3, 1)])),
        (21, receive(&[(2, 4, 2)])),
        (22, ack(2, true)),
        (23, ack(3, false)),
        (24, counts([0, 1, 0, 0])),
        (25, ack(4, false)),
        (26, receive(&[])),
        (27, counts([0; 4])),
    ]
}

type Change = fn(&mut Vec<(u64, (Asked, Told))>);

/// What is found once the story is changed.
fn check(table: &[(&str, Change, &[Class])]) {
    for (name, change, expected) in table {
        let mut story = story();
        change(&mut story);
        let answers = story.into_iter().map(|(second, (asked, told))| (second, asked, told));
        let history = History::new(Vec::new(), calls(answers.collect()));
        assert_eq!(classes(&history, Checks::default()), *expected, "{name}");
    }
}

#[test]
fn a_delay_counts_from_its_call_and_not_from_its_turn() {
    for (second, expected) in [(6, &[Class::Duplicated][..]), (7, &[])] {
        let release = Asked::Release { leases: vec![1], back: Back::Failed(5 * SECOND) };
        let story = [
            (0, push(&[1])),
            (1, receive(&[(1, 1, 1)])),
            (4, counts([0, 1, 0, 0])),
            (4, (release, Told::Lost(Vec::new()))),
            (second, receive(&[(1, 2, 2)])),
        ];
        let mut calls = calls(story.map(|(second, (asked, told))| (second, asked, told)).into());
        calls[3].invoked = 2 * SECOND;
        let found = classes(&History::new(Vec::new(), calls), Checks::default());
        assert_eq!(found, expected, "it came again at second {second}");
    }
}

#[test]
fn h1_each_item_ends_once_or_is_still_there() {
    check(&[
        ("as it is", |_| {}, &[]),
        ("a lease counts that was lost", |story| story[6].1 = ack(2, false), &[Class::Stale]),
        ("an item ends twice", |story| story[6].1 = ack(1, false), &[Class::Duplicated]),
        (
            "a running lease is lost",
            |story| {
                story[2].1 = ack(1, true);
                story.truncate(3);
            },
            &[Class::Unexpected],
        ),
        (
            "an item comes after its end",
            |story| story[10].1 = receive(&[(1, 5, 2)]),
            &[Class::Duplicated],
        ),
        (
            "an item comes that nobody pushed",
            |story| {
                story[10].1 = receive(&[(9, 5, 1)]);
                story.truncate(11);
            },
            &[Class::Unexpected],
        ),
        (
            "an item never comes",
            |story| {
                story[4].1 = receive(&[]);
                story.truncate(5);
            },
            &[Class::Lost],
        ),
        ("an item is counted no more", |story| story[8].1 = counts([0; 4]), &[Class::Lost]),
        (
            "an item too many is counted",
            |story| story[11].1 = counts([0, 0, 0, 1]),
            &[Class::Unexpected],
        ),
        ("an id is given out twice", |story| story[10].1 = push(&[3]), &[Class::Duplicated]),
    ]);
}

#[test]
fn h2_one_worker_has_an_item_at_a_time() {
    check(&[
        (
            "the lease has not ended",
            |story| {
                story[4].0 = 4;
                story[5].0 = 12;
            },
            &[Class::Duplicated],
        ),
        (
            "it has just ended",
            |story| {
                story[4].0 = 4;
                story[5].0 = 13;
            },
            &[],
        ),
        (
            "the item was given back",
            |story| {
                let leases = vec![2];
                let release = Asked::Release { leases, back: Back::Failed(SECOND) };
                story[4] = (4, (release, Told::Lost(Vec::new())));
                story[5] = (5, receive(&[(3, 3, 1)]));
                story[6] = (6, receive(&[(2, 4, 2)]));
            },
            &[],
        ),
        (
            "leases do not rise",
            |story| {
                story[4].1 = receive(&[(3, 1, 1)]);
                story.truncate(5);
            },
            &[Class::Reordered],
        ),
        (
            "an attempt counts twice",
            |story| story[5].1 = receive(&[(2, 4, 3)]),
            &[Class::Unexpected],
        ),
        (
            "an attempt does not count",
            |story| story[5].1 = receive(&[(2, 4, 1)]),
            &[Class::Unexpected],
        ),
    ]);
}

#[test]
fn h3_nothing_is_ready_when_the_answer_is_empty() {
    fn pause(story: &mut [(u64, (Asked, Told))]) {
        let queue = ListedQueue {
            has_limits: false,
            name: mail(),
            id: None,
            paused: true,
            counts: [2, 1, 0, 0],
        };
        let asked = Asked::Set { queue: mail(), pauses: true };
        story[2] = (2, (asked, Told::Queues(vec![queue])));
    }
    check(&[
        (
            "items are ready",
            |story| story.insert(1, (1, receive(&[]))),
            &[Class::Stale, Class::Stale, Class::Stale],
        ),
        (
            "the queue is paused",
            |story| {
                pause(story);
                story[3].1 = receive(&[]);
                story.truncate(4);
            },
            &[],
        ),
        (
            "a paused queue hands out",
            |story| {
                pause(story);
                story.truncate(4);
            },
            &[Class::Stale],
        ),
    ]);
}

#[test]
fn h4_items_come_in_the_order_of_their_pushes() {
    check(&[(
        "the second comes first",
        |story| {
            story[1].1 = receive(&[(2, 1, 1)]);
            story[3].1 = receive(&[(1, 2, 1)]);
            story.truncate(4);
        },
        &[Class::Reordered],
    )]);
}

#[test]
fn h5_no_worker_waits_while_an_item_is_ready() {
    // A worker waits from 0 s on; an item is there from 5 s on.
    for (returned, timeout, expected) in
        [(51, 1_000, &[][..]), (59, 1_000, &[]), (62, 1_000, &[Class::Stale]), (62, 2_000, &[])]
    {
        let (pushed, received) = (push(&[1]), receive(&[(1, 1, 1)]));
        let mut calls = calls(vec![(5, pushed.0, pushed.1), (0, received.0, received.1)]);
        calls[1].returned = Some(returned * SECOND / 10);
        let timeout = Some(timeout * SECOND / 1_000);
        let history = History::new(Vec::new(), calls);
        let checks = Checks { timeout };
        assert_eq!(classes(&history, checks), expected, "{returned} {timeout:?}");
        assert_eq!(classes(&history, Checks::default()), []);
    }
}

#[test]
fn a_worker_that_gets_nothing_waited_too_long_when_another_one_was_served() {
    // One waits from 0 s to 30 s, and another one that came at 20 s gets the item of 5 s.
    let (pushed, nothing, received) = (push(&[1]), receive(&[]), receive(&[(1, 1, 1)]));
    let mut calls = calls(vec![
        (5, pushed.0, pushed.1),
        (20, received.0, received.1),
        (0, nothing.0, nothing.1),
    ]);
    calls[2].returned = Some(30 * SECOND);
    let history = History::new(Vec::new(), calls);
    let check = |timeout| classes(&history, Checks { timeout });
    assert_eq!(check(Some(10 * SECOND)), [Class::Stale]);
    assert_eq!(check(Some(20 * SECOND)), []);
}

/// Both services on the queue with the label 7: `QPush` of 1, 2 and 3, and a worker that gets the first.
fn both(popped: &[Option<i64>]) -> History {
    let seven = Name::from("7");
    let mut integers = vec![(IntegerOp::Create { label: 7 }, Answer::Queue(1))];
    integers.extend((1..=3).map(|item| (IntegerOp::Push { queue: 1, item }, Answer::Pushed)));
    let pops = popped.iter().map(|item| (IntegerOp::Pop { queue: 1 }, Answer::Item(*item)));
    integers.extend(pops);
    let call = |(position, (action, answer))| {
        // The worker has sequence 5.
        let sequence = if position < 5 { position } else { position + 1 };
        let outcome = Outcome::Executed { sequence, result: Ok(answer) };
        let invoked = sequence * SECOND;
        IntegerCall { action, invoked, returned: Some(invoked + 1), outcome, tries: Tries::ONE }
    };
    let (id, lease, attempts, lasts, body) = (1, 1, 1, 10 * SECOND, Body::Integer(1));
    let item = Item { has_options: false, queue: seven.clone(), id, lease, attempts, lasts, body };
    let work = Call {
        action: Asked::Receive { acks: Vec::new(), queues: vec![seven], most: 1, waits: true },
        invoked: 0,
        returned: Some(5 * SECOND + 1),
        outcome: Outcome::Executed { sequence: 5, result: Told::Handed(vec![item]) },
        tries: Tries::ONE,
    };
    History::new((1..).zip(integers).map(call).collect(), vec![work])
}

#[test]
fn both_services_share_a_queue() {
    for (popped, expected) in [
        (&[Some(2), Some(3), None][..], &[][..]),
        (&[Some(1)], &[Class::Duplicated]),
        (&[Some(2), Some(2)], &[Class::Duplicated]),
        (&[Some(3), Some(2)], &[Class::Reordered]),
        (&[Some(9)], &[Class::Unexpected]),
        (&[Some(2), None], &[Class::Lost]),
    ] {
        let history = both(popped);
        assert_eq!(classes(&history, Checks::default()), expected, "{popped:?}");
        let others = &history.check(Checks::default())[..2];
        assert!(others.iter().all(|(_, findings)| findings.is_empty()), "{others:?}");
    }
}

#[test]
fn a_million_calls_of_workers_are_no_burden() {
    // 300,000 items are pushed, received and acked; 1,000 wait at any time.
    let mut answers = Vec::new();
    for id in 1..=300_000 {
        answers.push((id, push(&[id])));
        if id > 1_000 {
            answers.push((id, receive(&[(id - 1_000, id - 1_000, 1)])));
            answers.push((id, ack(id - 1_000, false)));
        }
        if id.is_multiple_of(3_000) {
            answers.push((id, counts([1_000, 0, 0, 0])));
        }
    }
    let answers = answers.into_iter().map(|(second, (asked, told))| (second, asked, told));
    let history = History::new(Vec::new(), calls(answers.collect()));
    assert_eq!(classes(&history, Checks::default()), []);
}
