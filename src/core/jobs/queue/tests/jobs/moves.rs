//! Dead queues, and items that an operator moves.

use std::collections::BTreeSet;

use super::lean::*;
use super::*;
use crate::model::types::Level;

/// The items of `queue` die of their first failure, and go to `to`.
pub(super) fn redirect(queues: &mut Queues, queue: &str, to: &str) {
    let changes = SettingChanges { max_attempts: Some(1), ..Default::default() };
    set_texts(
        queues,
        queue,
        changes,
        TextChanges { dead_queue: Some(to.into()), ..Default::default() },
    );
}

pub(super) fn move_items(
    queues: &mut Queues,
    [from, to]: [&str; 2],
    ids: Vec<u64>,
    time: u64,
) -> Result<JobReply, Rejection> {
    call(
        queues,
        JobOp::Move {
            queue: from.into(),
            to: Some(to.into()),
            ids,
            time,
            is_trusted: true,
            way: Way::ByTask,
        },
    )
}

fn source(item: &Item) -> Option<(&str, u64, u32)> {
    item.past.as_ref()?.source.as_ref().map(|it| (&*it.queue, it.id, it.attempts))
}

#[test]
fn an_item_that_dies_is_ready_in_the_dead_queue_with_its_story() {
    let mut queues = lean(1 << 30);
    redirect(&mut queues, "q", "dead");
    redirect(&mut queues, "dead", "last");
    push(&mut queues, "last", &["earlier"]);
    let long = "x".repeat(999);
    push(&mut queues, "q", &["abandoned", &long]);
    let held = receive(&mut queues, "q", 2, Some(1));
    assert_eq!(release(&mut queues, held[1].lease, Released::Failed(None), "broken"), NONE_LOST);
    (0..2).for_each(|_| tick(&mut queues));
    queues = again(&queues);
    assert_eq!(listed(&mut queues, "q"), []);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![held[0].lease] }), LOST);

    let letters = receive(&mut queues, "dead", 9, None);
    assert_eq!(Vec::from_iter(letters.iter().map(source)), [Some(("q", 2, 1)), Some(("q", 1, 1))]);
    assert_eq!(
        told(&letters),
        [(String::new(), 1, "broken"), ("abandoned".into(), 1, "lease ended")]
    );
    assert_eq!(
        queues.bodies().loose(letters[0].content.stub().unwrap()).unwrap().body(),
        long.as_bytes()
    );
    assert_eq!(release(&mut queues, letters[0].lease, Released::Dead, ""), NONE_LOST);
    assert_eq!(source(&listed(&mut queues, "last")[1]), Some(("q", 2, 2)));
    call(&mut queues, JobOp::Remove { queue: "last".into(), which: Which::Ids(vec![2]) }).unwrap();
    assert_eq!(again(&queues).bodies().bytes(), 0);
}

#[test]
fn an_item_stays_dead_if_its_dead_queue_is_missing_or_full() {
    let mut queues = lean(1 << 30);
    redirect(&mut queues, "q", "dead");
    push(&mut queues, "q", &["missing"]);
    fail_each(&mut queues, "q", Released::Dead, 9);
    configure(&mut queues, "dead", SettingChanges { max_items: Some(1), ..Default::default() });
    push(&mut queues, "q", &["fits", "full"]);
    fail_each(&mut queues, "q", Released::Dead, 9);
    let stayed = listed(&mut queues, "q");
    assert_eq!(ids_of(&stayed), [1, 3]);
    assert!(stayed.iter().all(|item| item.state == State::Dead));
    assert_eq!(listed(&mut queues, "dead").len(), 1);
}

