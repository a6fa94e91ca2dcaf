//! No kind of call takes a prefix far beyond its lines, or takes another's idempotency keys. Each test also shows what release 0.6.0 did.

use super::flows::{checkpoint, finish};
use super::lean::*;
use super::shares::{fill, jobs, quota, send};
use super::signals::wait_for;
use super::*;
use crate::model::operation::{Resource, Sender, Terms};
use crate::model::types::Level;

const BOTH: [Level; 2] = [Level::V0_6, Level::HIGHEST];
const QUOTA: u64 = 2 << 20;

fn leases(queues: &mut Queues, queue: &str, most: u32) -> Vec<u64> {
    let (names, extras) = (vec![queue.into()], ReceiveExtras::default());
    let received = call(queues, JobOp::Receive { queues: names, most, lease: None, extras });
    received.map_or(Vec::new(), |it| it.handed_out().iter().map(|job| job.lease).collect())
}

/// Whether a job has saved a step, and waits. Otherwise it goes back for later.
fn sleeps(queues: &mut Queues, lease: u64) -> bool {
    let wait_for =
        Some(WaitFor { other_names: Vec::new(), name: "go".into(), timeout: None, time: NOW });
    let sleeps = call(queues, JobOp::Save(Save { wait_for, ..checkpoint(lease, 1, 9) })).is_ok();
    if !sleeps {
        assert_eq!(release(queues, lease, Released::Snoozed(60), "no space"), NONE_LOST);
    }
    sleeps
}

fn passes_on(queues: &mut Queues, lease: u64, queue: &str, items: Vec<Content>) -> bool {
    let pushes = vec![Batch { queue: queue.into(), items }];
    call(queues, JobOp::Commit { acks: vec![lease], pushes }).is_ok()
}

#[test]
fn small_queues_whose_jobs_sleep_refuse_no_send_of_another_prefix() {
    let accepted = |level| {
        let queues = &mut lean_at(level, 3 << 20);
        let names = Vec::from_iter((0..120).map(|it| format!("hog.{it}")));
        for _ in 0..10 {
            for name in &names {
                drop(send(queues, name, 1));
            }
        }
        for _ in 0..10 {
            for name in &names {
                leases(queues, name, 1).into_iter().for_each(|it| _ = sleeps(queues, it));
            }
        }
        *queues = again(queues);
        (0..100)
            .filter(|_| {
                call(queues, JobOp::Push { queue: "shop".into(), items: vec![content("")] }).is_ok()
            })
            .count()
    };
    assert_eq!(BOTH.map(accepted), [0, 100]);
}

#[test]
fn sleepers_in_a_large_queue_leave_room_for_the_small_queues_of_their_prefix() {
    let queues = &mut lean_at(Level::HIGHEST, 3 << 20);
    fill(queues, "shop.large");
    for _ in 0..500 {
        leases(queues, "shop.large", 1).into_iter().for_each(|it| _ = sleeps(queues, it));
        send(queues, "shop.mail", 5).unwrap();
        let leases = leases(queues, "shop.mail", 5);
        assert_eq!(call(queues, JobOp::Ack { leases }), NONE_LOST);
    }
}

/// Lets the prefix `q` grow in one way until that is refused, and gives what it then holds, in percent of its quota.
fn grown(level: Level, resource: Resource, step: fn(&mut Queues, u64) -> bool) -> u64 {
    let (queues, limit) =
        (&mut lean_at(level, 1 << 30), if resource == Resource::Disk { 16 * QUOTA } else { QUOTA });
    quota(queues, "q", resource, limit).unwrap();
    let percent = |queues: &Queues| queues.holdings.of("q").of(resource) * 100 / limit;
    (0..10).for_each(|_| drop(send(queues, "q", 100).unwrap()));
    let mut number = 1;
    while percent(queues) < 200 && step(queues, number) {
        queues.bodies_mut().drop_loose_beyond(0);
        number += 1;
    }
    // A restart forgives nothing.
    *queues = again(queues);
    let grown = percent(queues);
    assert!(grown >= 200 || !step(queues, number + 1));
    let leases = leases(queues, "q", 2);
    assert_eq!(release(queues, leases[0], Released::Dead, "failed"), NONE_LOST);
    assert_eq!(call(queues, JobOp::Ack { leases: vec![leases[1]] }), NONE_LOST);
    grown
}

