//! What items count for, and what happens when there is no more room.

use std::cell::Cell;
use std::sync::Arc;

use super::*;

/// What release 0.2.0 counts for an item besides its content.
const PREPAID: u64 = 350;

const ITEMS: u64 = 20_000;

type SpaceReport<'a> = &'a dyn Fn(&mut Queues);

/// How many bytes of memory an item takes, and what it counts for, after `fill` has made [`ITEMS`].
fn measured(fill: impl Fn(&mut Queues)) -> (u64, u64) {
    let mut counted = 0;
    let taken = allocation_counter::measure(|| {
        let mut queues = Queues::new(Limits::DEFAULT);
        fill(&mut queues);
        counted = queues.items_memory();
        std::mem::forget(queues);
    });
    // The allocator adds a header of 8 bytes to each allocation.
    ((taken.bytes_current + 8 * taken.count_current).cast_unsigned() / ITEMS, counted / ITEMS)
}

fn push_all(queues: &mut Queues, body: &str) {
    for _ in 0..ITEMS / 100 {
        push(queues, "mail", &[body; 100]);
    }
}

fn push_integers(queues: &mut Queues) {
    act(queues, IntegerOp::Create { label: 7 }).unwrap();
    for item in 0..ITEMS.cast_signed() {
        act(queues, IntegerOp::Push { queue: 1, item }).unwrap();
    }
}

/// Hands all out and has them fail.
fn fail_all(queues: &mut Queues, queue: &str, as_what: Released, error: &str) {
    for _ in 0..ITEMS {
        let lease = receive(queues, queue, 1, None)[0].lease;
        assert_eq!(release(queues, lease, as_what, error), NONE_LOST);
    }
}

/// Pushes items that differ in their options.
fn push_with(queues: &mut Queues, options: impl Fn(Option<Arc<str>>) -> ItemOptions) {
    for number in 0..ITEMS {
        let options = options((number % 2 == 0).then(|| format!("{number:06}").into()));
        let items = vec![Content::with_options(1, &options, Vec::new(), b"x")];
        call(queues, JobOp::Push { queue: "mail".into(), items }).unwrap();
    }
}

fn push_full(queues: &mut Queues) {
    let number = Cell::new(0);
    push_with(queues, |_| {
        let name = Some(format!("{:06}", number.replace(number.get() + 1)).into());
        ItemOptions { group: name.clone(), key: name, ttl: Some(9), ..Default::default() }
    });
}

fn lease_all(queues: &mut Queues) {
    for _ in 0..ITEMS {
        let extras =
            ReceiveExtras { acks: Vec::new(), worker: Some("worker".into()), ..Default::default() };
        call(queues, JobOp::Receive { queues: vec!["mail".into()], most: 1, lease: None, extras })
            .unwrap();
    }
}