#[test]
fn moved_items_are_new_and_keep_the_order_of_their_group() {
    let mut queues = lean(1 << 30);
    let urgent = ItemOptions { priority: Some(9), ..PLAIN(0) };
    let keyed = ItemOptions { key: Some("k".into()), ttl: Some(5), ..in_group("g") };
    configure(
        &mut queues,
        "to",
        SettingChanges { max_items: Some(3), max_age: Some(10), ..Default::default() },
    );
    push_with(&mut queues, "from", &[urgent, keyed, in_group("g"), PLAIN(0), PLAIN(0)]);
    receive(&mut queues, "from", 1, None);
    let refused = move_items(&mut queues, ["from", "to"], vec![2, 3, 4, 5], NOW);
    assert_eq!(refused, Err(Rejection::QueueAtLimit { batch: 0, of_bytes: false, limit: 3 }));
    assert_eq!(
        move_items(&mut queues, ["from", "nowhere"], vec![2], NOW),
        Err(Rejection::NameNotFound)
    );
    assert_eq!(
        move_items(&mut queues, ["from", "to"], vec![1, 2, 3, 5, 9], NOW),
        Ok(JobReply::Changed(3))
    );
    queues = again(&queues);
    assert_eq!(ids_of(&listed(&mut queues, "from")), [1, 4]);

    // Neither the old time to live nor the old push time counts.
    internal(&mut queues, InternalOp::Due { now: NOW + 9_999 });
    let held = receive(&mut queues, "to", 9, None);
    assert_eq!(BTreeSet::from_iter(ids_of(&held)), BTreeSet::from([1, 3]));
    internal(&mut queues, InternalOp::Due { now: NOW + 10_000 });
    assert_eq!(listed(&mut queues, "to"), []);
}

/// On the worst day the memory is full, and every job fails.
#[test]
fn a_full_memory_loses_no_job_to_its_dead_queue() {
    const MEMORY: u64 = 2 << 20;
    let mut queues = lean(MEMORY);
    redirect(&mut queues, "q", "dead");
    configure(&mut queues, "dead", SettingChanges::default());
    while push_hundred(&mut queues, "q", PLAIN, 20).is_ok() {}
    let (_, jobs) = queues.counts();
    assert_eq!(fail_each(&mut queues, "q", Released::Dead, 9), jobs);
    assert_eq!(queues.counts().1, jobs);
    assert!(queues.state_memory() <= largest_state(MEMORY));
    let [stayed, moved] = ["q", "dead"].map(|name| queues.summary(name).unwrap().counts);
    assert!(moved[0] > 0 && moved[0] + stayed[3] == jobs, "{stayed:?} {moved:?}");
}

#[test]
fn the_items_of_a_run_become_dead_letters_in_their_order() {
    for (level, expected) in [(Level::V0_4, [2, 1, 3]), (Level::V0_5, [1, 2, 3])] {
        let mut queues = lean_at(level, 1 << 30);
        redirect(&mut queues, "q", "dead");
        configure(&mut queues, "dead", SettingChanges::default());
        push_with(&mut queues, "q", &["g"; 3].map(in_group));
        let extras = ReceiveExtras { runs: true, ..Default::default() };
        call(
            &mut queues,
            JobOp::Receive { queues: vec!["q".into()], most: 3, lease: None, extras },
        )
        .unwrap();
        let held = listed(&mut queues, "q");
        for dying in [&[1][..], &[0, 2]] {
            for at in dying {
                assert_eq!(release(&mut queues, held[*at].lease, Released::Dead, ""), NONE_LOST);
            }
            queues = again(&queues);
            tick(&mut queues);
        }
        let letters = listed(&mut queues, "dead");
        assert_eq!(Vec::from_iter(letters.iter().map(|it| source(it).unwrap().1)), expected);
    }
}

#[test]
fn a_later_page_of_dead_letters_passes_only_those_of_other_sources() {
    let mut queues = lean_at(Level::V0_5, 1 << 30);
    configure(&mut queues, "dead", SettingChanges::default());
    for source in ["a", "a", "b"] {
        redirect(&mut queues, source, "dead");
        push_with(&mut queues, source, &[in_group("g")]);
        fail_each(&mut queues, source, Released::Dead, 9);
    }
    let page = |after| queues.page_to_move(&"dead".into(), Default::default(), (after, 9), false);
    assert_eq!([0, 1].map(|after| page(after).unwrap().ids), [vec![1, 2, 3], vec![3]]);
}
