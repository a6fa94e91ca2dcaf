//! Nothing overlaps a cancelled job that still runs, an earlier flow, or the failure handler of its own death.

use super::lean::*;
use super::*;
use crate::model::types::Level;

fn job(key: Option<&str>) -> Content {
    let options =
        ItemOptions { key: key.map(Into::into), replace: key.map(|_| true), ..in_group("g") };
    Content::with_options(NOW, &options, vec![("task", "t")], b"1")
}

fn send(queues: &mut Queues, item: Content) {
    call(queues, JobOp::Push { queue: "q".into(), items: vec![item] }).unwrap();
}

/// Job 1 runs with the lease 1, and job 2 is next in its group.
fn running(level: Level, key: Option<&str>) -> Queues {
    let mut queues = lean_at(level, 1 << 30);
    if level >= Level::V0_6 {
        let texts = TextChanges { on_failure: [("t".into(), true)].into(), ..Default::default() };
        set_texts(&mut queues, "q", SettingChanges::default(), texts);
    }
    send(&mut queues, job(key));
    assert_eq!(delivered(&mut queues), [1]);
    send(&mut queues, job(key));
    queues
}

/// It goes through a snapshot first.
fn delivered(queues: &mut Queues) -> Vec<u64> {
    *queues = again(queues);
    let mut ids = ids_of(&receive(queues, "q", 9, None));
    ids.sort_unstable();
    ids
}

fn change(queues: &mut Queues, action: ItemAction) {
    assert_eq!(change_in(queues, ("q", 1), action), 1);
}

fn change_in(queues: &mut Queues, (queue, id): (&str, u64), action: ItemAction) -> u32 {
    let selection = Selection { ids: vec![id], states: StateSet::default(), before_lease: 0 };
    match call(queues, JobOp::Change { queue: queue.into(), action, selection }) {
        Ok(JobReply::Changed(count)) => count,
        other => panic!("{other:?}"),
    }
}

fn spawn(queues: &mut Queues, (queue, child): (&str, Content), wait: Option<u64>) {
    let children = vec![Batch { queue: queue.into(), items: vec![child] }];
    call(queues, JobOp::Save(Save { lease: 1, version: 1, children, wait, ..Save::default() }))
        .unwrap();
}

fn ack(queues: &mut Queues, lease: u64) -> Result<JobReply, Rejection> {
    call(queues, JobOp::Ack { leases: vec![lease] })
}

#[test]
fn a_cancelled_job_counts_for_the_concurrency_limit_until_it_has_stopped() {
    let ends: [fn(&mut Queues); 2] =
        [tick, |it| assert_eq!(release(it, 1, Released::Untried(0), ""), LOST)];
    for end in ends {
        let mut queues = lean_at(Level::V0_6, 1 << 30);
        configure(&mut queues, "q", SettingChanges { max_leased: Some(2), ..Default::default() });
        push(&mut queues, "q", &["a", "b", "c", "d"]);
        assert_eq!(delivered(&mut queues), [1, 2]);
        change(&mut queues, ItemAction::Cancel);
        assert_eq!(ack(&mut queues, 2), NONE_LOST);
        assert_eq!(delivered(&mut queues), [3]);
        (0..10).for_each(|_| tick(&mut queues));
        assert!(delivered(&mut queues).is_empty());
        end(&mut queues);
        assert_eq!(delivered(&mut queues), [4]);
    }
}

#[test]
fn the_group_and_the_handler_of_a_cancelled_job_wait_until_it_has_stopped() {
    let ends: [fn(&mut Queues); 3] = [
        tick,
        |it| assert_eq!(ack(it, 1), LOST),
        |it| assert_eq!(release(it, 1, Released::Untried(0), ""), LOST),
    ];
    for end in ends {
        let mut queues = running(Level::V0_6, None);
        change(&mut queues, ItemAction::Cancel);
        assert_eq!(call(&mut queues, JobOp::Renew { leases: vec![1], lease: None }), LOST);
        (0..10).for_each(|_| tick(&mut queues));
        assert!(delivered(&mut queues).is_empty());
        assert!(queues.named_queue("q").unwrap().1.blocked_group().is_none());
        end(&mut queues);
        assert_eq!(delivered(&mut queues), [2, 3]);
    }
}

