//! What the oracle in `tests/life` cannot reach: flows beyond one slice, a memory without any room, and rare mixes of scopes.

use super::flows::{checkpoint, next, spawn};
use super::lean::*;
use super::*;
use crate::model::types::Level;

fn state(memory: u64) -> Queues {
    lean_at(Level::HIGHEST, memory)
}

fn of_task(options: &ItemOptions, length: usize) -> Content {
    Content::with_options(NOW, options, vec![("task", "t")], &vec![b'1'; length])
}

fn send(queues: &mut Queues, items: Vec<Content>) -> Result<JobReply, Rejection> {
    call(queues, JobOp::Push { queue: "q".into(), items })
}

fn with_handler(queues: &mut Queues, changes: SettingChanges) {
    let texts = TextChanges { on_failure: [("t".into(), true)].into(), ..Default::default() };
    set_texts(queues, "q", changes, texts);
}

fn change(queues: &mut Queues, action: ItemAction, ids: &[u64]) -> Result<JobReply, Rejection> {
    let selection = Selection { ids: ids.to_vec(), states: StateSet::default(), before_lease: 0 };
    call(queues, JobOp::Change { queue: "q".into(), action, selection })
}

fn counts(queues: &Queues, queue: &str) -> [u64; 4] {
    queues.summary(queue).unwrap().counts
}

fn ack(queues: &mut Queues, item: &Item) {
    assert_eq!(call(queues, JobOp::Ack { leases: vec![item.lease] }), NONE_LOST);
}

/// Sweeps as a replica would, at first on states from snapshots. Gives how many sweeps that takes.
fn sweep(queues: &mut Queues, between: impl Fn(&Queues)) -> u64 {
    let mut sweeps = 0;
    while queues.is_overdue() {
        between(queues);
        if sweeps < 5 {
            *queues = again(queues);
        }
        let (before, at) = (queues.steps(), queues.clock());
        internal(queues, InternalOp::Sweep { at });
        assert!(queues.steps() - before < MAX_TOUCHED as u64, "a slice is bounded");
        sweeps += 1;
    }
    sweeps
}

fn large_flow() -> Queues {
    let mut queues = state(1 << 30);
    spawn(&mut queues, ["q", "parts"], &vec![content("part"); 3_000]);
    queues
}

#[test]
fn a_large_flow_ends_returns_and_leaves_in_slices_without_its_caller() {
    let mut queues = large_flow();
    assert_eq!(change(&mut queues, ItemAction::Cancel, &[1]), Ok(JobReply::Changed(1)));
    assert!(sweep(&mut queues, |_| {}) > 2);
    assert_eq!([counts(&queues, "q"), counts(&queues, "parts")], [[0, 0, 0, 1], [0, 0, 0, 3_000]]);

    assert_eq!(change(&mut queues, ItemAction::Retry, &[1]), Ok(JobReply::Changed(1)));
    let waits =
        |it: &Queues| assert_eq!(counts(it, "q"), [0, 0, 1, 0], "no join sees dead children");
    assert!(sweep(&mut queues, waits) > 2);
    assert_eq!([counts(&queues, "q"), counts(&queues, "parts")], [[0, 0, 1, 0], [3_000, 0, 0, 0]]);

    assert_eq!(change(&mut queues, ItemAction::Remove, &[1]), Ok(JobReply::Changed(1)));
    assert_eq!(change(&mut queues, ItemAction::Remove, &[1]), Ok(JobReply::Changed(0)));
    sweep(&mut queues, |_| {});
    assert_eq!(queues.counts().1, 0);
}

