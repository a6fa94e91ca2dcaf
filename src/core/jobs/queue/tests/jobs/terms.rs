//! Conditions, one-time names and annotations.

use super::lean::lean;
use super::*;
use crate::model::operation::work::limits::{MAX_ANNOTATION_BYTES, MAX_ANNOTATIONS};
use crate::model::operation::{Condition, Executed, Terms};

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
