//! Dead jobs whose keys were used since.

use super::flows::next;
use super::lean::*;
use super::*;
use crate::model::types::Level;

fn keeping(level: Level) -> Queues {
    let mut queues = lean_at(level, 1 << 30);
    configure(&mut queues, "q", SettingChanges { keep_keys: Some(99), ..Default::default() });
    configure(&mut queues, "failed", SettingChanges::default());
    queues
}

fn keyed() -> ItemOptions {
    ItemOptions { key: Some("k".into()), ..Default::default() }
}

fn bury(queues: &mut Queues, job: ItemOptions) {
    push_with(queues, "q", &[job]);
    assert_eq!(fail_each(queues, "q", Released::Dead, 9), 1);
}

fn finish(queues: &mut Queues, job: ItemOptions) {
    push_with(queues, "q", &[job]);
    let leases = vec![next(queues, "q").lease];
    call(queues, JobOp::Ack { leases }).unwrap();
}

fn change(action: ItemAction, ids: &[u64]) -> JobOp {
    let selection = Selection { ids: ids.to_vec(), states: StateSet::default(), before_lease: 0 };
    JobOp::Change { queue: "q".into(), action, selection }
}

/// Each way in which dead jobs come back, and a state for it.
fn ways(level: Level, ids: &[u64]) -> [(Queues, JobOp); 5] {
    let (queue, to) = ("failed".into(), Some("q".into()));
    let back = JobOp::Move { queue, to, ids: ids.to_vec(), time: NOW, is_trusted: true };
    let mut with_letters = keeping(level);
    moves::redirect(&mut with_letters, "q", "failed");
    [
        (keeping(level), JobOp::Retry { queue: "q".into(), ids: Vec::new() }),
        (keeping(level), change(ItemAction::Retry, ids)),
        (keeping(level), change(ItemAction::RetryNow, ids)),
        (keeping(level), change(ItemAction::Restart, ids)),
        (with_letters, back),
    ]
}

#[test]
fn no_way_brings_back_a_job_whose_work_is_done_until_its_key_is_freed() {
    for (mut queues, work) in ways(Level::SIGNALS, &[1]) {
        bury(&mut queues, keyed());
        finish(&mut queues, keyed());
        assert_eq!(call(&mut queues, work.clone()), Ok(JobReply::ChangedExcept(0, 1)), "{work:?}");
        let free = JobOp::FreeKey { queue: "q".into(), key: "k".into(), scope: None };
        call(&mut queues, free).unwrap();
        assert_eq!(call(&mut queues, work), Ok(JobReply::Changed(1)));
    }
}

#[test]
fn an_old_log_still_brings_it_back() {
    for (mut queues, work) in ways(Level::SNOOZE, &[1]) {
        bury(&mut queues, keyed());
        finish(&mut queues, keyed());
        if work.level() <= Level::SNOOZE {
            assert_eq!(call(&mut queues, work), Ok(JobReply::Changed(1)));
        }
    }
}

#[test]
fn only_the_newest_job_of_each_scope_comes_back() {
    for (mut queues, work) in ways(Level::SIGNALS, &[1, 2, 3]) {
        for (scope, group) in [("a", "old"), ("b", "other"), ("a", "new")] {
            let (key_scope, group) = (Some(scope.into()), Some(group.into()));
            bury(&mut queues, ItemOptions { key_scope, group, ..keyed() });
        }
        assert_eq!(call(&mut queues, work), Ok(JobReply::ChangedExcept(2, 1)));
        let ready = receive(&mut queues, "q", 9, None);
        let groups = Vec::from_iter(ready.iter().flat_map(|it| it.content.options().group));
        assert_eq!(groups.join(" "), "other new");
    }
}

#[test]
fn a_later_job_that_has_failed_goes_first_but_not_a_cancelled_one() {
    let mut queues = keeping(Level::SIGNALS);
    (0..2).for_each(|_| bury(&mut queues, keyed()));
    let retry = change(ItemAction::Retry, &[1]);
    assert_eq!(call(&mut queues, retry.clone()), Ok(JobReply::ChangedExcept(0, 1)));
    for action in [ItemAction::Retry, ItemAction::Cancel] {
        assert_eq!(call(&mut queues, change(action, &[2])), Ok(JobReply::Changed(1)));
    }
    assert_eq!(call(&mut queues, retry), Ok(JobReply::Changed(1)));
}

#[test]
fn a_version_comes_back_after_earlier_versions_but_not_after_a_plain_job() {
    let version = || ItemOptions { replace: Some(true), ..keyed() };
    for (mut queues, work) in ways(Level::SIGNALS, &[1, 2]) {
        finish(&mut queues, version());
        bury(&mut queues, version());
        assert_eq!(call(&mut queues, work), Ok(JobReply::Changed(1)));
    }
    for (mut queues, work) in ways(Level::SIGNALS, &[1]) {
        bury(&mut queues, version());
        finish(&mut queues, keyed());
        assert_eq!(call(&mut queues, work), Ok(JobReply::ChangedExcept(0, 1)));
    }
}

#[test]
fn the_descendants_of_a_duplicate_stay_dead_with_it() {
    let mut queues = keeping(Level::SIGNALS);
    push_with(&mut queues, "q", &[keyed()]);
    for (from, to) in [("q", "parts"), ("parts", "leaves")] {
        let lease = next(&mut queues, from).lease;
        let children = vec![Batch { queue: to.into(), items: vec![content("part")] }];
        let save = Save { lease, version: 1, children, ..Save::default() };
        call(&mut queues, JobOp::Save(save)).unwrap();
        release(&mut queues, lease, Released::Dead, "").unwrap();
    }
    assert_eq!(fail_each(&mut queues, "leaves", Released::Dead, 9), 1);
    let retry = JobOp::Retry { queue: "leaves".into(), ids: vec![1, 1] };
    assert_eq!(call(&mut again(&queues), retry.clone()), Ok(JobReply::Changed(1)));
    push_with(&mut queues, "q", &[keyed()]);
    assert_eq!(call(&mut queues, retry), Ok(JobReply::ChangedExcept(0, 1)));
}