#[test]
fn a_retry_waits_for_the_stop_and_holds_its_group_and_the_limit_meanwhile() {
    let ends: [fn(&mut Queues); 3] = [
        tick,
        |it| assert_eq!(ack(it, 1), LOST),
        |it| assert_eq!(release(it, 1, Released::Untried(0), ""), LOST),
    ];
    let (plain, grouped) = (Content::new(NOW, Vec::new(), b"1"), job(None));
    // What is delivered during the stop, and after it.
    let cases = [(&plain, 0, &[2][..], [1]), (&plain, 1, &[], [2]), (&grouped, 0, &[], [2])];
    for (item, limit, during, after) in cases {
        for (end, cancels) in ends.into_iter().zip([1, 1, 2]) {
            let mut queues = lean_at(Level::V0_6, 1 << 30);
            let changes = SettingChanges { max_leased: Some(limit), ..Default::default() };
            configure(&mut queues, "q", changes);
            configure(&mut queues, "other", changes);
            send(&mut queues, item.clone());
            assert_eq!(delivered(&mut queues), [1]);
            send(&mut queues, item.clone());
            for _ in 0..cancels {
                change(&mut queues, ItemAction::Cancel);
                change(&mut queues, ItemAction::Retry);
            }
            (0..10).for_each(|_| tick(&mut queues));
            assert_eq!(change_in(&mut queues, ("q", 1), ItemAction::RetryNow), 0);
            assert_eq!(moved(&mut queues, ["q", "other"], &[1]), 0);
            assert_eq!(delivered(&mut queues), during);
            assert!(queues.cancelled_in(1).is_some(), "its worker must still stop it");
            assert!(queues.named_queue("q").unwrap().1.blocked_group().is_none());
            end(&mut queues);
            assert_eq!(listed(&mut queues, "q")[0].last_error.as_deref(), Some("cancelled"));
            assert_eq!(delivered(&mut queues), after);
        }
    }
}

#[test]
fn a_retry_during_the_stop_comes_after_the_handler() {
    let mut queues = running(Level::V0_6, None);
    call(&mut queues, JobOp::Remove { queue: "q".into(), which: Which::Ids(vec![2]) }).unwrap();
    change(&mut queues, ItemAction::Cancel);
    change(&mut queues, ItemAction::Retry);
    assert!(queues.cancelled_in(1).is_some(), "its worker must still stop it");
    for (ticks, ids) in [(10, &[][..]), (1, &[3]), (5, &[])] {
        (0..ticks).for_each(|_| tick(&mut queues));
        assert_eq!(delivered(&mut queues), ids);
    }
    assert_eq!(ack(&mut queues, 2), NONE_LOST);
    tick(&mut queues);
    assert_eq!(delivered(&mut queues), [1]);
}

#[test]
fn a_retry_that_waits_for_a_handler_holds_its_group_until_the_worker_reports() {
    let mut queues = running(Level::V0_6, None);
    for _ in 0..2 {
        change(&mut queues, ItemAction::Cancel);
        change(&mut queues, ItemAction::Retry);
        assert!(delivered(&mut queues).is_empty());
    }
    assert_eq!(ack(&mut queues, 1), LOST);
    assert_eq!(delivered(&mut queues), [2, 3, 4]);
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![2, 3, 4] }), NONE_LOST);
    tick(&mut queues);
    assert_eq!(delivered(&mut queues), [1]);
}

#[test]
fn a_later_version_of_a_retried_job_waits_for_its_stop() {
    let ends: [fn(&mut Queues); 2] = [tick, |it| assert_eq!(ack(it, 1), LOST)];
    for end in ends {
        let mut queues = lean_at(Level::V0_6, 1 << 30);
        send(&mut queues, job(Some("k")));
        assert_eq!(delivered(&mut queues), [1]);
        change(&mut queues, ItemAction::Cancel);
        change(&mut queues, ItemAction::Retry);
        send(&mut queues, job(Some("k")));
        (0..10).for_each(|_| tick(&mut queues));
        assert!(delivered(&mut queues).is_empty());
        end(&mut queues);
        assert_eq!(delivered(&mut queues), [2]);
        assert_eq!(ids_of(&listed(&mut queues, "q")), [2]);
    }
}

#[test]
fn a_parent_that_dies_before_a_later_version_still_gets_its_handler() {
    let mut queues = running(Level::V0_6, Some("k"));
    spawn(&mut queues, ("parts", job(None)), None);
    let child = receive(&mut queues, "parts", 1, None)[0].lease;
    assert_eq!(ack(&mut queues, child), NONE_LOST);
    assert_eq!(release(&mut queues, 1, Released::Dead, "no"), NONE_LOST);
    assert_eq!(ids_of(&listed(&mut queues, "q")), [1, 2, 3]);
}

