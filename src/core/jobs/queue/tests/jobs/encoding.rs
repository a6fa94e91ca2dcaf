//! What operations are in logs and messages.

use super::*;
use crate::model::codec::Writer;
use crate::model::operation::work::Traceback;
use crate::model::operation::{Command, Condition, Resource, Sender, Terms, decode_operations};
use crate::test_tools::Random;

fn random_work(random: &mut Random) -> JobOp {
    let name = |random: &mut Random| format!("queue {}", random.below(5)).into();
    let ids =
        |random: &mut Random| (0..=random.below(5)).map(|_| random.of_any_length(64)).collect();
    let lease = |random: &mut Random| (random.below(2) == 0).then(|| 1 + random.below(99) as u32);
    let state = [State::Ready, State::Leased, State::Delayed, State::Dead][random.index(4)];
    let after = random.of_any_length(64);
    let text = |random: &mut Random| Some(random.below(5).to_string().into());
    let options = ItemOptions {
        group: text(random),
        key: text(random),
        priority: Some(-3),
        ttl: Some(7),
        replace: (random.below(2) == 0).then_some(true),
        ..Default::default()
    };
    let item = Content::with_options(9, &options, vec![("k", "v")], b"b");
    let some = |random: &mut Random| ["*", "t", "t*", "é*"][random.index(4)];
    match random.below(37) {
        36 => {
            let entry = |text| Traceback { leases: vec![after, 1], digest: [7; 8], text };
            let tracebacks = vec![entry(Some("é".into())), entry(None)];
            JobOp::AddTracebacks { queue: name(random), tracebacks }
        }
        35 => {
            let resource =
                [Resource::Memory, Resource::Schedules, Resource::Waits][random.index(3)];
            JobOp::SetQuota { holder: name(random), resource, limit: random.of_any_length(48) }
        }
        33 => {
            let by = if random.below(2) == 0 { By::Id(7) } else { By::Key(name(random)) };
            let (value, sender) = (b"true"[..].into(), "ann".into());
            JobOp::Signal {
                queue: name(random),
                by,
                signal: Signal { number: 0, name: name(random), value, sender, time: 9 },
            }
        }
        34 => {
            let wait_for = lease(random).map(|it| WaitFor {
                name: name(random),
                other_names: (0..random.below(8)).map(|_| name(random)).collect(),
                timeout: Some(it.into()),
                time: 9,
            });
            let (finished_step, read_signal) = (random.below(2) == 0, random.below(3));
            JobOp::Save(Save {
                lease: 1,
                version: 1,
                finished_step,
                read_signal,
                wait_for,
                archive: vec![Content::of_body(b"piece"); random.index(3)],
                is_detached: random.below(2) == 0,
                recovers: random.below(2) == 0,
                ..Save::default()
            })
        }
        27 => {
            let annotations = [("a".into(), Some("é".into())), (name(random), None)].into();
            let texts = TextChanges {
                dead_queue: (random.below(2) == 0).then(|| name(random)),
                annotations,
                on_failure: (0..random.below(3))
                    .map(|it| (format!("t{it}").into(), it == 0))
                    .collect(),
                task_attempts: (0..random.below(3))
                    .map(|it| (format!("t{it}").into(), it as u32))
                    .collect(),
                undoes: (0..random.below(4))
                    .map(|it| (format!("t{it}").into(), (it > 0).then_some(it == 1)))
                    .collect(),
                as_override: random.below(2) == 0,
                clear: SettingSet::named(["*", "rate", ""][random.index(3)]).unwrap_or_default(),
            };
            let changes = SettingChanges { key_window: lease(random), ..Default::default() };
            JobOp::Set { queue: name(random), changes, texts }
        }
        28 => JobOp::GetQueue { queue: name(random) },
        29 => {
            let reports = [
                Report::Ack,
                Report::Renew(lease(random)),
                Report::Release(Released::Dead, "é".into()),
            ];
            JobOp::ById {
                queue: name(random),
                ids: ids(random),
                report: reports[random.index(3)].clone(),
            }
        }
        30 => {
            let to = (random.below(4) > 0).then(|| name(random));
            JobOp::Move {
                queue: name(random),
                to,
                ids: (1..random.below(99)).collect(),
                time: 9,
                is_trusted: random.below(2) == 0,
                way: [Way::ByTask, Way::Resume, Way::Restart][random.index(3)],
            }
        }
        31 => JobOp::FreeOldestKeys { queue: name(random) },
        32 => {
            let extras = ReceiveExtras { runs: true, time: random.below(3), ..Default::default() };
            JobOp::Receive { queues: vec![name(random)], most: 9, lease: None, extras }
        }
        23 => {
            let batch = |_| Batch { queue: "queue 1".into(), items: vec![item.clone()] };
            let publication = |_| Publication { topic: "t".into(), items: vec![item.clone(); 2] };
            JobOp::Publish {
                acks: if random.below(2) == 0 { ids(random) } else { Vec::new() },
                pushes: (0..random.below(3)).map(batch).collect(),
                publications: (0..=random.below(2)).map(publication).collect(),
            }
        }
        24 => JobOp::Subscribe {
            queue: name(random),
            pattern: pattern(some(random)),
            lossy: random.below(2) == 0,
        },
        25 => JobOp::Unsubscribe { queue: name(random), pattern: pattern(some(random)) },
        26 => JobOp::ListSubscriptions {
            queue: (random.below(2) == 0).then(|| name(random)),
            topic: (random.below(2) == 0).then(|| "t".into()),
            after: (random.below(2) == 0).then(|| (after.cast_signed(), pattern(some(random)))),
            most: 2,
        },
        20 => {
            let action =
                [ItemAction::Retry, ItemAction::RetryNow, ItemAction::Cancel, ItemAction::Remove];
            let selection = Selection {
                ids: ids(random),
                states: [state].into_iter().collect(),
                before_lease: after,
            };
            JobOp::Change { queue: name(random), action: action[random.index(4)], selection }
        }
        21 => JobOp::GetKey {
            queue: name(random),
            key: "1".into(),
            scope: (after % 2 == 1).then(|| "s".into()),
        },
        22 => JobOp::FreeKey {
            queue: name(random),
            key: "1".into(),
            scope: (after % 2 == 1).then(|| "s".into()),
        },
        13 => {
            let batch = |random: &mut Random| Batch {
                queue: name(random),
                items: vec![item.clone(), content("a")],
            };
            let acks = if random.below(2) == 0 { ids(random) } else { Vec::new() };
            JobOp::Commit { acks, pushes: vec![batch(random), batch(random)] }
        }
        14 => {
            let extras =
                ReceiveExtras { acks: ids(random), worker: text(random), ..Default::default() };
            JobOp::Receive { queues: vec![name(random)], most: 1, lease: None, extras }
        }
        15 => JobOp::GetItem {
            queue: name(random),
            by: [
                By::Id(after),
                By::Key("1".into()),
                By::ScopedKey { key: "1".into(), scope: "s".into() },
                By::Heard {
                    key: "1".into(),
                    scope: "s".into(),
                    topics: TopicPattern::new("a.*").into_iter().collect(),
                },
            ][random.index(4)]
            .clone(),
        },
        16 => JobOp::Remove { queue: name(random), which: Which::Key("1".into()) },
        17 => {
            let (cron, zone, next) =
                ("* * * * *".into(), "UTC".into(), Occurrence { time: 60_000, local: 9 });
            JobOp::SetSchedule {
                queue: name(random),
                schedule: Schedule {
                    name: "s".into(),
                    cron,
                    zone,
                    item,
                    next,
                    last: 0,
                    skips: Default::default(),
                },
            }
        }
        18 => JobOp::DeleteSchedule { queue: name(random), name: "s".into() },
        19 => JobOp::ListSchedules { queue: name(random), after: "".into(), most: 3 },
        0 => JobOp::Push { queue: name(random), items: vec![content("a"), content("")] },
        1 => JobOp::Receive {
            queues: vec![name(random), name(random)],
            most: 7,
            lease: lease(random),
            extras: Default::default(),
        },
        2 => JobOp::Ack { leases: ids(random) },
        3 => JobOp::Renew { leases: ids(random), lease: lease(random) },
        4 => {
            let as_what = [
                Released::Failed(None),
                Released::Failed(Some(0)),
                Released::Untried(9),
                Released::Snoozed(86_400),
                Released::Dead,
            ][random.index(5)];
            JobOp::Release { leases: ids(random), as_what, error: "é".into() }
        }
        5 => JobOp::Set {
            queue: name(random),
            changes: SettingChanges {
                paused: [None, Some(true), Some(false)][random.index(3)],
                lease: lease(random),
                max_attempts: Some(0),
                ..Default::default()
            },
            texts: Default::default(),
        },
        6 => JobOp::Delete { queue: name(random) },
        7 => JobOp::ListQueues { prefix: "".into(), after: Some(name(random)), most: 1_000 },
        8 => JobOp::ListQueues { prefix: "q".into(), after: None, most: 1 },
        9 => JobOp::ListItems { queue: name(random), state: Some(state), after, most: 5 },
        10 => JobOp::Remove { queue: name(random), which: Which::Ids(ids(random)) },
        11 => JobOp::Remove { queue: name(random), which: Which::State(state) },
        _ => JobOp::Retry { queue: name(random), ids: ids(random) },
    }
}

