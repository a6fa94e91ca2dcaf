//! What the check does not know is left out by name, and the rest is still judged.

use ftqueue::testing::Name;

use crate::check::history::work::{Asked, Body, Call, Item, ListedQueue, Told};
use crate::check::history::work_check::unjudged::unjudged;
use crate::check::history::{Checks, Class, Findings, History, Outcome, Tries};

type Step = (Asked, Told);

fn push() -> Step {
    (Asked::Push { queue: "mail".into(), items: vec![Body::Unknown] }, Told::Pushed(vec![1]))
}

/// The pushed item, in its nth delivery.
fn item(nth: u64) -> Item {
    let (queue, body) = ("mail".into(), Body::Unknown);
    Item { queue, id: 1, lease: nth, attempts: nth, lasts: 0, body, has_options: false }
}

fn receive(acks: &[u64]) -> Asked {
    Asked::Receive { queues: vec!["mail".into()], most: 1, waits: true, acks: acks.into() }
}

fn gets(items: &[Item]) -> Step {
    (receive(&[]), Told::Handed(items.into()))
}

fn other(queues: &[&str], acks: &[u64]) -> Step {
    let queues = queues.iter().copied().map(Name::from).collect();
    (Asked::Other { queues, acks: acks.into() }, Told::Done)
}

fn listed(queue: &str, has_limits: bool) -> Told {
    let name = queue.into();
    Told::Queues(vec![ListedQueue { name, id: None, paused: false, counts: [0; 4], has_limits }])
}

/// The findings in a history of these calls, whose first one has this sequence; and the queues that are left out.
fn check(first: u64, steps: impl IntoIterator<Item = Step>) -> (Findings, Vec<String>) {
    let call = |(sequence, (action, result)): (u64, Step)| {
        let (invoked, outcome) = (10 * sequence, Outcome::Executed { sequence, result });
        Call { action, invoked, returned: Some(invoked + 5), outcome, tries: Tries::ONE }
    };
    let history = History::new(Vec::new(), (first..).zip(steps).map(call).collect());
    let left_out = unjudged(&history.work).iter().map(Name::to_string).collect();
    (history.check(Checks::default()).pop().unwrap().1, left_out)
}

#[test]
fn a_queue_with_options_is_left_out_and_others_are_not() {
    for (queue, stale) in [("mail", 0), ("other", 1)] {
        let with_options = Item { queue: queue.into(), id: 9, has_options: true, ..item(0) };
        let list = Asked::ListItems { queue: queue.into(), all: true, first: true };
        for reason in [
            other(&[queue], &[]),
            (Asked::ListQueues, listed(queue, true)),
            (list, Told::Page(vec![with_options], true)),
        ] {
            let (findings, left_out) =
                check(1, [push(), gets(&[]), gets(&[item(1)]), reason.clone()]);
            assert_eq!(left_out, [queue], "{reason:?}");
            assert_eq!((findings.count(Class::Stale), findings.each().count()), (stale, stale));
        }
    }
}

#[test]
fn the_target_of_dead_letters_or_of_a_move_is_left_out_too() {
    let (findings, left_out) =
        check(1, [push(), gets(&[]), gets(&[item(1)]), other(&["other", "mail"], &[])]);
    assert!(findings.is_empty() && left_out.len() == 2, "{findings:?}");
}

#[test]
fn a_push_can_be_refused_but_cannot_miss_its_queue() {
    for (told, unexpected) in [(Told::Refused, 0), (Told::NoQueue, 1)] {
        assert_eq!(check(1, [(push().0, told)]).0.count(Class::Unexpected), unexpected);
    }
}

#[test]
fn a_queue_from_before_the_history_can_have_limits_until_its_policy_is_shown() {
    let steps = [push(), gets(&[]), gets(&[item(1)])];
    let (findings, _) = check(70, steps.clone());
    assert!(findings.is_empty() && findings.unchecked == 1, "{findings:?}");
    let shown = (Asked::Set { queue: "mail".into(), pauses: false }, listed("mail", false));
    assert_eq!(check(70, [shown].into_iter().chain(steps)).0.count(Class::Stale), 1);
}

#[test]
fn a_max_age_from_before_the_history_can_end_a_lease() {
    let long = Item { lasts: 60_000_000_000, ..item(1) };
    let steps = [push(), gets(&[long]), (Asked::Ack { leases: vec![1] }, Told::Lost(vec![1]))];
    assert!(check(70, steps.clone()).0.is_empty());
    assert_eq!(check(1, steps).0.count(Class::Unexpected), 1);
}

#[test]
fn an_ack_that_comes_with_another_call_ends_its_item() {
    for (ack, duplicated) in [
        ((receive(&[1]), Told::Exchanged(Vec::new(), Vec::new())), 1),
        (other(&[], &[1]), 1),
        (other(&[], &[]), 0),
        ((receive(&[1]), Told::Handed(Vec::new())), 0),
    ] {
        let (findings, _) = check(1, [push(), gets(&[item(1)]), ack.clone(), gets(&[item(2)])]);
        assert_eq!(findings.count(Class::Duplicated), duplicated, "{ack:?}: {findings:?}");
    }
}