#[test]
fn nothing_takes_a_prefix_far_beyond_its_quota() {
    type Step = fn(&mut Queues, u64) -> bool;
    fn next(queues: &mut Queues) -> u64 {
        leases(queues, "q", 1)[0]
    }
    fn signal(queues: &mut Queues, id: u64) -> bool {
        signals::send(queues, By::Id(id), "go", 16_000).is_ok()
    }
    let ways: [(&str, Resource, Step); 9] = [
        ("early signals", Resource::Memory, signal),
        ("awaited signals", Resource::Memory, |queues, id| {
            // All wait before the first is woken, because a woken job goes first.
            if id == 1 {
                leases(queues, "q", 100).into_iter().for_each(|it| wait_for(queues, it, "go"));
                (0..300).for_each(|_| {
                    let lease = next(queues);
                    wait_for(queues, lease, "go");
                });
            }
            signal(queues, id)
        }),
        ("follow-ups", Resource::Memory, |queues, _| {
            let lease = next(queues);
            passes_on(queues, lease, "q", jobs(100))
        }),
        ("follow-ups to new queues", Resource::Memory, |queues, number| {
            let lease = next(queues);
            passes_on(queues, lease, &format!("q.{number}"), jobs(100))
        }),
        ("long follow-ups", Resource::Disk, |queues, _| {
            let lease = next(queues);
            passes_on(queues, lease, "q.next", vec![Content::new(NOW, Vec::new(), &[0; 500_000])])
        }),
        ("checkpoints", Resource::Disk, |queues, _| {
            let lease = next(queues);
            let archive = vec![Content::of_body(&[0; 400_000])];
            call(queues, JobOp::Save(Save { archive, ..checkpoint(lease, 1, 60_000) })).is_ok()
        }),
        ("results", Resource::Disk, |queues, number| {
            if number == 1 {
                flows::spawn(queues, ["q.flows", "q.parts"], &vec![content(""); 1_500]);
            }
            let children = receive(queues, "q.parts", 10, None);
            call(queues, finish(&children, 60_000)).is_ok()
        }),
        ("children", Resource::Memory, |queues, _| {
            let later = ItemOptions { due_time: Some(NOW + 86_400_000), ..ItemOptions::default() };
            let items = vec![Content::with_options(NOW, &later, Vec::new(), b""); 100];
            let (lease, children) = (next(queues), vec![Batch { queue: "q.parts".into(), items }]);
            call(queues, JobOp::Save(Save { children, ..checkpoint(lease, 1, 9) })).is_ok()
        }),
        ("annotations", Resource::Memory, |queues, number| {
            if number == 1 {
                (1..100).for_each(|it| drop(send(queues, &format!("q.{it}"), 1).unwrap()));
            }
            let annotations = [("note".into(), Some("x".repeat(60_000).into()))].into();
            let (queue, texts) =
                (format!("q.{number}").into(), TextChanges { annotations, ..Default::default() });
            call(queues, JobOp::Set { queue, changes: Default::default(), texts }).is_ok()
        }),
    ];
    for (way, resource, step) in ways {
        let [before, now] = BOTH.map(|level| grown(level, resource, step));
        assert!(before >= 200 && (90..=113).contains(&now), "{way}: {before} %, {now} %");
    }
}

#[test]
fn a_pipeline_that_grows_at_each_stage_drains_whatever_line_it_is_beyond() {
    type Lower = fn(&mut Queues);
    let lowerings: [Lower; 3] = [
        |_| {},
        |queues| drop(quota(queues, "shop", Resource::Memory, 1).unwrap()),
        |queues| internal(queues, InternalOp::Limit { memory: 2 << 20 }),
    ];
    for (case, lower) in lowerings.into_iter().enumerate() {
        let queues = &mut lean_at(Level::HIGHEST, 3 << 20);
        let stages = ["shop.a", "shop.b", "shop.c", "shop.d"];
        stages.into_iter().for_each(|it| {
            configure(queues, it, SettingChanges { max_attempts: Some(0), ..Default::default() })
        });
        fill(queues, "shop.a");
        lower(queues);
        // Each job saves a step, and all but the last send two more. Earlier stages take all that they can get.
        let run = |queues: &mut Queues, stage: usize| {
            let Some(job) = receive(queues, stages[stage], 1, None).pop() else { return false };
            let has_saved = job.flow.as_ref().is_some_and(|it| it.saved.is_some());
            let is_done = (has_saved
                || call(queues, JobOp::Save(checkpoint(job.lease, 1, 9))).is_ok())
                && match stages.get(stage + 1) {
                    Some(next) => passes_on(queues, job.lease, next, jobs(2)),
                    None => call(queues, JobOp::Ack { leases: vec![job.lease] }) == NONE_LOST,
                };
            release(queues, job.lease, Released::Untried(0), "").unwrap();
            is_done
        };
        let mut finished = 0;
        while finished < 300 {
            let stage = (0..stages.len()).find(|stage| run(queues, *stage));
            assert!(stage.is_some(), "case {case}: no stage can go on after {finished} jobs");
            finished += u64::from(stage == Some(3));
        }
    }
}

