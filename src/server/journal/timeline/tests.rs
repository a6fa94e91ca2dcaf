use tempfile::TempDir;

use super::*;
use crate::model::operation::Actor;
use crate::server::journal::Retention;
use crate::test_tools::Random;

fn open(folder: &TempDir, is_new: bool) -> Timeline {
    let retention = Retention { time: Duration::from_secs(100), size: None };
    Timeline::new(folder.path().to_owned(), &Settings { retention, has_bodies: false, is_new })
}

/// A call in this second, which is also its sequence.
fn call(
    timeline: &Timeline,
    second: u64,
    caller: &str,
    kind: &'static str,
    (queue, queue_id): (&str, i64),
) {
    let actor = Some(Actor { caller: caller.into(), address: "::1".into(), time: second * 1_000 });
    let (position, count) =
        (Position { round: 1, entry: second, index: 0 }, u64::from(kind != "set"));
    let action =
        Action { position, kind, queue: queue.into(), queue_id, count, actor, ..Action::default() };
    timeline.add(action, Stamp { time: 0, is_late: true });
}

fn told(timeline: &Timeline, now: u64) -> Vec<String> {
    let actions = timeline.list(now, |_| true).into_iter().rev().map(|it| it.action);
    actions.map(|it| format!("{} {} {}", it.caller, it.kind, it.count)).collect()
}

#[test]
fn a_command_is_one_line_wherever_a_crash_cuts_it() {
    let calls = [
        (1, "al", "purged"),
        (2, "bo", "purged"),
        (30, "al", "purged"),
        (59, "al", "purged"),
        (90, "al", "purged"),
        (91, "al", "set"),
        (92, "al", "set"),
    ];
    let expected = ["bo purged 1", "al purged 3", "al purged 1", "al set 0", "al set 0"];
    for saved in 0..=calls.len() {
        let folder = TempDir::new().unwrap();
        for log in [&calls[..saved], &calls] {
            let timeline = open(&folder, false);
            log.iter().for_each(|(at, caller, kind)| call(&timeline, *at, caller, kind, ("q", 1)));
            timeline.save(0);
        }
        assert_eq!(told(&open(&folder, false), 0), expected);
        assert_eq!(told(&open(&folder, false), 160_000), expected[2..], "old lines go");
        open(&folder, true).save(0);
        assert!(told(&open(&folder, false), 0).is_empty(), "a new cluster clears the file");
    }
}

#[test]
fn floods_push_out_no_line_of_another_prefix() {
    let folder = TempDir::new().unwrap();
    let timeline = open(&folder, false);
    call(&timeline, 1, "al", "deleted", ("q", 1));
    call(&timeline, 2, "bo", "set", ("q", 2));
    for id in 3..1_200_i64 {
        call(&timeline, 2 * id.cast_unsigned(), "bo", "set", (&id.to_string(), id));
        call(&timeline, 2 * id.cast_unsigned() + 1, "bo", "deleted", ("scratch", id));
    }
    timeline.save(0);
    let timeline = open(&folder, false);
    assert_eq!(told(&timeline, 0).len(), 1 + 1_000 + 100);
    let lines = timeline.list(0, |queue| queue == "q");
    assert!(
        matches!(&lines[..], [_set, Line { rank: Rank::Loss, action }] if action.loss),
        "{lines:?}"
    );
}

#[test]
fn a_loss_outlasts_a_flood_while_it_waits() {
    let folder = TempDir::new().unwrap();
    let timeline = open(&folder, false);
    call(&timeline, 1, "al", "purged", ("q", 1));
    (2..9_000).for_each(|second| call(&timeline, second, "bo", "set", ("q", 1)));
    assert!(locked(&timeline.waiting).len() < 4_000);
    assert_eq!(told(&timeline, 0)[0], "al purged 1");
}

#[test]
fn a_damaged_file_gives_only_true_lines() {
    let (folder, mut random) = (TempDir::new().unwrap(), Random::new(1));
    let (timeline, path) = (open(&folder, false), folder.path().join(FILE));
    (1..5).for_each(|second| call(&timeline, second, "al", "set", ("q", 1)));
    timeline.save(0);
    let (whole, bytes) = (timeline.list(0, |_| true), fs::read(&path).unwrap());
    for _ in 0..200 {
        fs::write(&path, random.mutated(&bytes)).unwrap();
        assert!(open(&folder, false).list(0, |_| true).iter().all(|line| whole.contains(line)));
    }
}

#[test]
fn temporary_queues_push_out_no_change_and_nothing_but_losses_the_deletion_after_a_purge() {
    let folder = TempDir::new().unwrap();
    let timeline = open(&folder, false);
    let add = |entry, kind, queue: &str, is_temporary| {
        let (position, queue) = (Position { round: 1, entry, index: 0 }, queue.to_owned());
        let action =
            Action { position, kind, queue, queue_id: 1, is_temporary, ..Action::default() };
        timeline.add(action, Stamp { time: 0, is_late: false });
    };
    let kinds =
        || Vec::from_iter(timeline.list(0, |it| it == "q").into_iter().map(|it| it.action.kind));
    add(1, "set", "q", false);
    call(&timeline, 2, "al", "purged", ("q", 1));
    add(3, "deleted", "q", false);
    (4..4_100).for_each(|at| add(at, "set", &at.to_string(), true));
    assert_eq!(kinds(), ["deleted", "purged", "set"]);
    (5_000..6_000).for_each(|at| add(at, "set", &format!("q.{at}"), false));
    assert_eq!(kinds(), ["deleted", "purged"]);
    let deleted = |round| timeline.deleted(0, Position { round, entry: 9, index: 0 });
    assert!(deleted(2).is_empty());
    assert_eq!(deleted(1), [Queues::tag_of_deleted(1, &"q".into())].into());
}
