//! Conditions, one-time names, tries, leeway and annotations.

use std::num::NonZeroU64;

use super::lean::{lean, lean_at};
use super::*;
use crate::model::operation::work::limits::{MAX_ANNOTATION_BYTES, MAX_ANNOTATIONS};
use crate::model::operation::{Condition, Executed, Terms};
use crate::model::types::Level;

fn ask(queues: &mut Queues, work: JobOp, terms: Terms, request: Option<RequestName>) -> Executed {
    let mut operation = Operation::new(work, request).with_terms(terms);
    queues.mark(&mut operation);
    queues.deliver(ORIGIN, &operation).unwrap()
}

fn one(body: &str) -> JobOp {
    JobOp::Push { queue: "q".into(), items: vec![content(body)] }
}

fn once(name: u64) -> Terms {
    Terms {
        one_time_name: Some([name.wrapping_mul(0x9e37_79b9_7f4a_7c15), !name]),
        ..Terms::default()
    }
}

fn named(client: &str, number: u64) -> Option<RequestName> {
    Some(RequestName { client: client.into(), number })
}

#[test]
fn a_late_push_does_not_revive_a_queue() {
    let mut queues = lean(1 << 30);
    let [exists, is_new] = [Condition::Exists, Condition::IsNew]
        .map(|it| Terms { condition: Some(it), ..Terms::default() });
    let set =
        || JobOp::Set { queue: "q".into(), changes: Default::default(), texts: Default::default() };
    let receive = JobOp::Receive {
        queues: vec!["q".into()],
        most: 1,
        lease: None,
        extras: Default::default(),
    };
    for work in [one("a"), set(), receive] {
        assert_eq!(ask(&mut queues, work, exists, None).result, Err(Rejection::NameNotFound));
    }
    let refused = ask(&mut queues, one("a"), exists, named("me", 1));
    assert_eq!(queues.counts(), (0, 0));
    assert!(ask(&mut queues, set(), is_new, None).result.is_ok());
    assert_eq!(ask(&mut queues, set(), is_new, None).result, Err(Rejection::NameTaken));
    assert!(ask(&mut queues, one("a"), exists, None).result.is_ok());
    let retry = ask(&mut again(&queues), one("a"), exists, named("me", 1));
    assert_eq!(retry, Executed { duplicate: true, ..refused });
}

#[test]
fn a_one_time_name_keeps_its_answer_but_no_refusal() {
    let mut queues = lean(1 << 30);
    configure(&mut queues, "q", SettingChanges { max_items: Some(2), ..Default::default() });
    let first = ask(&mut queues, one("a"), once(1), None);
    queues = again(&queues);
    assert_eq!(ask(&mut queues, one("a"), once(1), None), Executed { duplicate: true, ..first });
    assert!(!ask(&mut queues, one("b"), once(1), None).duplicate, "other items are another push");
    assert!(ask(&mut queues, one("c"), once(2), None).result.is_err());
    configure(&mut queues, "q", SettingChanges { max_items: Some(0), ..Default::default() });
    assert!(ask(&mut queues, one("c"), once(2), None).result.is_ok());
    assert_eq!(queues.counts(), (1, 3));
}

#[test]
fn one_time_names_and_clients_do_not_push_each_other_out() {
    const MEMORY: u64 = 1 << 20;
    let mut queues = lean(MEMORY);
    let is_duplicate = |queues: &mut Queues, terms, request| {
        let executed = ask(queues, one(""), terms, request);
        executed.result.unwrap();
        call(queues, JobOp::Remove { queue: "q".into(), which: Which::State(State::Ready) })
            .unwrap();
        assert!(queues.state_memory() - queues.items_memory() <= MEMORY / 16);
        executed.duplicate
    };
    assert!(!is_duplicate(&mut queues, Terms::default(), named("me", 1)));
    assert!((0..1_000).all(|name| !is_duplicate(&mut queues, once(name), None)));
    assert!(is_duplicate(&mut queues, Terms::default(), named("me", 1)));
    assert!(!is_duplicate(&mut queues, once(0), None), "the table has no bound");
    for client in 0..300 {
        is_duplicate(&mut queues, Terms::default(), named(&client.to_string(), 1));
    }
    assert!((900..1_000).all(|name| is_duplicate(&mut queues, once(name), None)));
}

#[test]
fn a_try_is_known_by_its_leases_that_still_count_until_many_others_have_come() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    let receive_as = |queues: &mut Queues, id, most| {
        let work = JobOp::Receive {
            queues: vec!["q".into()],
            most,
            lease: None,
            extras: Default::default(),
        };
        ask(queues, work, Terms { try_id: NonZeroU64::new(id), ..Terms::default() }, None);
    };
    push(queues, "q", &["a", "b", "c", "d", "e"]);
    [(7, 1), (8, 3), (0, 1), (9, 1)]
        .into_iter()
        .for_each(|(id, most)| receive_as(queues, id, most));
    let first = queues.leases_of_tries(&[7])[0];
    call(queues, JobOp::Ack { leases: vec![first + 2] }).unwrap();
    assert_eq!(queues.leases_of_tries(&[0, 8, 9, 10]), [first + 1, first + 3]);
    for id in 100..100 + (1 << 14) - 1 {
        push(queues, "q", &[""]);
        receive_as(queues, id, 1);
    }
    assert_eq!(queues.leases_of_tries(&[7, 8]), [first + 1, first + 3]);
}

