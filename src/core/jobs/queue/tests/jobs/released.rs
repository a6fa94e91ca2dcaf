//! The operations of releases 0.2.0 to 0.4.0 keep their bytes and their effects.
//!
//! The expected hashes come from running this file on those releases. If one differs, old logs replay differently.

use std::collections::BTreeSet;

use super::*;
use crate::core::jobs::queue::digest::Digest;
use crate::model::operation::{Command, decode_operations};
use crate::model::types::Level;
use crate::test_tools::Random;

fn random_command(random: &mut Random, queues: &Queues) -> Command {
    let letter = b"7ab"[random.index(3)];
    let queue: Box<str> = char::from(letter).to_string().into();
    let id = queues.find(&queue).unwrap_or(1);
    let leases = (0..2).map(|_| queues.last_lease.saturating_sub(random.below(8))).collect();
    let seconds = [None, Some(1), Some(3)][random.index(3)];
    let state = [State::Ready, State::Leased, State::Delayed, State::Dead][random.index(4)];
    let work = match random.below(50) {
        0..6 => {
            let items = vec![Content::new(9, vec![("kind", "é")], b"body"), content("12")];
            JobOp::Push { queue, items }
        }
        6..15 => JobOp::Receive {
            queues: vec![queue, "7".into()],
            most: 3,
            lease: seconds,
            extras: Default::default(),
        },
        15..21 => JobOp::Ack { leases },
        21..23 => JobOp::Renew { leases, lease: seconds },
        23..30 => {
            let delay = random.below(2) as u32;
            let failed = Released::Failed(seconds.and(Some(delay)));
            let as_what = [failed, Released::Untried(delay), Released::Dead][random.index(3)];
            JobOp::Release { leases, as_what, error: "e".repeat(random.index(3) * 150).into() }
        }
        30..33 => {
            // From bytes, which are the same in each release. Each setting is absent, its default, or another.
            let [paused, lease, attempts] =
                [[0, 1, 1, 2], [0, 61, 61, 3], [0, 21, 21, 3]].map(|of| of[random.index(4)]);
            let set = decode_operations(&[13, 1, letter, paused, lease, attempts]);
            return set.unwrap().remove(0).command;
        }
        33 if random.below(8) == 0 => JobOp::Delete { queue },
        33 => JobOp::ListQueues { prefix: "".into(), after: None, most: 2 },
        34 => JobOp::ListItems { queue, state: seconds.and(Some(state)), after: 0, most: 9 },
        35..38 => JobOp::Remove { queue, which: Which::State(state) },
        38 => JobOp::Retry { queue, ids: Vec::new() },
        39..42 => return IntegerOp::Push { queue: id, item: -5 }.into(),
        42 => return IntegerOp::Pop { queue: id }.into(),
        43 => return InternalOp::GiveBack { leases }.into(),
        _ => return InternalOp::Tick { from: queues.clock() }.into(),
    };
    work.into()
}

/// The same with rates, expiry, and schedules with keys, whose effects release 0.4.0 has changed.
fn random_command_of_0_3(random: &mut Random, queues: &Queues) -> Command {
    let queue: Box<str> = ["7", "a", "b"][random.index(3)].into();
    let now = 1 + queues.clock() * 1_000;
    let item = |key: Option<&str>| {
        let options =
            ItemOptions { key: key.map(Into::into), ttl: Some(4_000), ..Default::default() };
        Content::with_options(now, &options, Vec::new(), b"1")
    };
    let next = Occurrence { time: now + 1, local: 0 };
    match random.below(50) {
        _ if queues.level() < Level::V0_3 => InternalOp::Raise { level: Level::V0_3 }.into(),
        0 => {
            let max_per_period = Some([0, 1_000, 3_600, 9_000][random.index(4)]);
            let keep_keys = Some(random.below(3) as u32);
            let changes = SettingChanges { max_per_period, keep_keys, ..Default::default() };
            JobOp::Set { queue, changes, texts: Default::default() }.into()
        }
        1..6 => JobOp::Push { queue, items: vec![item(None)] }.into(),
        6..9 => InternalOp::Due { now }.into(),
        9 => {
            let (name, cron, zone, item) = ("s".into(), "c".into(), "z".into(), item(Some("k")));
            let schedule =
                Schedule { name, cron, zone, item, next, last: 0, skips: Default::default() };
            JobOp::SetSchedule { queue, schedule }.into()
        }
        10..13 => {
            let version = queues.firings().next().map_or(0, |(_, version, _)| version);
            InternalOp::Fire { version, now, at: now, next }.into()
        }
        _ => random_command(random, queues),
    }
}

/// The same at the level of 0.4.0, with more ticks: release 0.5.0 counts the leases that end in a row.
fn random_command_of_0_4(random: &mut Random, queues: &Queues) -> Command {
    match random.below(5) {
        _ if queues.level() < Level::V0_4 => InternalOp::Raise { level: Level::V0_4 }.into(),
        0 => InternalOp::Tick { from: queues.clock() }.into(),
        _ => random_command_of_0_3(random, queues),
    }
}

