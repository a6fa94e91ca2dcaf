//! The tasks of jobs: their counts, their bounds, their cost, and their events.

use std::collections::BTreeMap;

use super::lean::*;
use super::moves::{move_items, redirect};
use super::*;
use crate::core::jobs::queue::Recording;
use crate::model::operation::Terms;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::job_event::events_in;
use crate::model::operation::work::limits::MAX_TASKS;
use crate::model::operation::work::task::{SQS_TASK, TaskHash};
use crate::model::types::Level;

/// The lengths of a body that stays in memory, and of one that gets a stub.
const LENGTHS: [usize; 2] = [9, 600];

fn roomy() -> Queues {
    lean_at(Level::HIGHEST, 1 << 40)
}

fn job(task: &str, length: usize) -> Content {
    Content::new(NOW, vec![("task", task)], &vec![b'x'; length])
}

fn send(queues: &mut Queues, queue: &str, task: &str, length: usize) -> u64 {
    let push = JobOp::Push { queue: queue.into(), items: vec![job(task, length)] };
    call(queues, push).unwrap().ids(&[1]).unwrap()[0]
}

fn remove(queues: &mut Queues, queue: &str, ids: &[u64]) {
    call(queues, JobOp::Remove { queue: queue.into(), which: Which::Ids(ids.into()) }).unwrap();
}

/// How many jobs of a task are ready, leased, delayed and dead. A snapshot must give the same.
fn counts(queues: &Queues, queue: &str, task: &str) -> [u64; 4] {
    let rows = queues.task_counts(&queue.into()).unwrap();
    assert_eq!(again(queues).task_counts(&queue.into()).unwrap(), rows);
    rows.iter().find(|row| row.task == task).map_or([0; 4], |row| row.counts)
}

/// The ids that the filter finds, and whether that took long bodies.
fn found(queues: &Queues, queue: &str, task: &str) -> (Vec<u64>, bool) {
    let (name, filter) = (queue.into(), Filter { task: Some(task.into()), ..Filter::default() });
    let (mut items, _) = queues.find_items(&name, &filter, 0, false).unwrap();
    let reads = queues.needs_contents(&name, &filter, &items);
    let whole =
        |it: &Content| it.stub().map_or(it, |it| queues.bodies().loose(it).unwrap()).clone();
    items.retain(|item| !reads || filter.allows_content(&whole(&item.content)));
    (ids_of(&items), reads)
}

#[test]
fn a_task_stays_with_its_job_in_counts_and_events() {
    for length in LENGTHS {
        let (queues, recording) =
            (&mut roomy(), Recording { has_bodies: false, most_bytes: 1 << 20 });
        call(queues, subscribe("q", "news", false)).unwrap();
        call(queues, subscribe("copy", "news", false)).unwrap();
        configure(queues, "dead", SettingChanges::default());
        redirect(queues, "q", "dead");
        queues.drain_events(recording, 0, |_, _, _| {});
        queues.begin_entry(1);

        call(queues, publish("news", vec![job("mail", length)])).unwrap();
        let lease = take(queues, "q").unwrap()[0].lease;
        assert_eq!(counts(queues, "q", "mail"), [0, 1, 0, 0]);
        release(queues, lease, Released::Failed(None), "no").unwrap();
        assert_eq!(queues.task_counts(&"q".into()).unwrap(), []);
        assert_eq!(counts(queues, "dead", "mail"), [1, 0, 0, 0]);
        fail_each(queues, "dead", Released::Failed(Some(9)), 2);
        fail_each(queues, "copy", Released::Dead, 2);
        move_items(queues, ["dead", "copy"], vec![1], NOW).unwrap();
        assert_eq!(counts(queues, "copy", "mail"), [0, 0, 1, 1]);
        assert_eq!(found(queues, "copy", "mail"), (vec![1, 2], false));
        remove(queues, "copy", &[2]);
        call(queues, JobOp::Retry { queue: "copy".into(), ids: vec![1] }).unwrap();
        let leases = vec![take(queues, "copy").unwrap()[0].lease];
        call(queues, JobOp::Ack { leases }).unwrap();
        assert_eq!(queues.task_counts(&"copy".into()).unwrap(), []);

        let mut tasks = Vec::new();
        queues.drain_events(recording, 1, |_, bytes, _| {
            let events = events_in(bytes).filter(|(.., event)| event.id > 0);
            tasks.extend(events.map(|(.., event)| event.task.to_vec()));
        });
        assert_eq!(tasks, [b"mail"; 18]);
    }
}

