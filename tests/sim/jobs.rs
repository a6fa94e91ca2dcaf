//! What producers, workers and operators ask in runs with times, priorities, groups and keys.

use ftqueue::testing::work::{
    Batch, By, Content, ItemAction, ItemOptions, JobOp, Occurrence, ReceiveExtras, Schedule,
    SettingChanges, State, Which,
};

use crate::random::Random;
use crate::workers::QUEUES;

/// What a schedule's item has for a body.
pub(crate) const SCHEDULED: &[u8] = b"scheduled";

/// The push time that producers give.
pub(crate) const WRONG_TIME: u64 = 1;

/// One of a few names, with this probability in thousandths.
fn name(random: &mut Random, per_mille: u64, names: &[&str]) -> Option<std::sync::Arc<str>> {
    random.per_mille(per_mille).then(|| random.pick(names).into())
}

fn options(random: &mut Random) -> ItemOptions {
    ItemOptions {
        group: name(random, 500, &["ann", "bob", "cy", "di"]),
        key: name(random, 250, &["a", "b", "c"]),
        priority: random.per_mille(150).then(|| random.pick(&[-9, -1, 1])),
        ttl: random.per_mille(250).then(|| random.pick(&[5, 50, 300, 2_000])),
        ..ItemOptions::default()
    }
}

/// Its body is the true time of the call, in milliseconds since 1970. Its push time is wrong: only the calendar may count.
fn item(random: &mut Random, time: u64) -> Content {
    let mut options = options(random);
    match random.below(10) {
        0..2 => options.delay = Some(random.between(1, 2_000)),
        2 => options.due_time = Some(time - 500 + random.below(2_000)),
        _ => {}
    }
    Content::with_options(WRONG_TIME, &options, Vec::new(), time.to_string().as_bytes())
}

fn batch(random: &mut Random, time: u64) -> Batch {
    let items = (0..1 + random.below(3)).map(|_| item(random, time)).collect();
    Batch { queue: random.pick(&QUEUES).into(), items }
}

fn policy(random: &mut Random) -> SettingChanges {
    let mut some = |values: &[u32]| random.per_mille(300).then(|| random.pick(values));
    let changes = SettingChanges {
        max_attempts: some(&[2, 20]),
        max_items: some(&[0, 0, 10, 40]).map(u64::from),
        max_bytes: some(&[0, 0, 400]).map(u64::from),
        max_leased: some(&[0, 2, 6]),
        max_per_period: some(&[0, 0, 45_000, 83]),
        max_leased_per_group: some(&[0, 1, 1, 2]),
        max_retry_delay: some(&[1, 2]),
        retry_jitter: some(&[0, 1]).map(|on| on == 1),
        keep_keys: some(&[0, 0, 0, 2]),
        keep_dead: some(&[0, 1, 2]),
        ..SettingChanges::default()
    };
    SettingChanges { rate_period: (changes.max_per_period == Some(83)).then_some(3), ..changes }
}

/// Mostly the same rate, so that it lasts.
pub(crate) fn group_rate(random: &mut Random) -> JobOp {
    let count = if random.per_mille(100) { random.pick(&[0, 4]) } else { 5 };
    let changes =
        SettingChanges { max_per_group: Some(count), group_period: Some(2), ..Default::default() };
    JobOp::Set { queue: random.pick(&QUEUES).into(), changes, texts: Default::default() }
}

fn schedule(random: &mut Random) -> Schedule {
    Schedule {
        name: random.pick(&["one", "two"]).into(),
        cron: random.pick(&["* * * * *", "* * * * *", "* 0-22 * * *"]).into(),
        zone: random.pick(&["UTC", "UTC", "Europe/Berlin"]).into(),
        item: Content::with_options(1, &options(random), Vec::new(), SCHEDULED),
        next: Occurrence::default(),
        last: 0,
        skips: Default::default(),
    }
}

/// What a producer does next.
pub(crate) fn produce(random: &mut Random, time: u64) -> JobOp {
    let queue = random.pick(&QUEUES).into();
    match random.below(40) {
        0..3 => JobOp::Set { queue, changes: policy(random), texts: Default::default() },
        3..7 => JobOp::SetSchedule { queue, schedule: schedule(random) },
        7 => JobOp::DeleteSchedule { queue, name: "two".into() },
        8 => JobOp::ListSchedules { queue, after: "".into(), most: 10 },
        9 => JobOp::GetItem { queue, by: By::Key("a".into()) },
        10 => JobOp::Remove { queue, which: Which::Key("b".into()) },
        11..14 => JobOp::Commit {
            acks: Vec::new(),
            pushes: vec![batch(random, time), batch(random, time)],
        },
        _ => {
            let Batch { queue, items } = batch(random, time);
            JobOp::Push { queue, items }
        }
    }
}

/// A worker acks, and pushes a follow-up.
pub(crate) fn commit(random: &mut Random, time: u64, acks: Vec<u64>) -> JobOp {
    let Batch { queue, mut items } = batch(random, time);
    items.truncate(1);
    JobOp::Commit { acks, pushes: vec![Batch { queue, items }] }
}

/// Each receive has a worker's name of its own, by which its operations are found in the order.
pub(crate) fn extras(call: usize, acks: Vec<u64>) -> ReceiveExtras {
    ReceiveExtras { acks, worker: Some(format!("call {call}").into()), ..Default::default() }
}

/// Takes out of a call what the life cycle of 0.7.0 has changed: keys, cancels of leased jobs, retries without ids, and
/// the return of dead letters.
pub(crate) fn avoid_life_cycle(work: &mut JobOp) {
    let items: Vec<&mut Content> = match work {
        JobOp::Push { items, .. } => items.iter_mut().collect(),
        JobOp::Commit { pushes, .. } => pushes.iter_mut().flat_map(|it| &mut it.items).collect(),
        JobOp::Publish { pushes, publications, .. } => {
            let published = publications.iter_mut().flat_map(|it| &mut it.items);
            pushes.iter_mut().flat_map(|it| &mut it.items).chain(published).collect()
        }
        JobOp::SetSchedule { schedule, .. } => vec![&mut schedule.item],
        JobOp::Change { action: ItemAction::Cancel, selection, .. } => {
            selection.states = [State::Ready, State::Delayed, State::Dead].into_iter().collect();
            return;
        }
        JobOp::Retry { ids, .. } => return *ids = (1..=100).collect(),
        JobOp::Move { queue, ids, .. } if crate::sqs::WITH_LETTERS.contains(&&**queue) => {
            return ids.clear();
        }
        _ => return,
    };
    for item in items {
        let options = ItemOptions { key: None, replace: None, ..item.options() };
        *item = Content::with_options(item.push_time(), &options, item.headers(), item.body());
    }
}
