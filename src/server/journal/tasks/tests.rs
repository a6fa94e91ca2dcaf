//! Days of made-up events, and what the reports say of them.

use super::tally::{Tally, Times};
use super::*;
use crate::model::operation::work::OTHER_TASKS;
use crate::model::operation::work::job_event::{JobEvent, QueueTag, Stamp, Subject};
use crate::net::proto::{TaskFigures, TaskStatus};
use crate::test_tools::Random;

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const START: u64 = 500_000 * HOUR;
const QUEUE: QueueTag = QueueTag { id: 1, check: 7 };

struct Rig {
    tasks: Tasks,
    queue: QueueTag,
    prefix: u64,
    /// Each job is one entry, and has its number as its lease.
    entry: u64,
    now: u64,
    is_late: bool,
}

impl Rig {
    fn new() -> Self {
        Self {
            tasks: Tasks::new(Duration::MAX),
            queue: QUEUE,
            prefix: 0,
            entry: 1,
            now: START,
            is_late: false,
        }
    }

    /// An attempt ends now. It fails if it has an error.
    fn job(&mut self, task: &str, ran: u64, error: &str) {
        let [position, end] = [0, 1].map(|more| Position { entry: self.entry + more, ..FIRST });
        let (mut bytes, task, error) = (Vec::new(), task.as_bytes(), error.as_bytes());
        let mut writer = Writer::new(&mut bytes);
        Subject { position, sequence: 0, queue: self.queue }.encode(&mut writer);
        let last = if error.is_empty() { EventKind::Done } else { EventKind::Failed };
        for (kind, time) in [(EventKind::HandedOut, self.now - ran), (last, self.now)] {
            Stamp { time, is_late: self.is_late }.encode(&mut writer);
            JobEvent { task, error, lease: self.entry, ..JobEvent::new(kind, 1, None) }
                .encode(&mut writer, false);
        }
        let span = Span { covered: position..end, times: [self.now; 2] };
        self.tasks.add(&Block { span, bytes: &bytes }, &[(self.queue.id, self.prefix)], None);
        self.entry += 1;
    }

    fn pass(&mut self, time: u64) {
        self.now += time;
        self.tasks.tidy_if_due(self.now, |_| BTreeSet::new());
    }

    fn report(&self, since: u64, before: u64) -> TaskReport {
        self.tasks.excerpt(&TaskQuery { queues: vec![QUEUE], since, before }, self.now).report()
    }

    fn status(&self, task: &str) -> TaskStatus {
        self.report(0, 0).tasks.into_iter().find(|(key, _)| key.task == task).expect(task).1
    }

    fn figures(&self, task: &str) -> TaskFigures {
        self.status(task).figures.unwrap()
    }
}

#[test]
fn quantiles_are_within_an_eighth() {
    let mut random = Random::new(1);
    for _ in 0..200 {
        let (mut all, mut times) = ([(); 200].map(|()| random.of_any_length(28)), Times::default());
        all.iter().for_each(|time| times.count(*time));
        all.sort_unstable();
        for (share, real) in [(0.5, all[99]), (0.99, all[197])] {
            assert!(times.quantile(share).unwrap().abs_diff(real) <= real / 8, "{real}");
        }
    }
}

#[test]
fn any_window_has_exactly_the_jobs_between_the_edges_that_it_names() {
    let (mut rig, mut random, mut ends) = (Rig::new(), Random::new(2), Vec::new());
    while rig.now < START + 30 * HOUR {
        rig.job("a", 1, "");
        ends.push(rig.now);
        rig.pass(random.of_any_length(20));
        if ends.len() % 5 > 0 {
            continue;
        }
        let before = rig.now - random.of_any_length(25);
        let since = before - 1 - random.of_any_length(25);
        let TaskReport { answer, mut tasks } = rig.report(since, before);
        let window = answer.since_time_ms..answer.before_time_ms;
        assert!(since - window.start <= 1_000 + (rig.now - since) / 5 && window.end >= before);
        let status = tasks.pop().unwrap_or_default().1;
        let (steps, real) = (
            status.history.unwrap_or_default().done,
            ends.iter().filter(|it| window.contains(it)).count() as u64,
        );
        assert_eq!([status.figures.unwrap_or_default().done, steps.iter().sum()], [real; 2]);
        assert!(steps.len() <= 62);
    }
    let slices = rig.tasks.table.rows[0].past.slices();
    assert!(slices.len() < 200 && slices[0].0 * 1_000 > rig.now - 25 * HOUR);
    assert_eq!([0, START].map(|since| rig.report(since, 0).answer.gaps.len()), [0, 1]);
}