#[test]
fn names_beyond_the_bound_are_others_until_a_place_is_free() {
    for length in LENGTHS {
        let (queues, too_long) = (&mut roomy(), "n".repeat(101));
        let long = send(queues, "q", &too_long, length);
        let ids =
            Vec::from_iter((0..MAX_TASKS).map(|it| send(queues, "q", &it.to_string(), length)));
        let early = send(queues, "q", "late", length);
        send(queues, "neighbour", "late", length);
        assert_eq!(counts(queues, "neighbour", "late"), [1, 0, 0, 0]);
        assert_eq!(counts(queues, "q", "late"), [0; 4]);

        remove(queues, "q", &ids[..1]);
        let late = send(queues, "q", "late", length);
        assert_eq!([OTHER_TASKS, "late"].map(|it| counts(queues, "q", it)[0]), [2, 1]);
        assert_eq!(found(queues, "q", "late"), (vec![early, late], length > 256));
        assert_eq!(found(queues, "q", &too_long).0, [long]);
        assert_eq!(found(queues, "q", OTHER_TASKS), (vec![long, early], false));
        assert_eq!(found(queues, "q", "7"), (vec![ids[7]], false));

        move_items(queues, ["q", "neighbour"], vec![early], NOW).unwrap();
        assert_eq!([OTHER_TASKS, "late"].map(|it| counts(queues, "q", it)[0]), [1, 1]);
        assert_eq!(counts(queues, "neighbour", OTHER_TASKS)[0], u64::from(length > 256));
        assert_eq!(found(queues, "neighbour", "late").0, [1, 2]);
    }
}

#[test]
fn two_names_with_one_hash_stay_apart() {
    let mut seen = BTreeMap::new();
    let twin =
        |name: String| Some((seen.insert(TaskHash::of(name.as_bytes()), name.clone())?, name));
    let (one, other) = (0..100_000).map(|it| format!("t{it}")).find_map(twin).unwrap();
    for length in LENGTHS {
        let queues = &mut roomy();
        for (queue, task) in [("q", &one), ("q", &other), ("from", &other)] {
            send(queues, queue, task, length);
        }
        move_items(queues, ["from", "q"], vec![1], NOW).unwrap();
        assert_eq!([&one, OTHER_TASKS].map(|it| counts(queues, "q", it)[0]), [1, 2]);
        assert_eq!([&one, &other].map(|it| found(queues, "q", it).0), [vec![1], vec![2, 3]]);
    }
}

#[test]
fn jobs_of_release_0_4_are_not_counted_but_are_found() {
    for length in LENGTHS {
        let (queues, plain) = (&mut lean(1 << 40), &mut lean(1 << 40));
        send(queues, "q", "mail", length);
        let items = vec![Content::new(NOW, vec![("kind", "mail")], &vec![b'x'; length])];
        call(plain, JobOp::Push { queue: "q".into(), items }).unwrap();
        assert_eq!(queues.size, plain.size);

        internal(queues, InternalOp::Raise { level: Level::V0_5 });
        send(queues, "q", "mail", length);
        assert_eq!(["", "mail"].map(|it| counts(queues, "q", it)[0]), [1, 1]);
        assert_eq!(found(queues, "q", "mail").0, [1, 2]);
        remove(queues, "q", &[1]);
        assert_eq!(["", "mail"].map(|it| counts(queues, "q", it)[0]), [0, 1]);
    }
}

