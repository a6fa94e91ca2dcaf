//! The calls of `Queues`: each rule by itself, against a model that is too simple to be wrong, and their bytes.

#![allow(clippy::cast_possible_truncation, reason = "the numbers here are small")]

mod admission;
mod ages;
mod attempts;
mod backlog;
mod bursts;
mod by_id;
mod cleaning;
mod demand;
mod duplicates;
mod encoding;
mod exact;
mod flows;
mod footprint;
mod group_rate;
mod growth;
mod images;
mod invariants;
mod lean;
mod levels;
mod life;
mod memory;
mod model;
mod moves;
mod neighbours;
mod options;
mod overlaps;
mod overrides;
mod pacing;
mod pairs;
mod pressure;
mod released;
mod room;
mod rules;
mod runs;
mod saves;
mod scopes;
mod shares;
mod signals;
mod snoozes;
mod suspects;
mod tasks;
mod terms;
mod topics;
mod versions;
mod windows;

use crate::core::jobs::queue::{Limits, Queues, largest_state};
use crate::model::codec::Reader;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::*;
use crate::model::operation::{
    Answer, IntegerOp, InternalOp, Operation, Rejection, Reply, RequestName,
};
use crate::model::types::{Incarnation, Member, ReplicaId};

const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };

fn content(body: &str) -> Content {
    Content::new(1, Vec::new(), body.as_bytes())
}

/// What comes of a call.
fn call(queues: &mut Queues, work: JobOp) -> Result<JobReply, Rejection> {
    let executed = queues.deliver(ORIGIN, &Operation::new(work, None)).unwrap();
    check_if_young(queues);
    executed.result.map(|reply| match reply {
        Reply::Job(done) => done,
        answer => panic!("{answer:?}"),
    })
}

fn act(queues: &mut Queues, action: IntegerOp) -> Result<Answer, Rejection> {
    let executed = queues.deliver(ORIGIN, &Operation::new(action, None)).unwrap();
    check_if_young(queues);
    executed.result.map(|reply| match reply {
        Reply::Integer(answer) => answer,
        done => panic!("{done:?}"),
    })
}

fn internal(queues: &mut Queues, internal: InternalOp) {
    let before = queues.sequence();
    assert_eq!(queues.deliver(ORIGIN, &Operation::new(internal, None)), None);
    assert_eq!(queues.sequence(), before, "it takes no sequence");
    check_if_young(queues);
}

/// Checks the invariants now and then in a short test: after each operation, that would be most of the work of the pairs.
/// Long tests check them in [`again`].
fn check_if_young(queues: &Queues) {
    if queues.steps() < 300 && queues.steps().is_multiple_of(16) {
        queues.check_invariants();
    }
}

fn tick(queues: &mut Queues) {
    let from = queues.clock();
    internal(queues, InternalOp::Tick { from });
    assert_eq!(queues.clock(), from + 1);
}

fn push(queues: &mut Queues, queue: &str, bodies: &[&str]) -> u64 {
    let items = bodies.iter().map(|body| content(body)).collect();
    match call(queues, JobOp::Push { queue: queue.into(), items }) {
        Ok(JobReply::Pushed { first }) => first,
        other => panic!("{other:?}"),
    }
}

fn receive(queues: &mut Queues, queue: &str, most: u32, lease: Option<u32>) -> Vec<Item> {
    match call(
        queues,
        JobOp::Receive { queues: vec![queue.into()], most, lease, extras: Default::default() },
    ) {
        Ok(JobReply::Received(items)) => items,
        other => panic!("{other:?}"),
    }
}

fn set_texts(queues: &mut Queues, queue: &str, changes: SettingChanges, texts: TextChanges) {
    call(queues, JobOp::Set { queue: queue.into(), changes, texts }).unwrap();
}

fn configure(queues: &mut Queues, queue: &str, changes: SettingChanges) {
    set_texts(queues, queue, changes, TextChanges::default());
}