/// A push with an idempotency key. A caller without a token has no name.
fn is_duplicate(
    queues: &mut Queues,
    [caller, queue]: [&str; 2],
    key: u64,
    is_one_time: bool,
) -> bool {
    let push = JobOp::Push { queue: queue.into(), items: vec![content(caller)] };
    let name = RequestName { client: format!("{caller}-{queue}-{key}").into(), number: 1 };
    let terms = Terms { one_time_name: is_one_time.then_some([key; 2]), ..Terms::default() };
    let mut operation = Operation::new(push, (!is_one_time).then_some(name)).with_terms(terms);
    operation.set_sender(Sender::new(caller));
    queues.mark(&mut operation);
    queues.deliver(ORIGIN, &operation).unwrap().duplicate
}

#[test]
fn a_flood_of_sends_forgets_no_idempotency_key_of_another_caller() {
    const MEMORY: u64 = 1 << 20;
    for [hog, shop] in [[["hog", "q"], ["shop", "q"]], [["", "hog.q"], ["", "shop.q"]]] {
        for [floods_once, sends_once] in
            [[false, false], [false, true], [true, false], [true, true]]
        {
            let known = |level| {
                let queues = &mut lean_at(level, MEMORY);
                for key in 0..20 {
                    assert!(!is_duplicate(queues, shop, key, sends_once));
                }
                // Named sends are kept although they are refused.
                let max_items = (!floods_once).then_some(1);
                configure(queues, hog[1], SettingChanges { max_items, ..Default::default() });
                for key in 100..1_500 {
                    is_duplicate(queues, hog, key, floods_once);
                    assert!(queues.answers_memory() <= MEMORY / 16);
                    if key % 700 == 0 {
                        *queues = again(queues);
                    }
                }
                (0..20).filter(|key| is_duplicate(queues, shop, *key, sends_once)).count()
            };
            let before = if floods_once == sends_once { 0 } else { 20 };
            assert_eq!(BOTH.map(known), [before, 20], "{hog:?}, {floods_once}, {sends_once}");
        }
    }
}

#[test]
fn the_keys_of_callers_that_are_gone_leave_a_quarter_to_a_busy_one() {
    let queues = &mut lean_at(Level::HIGHEST, 1 << 20);
    (0..300).for_each(|it| _ = is_duplicate(queues, [&it.to_string(), "q"], 0, false));
    (0..300).for_each(|key| _ = is_duplicate(queues, ["busy", "q"], key, false));
    // The table has about 200.
    assert!((255..300).all(|key| is_duplicate(queues, ["busy", "q"], key, false)));
}

#[test]
fn the_keys_of_an_earlier_release_give_way_to_new_ones() {
    for is_one_time in [false, true] {
        let queues = &mut lean_at(Level::V0_6, 1 << 20);
        let send = |queues: &mut Queues, key| is_duplicate(queues, ["shop", "q"], key, is_one_time);
        let count = if is_one_time { 700 } else { 180 };
        (0..1_000).for_each(|key| _ = send(queues, key));
        internal(queues, InternalOp::Raise { level: Level::HIGHEST });
        (1_000..1_000 + count).for_each(|key| _ = send(queues, key));
        assert!((1_000..1_000 + count).all(|key| send(queues, key)), "{is_one_time}");
    }
}

#[test]
fn results_from_another_prefix_count_against_the_quota_of_their_parent() {
    let grown = |level| {
        let queues = &mut lean_at(level, 1 << 30);
        quota(queues, "q", Resource::Memory, QUOTA).unwrap();
        send(queues, "q", 1).unwrap();
        let lease = leases(queues, "q", 1)[0];
        for version in 1..=250 {
            let children = vec![Batch { queue: "other".into(), items: vec![content(""); 100] }];
            let save = Save { children, ..checkpoint(lease, version, 9) };
            if call(queues, JobOp::Save(save)).is_err() {
                break;
            }
            flows::finish_all(queues, "other", 200).unwrap();
        }
        queues.holdings.of("q").of(Resource::Memory) * 100 / QUOTA
    };
    let [before, now] = BOTH.map(grown);
    assert!(before >= 200 && (90..=113).contains(&now), "{before} %, {now} %");
}