#[test]
fn a_send_over_sqs_counts_once_whichever_release_takes_its_tries() {
    let queues = &mut lean(1 << 40);
    let push = |headers| {
        let push = JobOp::Push { queue: "q".into(), items: vec![Content::new(NOW, headers, b"x")] };
        Operation::new(push, None)
            .with_terms(Terms { one_time_name: Some([7; 2]), ..Terms::default() })
    };
    let (old, new) = (push(vec![]), push(vec![(SQS_TASK, "mail")]));
    assert_eq!([&old, &new].map(|it| queues.apply(it).duplicate), [false, true]);
    internal(queues, InternalOp::Raise { level: Level::V0_5 });
    assert!(queues.apply(&new).duplicate);
}

#[test]
fn names_leave_the_last_tenth_to_jobs() {
    let queues = &mut lean_at(Level::HIGHEST, 8 << 20);
    send(queues, "small", "early", 9);
    while push_hundred(queues, "large", PLAIN, 200).is_ok() {}
    while queues.fill().0 < queues.fill().1 {
        send(queues, &format!("q{}", queues.fill().0), "", 200);
    }
    send(queues, "small", "early", 9);
    send(queues, "small", "late", 9);
    assert_eq!(["early", "late"].map(|it| counts(queues, "small", it)[0]), [2, 0]);
}

/// What a change allocates, how often, and what it counts for.
fn cost(queues: &mut Queues, change: impl FnOnce(&mut Queues)) -> [u64; 3] {
    let before = queues.state_memory();
    let taken = allocation_counter::measure(|| {
        change(queues);
        queues.bodies_mut().drop_loose_beyond(0);
    });
    let bytes = (taken.bytes_current + 8 * taken.count_current).cast_unsigned();
    [bytes, taken.count_total, queues.state_memory() - before]
}

#[test]
fn a_task_costs_a_job_at_most_4_bytes_and_no_allocation() {
    const JOBS: u64 = 2_000;
    for (length, delay) in LENGTHS.into_iter().flat_map(|it| [(it, None), (it, Some(9))]) {
        let of = |header, level| {
            let fill = |queues: &mut Queues| {
                let (options, body) = (ItemOptions { delay, ..PLAIN(0) }, vec![b'x'; length]);
                let item = |number| {
                    let name = format!("shop.tasks.t{}", number % 40);
                    Content::with_options(NOW, &options, vec![(header, &name)], &body)
                };
                for _ in 0..JOBS / 100 {
                    let items = (0..100).map(item).collect();
                    call(queues, JobOp::Push { queue: "q".into(), items }).unwrap();
                }
            };
            let mut queues = lean_at(level, 1 << 40);
            queues.bodies.last = 3_000_000;
            cost(&mut queues, fill);
            cost(&mut queues, fill)
        };
        let (with, without) = (of("task", Level::HIGHEST), of("kind", Level::HIGHEST));
        println!("{length} bytes, delay {delay:?}: {with:?} against {without:?}");
        let released = of("kind", Level::V0_4);
        assert!((0..3).all(|it| without[it] <= released[it]), "a job without a task pays nothing");
        let [bytes, allocations, counted] =
            [0, 1, 2].map(|it| with[it].saturating_sub(without[it]));
        assert!(bytes <= 4 * JOBS && counted <= 4 * JOBS && allocations < JOBS / 20);
    }
}

#[test]
fn names_take_no_more_memory_than_they_count_for() {
    for (pushed, left) in [(1, 1), (3, 1), (128, 128), (128, 85), (200, 9), (200, 0)] {
        let of = |task: fn(u64) -> String| {
            cost(&mut roomy(), |queues| {
                let ids = Vec::from_iter((0..pushed).map(|it| send(queues, "q", &task(it), 600)));
                ids[left..].iter().for_each(|id| remove(queues, "q", &[*id]));
            })
        };
        let (with, without) = (of(|it| format!("{it:100}")), of(|_| String::new()));
        assert!(with[0] - without[0] <= with[2] - without[2], "{left}: {with:?}, {without:?}");
    }
}