/// All items of a queue, in any state.
fn listed(queues: &mut Queues, queue: &str) -> Vec<Item> {
    let list = JobOp::ListItems { queue: queue.into(), state: None, after: 0, most: 1_000 };
    match call(queues, list) {
        Ok(JobReply::Items(items, _)) => items,
        other => panic!("{other:?}"),
    }
}

/// Pushes an empty item for each set of options. Gives their ids.
fn push_with(queues: &mut Queues, queue: &str, options: &[ItemOptions]) -> Vec<u64> {
    let items = options.iter().map(|it| Content::with_options(1, it, Vec::new(), b"")).collect();
    let pushed = call(queues, JobOp::Push { queue: queue.into(), items }).unwrap();
    pushed.ids(&[options.len()]).unwrap()
}

fn in_group(group: &str) -> ItemOptions {
    ItemOptions { group: Some(group.into()), ..ItemOptions::default() }
}

fn ids_of(items: &[Item]) -> Vec<u64> {
    items.iter().map(|item| item.id).collect()
}

fn pattern(text: &str) -> TopicPattern {
    TopicPattern::new(text).unwrap()
}

fn subscribe(queue: &str, text: &str, lossy: bool) -> JobOp {
    JobOp::Subscribe { queue: queue.into(), pattern: pattern(text), lossy }
}

fn publish(topic: &str, items: Vec<Content>) -> JobOp {
    let publications = vec![Publication { topic: topic.into(), items }];
    JobOp::Publish { acks: Vec::new(), pushes: Vec::new(), publications }
}

/// Body, attempts and error of each item.
fn told(items: &[Item]) -> Vec<(String, u32, &str)> {
    let told = |item: &Item| String::from_utf8(item.content.body().to_vec()).unwrap();
    let error = |item: &'_ Item| item.last_error.clone();
    items
        .iter()
        .map(|item| {
            let known = ["lease ended", "broken"];
            let error = error(item);
            let error = error.as_deref().unwrap_or_default();
            let error = known.into_iter().find(|known| *known == error).unwrap_or("");
            (told(item), item.attempts, error)
        })
        .collect()
}

fn release(
    queues: &mut Queues,
    lease: u64,
    as_what: Released,
    error: &str,
) -> Result<JobReply, Rejection> {
    call(queues, JobOp::Release { leases: vec![lease], as_what, error: error.into() })
}

const NONE_LOST: Result<JobReply, Rejection> = Ok(JobReply::Lost(0));
const LOST: Result<JobReply, Rejection> = Ok(JobReply::Lost(1));

#[test]
fn an_item_is_handed_out_once_and_is_gone_when_it_is_acked() {
    let mut queues = Queues::new(Limits::DEFAULT);
    assert_eq!(push(&mut queues, "mail", &["a", "b", "c"]), 1);
    let items = receive(&mut queues, "mail", 2, None);
    assert_eq!(told(&items), [("a".to_owned(), 1, ""), ("b".to_owned(), 1, "")]);
    assert_eq!(
        items.iter().map(|item| (item.id, item.lease)).collect::<Vec<_>>(),
        [(1, 1), (2, 2)]
    );
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![1, 9, 2] }), Ok(JobReply::Lost(0b010)));
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![1] }), LOST);
    assert_eq!(told(&receive(&mut queues, "mail", 9, None)), [("c".to_owned(), 1, "")]);
    assert_eq!(receive(&mut queues, "mail", 9, None), []);
    assert_eq!(receive(&mut queues, "nowhere", 9, None), []);
}

