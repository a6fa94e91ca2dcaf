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
    let back =
        JobOp::Move { queue, to, ids: ids.to_vec(), time: NOW, is_trusted: true, way: Way::ByTask };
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
    for (mut queues, work) in ways(Level::V0_6, &[1]) {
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
    for (mut queues, work) in ways(Level::V0_5, &[1]) {
        bury(&mut queues, keyed());
        finish(&mut queues, keyed());
        if work.level() <= Level::V0_5 {
            assert_eq!(call(&mut queues, work), Ok(JobReply::Changed(1)));
        }
    }
}

#[test]
fn only_the_newest_job_of_each_scope_comes_back() {
    for (mut queues, work) in ways(Level::V0_6, &[1, 2, 3]) {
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
    let mut queues = keeping(Level::V0_6);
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
    for (mut queues, work) in ways(Level::V0_6, &[1, 2]) {
        finish(&mut queues, version());
        bury(&mut queues, version());
        assert_eq!(call(&mut queues, work), Ok(JobReply::Changed(1)));
    }
    for (mut queues, work) in ways(Level::V0_6, &[1]) {
        bury(&mut queues, version());
        finish(&mut queues, keyed());
        assert_eq!(call(&mut queues, work), Ok(JobReply::ChangedExcept(0, 1)));
    }
}

#[test]
fn the_descendants_of_a_duplicate_stay_dead_with_it() {
    let mut queues = keeping(Level::V0_6);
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

fn scoped(scope: &str) -> ItemOptions {
    ItemOptions { key_scope: Some(scope.into()), ..keyed() }
}

/// The id of the job that has the key in the scope `a`, and of the one that has it in any scope.
fn found(queues: &Queues, queue: &str) -> [Option<u64>; 2] {
    [By::ScopedKey { key: "k".into(), scope: "a".into() }, By::Key("k".into())].map(
        |by| match call(&mut again(queues), JobOp::GetItem { queue: queue.into(), by }) {
            Ok(JobReply::Items(items, _)) => Some(items[0].id),
            _ => None,
        },
    )
}

#[test]
fn dead_jobs_no_longer_answer_for_their_key_once_a_later_one_is_done() {
    for place in ["q", "failed"] {
        let queues = &mut lean_at(Level::V0_6, 1 << 30);
        configure(queues, "failed", SettingChanges::default());
        if place == "failed" {
            moves::redirect(queues, "q", "failed");
        }
        bury(queues, scoped("a"));
        bury(queues, scoped("a"));
        finish(queues, scoped("b"));
        assert_eq!(found(queues, place), [Some(2); 2], "another task's job is no successor");
        finish(queues, scoped("a"));
        assert_eq!(found(queues, place), [None, Some(2)], "{place}");
        bury(queues, scoped("a"));
        assert_eq!(found(queues, place)[0], Some(if place == "q" { 5 } else { 3 }));
    }
}

#[test]
fn a_superseded_job_answers_again_after_its_retry_and_an_earlier_job_supersedes_none() {
    let queues = &mut lean_at(Level::V0_6, 1 << 30);
    bury(queues, scoped("a"));
    finish(queues, scoped("a"));
    assert_eq!(call(queues, change(ItemAction::Retry, &[1])), Ok(JobReply::Changed(1)));
    assert_eq!(found(queues, "q")[0], Some(1));
    let leases = vec![next(queues, "q").lease];
    bury(queues, scoped("a"));
    call(queues, JobOp::Ack { leases }).unwrap();
    assert_eq!(found(queues, "q")[0], Some(3));
}

#[test]
fn a_failed_job_can_be_cancelled_once_except_in_an_old_log() {
    for (level, counts, error) in
        [(Level::V0_6, [1, 0], "cancelled; last error: 1"), (Level::V0_5, [0, 0], "1")]
    {
        let queues = &mut lean_at(level, 1 << 30);
        bury(queues, keyed());
        for count in counts {
            assert_eq!(
                call(queues, change(ItemAction::Cancel, &[1])),
                Ok(JobReply::Changed(count))
            );
        }
        assert_eq!(
            listed(&mut again(queues), "q")[0].last_error.as_deref().map(str::trim),
            Some(error)
        );
    }
}

#[test]
fn a_job_whose_work_is_done_stays_dead_after_its_kept_key_has_expired() {
    for (mut queues, work) in ways(Level::V0_6, &[1]) {
        bury(&mut queues, scoped("a"));
        finish(&mut queues, scoped("a"));
        (0..101).for_each(|_| tick(&mut queues));
        assert_eq!(call(&mut queues, work.clone()), Ok(JobReply::ChangedExcept(0, 1)));
        let free = JobOp::FreeKey { queue: "q".into(), key: "k".into(), scope: None };
        assert_eq!(call(&mut queues, free), Ok(JobReply::Changed(0)));
        assert_eq!(call(&mut queues, work), Ok(JobReply::Changed(1)));
    }
}

#[test]
fn so_does_an_older_job_that_has_no_mark_itself() {
    for (mut queues, work) in ways(Level::V0_6, &[1]) {
        bury(&mut queues, scoped("a"));
        if let JobOp::Move { .. } = work {
            bury(&mut queues, scoped("a"));
        } else {
            push_with(&mut queues, "q", &[scoped("a")]);
            call(&mut queues, change(ItemAction::Cancel, &[2])).unwrap();
        }
        finish(&mut queues, scoped("a"));
        (0..101).for_each(|_| tick(&mut queues));
        std::assert_matches!(call(&mut queues, work), Ok(JobReply::ChangedExcept(0, 1..)));
    }
}

#[test]
fn the_cancel_of_a_failed_job_lets_no_earlier_one_with_its_key_come_back() {
    let queues = &mut keeping(Level::V0_6);
    bury(queues, keyed());
    push_with(queues, "q", &[keyed()]);
    let lease = next(queues, "q").lease;
    release(queues, lease, Released::Dead, "").unwrap();
    call(queues, change(ItemAction::Cancel, &[2])).unwrap();
    let retry = change(ItemAction::Retry, &[1]);
    assert_eq!(call(&mut again(queues), retry), Ok(JobReply::ChangedExcept(0, 1)));
}