#[test]
fn what_is_written_is_read_and_junk_never_panics() {
    let mut random = Random::new(1);
    let mut queues = Queues::new(Limits::DEFAULT);
    let mut accepted = 0;
    for _ in 0..20_000 {
        let (work, mut terms) = (random_work(&mut random), Terms::default());
        if work.queues().next().is_some() && random.below(3) == 0 {
            let is_new = matches!(work, JobOp::Set { .. }) && random.below(2) == 0;
            terms.condition = Some(if is_new { Condition::IsNew } else { Condition::Exists });
        }
        if matches!(work, JobOp::Push { .. }) && random.below(2) == 0 {
            terms.one_time_name = Some([random.below(99), u64::MAX]);
        }
        let mut operation = Operation::new(work, None).with_terms(terms);
        if Sender::suits(&operation.command) {
            operation.set_sender(Sender::new(&"s".repeat(random.index(80))));
        }
        let mut bytes = Vec::new();
        operation.encode(&mut bytes);
        assert!(operation.known_len().is_none_or(|length| length == bytes.len()));
        assert_eq!(decode_operations(&bytes), Ok(vec![operation]));
        if let Ok(operations) = decode_operations(&random.mutated(&bytes)) {
            accepted += 1;
            for operation in operations {
                queues.deliver(ORIGIN, &operation);
            }
        }
    }
    again(&queues);
    assert!(accepted > 1_000, "the mutations are too wild to test anything: {accepted}");
}