/// T3 and T5: never early, and a slow worker that nobody else has replaced may finish.
#[test]
fn a_lease_ends_by_ticks_and_counts_until_another_worker_has_the_item() {
    let mut queues = Queues::new(Limits::DEFAULT);
    push(&mut queues, "mail", &["a"]);
    let first = receive(&mut queues, "mail", 1, Some(2))[0].lease;
    for _ in 0..2 {
        tick(&mut queues);
        assert_eq!(receive(&mut queues, "mail", 1, None), []);
    }
    // Late and doubled ticks move nothing.
    internal(&mut queues, InternalOp::Tick { from: 0 });
    internal(&mut queues, InternalOp::Tick { from: 7 });
    assert_eq!(queues.clock(), 2);
    tick(&mut queues);
    assert!(!queues.needs_clock(), "no lease runs");
    let renewed = JobOp::Renew { leases: vec![first], lease: None };
    assert_eq!(call(&mut queues, renewed.clone()), NONE_LOST);
    assert_eq!(receive(&mut queues, "mail", 1, None), []);
    for _ in 0..3 {
        tick(&mut queues);
    }
    let second = receive(&mut queues, "mail", 1, None);
    assert_eq!(told(&second), [("a".to_owned(), 2, "lease ended")]);
    assert_eq!(call(&mut queues, renewed), LOST);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![first] }), LOST);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![second[0].lease] }), NONE_LOST);
}

/// Q3: what fails holds up nobody, and what was not begun loses nothing.
#[test]
fn failed_items_go_to_the_end_and_untried_ones_to_their_old_place() {
    let mut queues = Queues::new(Limits::DEFAULT);
    push(&mut queues, "mail", &["a", "b", "c"]);
    let items = receive(&mut queues, "mail", 2, None);
    release(&mut queues, items[0].lease, Released::Failed(Some(0)), "broken").unwrap();
    push(&mut queues, "mail", &["d"]);
    release(&mut queues, items[1].lease, Released::Untried(0), "").unwrap();
    let items = receive(&mut queues, "mail", 9, None);
    let expected = [("b", 1, ""), ("c", 1, ""), ("a", 2, "broken"), ("d", 1, "")];
    assert_eq!(
        told(&items),
        expected.map(|(body, attempts, error)| (body.to_owned(), attempts, error))
    );
    let [b, c, a, _] = [0, 1, 2, 3].map(|place: usize| items[place].lease);
    release(&mut queues, b, Released::Failed(Some(1)), "broken").unwrap();
    release(&mut queues, a, Released::Untried(1), "").unwrap();
    release(&mut queues, c, Released::Untried(1), "").unwrap();
    (0..2).for_each(|_| tick(&mut queues));
    let items = receive(&mut queues, "mail", 9, None);
    let bodies: Vec<&[u8]> = items.iter().map(|item| item.content.body()).collect();
    assert_eq!(bodies, [b"c", b"a", b"b"]);
}

#[test]
fn delays_grow_and_the_last_attempt_leaves_a_dead_item() {
    let mut queues = Queues::new(Limits::DEFAULT);
    let set = |max_attempts| JobOp::Set {
        queue: "mail".into(),
        changes: SettingChanges { max_attempts: Some(max_attempts), ..Default::default() },
        texts: Default::default(),
    };
    call(&mut queues, set(4)).unwrap();
    push(&mut queues, "mail", &["a"]);
    for delay in [1, 2, 4] {
        let lease = receive(&mut queues, "mail", 1, None)[0].lease;
        assert_eq!(release(&mut queues, lease, Released::Failed(None), "broken"), NONE_LOST);
        assert_eq!(release(&mut queues, lease, Released::Failed(None), "broken"), LOST);
        for _ in 0..=delay {
            assert_eq!(receive(&mut queues, "mail", 1, None), []);
            tick(&mut queues);
        }
    }
    let lease = receive(&mut queues, "mail", 1, None)[0].lease;
    release(&mut queues, lease, Released::Failed(None), "broken").unwrap();
    let list = |state| JobOp::ListItems { queue: "mail".into(), state, after: 0, most: 9 };
    let Ok(JobReply::Items(dead, None)) = call(&mut queues, list(Some(State::Dead))) else {
        panic!()
    };
    assert_eq!(told(&dead), [("a".to_owned(), 4, "broken")]);
    let retry = JobOp::Retry { queue: "mail".into(), ids: Vec::new() };
    assert_eq!(call(&mut queues, retry), Ok(JobReply::Changed(1)));
    assert_eq!(told(&receive(&mut queues, "mail", 1, None)), [("a".to_owned(), 1, "broken")]);
}