/// Job 1 has failed, and its handler, job 3, runs with the lease that this gives.
fn handled(dead_queue: Option<&str>) -> (Queues, u64) {
    let mut queues = running(Level::V0_6, None);
    call(&mut queues, JobOp::Remove { queue: "q".into(), which: Which::Ids(vec![2]) }).unwrap();
    if let Some(name) = dead_queue {
        set_texts(&mut queues, name, SettingChanges::default(), TextChanges::default());
        let texts = TextChanges { dead_queue: Some(name.into()), ..Default::default() };
        set_texts(&mut queues, "q", SettingChanges::default(), texts);
    }
    release(&mut queues, 1, Released::Dead, "no").unwrap();
    let [handler] = &receive(&mut queues, "q", 9, None)[..] else { panic!("it has one handler") };
    (queues, handler.lease)
}

#[test]
fn every_retry_waits_until_the_handler_has_ended_in_any_way() {
    let retries: [(_, fn(&mut Queues), _); 5] = [
        (None, |it| change(it, ItemAction::Retry), 1),
        (None, |it| change(it, ItemAction::RetryNow), 1),
        (None, |it| change(it, ItemAction::Restart), 1),
        (None, |it| drop(call(it, JobOp::Retry { queue: "q".into(), ids: vec![] })), 1),
        (Some("letters"), move_back, 4),
    ];
    let ends: [fn(&mut Queues, u64); 4] = [
        |it, lease| assert_eq!(ack(it, lease), NONE_LOST),
        |it, lease| assert_eq!(release(it, lease, Released::Dead, "no"), NONE_LOST),
        |it, _| assert_eq!(change_in(it, ("q", 3), ItemAction::Cancel), 1),
        |it, _| assert_eq!(change_in(it, ("q", 3), ItemAction::Remove), 1),
    ];
    for (dead_queue, retry, id) in retries {
        for end in ends {
            let (mut queues, lease) = handled(dead_queue);
            retry(&mut queues);
            (0..3).for_each(|_| tick(&mut queues));
            assert_eq!(change_in(&mut queues, ("q", id), ItemAction::RetryNow), 0);
            assert!(delivered(&mut queues).is_empty());
            let job = listed(&mut queues, "q").into_iter().find(|it| it.id == id).unwrap();
            assert_eq!(job.last_error.as_deref(), Some("waits for a failure handler to finish"));
            end(&mut queues, lease);
            tick(&mut queues);
            assert_eq!(told(&receive(&mut queues, "q", 9, None)), [("1".to_owned(), 1, "")]);
        }
    }
}

fn move_back(queues: &mut Queues) {
    assert_eq!(moved(queues, ["letters", "q"], &[1]), 1);
}

fn moved(queues: &mut Queues, [from, to]: [&str; 2], ids: &[u64]) -> u32 {
    let (queue, to, ids) = (from.into(), Some(to.into()), ids.to_vec());
    match call(
        queues,
        JobOp::Move { queue, to, ids, time: NOW, is_trusted: true, way: Way::ByTask },
    ) {
        Ok(JobReply::Changed(count)) => count,
        other => panic!("{other:?}"),
    }
}

fn retried(queues: &mut Queues, ids: &[u64]) -> Result<JobReply, Rejection> {
    call(queues, JobOp::Retry { queue: "q".into(), ids: ids.to_vec() })
}

#[test]
fn no_retry_brings_back_a_dead_handler_with_its_job_or_after_it() {
    for first in [&[][..], &[1], &[3, 1]] {
        let (mut queues, lease) = handled(None);
        release(&mut queues, lease, Released::Dead, "503").unwrap();
        assert_eq!(retried(&mut queues, first), Ok(JobReply::Changed(1)));
        assert_eq!(delivered(&mut queues), [1]);
        for action in [ItemAction::Retry, ItemAction::RetryNow, ItemAction::Restart] {
            assert_eq!(change_in(&mut queues, ("q", 3), action), 0);
        }
        let error = listed(&mut queues, "q")[1].last_error.clone();
        assert_eq!(error.as_deref(), Some("outdated by the retry of its job; last error: 503"));
    }
}