/// These bytes are in logs on disks and in messages between replicas of two versions.
#[test]
fn operations_have_these_bytes() {
    let queue: Box<str> = "q".into();
    let operations: [(Command, &str); 9] = [
        (
            JobOp::Push { queue: queue.clone(), items: vec![content("b")] }.into(),
            "08 0171 01 03 010062",
        ),
        (
            JobOp::Receive {
                queues: vec![queue.clone()],
                most: 3,
                lease: Some(60),
                extras: Default::default(),
            }
            .into(),
            "09 01 0171 03 3d",
        ),
        (JobOp::Ack { leases: vec![300] }.into(), "0a 01 ac02"),
        (
            JobOp::Release { leases: vec![1], as_what: Released::Untried(0), error: "".into() }
                .into(),
            "0c 01 01 01 00 00",
        ),
        (
            JobOp::Release { leases: vec![1], as_what: Released::Snoozed(9), error: "".into() }
                .into(),
            "0c 01 01 03 09 00",
        ),
        (
            JobOp::Remove { queue: queue.clone(), which: Which::State(State::Dead) }.into(),
            "11 0171 04",
        ),
        (JobOp::Retry { queue, ids: Vec::new() }.into(), "12 0171 00"),
        (InternalOp::Tick { from: 9 }.into(), "20 09"),
        (InternalOp::Whole { upload: 1, length: 2, check: 3 }.into(), "24 01 02 0300000000000000"),
    ];
    for (command, bytes) in operations {
        let operation = Operation::new(command, None);
        let mut encoded = Vec::new();
        operation.encode(&mut encoded);
        let bytes = crate::test_tools::unhex(bytes);
        assert_eq!(encoded, bytes, "{operation:?}");
        assert_eq!(decode_operations(&bytes), Ok(vec![operation]));
    }
    let mut text = Vec::new();
    Writer::new(&mut text).u8(31);
    assert!(decode_operations(&text).is_err());
}