#[test]
fn a_cancel_in_the_middle_of_a_retry_ends_the_children_that_have_returned() {
    let mut queues = large_flow();
    change(&mut queues, ItemAction::Cancel, &[1]).unwrap();
    sweep(&mut queues, |_| {});
    change(&mut queues, ItemAction::Retry, &[1]).unwrap();
    assert!((1..3_000).contains(&counts(&queues, "parts")[0]));
    assert_eq!(change(&mut queues, ItemAction::Cancel, &[1]), Ok(JobReply::Changed(1)));
    sweep(&mut queues, |_| {});
    assert_eq!([counts(&queues, "q"), counts(&queues, "parts")], [[0, 0, 0, 1], [0, 0, 0, 3_000]]);
}

#[test]
fn a_restart_removes_the_children_and_all_results_first() {
    let mut queues = large_flow();
    for _ in 0..20 {
        let done = receive(&mut queues, "parts", 100, None);
        call(&mut queues, flows::finish(&done, 9)).unwrap();
    }
    change(&mut queues, ItemAction::Cancel, &[1]).unwrap();
    assert_eq!(change(&mut queues, ItemAction::Restart, &[1]), Ok(JobReply::Changed(1)));
    sweep(&mut queues, |it| assert_eq!(counts(it, "q"), [0, 0, 1, 0]));
    assert_eq!(counts(&queues, "parts"), [0; 4]);
    let whose = Whose::Lease(next(&mut queues, "q").lease);
    let page = call(&mut queues, JobOp::ListResults { whose, after: 0, most: 9 });
    assert_eq!(page, Ok(JobReply::Results(Box::default())));
}

#[test]
fn the_children_of_a_deleted_queue_leave_too() {
    let mut queues = large_flow();
    spawn(&mut queues, ["q", "parts"], &[content("part")]);
    spawn(&mut queues, ["other", "parts"], &[content("part")]);
    call(&mut queues, JobOp::Delete { queue: "q".into() }).unwrap();
    sweep(&mut queues, |_| {});
    assert_eq!(counts(&queues, "parts"), [1, 0, 0, 0], "those of other queues go on");
}

#[test]
fn a_memory_without_room_runs_each_handler_with_a_step_and_then_lets_a_purge_free_it() {
    let mut queues = state(1 << 20);
    with_handler(&mut queues, SettingChanges::default());
    while send(&mut queues, vec![of_task(&ItemOptions::default(), 200); 20]).is_ok() {}
    let all = Vec::from_iter(1..=counts(&queues, "q")[0]);
    for ids in all.chunks(MAX_TOUCHED) {
        change(&mut queues, ItemAction::Cancel, ids).unwrap();
        change(&mut queues, ItemAction::Remove, ids).unwrap();
    }
    sweep(&mut queues, |_| {});
    // Now not even the reserve has room. No tick follows, so each handler must wake the next.
    internal(&mut queues, InternalOp::Limit { memory: 1 << 19 });
    let mut handled = Vec::new();
    while let [job] = &*receive(&mut queues, "q", 1, None) {
        call(&mut queues, JobOp::Save(checkpoint(job.lease, 1, 99))).unwrap();
        handled.extend(job.flow.as_ref().and_then(|it| Some(it.failure.as_ref()?.id)));
        ack(&mut queues, job);
    }
    handled.sort_unstable();
    assert_eq!((handled, queues.counts().1), (all, 0));
}

#[test]
fn max_age_passes_a_job_whose_handler_has_not_ended_and_gives_that_handler_its_own_time() {
    let mut queues = state(1 << 30);
    with_handler(&mut queues, SettingChanges { max_age: Some(60), ..Default::default() });
    send(&mut queues, vec![of_task(&ItemOptions::default(), 1); 2]).unwrap();
    let begun = next(&mut queues, "q");
    release(&mut queues, begun.lease, Released::Snoozed(9), "").unwrap();
    let mut left_at = |seconds: u64| {
        (0..2).for_each(|_| internal(&mut queues, InternalOp::Due { now: NOW + seconds * 1_000 }));
        queues = again(&queues);
        ids_of(&listed(&mut queues, "q"))
    };
    assert_eq!(left_at(61), [1, 3], "job 2 never began, and gets no handler");
    assert_eq!(left_at(120), [1, 3]);
    assert_eq!(left_at(122), [0; 0]);
}