/// Acks a job of another queue, and sends these to `q`. Gives whether they fit.
fn pass_on(queues: &mut Queues, items: Vec<Content>, exceeds_limits: bool) -> bool {
    push(queues, "first", &[""]);
    let acks = vec![receive(queues, "first", 1, None)[0].lease];
    let work = JobOp::Commit { acks, pushes: vec![Batch { queue: "q".into(), items }] };
    let result = ask(queues, work, Terms { exceeds_limits, ..Terms::default() }, None).result;
    assert!(matches!(result, Ok(_) | Err(Rejection::QueueAtLimit { .. })), "{result:?}");
    result.is_ok()
}

#[test]
fn dead_jobs_refuse_a_send_but_hold_up_no_follow_up() {
    let by_items = SettingChanges { max_items: Some(2), ..Default::default() };
    let by_bytes = SettingChanges { max_bytes: Some(8), ..Default::default() };
    for (level, fit) in [(Level::V0_5, 0), (Level::V0_6, 2)] {
        for limit in [&by_items, &by_bytes] {
            let queues = &mut lean_at(level, 1 << 30);
            configure(queues, "q", *limit);
            push(queues, "q", &["dead", "dead"]);
            for job in receive(queues, "q", 2, None) {
                release(queues, job.lease, Released::Dead, "").unwrap();
            }
            *queues = again(queues);
            assert!(call(queues, one("live")).is_err());
            assert_eq!(
                (0..3).filter(|_| pass_on(queues, vec![content("live")], false)).count(),
                fit
            );
        }
    }
}

#[test]
fn workers_that_stop_can_exceed_a_limit_but_not_without_end() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    configure(queues, "q", SettingChanges { max_items: Some(100), ..Default::default() });
    let mut fit =
        |exceeds| (0..12).filter(|_| pass_on(queues, vec![content(""); 100], exceeds)).count();
    assert_eq!([fit(false), fit(true)], [1, 10]);
}

#[test]
fn a_try_and_a_leeway_suit_only_their_calls() {
    use crate::model::operation::decode_operations;
    let level = |hex| Some(decode_operations(&crate::test_tools::unhex(hex)).ok()?[0].level());
    assert_eq!(level("59 0101010101010101  09 01 0171 01 00"), Some(Level::V0_6));
    assert_eq!(level("5a  15 01 07 00"), Some(Level::V0_6));
    for hex in
        ["59 0000000000000000  09 01 0171 01 00", "59 0101010101010101  0a 01 07", "5a  0a 01 07"]
    {
        assert_eq!(level(hex), None, "{hex}");
    }
}

#[test]
fn annotations_change_key_by_key_within_their_limits() {
    let mut queues = lean(1 << 30);
    let empty = queues.items_memory();
    let annotate = |queues: &mut Queues, changes: Vec<(String, Option<String>)>| {
        let annotations = changes.into_iter().map(|(key, it)| (key.into(), it.map(Into::into)));
        let texts = TextChanges { annotations: annotations.collect(), ..Default::default() };
        let set = JobOp::Set { queue: "q".into(), changes: Default::default(), texts };
        call(queues, set)?;
        let got = call(&mut again(queues), JobOp::GetQueue { queue: "q".into() });
        let Ok(JobReply::Settings(queue)) = got else { panic!("{got:?}") };
        Ok(queue.texts.map_or(0, |texts| texts.annotations.len()))
    };
    let all = |value: Option<&str>| {
        Vec::from_iter((0..MAX_ANNOTATIONS).map(|key| (key.to_string(), value.map(Into::into))))
    };
    let long = vec![("0".into(), Some("x".repeat(MAX_ANNOTATION_BYTES)))];
    assert_eq!(annotate(&mut queues, long), Err(Rejection::AnnotationsFull));
    assert_eq!(queues.items_memory(), empty, "the queue was made");
    assert_eq!(annotate(&mut queues, all(Some(""))), Ok(MAX_ANNOTATIONS));
    let more = ("more".to_owned(), Some(String::new()));
    assert_eq!(annotate(&mut queues, vec![more.clone()]), Err(Rejection::AnnotationsFull));
    assert_eq!(annotate(&mut queues, [all(None), vec![more]].concat()), Ok(1));
    assert_eq!(annotate(&mut queues, vec![("more".into(), None)]), Ok(0));
}
