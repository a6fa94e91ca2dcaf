//! Whatever callers create counts for at least the memory that it takes, and little enough for millions of jobs.

use super::flows::{checkpoint, finish_all, spawn};
use super::lean::*;
use super::moves::{move_items, redirect};
use super::*;
use crate::model::operation::Terms;

const JOBS: u64 = 3_000;
const AMPLE: u64 = 1 << 40;

/// Each kind, and how many such jobs 512 MiB must hold.
const KINDS: [(&str, Kind, u64); 9] = [
    ("plain", PLAIN, 1_500_000),
    ("a priority", |n| ItemOptions { priority: Some(1 + (n % 9) as i32), ..PLAIN(n) }, 1_500_000),
    ("a delay", |n| ItemOptions { delay: Some(1 + n * 7_919 % 86_400_000), ..PLAIN(n) }, 1_500_000),
    ("a ttl", |n| ItemOptions { ttl: Some(86_400_000), ..PLAIN(n) }, 1_500_000),
    (
        "every other one a priority",
        |n| ItemOptions { priority: (n % 2 == 0).then_some(1), ..PLAIN(n) },
        1_500_000,
    ),
    (
        "a tenant",
        |n| ItemOptions { group: Some(format!("tenant-{}", 100 + n % 30).into()), ..PLAIN(n) },
        1_500_000,
    ),
    ("a key", |n| ItemOptions { key: name(n, 36), ..PLAIN(n) }, 750_000),
    ("a group", |n| ItemOptions { group: name(n, 16), ..PLAIN(n) }, 750_000),
    (
        "all three",
        |n| ItemOptions { key: name(n, 36), group: name(n, 16), delay: Some(60_000), ..PLAIN(n) },
        500_000,
    ),
];

/// The memory that a state takes, and what it counts for.
pub(super) fn measured(fill: impl Fn(&mut Queues)) -> (u64, u64) {
    let mut counted = 0;
    let taken = allocation_counter::measure(|| {
        let mut queues = lean(AMPLE);
        // Numbers are as long as in a state of millions.
        (queues.least_id, queues.last_lease, queues.clock, queues.bodies.last) =
            (3_000_000, 30_000_000, 1 << 20, 3_000_000);
        fill(&mut queues);
        counted = queues.state_memory();
        std::mem::forget(queues);
    });
    // The allocator adds a header to each allocation.
    ((taken.bytes_current + 8 * taken.count_current).cast_unsigned(), counted)
}

fn push_due(queues: &mut Queues, kind: Kind, body: usize) {
    let changes = SettingChanges {
        max_leased_per_group: Some(0),
        keep_dead: Some(9_999),
        ..Default::default()
    };
    call(queues, JobOp::Set { queue: "q".into(), changes, texts: Default::default() }).unwrap();
    (0..JOBS / 100).for_each(|_| drop(push_hundred(queues, "q", kind, body).unwrap()));
    if kind(0).delay.is_some() {
        (0..JOBS / 1_000).for_each(|_| internal(queues, InternalOp::Due { now: NOW + 86_400_000 }));
    }
}

fn lease_all(queues: &mut Queues) {
    while !take(queues, "q").unwrap().is_empty() {}
}