#[test]
fn no_move_brings_back_a_dead_handler_with_its_job_or_after_it() {
    for first in [&[1][..], &[1, 2]] {
        let (mut queues, lease) = handled(Some("letters"));
        release(&mut queues, lease, Released::Dead, "503").unwrap();
        assert_eq!(moved(&mut queues, ["letters", "q"], first), 1);
        assert_eq!(delivered(&mut queues), [4]);
        assert_eq!(moved(&mut queues, ["letters", "q"], &[2]), 0);
    }
}

#[test]
fn a_dead_letter_queue_that_many_share_hides_no_handler() {
    let (mut queues, lease) = handled(Some("letters"));
    release(&mut queues, lease, Released::Dead, "503").unwrap();
    for queue in (0..20).map(|it| format!("other-{it}")) {
        let (on_failure, dead_queue) = ([("t".into(), true)].into(), Some("letters".into()));
        let texts = TextChanges { on_failure, dead_queue, ..Default::default() };
        set_texts(&mut queues, &queue, SettingChanges::default(), texts);
        call(&mut queues, JobOp::Push { queue: (*queue).into(), items: vec![job(None)] }).unwrap();
        for _ in ["the job", "its handler"] {
            let lease = receive(&mut queues, &queue, 1, None)[0].lease;
            release(&mut queues, lease, Released::Dead, "503").unwrap();
        }
    }
    move_back(&mut queues);
    assert_eq!(moved(&mut queues, ["letters", "q"], &[2]), 0);
}

#[test]
fn the_children_of_a_dead_handler_count_as_that_handler() {
    for is_child_dead in [true, false] {
        let (mut queues, lease) = handled(None);
        let children = vec![Batch { queue: "q".into(), items: vec![job(None)] }];
        call(&mut queues, JobOp::Save(Save { lease, version: 1, children, ..Save::default() }))
            .unwrap();
        release(&mut queues, lease, Released::Dead, "503").unwrap();
        assert_eq!(delivered(&mut queues), [4]);
        if is_child_dead {
            release(&mut queues, lease + 1, Released::Dead, "503").unwrap();
        }
        assert_eq!(retried(&mut queues, &[1, 4]), Ok(JobReply::Changed(1)));
        let job = listed(&mut queues, "q").remove(0);
        assert_eq!(job.state == State::Ready, is_child_dead);
    }
}

#[test]
fn a_dead_handler_can_be_retried_until_its_job_is_ready_again() {
    let (mut queues, lease) = handled(None);
    release(&mut queues, lease, Released::Dead, "503").unwrap();
    for id in [3, 1] {
        assert_eq!(retried(&mut queues, &[id]), Ok(JobReply::Changed(1)));
    }
    assert_eq!(delivered(&mut queues), [3]);
    release(&mut queues, lease + 1, Released::Dead, "").unwrap();
    tick(&mut queues);
    assert_eq!(delivered(&mut queues), [1]);
    assert_eq!(retried(&mut queues, &[3]), Ok(JobReply::Changed(0)));
}

#[test]
fn a_job_that_waits_for_its_handler_stays_in_its_queue_and_leaves_room_for_follow_ups() {
    let (mut queues, lease) = handled(None);
    set_texts(&mut queues, "other", SettingChanges::default(), TextChanges::default());
    change(&mut queues, ItemAction::Retry);
    assert_eq!(moved(&mut queues, ["q", "other"], &[1]), 0);
    let limit = SettingChanges { max_items: Some(2), ..Default::default() };
    set_texts(&mut queues, "q", limit, TextChanges::default());
    let pushes = vec![Batch { queue: "q".into(), items: vec![job(None), job(None)] }];
    call(&mut queues, JobOp::Commit { acks: vec![lease], pushes }).unwrap();
}

#[test]
fn a_job_that_waits_for_its_handler_does_not_hold_its_group() {
    for dead_queue in [None, Some("letters")] {
        let (mut queues, _) = handled(dead_queue);
        match dead_queue {
            None => change(&mut queues, ItemAction::Retry),
            Some(_) => move_back(&mut queues),
        }
        send(&mut queues, job(None));
        assert_eq!(delivered(&mut queues).len(), 1);
    }
}