/// Q1 and Q5: both services see the same queues.
#[test]
fn integers_and_bodies_are_one_line() {
    let mut queues = Queues::new(Limits::DEFAULT);
    assert_eq!(act(&mut queues, IntegerOp::Create { label: 7 }), Ok(Answer::Queue(1)));
    act(&mut queues, IntegerOp::Push { queue: 1, item: 42 }).unwrap();
    push(&mut queues, "7", &["-1", "007"]);
    act(&mut queues, IntegerOp::Push { queue: 1, item: 5 }).unwrap();
    assert_eq!(act(&mut queues, IntegerOp::Size { queue: 1 }), Ok(Answer::Size(4)));
    assert_eq!(told(&receive(&mut queues, "7", 1, None)), [("42".to_owned(), 1, "")]);
    assert_eq!(act(&mut queues, IntegerOp::Size { queue: 1 }), Ok(Answer::Size(3)));
    assert_eq!(act(&mut queues, IntegerOp::Pop { queue: 1 }), Ok(Answer::Item(Some(-1))));
    for action in [IntegerOp::Pop { queue: 1 }, IntegerOp::Top { queue: 1 }] {
        assert_eq!(act(&mut queues, action), Err(Rejection::NotInteger { queue: 1 }));
    }
    let pause = |paused| JobOp::Set {
        queue: "7".into(),
        changes: SettingChanges { paused: Some(paused), ..Default::default() },
        texts: Default::default(),
    };
    call(&mut queues, pause(true)).unwrap();
    assert_eq!(receive(&mut queues, "7", 9, None), []);
    assert_eq!(act(&mut queues, IntegerOp::Pop { queue: 1 }), Ok(Answer::Item(None)));
    call(&mut queues, pause(false)).unwrap();
    assert_eq!(receive(&mut queues, "7", 9, None).len(), 2);
}

/// Q2 and N4: no id or lease of a queue or cluster that is gone comes again.
#[test]
fn ids_and_leases_never_come_again() {
    let mut queues = Queues::new(Limits::DEFAULT);
    push(&mut queues, "mail", &["a", "b"]);
    receive(&mut queues, "mail", 1, None);
    assert_eq!(call(&mut queues, JobOp::Delete { queue: "mail".into() }), Ok(JobReply::Deleted));
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![1] }), LOST);
    assert!(!queues.needs_clock());
    assert_eq!(push(&mut queues, "mail", &["c"]), 3);
    assert_eq!(receive(&mut queues, "mail", 1, None)[0].lease, 2);
    queues.begin_cluster(5);
    assert_eq!(push(&mut queues, "mail", &["d"]), (5 << 36) + 1);
    assert_eq!(receive(&mut queues, "mail", 1, None)[0].lease, (5 << 36) + 3);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![2] }), NONE_LOST);
}

/// T4: however much ends in one second, no operation does all of it.
#[test]
fn many_leases_end_in_steps() {
    let mut queues = Queues::new(Limits::DEFAULT);
    let many = 2 * MAX_TOUCHED + 5;
    for _ in 0..many {
        push(&mut queues, "mail", &["a"]);
        receive(&mut queues, "mail", 1, Some(1));
    }
    tick(&mut queues);
    let ready = |queues: &Queues| queues.available(&Name::from("mail")) as usize;
    tick(&mut queues);
    assert_eq!((ready(&queues), queues.is_overdue()), (MAX_TOUCHED, true));
    internal(&mut queues, InternalOp::Sweep { at: 1 });
    assert_eq!(ready(&queues), MAX_TOUCHED);
    internal(&mut queues, InternalOp::Sweep { at: 2 });
    internal(&mut queues, InternalOp::Sweep { at: 2 });
    assert_eq!((ready(&queues), queues.is_overdue()), (many, false));
    assert_eq!(queues.clock(), 2);
}