#[test]
fn a_deploy_stands_out_but_noise_and_a_past_outage_do_not() {
    let (mut rig, mut random, deploy) = (Rig::new(), Random::new(3), START + 22 * HOUR);
    while rig.now < START + 23 * HOUR {
        let (is_new, is_down) = (rig.now >= deploy, (rig.now - START) / HOUR == 9);
        let special = [
            ("slower", if is_new { 4 } else { 1 }, 1),
            ("faster", if is_new { 1 } else { 4 }, 1),
            ("failing", 1, if is_new { 50 } else { 1 }),
            ("recovered", if is_down { 9 } else { 1 }, if is_down { 100 } else { 1 }),
            ("again", 1, if is_down || is_new { 90 } else { 1 }),
        ];
        let steady = (0..20).map(|number| (format!("steady{number}"), 1, number));
        for (task, factor, percent) in steady.chain(special.map(|it| (it.0.to_owned(), it.1, it.2)))
        {
            for _ in 0..10 {
                let error = if random.below(100) < percent { "no" } else { "" };
                rig.job(&task, factor * (50 << random.below(5)), error);
            }
        }
        rig.pass(10 * MINUTE);
    }
    let mut found = Vec::new();
    for (key, status) in rig.report(0, 0).tasks {
        for change in status.changes {
            assert!(change.time_ms.abs_diff(deploy) <= 10 * MINUTE, "{}: {change:?}", key.task);
            found.push(format!("{}: {}", key.task, change.kind));
        }
    }
    found.sort();
    assert_eq!(found, ["again: failing", "failing: failing", "slower: slower"]);
}

#[test]
fn the_most_common_error_is_that_of_the_window_whatever_its_ids_and_the_noise() {
    let mut rig = Rig::new();
    (0..500).for_each(|_| rig.job("a", 1, &format!("old {} end", "é".repeat(400))));
    rig.pass(HOUR);
    for order in 1..=100 {
        rig.job("a", 1, &format!("no order {order}"));
        rig.job("a", 1, &"x".repeat(order));
    }
    let (day, recent) =
        (rig.figures("a"), rig.report(rig.now, 0).tasks.remove(0).1.figures.unwrap());
    assert_eq!((&*recent.error, recent.error_count, recent.failed), ("no order 100", 100, 200));
    assert!(day.error.len() <= 250 && day.error.starts_with("old") && day.error.ends_with("end"));
}

#[test]
fn names_beyond_the_bound_count_as_other_until_idle_ones_give_way() {
    let mut rig = Rig::new();
    (0..1_000).for_each(|number| rig.job(&number.to_string(), 1, ""));
    assert_eq!((rig.tasks.table.rows.len(), rig.figures(OTHER_TASKS).done), (201, 800));
    rig.pass(11 * MINUTE);
    rig.job("new", 1, "");
    assert_eq!([rig.figures("new").done, rig.figures(OTHER_TASKS).done], [1, 816]);
    assert!(!rig.report(0, 0).answer.partial);

    for id in 2..1_001 {
        rig.queue.id = id;
        rig.job("a", 1, "");
    }
    rig.pass(MINUTE);
    let rows = &rig.tasks.table.rows;
    assert_eq!(rows.iter().map(|row| past::sum(&row.past.slices()).done).sum::<u64>(), 2_000);
    assert!(rows.len() <= 401);
    let is_partial = |queue| {
        let query = TaskQuery { queues: vec![queue], since: 0, before: 0 };
        rig.tasks.excerpt(&query, rig.now).report().answer.partial
    };
    assert_eq!([QUEUE, rig.queue].map(is_partial), [false, true]);
}

#[test]
fn the_prefix_with_the_most_rows_gives_way_until_both_have_half() {
    for (task, most) in [("", table::MOST[0]), ("a", table::MOST[1])] {
        let mut rig = Rig::new();
        for prefix in [0_u64, 1, 0] {
            for number in 1..=400 {
                (rig.prefix, rig.queue.id) = (prefix, 1_000 * prefix.cast_signed() + number);
                rig.job(task, 1, "");
            }
        }
        rig.pass(MINUTE);
        let rows = &rig.tasks.table.rows;
        let own = |prefix: u64| {
            rows.iter().filter(|row| row.prefix == Some(prefix) && row.key.task == task).count()
        };
        assert_eq!([0, 1].map(own), [most / 2; 2], "{task:?}");
        let done: u64 = rows.iter().map(|row| past::sum(&row.past.slices()).done).sum();
        assert!(done == 1_200 && rows.len() <= 401, "{task:?}: {done}");
    }
}