#[test]
fn items_take_no_more_memory_than_they_count_for() {
    let long = "e".repeat(limits::MAX_ERROR);
    let dead = |error| {
        move |queues: &mut Queues| {
            push_all(queues, "x");
            fail_all(queues, "mail", Released::Dead, error);
        }
    };
    let cases: [(&str, SpaceReport<'_>); 15] = [
        ("with a due time", &|queues| {
            push_with(queues, |_| ItemOptions {
                delay: Some(9),
                ttl: Some(9),
                ..Default::default()
            })
        }),
        ("with a priority", &|queues| {
            push_with(queues, |_| ItemOptions {
                priority: Some(9),
                ttl: Some(9),
                ..Default::default()
            })
        }),
        ("every other one with a key", &|queues| {
            push_with(queues, |key| ItemOptions { key, ..Default::default() })
        }),
        ("with all options", &push_full),
        ("leased with all options", &|queues| {
            push_full(queues);
            lease_all(queues);
        }),
        ("leased by a named worker", &|queues| {
            push_all(queues, "x");
            lease_all(queues);
        }),
        ("kept keys", &|queues| {
            let changes = SettingChanges { keep_keys: Some(9), ..Default::default() };
            call(queues, JobOp::Set { queue: "mail".into(), changes, texts: Default::default() })
                .unwrap();
            push_full(queues);
            lease_all(queues);
            (1..=ITEMS).for_each(|lease| {
                assert_eq!(call(queues, JobOp::Ack { leases: vec![lease] }), NONE_LOST)
            });
        }),
        ("pushed", &|queues| push_all(queues, "x")),
        ("pushed with a long body", &|queues| push_all(queues, &long)),
        ("leased", &|queues| {
            push_all(queues, "x");
            for _ in 0..ITEMS {
                receive(queues, "mail", 1, None);
            }
        }),
        ("dead", &dead("e")),
        ("dead with a long error", &dead(&long)),
        ("delayed", &|queues| {
            push_all(queues, "x");
            fail_all(queues, "mail", Released::Failed(Some(9)), "e");
        }),
        ("ready again", &|queues| {
            push_all(queues, "x");
            fail_all(queues, "mail", Released::Failed(Some(0)), "e");
        }),
        ("dead integers", &|queues| {
            push_integers(queues);
            fail_all(queues, "7", Released::Dead, "e");
        }),
    ];
    let all = cases.map(|(what, fill)| (what, measured(fill)));
    for (what, (taken, counted)) in all {
        println!("{what}: {taken} bytes, counted as {counted}");
    }
    assert!(all.iter().all(|(_, (taken, counted))| taken <= counted));
}

/// However full the queues are, items are handed out, fail and are done. Only what goes wrong is not written down.
#[test]
fn workers_go_on_where_nothing_more_has_room() {
    let length = PREPAID + content("a").len() as u64;
    let mut queues = Queues::new(Limits { bytes: 2 * length + 100, ..Limits::DEFAULT });
    push(&mut queues, "mail", &["a", "b"]);
    let third = JobOp::Push { queue: "mail".into(), items: vec![content("c")] };
    let full = Err(Rejection::BytesFull { limit: 2 * length + 100 });
    assert_eq!(call(&mut queues, third.clone()), full);

    let errors = |queues: &mut Queues| {
        let list = JobOp::ListItems { queue: "mail".into(), state: None, after: 0, most: 9 };
        let Ok(JobReply::Items(items, None)) = call(queues, list) else { panic!() };
        items.iter().map(|item| item.last_error.as_deref().map_or(0, str::len)).collect::<Vec<_>>()
    };
    let not_kept = "the error was not kept: the queues are full".len();
    let mut fail = |length: usize| {
        let lease = receive(&mut queues, "mail", 1, None)[0].lease;
        let failed = Released::Failed(Some(0));
        assert_eq!(release(&mut queues, lease, failed, &"e".repeat(length)), NONE_LOST);
        again(&queues);
        errors(&mut queues)
    };
    // The items take turns.
    assert_eq!(fail(80), [80, 0]);
    assert_eq!(fail(80), [80, not_kept]);
    assert_eq!(fail(100), [100, not_kept], "it takes the place of the one before");
    assert_eq!(fail(1), [100, not_kept]);
    assert_eq!(fail(0), [0, not_kept]);
    assert_eq!(fail(100), [0, 100]);

    // What is done makes room.
    let leases: Vec<u64> =
        receive(&mut queues, "mail", 2, None).iter().map(|it| it.lease).collect();
    assert_eq!(call(&mut queues, JobOp::Ack { leases }), NONE_LOST);
    assert_eq!(queues.size.prepaid, 0);
    assert_eq!(call(&mut queues, third), Ok(JobReply::Pushed { first: 3 }));
}

/// Integers take no room until they are handed out, and then they cannot be refused any.
#[test]
fn integers_are_handed_out_while_there_is_room() {
    let limit = 3 * PREPAID;
    let mut queues = Queues::new(Limits { bytes: limit, ..Limits::DEFAULT });
    push_integers(&mut queues);
    assert_eq!(queues.size.prepaid, 0);
    let items = receive(&mut queues, "7", 5, None);
    assert_eq!((items.len(), queues.size.prepaid), (3, limit));
    let full = Err(Rejection::BytesFull { limit });
    let pushed = JobOp::Push { queue: "mail".into(), items: vec![content("a")] };
    assert_eq!(call(&mut queues, pushed), full);
    let more = JobOp::Receive {
        queues: vec!["7".into()],
        most: 1,
        lease: None,
        extras: Default::default(),
    };
    assert_eq!(call(&mut queues, more), full);
    // What was handed out goes on, and makes room.
    assert_eq!(release(&mut queues, items[0].lease, Released::Failed(Some(0)), "e"), NONE_LOST);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![items[1].lease] }), NONE_LOST);
    assert_eq!(again(&queues).size.prepaid, 2 * PREPAID);
    assert_eq!(receive(&mut queues, "7", 5, None).len(), 1);
    assert_eq!(act(&mut queues, IntegerOp::Destroy { queue: 1 }), Ok(Answer::Destroyed));
    assert_eq!(queues.size.prepaid, 0);
}