/// N1: a push or an ack that comes twice counts once; another one by the same name does not.
#[test]
fn named_pushes_and_acks_count_once() {
    let mut queues = Queues::new(Limits::DEFAULT);
    let mut ask = |number, work: JobOp| {
        let request = Some(RequestName { client: "me".into(), number });
        let executed = queues.deliver(ORIGIN, &Operation::new(work, request)).unwrap();
        (executed.duplicate, executed.result)
    };
    let pushed = |time, body: &str| JobOp::Push {
        queue: "mail".into(),
        items: vec![Content::new(time, vec![("b", "2"), ("a", "1")], body.as_bytes())],
    };
    let first = Ok(Reply::Job(JobReply::Pushed { first: 1 }));
    assert_eq!(ask(1, pushed(5, "x")), (false, first.clone()));
    assert_eq!(ask(1, pushed(6, "x")), (true, first));
    assert_eq!(ask(1, pushed(6, "y")), (false, Err(Rejection::RequestReused)));
    let received = JobOp::Receive {
        queues: vec!["mail".into()],
        most: 9,
        lease: None,
        extras: Default::default(),
    };
    let (_, Ok(Reply::Job(JobReply::Received(items)))) = ask(2, received) else { panic!() };
    assert_eq!(items.len(), 1, "the queue has one");
    let ack = JobOp::Ack { leases: vec![items[0].lease, 77] };
    let lost = Ok(Reply::Job(JobReply::Lost(0b10)));
    assert_eq!(ask(3, ack.clone()), (false, lost.clone()));
    assert_eq!(ask(3, ack), (true, lost));
}

#[test]
fn listings_come_in_pages() {
    let mut queues = Queues::new(Limits::DEFAULT);
    for name in ["b", "10", "a1", "2", "a2", "1", "a3"] {
        push(&mut queues, name, &["x"]);
    }
    let mut list = |prefix: &str| {
        let (mut names, mut after) = (Vec::new(), None);
        loop {
            let prefix = prefix.into();
            let page = call(&mut queues, JobOp::ListQueues { prefix, after, most: 2 });
            let Ok(JobReply::Queues(page, next)) = page else { panic!("{page:?}") };
            assert!(page.len() <= 2);
            names.extend(page.iter().map(|queue| queue.name.to_string()));
            match next {
                Some(next) => after = Some(next.to_string().into()),
                None => return names,
            }
        }
    };
    assert_eq!(list(""), ["a1", "a2", "a3", "b", "1", "2", "10"]);
    assert_eq!(list("a"), ["a1", "a2", "a3"]);
    assert_eq!(list("1"), ["1", "10"]);
    assert_eq!(list("x"), [""; 0]);
}

/// The same state, from its parts.
fn again(queues: &Queues) -> Queues {
    queues.check_invariants();
    let mut built = Queues::new(Limits::DEFAULT);
    let mut each = |part: &[u8]| built.take_part(&mut Reader::new(part));
    queues.encode(&mut each).unwrap();
    queues.encode_loose(&mut each).unwrap();
    built.parts_end().unwrap();
    assert_eq!(built.digest(), queues.digest());
    assert_eq!(built.size, queues.size, "else one of them has room that the other has not");
    assert_eq!(built.holdings.all(), queues.holdings.all(), "likewise");
    assert_eq!(built.items, queues.items);
    assert!(built.due.iter().eq(queues.due.iter()));
    assert!(built.cleanings.iter().eq(queues.cleanings.iter()));
    assert_eq!(built.take_events().died, 0);
    built
}