/// An answer, with the fields and names that the release had.
fn in_words(result: &Result<Reply, Rejection>) -> String {
    let item = |it: &Item| {
        let (content, error) = (it.content.bytes(), &it.last_error);
        format!("{:?}", (it.id, it.lease, content, it.attempts, error, it.state, it.time_left))
    };
    let queue = |it: &QueueSummary| {
        let Settings { paused, lease, max_attempts, .. } = it.settings;
        format!("{:?}", (it.id, it.counts, paused, lease, max_attempts))
    };
    match result {
        Ok(Reply::Job(JobReply::Received(items) | JobReply::Items(items, _))) => {
            items.iter().map(item).collect()
        }
        Ok(Reply::Job(JobReply::Queues(queues, _))) => queues.iter().map(queue).collect(),
        Ok(Reply::Job(JobReply::Settings(it))) => queue(it),
        Ok(Reply::Job(JobReply::Schedules(all, _))) => {
            all.iter().map(|it| format!("{:?}", (it.next, it.last))).collect()
        }
        Ok(Reply::Job(reply)) => format!("Ok(Done({reply:?}))"),
        Ok(Reply::Integer(reply)) => format!("Ok(Answer({reply:?}))"),
        other => format!("{other:?}"),
    }
}

/// The hashes of a run's log, answers, snapshots, digests and totals.
fn hashes_of(random_command: fn(&mut Random, &Queues) -> Command) -> [String; 5] {
    let [mut log, mut answers, mut snapshots, mut digests, mut totals] =
        [(); 5].map(|()| Digest::new());
    let mut random = Random::new(1);
    for (items, bytes) in [(1_000, 1 << 20), (12, 3_000)] {
        let mut queues = Queues::new(Limits { items, bytes, ..Limits::DEFAULT });
        for step in 0..5_000 {
            let command = random_command(&mut random, &queues);
            // Snapshots keep the hashes of named requests.
            let name = RequestName { client: format!("c{step}").into(), number: 1 };
            let is_named = step % 50 == 1 && !matches!(command, Command::Internal(_));
            let operation = Operation::new(command, is_named.then_some(name));
            let mut bytes = Vec::new();
            operation.encode(&mut bytes);
            log.add_bytes(&bytes);
            let existed: Vec<_> = queues.queues.iter().map(|(id, _)| *id).collect();
            if let Some(executed) = queues.deliver(ORIGIN, &operation) {
                answers.add_bytes(in_words(&executed.result).as_bytes());
            }
            let events = queues.take_events();
            let events =
                [events.pushed, events.done, events.failed, events.leases_ended, events.died];
            // That release freed a deleted queue, with its leases, before the next operation.
            let leases = queues.leases.queues().filter(|queue| existed.contains(queue));
            let sums = [queues.items, queues.size.prepaid, leases.count() as u64];
            // It had one tick for each queue: the first of both kinds.
            let due: BTreeSet<_> = queues.due.iter().chain(queues.cleanings.iter()).collect();
            let mut seen = BTreeSet::new();
            let due = due.into_iter().filter(|(_, id)| seen.insert(*id)).map(|(due, _)| *due);
            events.into_iter().chain(sums).chain(due).for_each(|word| totals.add(word));
            if step % 10 == 9 {
                digests.add(again(&queues).digest());
                let mut add = |part: &[u8]| {
                    snapshots.add_bytes(part);
                    Ok::<_, ()>(())
                };
                queues.encode(&mut add).unwrap();
            }
        }
    }
    [log, answers, snapshots, digests, totals].map(|hash| format!("{:016x}", hash.finish()))
}

#[test]
fn until_the_level_rises_all_is_as_in_release_0_4() {
    assert_eq!(
        hashes_of(random_command_of_0_4),
        [
            "dae5cc25f245c32e",
            "a10cd2a4fcc22baa",
            "a9fc710a1e9fa43a",
            "13cb79c7497985a0",
            "80709c496461ece2"
        ]
    );
}

#[test]
fn until_the_level_rises_all_is_as_in_release_0_3() {
    assert_eq!(
        hashes_of(random_command_of_0_3),
        [
            "b8a315872df17479",
            "e5ab953190921588",
            "950fc6a32fb7b7b2",
            "7ae4de5de5caf801",
            "015c8331d79242ed"
        ]
    );
}

#[test]
fn logs_answers_snapshots_and_digests_are_those_of_the_release() {
    assert_eq!(
        hashes_of(random_command),
        [
            "7e7196bfc4ac13f9",
            "f4b735060238d7de",
            "45ed735a7fe78e10",
            "14862ff78f7ed82c",
            "c1286f316a9d45ab"
        ]
    );
}

#[test]
fn receivers_hear_of_each_queue_that_has_more_to_hand_out() {
    let (mut random, mut queues) = (Random::new(2), Queues::new(Limits::DEFAULT));
    queues.watch();
    let (name, mut rises) = (Name::Label(7), 0);
    for _ in 0..5_000 {
        let before = queues.available(&name);
        let operation = Operation::new(random_command(&mut random, &queues), None);
        queues.deliver(ORIGIN, &operation);
        let (after, woken) = (queues.available(&name), queues.take_woken());
        if after > before {
            rises += 1;
            assert!(woken.contains(&name), "{operation:?}");
        }
    }
    assert!(rises > 100, "only {rises} operations made items available");
}
