//! Well-formed operations, mostly about jobs that exist. With so few queues, tasks and keys, they meet often.

use arbitrary::Unstructured;
use ftqueue::testing::work::{
    Batch, By, Content, Item, ItemAction, ItemOptions, JobOp, Occurrence, Released, Save, Schedule,
    Selection, SettingChanges, Signal, TextChanges, WaitFor, Way,
};
use ftqueue::testing::{Command, InternalOp, Level, Queues};

use super::super::plausible::byte;

pub(super) const QUEUES: [&str; 3] = ["jobs", "parts", "dead"];
const TASKS: [&str; 2] = ["a", "b"];
const KEYS: [&str; 2] = ["k", "l"];
/// The first time of the calendar, in milliseconds since 1970.
const START: u64 = 1_000_000;

#[derive(Default)]
pub(super) struct Calls {
    /// In milliseconds.
    elapsed: u64,
}

fn pick<T: Copy>(input: &mut Unstructured<'_>, choices: &[T]) -> T {
    choices[usize::from(byte(input)) % choices.len()]
}

fn one_in(input: &mut Unstructured<'_>, count: u8) -> bool {
    byte(input) % count == 1
}

impl Calls {
    /// The next operation for this state, which has these jobs.
    pub(super) fn next(
        &mut self,
        input: &mut Unstructured<'_>,
        state: &Queues,
        jobs: &[Item],
    ) -> Command {
        self.elapsed += 100;
        let (kind, now) = (byte(input) % 32, START + self.elapsed);
        let queue: Box<str> = pick(input, &[QUEUES[0], QUEUES[0], QUEUES[1], QUEUES[2]]).into();
        let job = jobs.get(usize::from(byte(input)) % jobs.len().max(1));
        let work = match (kind, job) {
            (0, _) => return InternalOp::Tick { from: state.clock() }.into(),
            (1, _) => return internal(input, state, now).into(),
            (2, _) => set(input, queue),
            (3, _) => rare(input, queue, now),
            (4..9, Some(_)) => {
                let queues = QUEUES[..2].iter().copied().map(Into::into).collect();
                JobOp::Receive { queues, most: 2, lease: Some(1), extras: Default::default() }
            }
            (9..19, Some(job)) if job.lease > 0 => report(input, job, now),
            (19..29, Some(job)) => change(input, job, now),
            _ => JobOp::Push { queue, items: vec![item(input, now, true)] },
        };
        work.into()
    }
}

fn internal(input: &mut Unstructured<'_>, state: &Queues, now: u64) -> InternalOp {
    match (byte(input) % 8, state.firings().next()) {
        (0, _) => InternalOp::Sweep { at: state.clock() },
        (1 | 2, _) => InternalOp::Raise { level: Level::HIGHEST },
        (3..6, Some((_, version, _))) => {
            InternalOp::Fire { version, now, at: now, next: Occurrence { time: now + 1, local: 1 } }
        }
        _ => InternalOp::Due { now },
    }
}

/// A firing has fewer options than a job that `is_sent`.
fn item(input: &mut Unstructured<'_>, now: u64, is_sent: bool) -> Content {
    let key = (!one_in(input, 3)).then(|| pick(input, &KEYS).into());
    let has_key = key.is_some();
    let options = ItemOptions {
        key,
        replace: (is_sent && has_key && one_in(input, 4)).then_some(true),
        keep_key: (has_key && one_in(input, 12)).then_some(2),
        key_window: (has_key && one_in(input, 12)).then_some(2),
        on_failure: one_in(input, 3).then_some(true),
        group: one_in(input, 6).then(|| "g".into()),
        ttl: one_in(input, 8).then_some(500),
        ..ItemOptions::default()
    };
    let length = if is_sent && one_in(input, 8) { 300 } else { 3 };
    Content::with_options(now, &options, vec![("task", pick(input, &TASKS))], &vec![b'x'; length])
}