#[test]
fn the_handler_of_another_queues_job_holds_up_no_retry() {
    let (mut queues, lease) = handled(None);
    release(&mut queues, lease, Released::Untried(0), "").unwrap();
    call(&mut queues, JobOp::Push { queue: "other".into(), items: vec![job(None)] }).unwrap();
    assert_eq!(moved(&mut queues, ["q", "other"], &[3]), 1);
    change_in(&mut queues, ("other", 1), ItemAction::Cancel);
    change_in(&mut queues, ("other", 1), ItemAction::Retry);
    assert_eq!(receive(&mut queues, "other", 9, None).len(), 2);
}

fn keyed(task: &str, key: &str) -> Content {
    let options = ItemOptions { key: Some(key.into()), ..in_group("g") };
    Content::with_options(NOW, &options, vec![("task", task)], b"1")
}

/// Job 1 with the key `k` runs with the lease 1.
fn running_with_key() -> Queues {
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    let texts = TextChanges { on_failure: [("t".into(), true)].into(), ..Default::default() };
    set_texts(&mut queues, "q", SettingChanges::default(), texts);
    send(&mut queues, keyed("t", "k"));
    assert_eq!(delivered(&mut queues), [1]);
    queues
}

#[test]
fn a_job_waits_in_its_place_for_the_handler_of_an_earlier_one_with_its_key() {
    for comes_before_death in [true, false] {
        let mut queues = running_with_key();
        let sends = |queues: &mut Queues| ["k", "other"].map(|key| send(queues, keyed("t", key)));
        let [job, handler] = if comes_before_death { [2, 4] } else { [3, 2] };
        comes_before_death.then(|| sends(&mut queues));
        release(&mut queues, 1, Released::Dead, "no").unwrap();
        (!comes_before_death).then(|| sends(&mut queues));
        (0..3).for_each(|_| tick(&mut queues));
        assert_eq!(delivered(&mut queues), [handler]);
        assert_eq!(ack(&mut queues, 2), NONE_LOST);
        assert_eq!(told(&receive(&mut queues, "q", 9, None)), [("1".to_owned(), 1, "")]);
        assert_eq!(listed(&mut queues, "q")[1].id, job);
        assert_eq!(listed(&mut queues, "q")[1].state, State::Leased);
    }
}

#[test]
fn no_new_job_waits_for_a_handler_that_has_had_its_first_attempt_or_for_another_task_or_a_lower_priority()
 {
    let ends = [
        (Released::Failed(Some(60)), "503"),
        (Released::Failed(Some(0)), ""),
        (Released::Untried(0), "no such task"),
        (Released::Snoozed(60), ""),
    ];
    for (as_what, error) in ends {
        let mut queues = running_with_key();
        release(&mut queues, 1, Released::Dead, "no").unwrap();
        send(&mut queues, keyed("t", "k"));
        assert_eq!(delivered(&mut queues), [2]);
        release(&mut queues, 2, as_what, error).unwrap();
        tick(&mut queues);
        assert!(delivered(&mut queues).contains(&3));
    }
    let urgent = ItemOptions { key: Some("k".into()), priority: Some(1), ..Default::default() };
    for item in
        [keyed("other", "k"), Content::with_options(NOW, &urgent, vec![("task", "t")], b"1")]
    {
        let mut queues = running_with_key();
        release(&mut queues, 1, Released::Dead, "no").unwrap();
        send(&mut queues, item);
        assert_eq!(delivered(&mut queues), [2, 3]);
    }
}

#[test]
fn no_move_takes_a_job_that_waits_for_the_handler_of_its_key_or_passes_it() {
    let mut queues = running_with_key();
    set_texts(&mut queues, "other", SettingChanges::default(), TextChanges::default());
    ["first", "k", "last"].into_iter().for_each(|key| send(&mut queues, keyed("t", key)));
    release(&mut queues, 1, Released::Dead, "no").unwrap();
    for ids in [&[3][..], &[2, 3, 4]] {
        assert_eq!(moved(&mut queues, ["q", "other"], ids), 0);
    }
}

#[test]
fn a_replaced_job_holds_its_group_until_it_has_stopped_and_cannot_be_retried() {
    let mut queues = running(Level::V0_6, Some("k"));
    change(&mut queues, ItemAction::Cancel);
    send(&mut queues, job(Some("k")));
    assert!(delivered(&mut queues).is_empty());
    assert_eq!(
        call(&mut queues, JobOp::Retry { queue: "q".into(), ids: vec![1] }),
        Ok(JobReply::Changed(0))
    );
    assert_eq!(ack(&mut queues, 1), LOST);
    assert_eq!(delivered(&mut queues), [3]);
    assert_eq!(ids_of(&listed(&mut queues, "q")), [3]);
}