#[test]
fn a_job_without_a_scope_holds_up_each_scope_and_its_end_wakes_the_first_of_each() {
    let mut queues = state(1 << 30);
    let keyed = |scope: Option<&str>| {
        let (key, key_scope) = (Some("k".into()), scope.map(Into::into));
        vec![of_task(&ItemOptions { key, key_scope, ..Default::default() }, 1)]
    };
    send(&mut queues, keyed(None)).unwrap();
    let first = next(&mut queues, "q");
    ["a", "b"].into_iter().for_each(|it| drop(send(&mut queues, keyed(Some(it))).unwrap()));
    assert_eq!(receive(&mut queues, "q", 9, None), []);
    queues = again(&queues);
    assert_eq!(Vec::from_iter(listed(&mut queues, "q").iter().map(|it| it.waits_for)), [0, 1, 1]);
    ack(&mut queues, &first);
    assert_eq!(ids_of(&receive(&mut queues, "q", 9, None)), [2, 3]);
}

#[test]
fn ten_thousand_retries_return_as_soon_as_their_handlers_end() {
    let mut queues = state(1 << 30);
    with_handler(&mut queues, SettingChanges::default());
    for _ in 0..100 {
        send(&mut queues, vec![of_task(&ItemOptions::default(), 1); 100]).unwrap();
    }
    let all = Vec::from_iter(1..=10_000);
    for action in [ItemAction::Cancel, ItemAction::Retry] {
        for ids in all.chunks(MAX_TOUCHED) {
            assert_eq!(change(&mut queues, action, ids), Ok(JobReply::Changed(1_000)));
        }
    }
    sweep(&mut queues, |_| {});
    assert_eq!(counts(&queues, "q"), [10_000, 0, 10_000, 0]);
    let handlers = Vec::from_iter((0..100).map(|_| receive(&mut queues, "q", 100, None)));
    for batch in handlers {
        let leases = batch.iter().map(|it| it.lease).collect();
        assert_eq!(call(&mut queues, JobOp::Ack { leases }), NONE_LOST);
    }
    sweep(&mut queues, |_| {});
    assert_eq!((counts(&queues, "q"), queues.clock()), ([10_000, 0, 0, 0], 0));
}

#[test]
fn a_job_that_waits_for_other_code_fails_after_30_s_only_if_it_holds_up_a_firing() {
    for fires in [false, true] {
        let mut queues = state(1 << 30);
        let item = of_task(&ItemOptions { key: Some("k".into()), ..Default::default() }, 1);
        send(&mut queues, vec![item.clone()]).unwrap();
        let [name, cron, zone] = ["s", "* * * * *", "UTC"].map(Into::into);
        let (next, skips) = (Occurrence::default(), Skips::default());
        let schedule = Schedule { name, cron, zone, item, next, last: 0, skips };
        call(&mut queues, JobOp::SetSchedule { queue: "q".into(), schedule }).unwrap();
        if fires {
            let (_, version, _) = queues.firings().next().unwrap();
            internal(&mut queues, InternalOp::Fire { version, now: NOW, at: NOW, next });
            internal(&mut queues, InternalOp::Due { now: NOW });
        }
        let mut began = None;
        while began.is_none() && queues.clock() < 99 {
            for job in receive(&mut queues, "q", 9, None) {
                began = began.or_else(|| (job.id == 2).then_some(queues.clock()));
                let error = "waits for a worker with other code: x";
                release(&mut queues, job.lease, Released::NotBegun(5), error).unwrap();
            }
            tick(&mut queues);
        }
        assert_eq!(began.map(|it| (30..=33).contains(&it)), fires.then_some(true), "{began:?}");
        assert_eq!(counts(&queues, "q")[3], u64::from(fires));
    }
}