fn set(input: &mut Unstructured<'_>, queue: Box<str>) -> JobOp {
    let mut some = |value| one_in(input, 3).then(|| pick(input, &[0, value]));
    let changes = SettingChanges {
        max_attempts: some(1),
        max_age: some(1),
        keep_dead: some(1),
        keep_keys: some(2),
        max_leased_per_group: some(1),
        ..SettingChanges::default()
    };
    let (task, undoes) = (pick(input, &TASKS), pick(input, &[None, Some(false), Some(true)]));
    let texts = TextChanges {
        dead_queue: (*queue != *QUEUES[2]).then(|| pick(input, &[QUEUES[2], QUEUES[2], ""]).into()),
        on_failure: [(task.into(), !one_in(input, 4))].into(),
        undoes: one_in(input, 2).then(|| (task.into(), undoes)).into_iter().collect(),
        ..TextChanges::default()
    };
    JobOp::Set { queue, changes, texts }
}

fn rare(input: &mut Unstructured<'_>, queue: Box<str>, now: u64) -> JobOp {
    let key: Box<str> = pick(input, &KEYS).into();
    match byte(input) % 8 {
        0 => JobOp::Delete { queue },
        1 => JobOp::FreeKey { queue, key, scope: None },
        2 | 3 => JobOp::Retry { queue, ids: Vec::new() },
        4 | 5 => {
            let [name, cron, zone] = ["s", "* * * * *", "UTC"].map(Into::into);
            let (item, next) = (item(input, now, false), Occurrence { time: now, local: 1 });
            let schedule =
                Schedule { name, cron, zone, item, next, last: 0, skips: Default::default() };
            JobOp::SetSchedule { queue, schedule }
        }
        _ => {
            let (name, value, sender) = ("go".into(), [].into(), "".into());
            let signal = Signal { number: 0, name, value, sender, time: now };
            JobOp::Signal { queue, by: By::Key(key), signal }
        }
    }
}

/// What a worker says of a job's last lease.
fn report(input: &mut Unstructured<'_>, job: &Item, now: u64) -> JobOp {
    let leases = vec![job.lease];
    let saved = job.flow.as_ref().and_then(|it| it.saved.as_ref());
    let as_what = match byte(input) % 12 {
        0..3 => return JobOp::Ack { leases },
        3..6 => Released::Dead,
        6 => Released::Failed(Some(0)),
        7 => Released::Snoozed(1),
        _ => {
            let child = Batch {
                queue: pick(input, &QUEUES[..2]).into(),
                items: vec![item(input, now, true)],
            };
            return JobOp::Save(Save {
                lease: job.lease,
                version: saved.map_or(0, |it| it.version) + 1,
                checkpoint: Some(Content::of_body(b"step")),
                children: Vec::from_iter((!one_in(input, 4)).then_some(child)),
                wait: one_in(input, 2).then_some(0),
                finished_step: one_in(input, 4),
                archive: Vec::from_iter(one_in(input, 4).then(|| Content::of_body(b"steps"))),
                is_detached: one_in(input, 8),
                recovers: one_in(input, 8),
                wait_for: one_in(input, 8).then(|| WaitFor {
                    name: "go".into(),
                    other_names: vec!["stop".into()],
                    timeout: Some(900),
                    time: now,
                }),
                ..Save::default()
            });
        }
    };
    JobOp::Release { leases, as_what, error: "broken".into() }
}

/// What an operator does to a job.
fn change(input: &mut Unstructured<'_>, job: &Item, time: u64) -> JobOp {
    use ItemAction::{Cancel, Remove, Restart, Resume, Retry, RetryNow};
    let (queue, ids): (Box<str>, _) = (job.queue.to_string().into(), vec![job.id]);
    if *queue == *QUEUES[2] || one_in(input, 16) {
        let way = pick(input, &[Way::ByTask, Way::Resume, Way::Restart]);
        let (to, is_trusted) = (Some(QUEUES[0].into()), !one_in(input, 4));
        return JobOp::Move { queue, to, ids, time, is_trusted, way };
    }
    let action = pick(input, &[Cancel, Cancel, Remove, Retry, RetryNow, Resume, Restart]);
    JobOp::Change {
        queue,
        action,
        selection: Selection { ids, states: Default::default(), before_lease: 0 },
    }
}