#[test]
fn the_handler_of_a_cancelled_parent_leaves_its_children_the_whole_time() {
    let mut queues = running(Level::V0_6, None);
    spawn(&mut queues, ("other", job(None)), Some(0));
    change(&mut queues, ItemAction::Cancel);
    assert_eq!(ack(&mut queues, 1), LOST);
    change(&mut queues, ItemAction::Remove);
    assert_eq!(delivered(&mut queues), [2]);
    (0..11).for_each(|_| tick(&mut queues));
    assert_eq!(delivered(&mut queues), [3]);
}

#[test]
fn a_job_waits_for_the_flow_with_its_key_whose_child_needs_their_group() {
    let mut queues = running(Level::V0_6, Some("k"));
    spawn(&mut queues, ("q", job(None)), Some(0));
    for (id, lease) in [(3, 2), (1, 3)] {
        tick(&mut queues);
        assert_eq!(delivered(&mut queues), [id]);
        assert!(listed(&mut queues, "q")[1].last_error.as_ref().unwrap().contains("earlier flow"));
        assert_eq!(ack(&mut queues, lease), NONE_LOST);
    }
    assert_eq!(told(&receive(&mut queues, "q", 9, None)), [("1".to_owned(), 1, "")]);
}

#[test]
fn a_child_that_is_retried_during_the_stop_of_its_flow_comes_after_the_handler() {
    let mut queues = running(Level::V0_6, None);
    spawn(&mut queues, ("other", job(None)), Some(0));
    change(&mut queues, ItemAction::Cancel);
    change_in(&mut queues, ("other", 1), ItemAction::CancelQuietly);
    change_in(&mut queues, ("other", 1), ItemAction::Retry);
    (0..11).for_each(|_| tick(&mut queues));
    assert_eq!(delivered(&mut queues), [2, 3]);
    let handler = listed(&mut queues, "q").last().unwrap().lease;
    change(&mut queues, ItemAction::Remove);
    (0..5).for_each(|_| tick(&mut queues));
    assert!(receive(&mut queues, "other", 9, None).is_empty());
    assert_eq!(ack(&mut queues, handler), NONE_LOST);
    tick(&mut queues);
    assert_eq!(ids_of(&receive(&mut queues, "other", 9, None)), [1]);
}

#[test]
fn no_retry_lets_a_job_overtake_the_flow_with_its_key() {
    let mut queues = running(Level::V0_6, Some("k"));
    spawn(&mut queues, ("other", job(None)), Some(0));
    assert_eq!(change_in(&mut queues, ("q", 2), ItemAction::RetryNow), 0);
    assert_eq!(change_in(&mut queues, ("q", 2), ItemAction::CancelQuietly), 1);
    assert_eq!(change_in(&mut queues, ("q", 2), ItemAction::Retry), 1);
    assert!(delivered(&mut queues).is_empty());
}

#[test]
fn a_later_version_removes_a_dead_flow_once_its_children_have_ended() {
    let mut queues = running(Level::V0_6, Some("k"));
    spawn(&mut queues, ("other", job(None)), None);
    release(&mut queues, 1, Released::Dead, "no").unwrap();
    for is_removed in [false, true] {
        send(&mut queues, job(Some("k")));
        assert_eq!(!ids_of(&listed(&mut queues, "q")).contains(&1), is_removed);
        change_in(&mut queues, ("other", 1), ItemAction::CancelQuietly);
    }
}

#[test]
fn a_child_with_the_key_of_its_parent_does_not_wait_for_it() {
    let mut queues = running(Level::V0_6, Some("k"));
    call(&mut queues, JobOp::Remove { queue: "q".into(), which: Which::Ids(vec![2]) }).unwrap();
    spawn(&mut queues, ("q", job(Some("k"))), Some(0));
    assert_eq!(delivered(&mut queues), [3]);
}

#[test]
fn the_logs_of_release_0_5_keep_their_overlaps() {
    let causes: [fn(&mut Queues); 2] =
        [|it| change(it, ItemAction::Cancel), |it| spawn(it, ("other", job(None)), Some(0))];
    for cause in causes {
        let mut queues = running(Level::V0_5, Some("k"));
        cause(&mut queues);
        assert_eq!(delivered(&mut queues), [2]);
    }
}