type Step = (&'static str, fn(&mut Queues));

#[test]
fn jobs_take_no_more_memory_than_they_count_for_whatever_becomes_of_them() {
    let steps: [Step; 5] = [
        ("pushed", |_| {}),
        ("leased", lease_all),
        ("abandoned", |queues| {
            lease_all(queues);
            (0..2 + JOBS / 1_000).for_each(|_| tick(queues));
        }),
        ("delayed", |queues| {
            assert_eq!(fail_each(queues, "q", Released::Failed(Some(9)), 20), JOBS)
        }),
        ("dead", |queues| assert_eq!(fail_each(queues, "q", Released::Dead, 1_000), JOBS)),
    ];
    let mut uncounted = Vec::new();
    let short = KINDS.iter().take(2).map(|(what, kind, _)| (what, kind, 200));
    for (what, kind, body) in KINDS.iter().map(|(what, kind, _)| (what, kind, 600)).chain(short) {
        for (step, then) in steps {
            let (taken, counted) = measured(|queues| {
                push_due(queues, *kind, body);
                then(queues);
            });
            println!(
                "{what}, {body} bytes, {step}: {} bytes, counted as {}",
                taken / JOBS,
                counted / JOBS
            );
            uncounted.extend((taken > counted).then_some((what, body, step)));
        }
    }
    assert_eq!(uncounted, []);
}

#[test]
fn queues_keys_and_schedules_take_no_more_memory_than_they_count_for() {
    fn each_queue(queues: &mut Queues, then: impl Fn(&mut Queues, &str)) {
        for queue in (0..300).flat_map(|number| name(number, 100)) {
            let changes =
                SettingChanges { keep_keys: Some(9), keep_dead: Some(9), ..Default::default() };
            call(queues, JobOp::Set { queue: (*queue).into(), changes, texts: Default::default() })
                .unwrap();
            then(queues, &queue);
        }
    }
    fn push_one(queues: &mut Queues, queue: &str, options: &ItemOptions) {
        let items = vec![Content::with_options(NOW, options, Vec::new(), b"x")];
        call(queues, JobOp::Push { queue: queue.into(), items }).unwrap();
    }
    fn all_options() -> ItemOptions {
        ItemOptions { key: name(1, 100), group: name(1, 100), ttl: Some(9), ..Default::default() }
    }
    let cases: [Step; 8] = [
        ("queues of integers", |queues| {
            for label in 1..=1_000 {
                act(queues, IntegerOp::Create { label }).unwrap();
                act(queues, IntegerOp::Push { queue: label, item: 1 }).unwrap();
            }
        }),
        ("settings", |queues| each_queue(queues, |_, _| {})),
        ("one dead job", |queues| {
            each_queue(queues, |queues, queue| {
                push_one(queues, queue, &PLAIN(0));
                fail_each(queues, queue, Released::Dead, 9);
            })
        }),
        ("one job with options", |queues| {
            each_queue(queues, |queues, queue| push_one(queues, queue, &all_options()))
        }),
        ("one leased job", |queues| {
            each_queue(queues, |queues, queue| {
                push_one(queues, queue, &all_options());
                take(queues, queue).unwrap();
            })
        }),
        ("a schedule", |queues| {
            each_queue(queues, |queues, queue| {
                let [name, cron, zone] = [100, 200, 100].map(|length| name(1, length).unwrap());
                let (item, next, skips) = (content("x"), Default::default(), Default::default());
                let schedule = Schedule { name, cron, zone, item, next, last: 0, skips };
                call(queues, JobOp::SetSchedule { queue: queue.into(), schedule }).unwrap();
            })
        }),
        ("kept keys", |queues| {
            let changes = SettingChanges { keep_keys: Some(9), ..Default::default() };
            call(queues, JobOp::Set { queue: "q".into(), changes, texts: Default::default() })
                .unwrap();
            push_due(queues, |n| ItemOptions { key: name(n, 100), ..PLAIN(n) }, 1);
            for _ in 0..JOBS / 100 {
                let leases = take(queues, "q").unwrap().iter().map(|item| item.lease).collect();
                assert_eq!(call(queues, JobOp::Ack { leases }), NONE_LOST);
            }
        }),
        ("dead integers", |queues| {
            act(queues, IntegerOp::Create { label: 7 }).unwrap();
            (0..JOBS).for_each(|_| {
                assert!(act(queues, IntegerOp::Push { queue: 1, item: i64::MIN }).is_ok())
            });
            fail_each(queues, "7", Released::Dead, 9);
        }),
    ];
    let all = cases.map(|(what, fill)| (what, measured(fill)));
    println!("{all:?}");
    assert!(all.iter().all(|(_, (taken, counted))| taken <= counted));
}

#[test]
fn subscriptions_and_published_items_take_no_more_memory_than_they_count_for() {
    fn subscribe_all(queues: &mut Queues, text: impl Fn(u64) -> String) {
        (0..JOBS).for_each(|it| drop(call(queues, subscribe("q", &text(it), false)).unwrap()));
    }
    fn publish_to(queues: &mut Queues, count: u64, kind: Kind) {
        for number in 0..count {
            call(queues, subscribe(&format!("q{number}"), "*", false)).unwrap();
        }
        for number in 0..JOBS / count {
            let options = ItemOptions { topic: name(1, 100), ..kind(number) };
            let item = Content::with_options(NOW, &options, Vec::new(), &[b'x'; 600]);
            call(queues, publish(&name(1, 100).unwrap(), vec![item])).unwrap();
        }
        queues.bodies_mut().drop_loose_beyond(0);
    }
    let cases: [Step; 7] = [
        ("short names", |queues| subscribe_all(queues, |it| it.to_string())),
        ("long prefixes", |queues| subscribe_all(queues, |it| format!("{it:099}*"))),
        ("queues that age and idle", |queues| {
            for queue in (0..300).flat_map(|number| name(number, 100)) {
                let (max_age, max_idle) = (Some(9), Some(9));
                let changes = SettingChanges { max_age, max_idle, ..Default::default() };
                call(
                    queues,
                    JobOp::Set { queue: (*queue).into(), changes, texts: Default::default() },
                )
                .unwrap();
                call(queues, subscribe(&queue, &queue, true)).unwrap();
                call(queues, publish(&queue, vec![content("x")])).unwrap();
            }
        }),
        ("two queues", |queues| publish_to(queues, 2, PLAIN)),
        ("many queues", |queues| publish_to(queues, 300, PLAIN)),
        ("with options", |queues| publish_to(queues, 2, KINDS[8].1)),
        ("dead", |queues| {
            publish_to(queues, 2, PLAIN);
            fail_each(queues, "q0", Released::Dead, 9);
            fail_each(queues, "q1", Released::Dead, 9);
        }),
    ];
    let all = cases.map(|(what, fill)| (what, measured(fill)));
    println!("{all:?}");
    assert!(all.iter().all(|(_, (taken, counted))| taken <= counted));
}

#[test]
fn what_sqs_needs_takes_no_more_memory_than_it_counts_for() {
    fn take_with_time(queues: &mut Queues, queue: &str) -> Vec<Item> {
        let extras = ReceiveExtras { time: NOW, ..Default::default() };
        let receive =
            JobOp::Receive { queues: vec![queue.into()], most: 100, lease: Some(1), extras };
        call(queues, receive).unwrap().handed_out().to_vec()
    }
    fn abandon(queues: &mut Queues, queue: &str) {
        while !take_with_time(queues, queue).is_empty() {}
        (0..2 + JOBS / 1_000).for_each(|_| tick(queues));
    }
    fn dead_letters(queues: &mut Queues, kind: Kind) {
        configure(
            queues,
            "dead",
            SettingChanges { max_leased_per_group: Some(0), ..Default::default() },
        );
        redirect(queues, "q", "dead");
        push_due(queues, kind, 600);
        abandon(queues, "q");
        assert_eq!(queues.summary("dead").unwrap().counts, [JOBS, 0, 0, 0]);
    }
    let cases: [Step; 9] = [
        ("first times", |queues| {
            push_due(queues, PLAIN, 600);
            abandon(queues, "q");
        }),
        ("dead letters", |queues| dead_letters(queues, PLAIN)),
        ("debounced dead letters", |queues| {
            dead_letters(queues, |n| ItemOptions {
                key: name(n, 16),
                replace: Some(true),
                ..PLAIN(n)
            });
        }),
        ("leased dead letters", |queues| {
            dead_letters(queues, KINDS[8].1);
            while !take_with_time(queues, "dead").is_empty() {}
        }),
        ("moved items", |queues| {
            push_due(queues, PLAIN, 600);
            configure(queues, "to", SettingChanges::default());
            for page in 0..JOBS / 1_000 {
                let ids = (0..1_000).map(|id| 3_000_000 + page * 1_000 + id).collect();
                assert_eq!(move_items(queues, ["q", "to"], ids, NOW), Ok(JobReply::Changed(1_000)));
            }
            fail_each(queues, "to", Released::Dead, 9);
        }),
        ("a window", |queues| {
            configure(queues, "q", SettingChanges { key_window: Some(300), ..Default::default() });
            push_due(queues, |n| ItemOptions { key: name(n, 64), ..PLAIN(n) }, 1);
            for _ in 0..JOBS / 100 {
                let leases = take(queues, "q").unwrap().iter().map(|item| item.lease).collect();
                assert_eq!(call(queues, JobOp::Ack { leases }), NONE_LOST);
            }
        }),
        ("one-time names", |queues| {
            queues.sequence = 1 << 32;
            internal(queues, InternalOp::Raise { level: crate::model::types::Level::HIGHEST });
            let mut random = crate::test_tools::Random::new(1);
            for _ in 0..JOBS {
                let terms = Terms {
                    one_time_name: Some([random.next(), random.next()]),
                    ..Terms::default()
                };
                let push = JobOp::Push { queue: "q".into(), items: vec![content("")] };
                queues.deliver(ORIGIN, &Operation::new(push, None).with_terms(terms));
                call(
                    queues,
                    JobOp::Remove { queue: "q".into(), which: Which::State(State::Ready) },
                )
                .unwrap();
            }
        }),
        ("one annotation", |queues| annotate(queues, 1)),
        ("many annotations", |queues| annotate(queues, 200)),
    ];
    fn annotate(queues: &mut Queues, count: u64) {
        for queue in 0..30 {
            let annotations = (0..count).map(|key| (format!("{key:03}").into(), Some("x".into())));
            let texts = TextChanges {
                dead_queue: Some("dead".into()),
                annotations: annotations.collect(),
                ..Default::default()
            };
            set_texts(queues, &format!("q{queue}"), SettingChanges::default(), texts);
        }
    }
    let all = cases.map(|(what, fill)| (what, measured(fill)));
    println!("{all:?}");
    assert!(all.iter().all(|(_, (taken, counted))| taken <= counted));
}

#[test]
fn scopes_ages_delays_overrides_and_bursts_take_no_more_memory_than_they_count_for() {
    const SCOPED: Kind = |n| ItemOptions {
        key: name(n, 36),
        key_scope: name(1, 20),
        max_age: Some(9_000),
        ..PLAIN(n)
    };
    fn each_queue(queues: &mut Queues, changes: SettingChanges, texts: &TextChanges) {
        (0..100).for_each(|it| set_texts(queues, &format!("q{it}"), changes, texts.clone()));
    }
    fn delay_all(queues: &mut Queues, kind: Kind) {
        push_due(queues, kind, 600);
        for job in Vec::from_iter((0..JOBS / 100).flat_map(|_| take(queues, "q").unwrap())) {
            exact::release_at(queues, job.lease, Released::Failed(Some(9)), NOW + job.lease, 0);
        }
    }
    /// Each group gets one job a tick, so it has many batches of slots.
    fn bursts(queues: &mut Queues, groups: u64) {
        let (count, period) = (Some(99_999), Some(900));
        let changes = SettingChanges {
            max_per_period: count,
            rate_period: period,
            burst: Some(50_000),
            max_per_group: Some(45),
            group_period: period,
            group_burst: Some(30),
            ..Default::default()
        };
        configure(queues, "q", changes);
        for _ in 0..30 {
            push_with(
                queues,
                "q",
                &Vec::from_iter((0..groups).map(|n| in_group(&name(n, 100).unwrap()))),
            );
            let leases = take(queues, "q").unwrap().iter().map(|job| job.lease).collect();
            call(queues, JobOp::Ack { leases }).unwrap();
            (0..25).for_each(|_| tick(queues));
        }
    }
    let cases: [Step; 9] = [
        ("scopes", |queues| push_due(queues, SCOPED, 600)),
        ("kept scopes", |queues| {
            configure(queues, "q", SettingChanges { keep_keys: Some(9), ..Default::default() });
            push_due(queues, SCOPED, 1);
            for _ in 0..JOBS / 100 {
                let leases = take(queues, "q").unwrap().iter().map(|item| item.lease).collect();
                assert_eq!(call(queues, JobOp::Ack { leases }), NONE_LOST);
            }
        }),
        ("exact delays", |queues| delay_all(queues, PLAIN)),
        ("exact delays in groups", |queues| delay_all(queues, KINDS[5].1)),
        ("exact delays with scopes", |queues| delay_all(queues, SCOPED)),
        ("overrides", |queues| {
            let changes = SettingChanges { paused: Some(true), ..Default::default() };
            each_queue(queues, changes, &TextChanges { as_override: true, ..Default::default() });
        }),
        ("attempts", |queues| {
            let texts =
                TextChanges { task_attempts: [("t".into(), 9)].into(), ..Default::default() };
            each_queue(queues, SettingChanges::default(), &texts);
        }),
        ("a burst", |queues| bursts(queues, 1)),
        ("bursts", |queues| bursts(queues, 100)),
    ];
    let raise = InternalOp::Raise { level: crate::model::types::Level::V0_6 };
    let all = cases.map(|(what, fill)| {
        (
            what,
            measured(|queues| {
                internal(queues, raise.clone());
                fill(queues);
            }),
        )
    });
    println!("{all:?}");
    assert!(all.iter().all(|(_, (taken, counted))| taken <= counted));
}

#[test]
fn half_a_gibibyte_holds_the_promised_jobs() {
    let limit = lean(512 << 20).fill().1;
    for (what, kind, promised) in KINDS {
        let mut queues = lean(AMPLE);
        queues.bodies.last = 3_000_000;
        push_due(&mut queues, kind, 600);
        let before = queues.fill().0;
        push_hundred(&mut queues, "q", kind, 600).unwrap();
        let fit = limit * 100 / (queues.fill().0 - before);
        assert!(fit >= promised, "only {fit} jobs with {what} fit");
    }
}

#[test]
fn flows_take_no_more_memory_than_they_count_for() {
    fn fan_out(queues: &mut Queues, parents: u64) {
        let children = vec![Content::new(NOW, Vec::new(), b"{}"); (JOBS / parents) as usize];
        (0..parents).for_each(|_| spawn(queues, ["flows", "q"], &children));
    }
    fn save_all(queues: &mut Queues) {
        let progress = Some(Progress { done: u64::MAX, total: u64::MAX });
        for item in Vec::from_iter((0..JOBS / 100).flat_map(|_| take(queues, "q").unwrap())) {
            call(queues, JobOp::Save(Save { progress, ..checkpoint(item.lease, 1, 9) })).unwrap();
        }
    }
    let steps: [Step; 6] = [
        ("pushed", |_| {}),
        ("leased", lease_all),
        ("saved", save_all),
        ("dead", |queues| assert_eq!(fail_each(queues, "q", Released::Dead, 9), JOBS)),
        ("empty results", |queues| finish_all(queues, "q", 0).unwrap()),
        ("results", |queues| finish_all(queues, "q", 250).unwrap()),
    ];
    let mut all = Vec::new();
    for (parents, (step, then)) in [1, JOBS].into_iter().flat_map(|it| steps.map(|step| (it, step)))
    {
        all.push((
            step,
            measured(|queues| {
                fan_out(queues, parents);
                then(queues);
            }),
        ));
    }
    all.push((
        "queues",
        measured(|queues| {
            for queue in (0..300).flat_map(|number| name(number, 100)) {
                spawn(queues, [&queue, &queue], &[content(""), content("")]);
                let first = receive(queues, &queue, 1, None);
                call(queues, flows::finish(&first, 0)).unwrap();
            }
        }),
    ));
    println!("{all:?}");
    assert!(all.iter().all(|(_, (taken, counted))| taken <= counted));
}

#[test]
fn failure_handlers_and_the_jobs_that_wait_for_them_take_no_more_memory_than_they_count_for() {
    fn cancel_and_retry(queues: &mut Queues, queue: &str, jobs: u64) {
        let texts = TextChanges { on_failure: [("t".into(), true)].into(), ..Default::default() };
        set_texts(queues, queue, SettingChanges::default(), texts);
        for number in 0..jobs {
            let options = ItemOptions { key: name(number, 16), ..Default::default() };
            let items = vec![Content::with_options(NOW, &options, vec![("task", "t")], b"1")];
            call(queues, JobOp::Push { queue: queue.into(), items }).unwrap();
            let id = queues.named_queue(queue).unwrap().1.ready().next_id() - 1;
            for action in [ItemAction::Cancel, ItemAction::Retry] {
                let selection =
                    Selection { ids: vec![id], states: StateSet::default(), before_lease: 0 };
                let change = JobOp::Change { queue: queue.into(), action, selection };
                assert_eq!(call(queues, change), Ok(JobReply::Changed(1)));
            }
        }
        assert_eq!(queues.summary(queue).unwrap().count(State::Delayed), jobs);
    }
    for (count, jobs) in [(1, JOBS), (300, 1)] {
        let (taken, counted) = measured(|queues| {
            internal(queues, InternalOp::Raise { level: crate::model::types::Level::HIGHEST });
            (0..count).for_each(|number| cancel_and_retry(queues, &format!("q{number}"), jobs));
        });
        println!("{taken} of {counted}");
        assert!(taken <= counted);
    }
}

#[test]
fn half_a_gibibyte_holds_a_million_children_or_their_results() {
    for length in [64, 600] {
        let mut queues = lean_at(crate::model::types::Level::V0_5, 512 << 20);
        let child = Content::new(NOW, Vec::new(), &vec![b'x'; length]);
        let fit = |queues: &Queues| queues.fill().1 * JOBS / queues.fill().0;
        spawn(&mut queues, ["flows", "q"], &vec![child; JOBS as usize]);
        assert!(fit(&queues) >= 1_000_000, "{} children", fit(&queues));
        finish_all(&mut queues, "q", length).unwrap();
        assert!(fit(&queues) >= 1_000_000, "{} results", fit(&queues));
    }
}