#[test]
fn deleted_queues_leave_their_rows_to_others() {
    let mut rig = Rig::new();
    for id in 2..102 {
        rig.queue.id = id;
        rig.job("", 1, "");
    }
    rig.tasks.tidy_if_due(rig.now, |_| [rig.queue].into());
    rig.queue = QUEUE;
    rig.job("", 1, "");
    assert_eq!(rig.figures("").done, 1);
}

#[test]
fn the_end_of_quick_failures_makes_no_task_slower() {
    for (failures, ran, changes) in [(10, 900, 0), (3, 900, 0), (3, 5_000, 1)] {
        let mut rig = Rig::new();
        for (failures, ran) in [(failures, 900), (0, ran)] {
            (0..failures * 20).for_each(|_| rig.job("a", 1, "no"));
            (failures * 20..200).for_each(|_| rig.job("a", ran, ""));
            rig.pass(HOUR);
        }
        assert_eq!(rig.status("a").changes.len(), changes, "{failures}, {ran}");
    }
}

#[test]
fn beyond_its_memory_the_oldest_figures_become_a_gap() {
    let (mut rig, mut wide) = (Rig::new(), Tally::default());
    [0, u64::MAX].into_iter().for_each(|time| wide.ran.count(time));
    wide.waited = wide.ran.clone();
    let wide = wide.encoded();
    for number in 0..300 {
        let queue = QueueTag { id: 1 + number % 2, ..QUEUE };
        let row = rig.tasks.table.row(queue, None, number.to_string().as_bytes());
        let ages = (0..20).chain((1..45).map(|slice| slice * 1_800));
        ages.for_each(|age| row.past.push((START / 1_000 - age, &wide)));
    }
    assert!(rig.tasks.bytes() > MOST_BYTES);
    rig.pass(0);
    assert!((MOST_BYTES * 9 / 10..=MOST_BYTES).contains(&rig.tasks.bytes()));
    let first = rig.tasks.table.rows[0].past.slices()[0].0 * 1_000;
    assert_eq!(rig.tasks.gaps, [TaskGap { start_time_ms: 0, end_time_ms: first, late: false }]);
}

#[test]
fn missing_and_late_events_are_told() {
    let mut rig = Rig::new();
    for (skipped, is_late, ran) in [(0, false, 3), (5, false, 3), (0, true, 900), (0, false, 3)] {
        (rig.entry, rig.is_late) = (rig.entry + skipped, is_late);
        rig.job("a", ran, "");
        rig.pass(HOUR);
    }
    let gap = |from, late| TaskGap { start_time_ms: from, end_time_ms: from + HOUR, late };
    assert_eq!(rig.report(0, 0).answer.gaps, [gap(START, false), gap(START + HOUR, true)]);
    assert_eq!(rig.report(START + 3 * HOUR, 0).answer.gaps, []);
    assert_eq!((rig.figures("a").done, rig.figures("a").run_p99_ms), (4, Some(3)));
}

#[test]
fn the_figures_come_back_from_their_bytes_and_junk_never_panics() {
    let (mut rig, mut random, mut bytes) = (Rig::new(), Random::new(4), Vec::new());
    for round in 0..6 {
        rig.pass(1_000);
        rig.entry += round % 2;
        rig.job("a", 10 * round, if round < 3 { "" } else { "no" });
    }
    rig.tasks.encode(&mut Writer::new(&mut bytes));
    let mut copy = Rig { now: rig.now, ..Rig::new() };
    copy.tasks.decode(&mut Reader::new(&bytes)).unwrap();
    assert_eq!(
        (copy.status("a"), copy.report(0, 0).answer),
        (rig.status("a"), rig.report(0, 0).answer)
    );
    for _ in 0..5_000 {
        if copy.tasks.decode(&mut Reader::new(&random.mutated(&bytes))).is_ok() {
            copy.tasks.tidy(copy.now);
            copy.report(random.of_any_length(64), random.of_any_length(64));
        }
    }
}
