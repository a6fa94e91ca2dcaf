//! What the simulator's oracle cannot reach of signals and failure handlers: their limits, and a full memory.

use super::flows::{checkpoint, next};
use super::lean::*;
use super::*;
use crate::model::operation::work::limits::{MAX_SIGNAL, MAX_SIGNALS};
use crate::model::types::Level;

/// Sends a value of so many bytes to a job of the queue `q`.
pub(super) fn send(
    queues: &mut Queues,
    by: By,
    name: &str,
    length: usize,
) -> Result<JobReply, Rejection> {
    let signal = Signal {
        number: 0,
        name: name.into(),
        value: vec![0; length].into(),
        sender: "ann".into(),
        time: NOW,
    };
    call(queues, JobOp::Signal { queue: "q".into(), by, signal })
}

pub(super) fn wait_for(queues: &mut Queues, lease: u64, name: &str) {
    let wait_for =
        Some(WaitFor { other_names: Vec::new(), name: name.into(), timeout: None, time: NOW });
    call(queues, JobOp::Save(Save { wait_for, ..checkpoint(lease, 1, 9) })).unwrap();
}

#[test]
fn other_signals_cannot_shut_out_the_one_that_a_job_waits_for() {
    for (length, most) in [(0, MAX_SIGNALS), (MAX_SIGNAL, 2)] {
        let mut queues = lean_at(Level::V0_6, 1 << 30);
        push(&mut queues, "q", &["order"]);
        let lease = receive(&mut queues, "q", 1, None)[0].lease;
        wait_for(&mut queues, lease, "approval");
        (0..most).for_each(|_| {
            assert_eq!(
                send(&mut queues, By::Id(1), "noise", length),
                Ok(JobReply::Signalled(1, false))
            )
        });
        assert_eq!(send(&mut queues, By::Id(1), "noise", length), Err(Rejection::SignalsFull));
        assert_eq!(
            send(&mut queues, By::Id(1), "approval", length),
            Ok(JobReply::Signalled(1, true))
        );
        assert_eq!(receive(&mut again(&queues), "q", 1, None).len(), 1);
    }
}

#[test]
fn a_retry_of_dead_jobs_that_names_one_twice_leaves_it_asleep() {
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    push(&mut queues, "q", &["order"]);
    let save = checkpoint(receive(&mut queues, "q", 1, None)[0].lease, 1, 9);
    let wait_for = Some(WaitFor {
        other_names: Vec::new(),
        name: "".into(),
        timeout: Some(60_000),
        time: NOW,
    });
    call(&mut queues, JobOp::Save(Save { wait_for, ..save })).unwrap();
    for (action, state) in
        [(ItemAction::Cancel, State::Delayed), (ItemAction::RetryNow, State::Dead)]
    {
        let selection =
            Selection { ids: vec![1, 1], states: [state].into_iter().collect(), before_lease: 0 };
        let change = JobOp::Change { queue: "q".into(), action, selection };
        assert_eq!(call(&mut queues, change), Ok(JobReply::Changed(1)));
    }
    assert_eq!(queues.summary("q").unwrap().count(State::Delayed), 1);
}

#[test]
fn a_dead_job_stays_until_its_handler_fits_and_each_gets_one() {
    let mut queues = lean_at(Level::V0_6, 1 << 20);
    configure(&mut queues, "failed", SettingChanges::default());
    let texts = TextChanges {
        on_failure: [("t".into(), true)].into(),
        dead_queue: Some("failed".into()),
        ..Default::default()
    };
    set_texts(&mut queues, "q", SettingChanges { keep_dead: Some(1), ..Default::default() }, texts);
    let items = vec![Content::new(NOW, vec![("task", "t")], &[0; 200]); 20];
    while call(&mut queues, JobOp::Push { queue: "q".into(), items: items.clone() }).is_ok() {}
    let ids = ids_of(&listed(&mut queues, "q"));
    let selection = Selection { ids: ids.clone(), states: StateSet::default(), before_lease: 0 };
    let cancel = JobOp::Change { queue: "q".into(), action: ItemAction::Cancel, selection };
    assert_eq!(
        call(&mut queues, cancel),
        Ok(JobReply::Changed(ids.len() as u32)),
        "no death waits"
    );
    (0..5).for_each(|_| tick(&mut queues));
    assert!(
        queues.summary("q").unwrap().count(State::Dead) > 100,
        "keep_dead spares those that owe a handler"
    );

    let mut handled = Vec::new();
    for _ in 0..200 {
        queues = again(&queues);
        for job in take(&mut queues, "q").unwrap() {
            handled.extend(job.flow.and_then(|it| it.failure).map(|it| it.id));
            assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![job.lease] }), NONE_LOST);
        }
        tick(&mut queues);
        if !queues.needs_clock() && queues.summary("q").unwrap().count(State::Ready) == 0 {
            break;
        }
    }
    handled.sort_unstable();
    assert_eq!(handled, ids);
    assert_eq!(
        queues.summary("failed").unwrap().counts,
        [0; 4],
        "a cancelled job is no dead letter"
    );
}

fn with_keyed_schedule(level: Level) -> Queues {
    let mut queues = lean_at(level, 1 << 30);
    let options = ItemOptions { key: Some("k".into()), ..in_group("g") };
    let ([name, cron, zone], next) = (["s", "c", "z"].map(Into::into), Occurrence::default());
    let item = Content::with_options(1, &options, Vec::new(), b"");
    let schedule = Schedule { name, cron, zone, item, next, last: 0, skips: Skips::default() };
    call(&mut queues, JobOp::SetSchedule { queue: "q".into(), schedule }).unwrap();
    queues
}

/// Gives the jobs that can then be received.
fn fire(queues: &mut Queues, at: u64) -> Vec<Item> {
    let (_, version, _) = queues.firings().next().unwrap();
    internal(queues, InternalOp::Fire { version, now: at, at, next: Occurrence::default() });
    internal(queues, InternalOp::Due { now: at });
    receive(queues, "q", 9, None)
}

#[test]
fn a_kept_key_skips_a_firing_only_while_its_job_lives() {
    let day = Some(86_400);
    for (keep_keys, key_window) in [(day, None), (None, day)] {
        for (level, later) in [(Level::V0_5, 0), (Level::V0_6, 1)] {
            let mut queues = with_keyed_schedule(level);
            let changes = SettingChanges { keep_keys, key_window, ..Default::default() };
            configure(&mut queues, "q", changes);
            let leases = vec![fire(&mut queues, 10)[0].lease];
            fire(&mut queues, 20);
            assert_eq!(call(&mut queues, JobOp::Ack { leases }), NONE_LOST);
            assert_eq!(listed(&mut queues, "q"), []);
            assert_eq!(fire(&mut queues, 30).len(), later);
        }
    }
}

#[test]
fn a_firing_cancels_an_earlier_job_only_if_that_has_other_arguments_and_waits_for_other_code() {
    let other_code = "waits for a worker with other code: no such argument";
    for (level, body, error, is_cancelled) in [
        (Level::V0_6, "old", other_code, true),
        (Level::V0_6, &"long".repeat(99), other_code, true),
        (Level::V0_6, "", other_code, false),
        (Level::V0_6, "old", "rate limited", false),
        (Level::V0_5, "old", other_code, false),
    ] {
        let queues = &mut with_keyed_schedule(level);
        let options = ItemOptions { key: Some("k".into()), ..in_group("g") };
        let items = vec![Content::with_options(1, &options, Vec::new(), body.as_bytes())];
        call(queues, JobOp::Push { queue: "q".into(), items }).unwrap();
        let lease = receive(queues, "q", 1, None)[0].lease;
        // This one is stored, and then waits behind the other in its group.
        assert_eq!(fire(queues, 10), []);
        assert_eq!(release(queues, lease, Released::NotBegun(60), error), NONE_LOST);
        assert_eq!(ids_of(&fire(queues, 20)), Vec::from_iter(is_cancelled.then_some(2)), "{body}");
        assert_eq!(listed(queues, "q")[0].state == State::Dead, is_cancelled);
    }
}

#[test]
fn the_flows_of_a_schedule_with_a_key_never_overlap() {
    let mut queues = with_keyed_schedule(Level::V0_6);
    let first = fire(&mut queues, 10).remove(0);
    // This one is stored, because nothing shows yet that the first is a flow.
    assert_eq!(fire(&mut queues, 20), []);
    wait_for(&mut queues, first.lease, "approval");
    assert_eq!(fire(&mut queues, 30), []);
    send(&mut queues, By::Key("k".into()), "approval", 0).unwrap();
    let leases = vec![receive(&mut queues, "q", 9, None)[0].lease];
    assert_eq!(call(&mut queues, JobOp::Ack { leases }), NONE_LOST);
    assert_eq!(fire(&mut queues, 40).len(), 1);
}

#[test]
fn the_refill_of_a_delivery_that_never_began_frees_no_later_one() {
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    configure(
        &mut queues,
        "q",
        SettingChanges { max_per_period: Some(1), rate_period: Some(10), ..Default::default() },
    );
    push(&mut queues, "q", &["a", "b"]);
    let lease = receive(&mut queues, "q", 9, None)[0].lease;
    let first = queues.drain_taken().next().unwrap();
    assert_eq!(release(&mut queues, lease, Released::NotBegun(0), ""), NONE_LOST);
    queues = again(&queues);
    assert_eq!(ids_of(&receive(&mut queues, "q", 9, None)), [1]);
    let second = queues.drain_taken().next().unwrap();
    for (taken, expected) in [(first, 0), (second, 1)] {
        internal(&mut queues, InternalOp::Refill { batch: taken.batch, count: taken.count });
        assert_eq!(receive(&mut queues, "q", 9, None).len(), expected);
    }
}

#[test]
fn jobs_that_no_worker_can_run_leave_the_whole_slots_of_a_rate_to_others() {
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    let rate =
        SettingChanges { max_per_period: Some(2), rate_period: Some(1), ..Default::default() };
    configure(&mut queues, "q", rate);
    push(&mut queues, "q", &["a", "b", "c", "d", "e", "f", "g"]);
    let leases = Vec::from_iter(receive(&mut queues, "q", 9, None).iter().map(|it| it.lease));
    let first = queues.drain_taken().next().unwrap();
    for lease in leases {
        assert_eq!(release(&mut queues, lease, Released::NotBegun(60), ""), NONE_LOST);
    }
    queues = again(&queues);
    let late = receive(&mut queues, "q", 9, None);
    assert_eq!(ids_of(&late), [3, 4]);
    let second = queues.drain_taken().next().unwrap();
    internal(&mut queues, InternalOp::Refill { batch: first.batch, count: first.count });
    assert_eq!(receive(&mut queues, "q", 9, None), [], "that refill was for the returned slots");
    tick(&mut queues);
    internal(&mut queues, InternalOp::Refill { batch: second.batch, count: second.count });
    assert_eq!(ids_of(&receive(&mut queues, "q", 9, None)), [5, 6]);
    assert_eq!(release(&mut queues, late[0].lease, Released::NotBegun(60), ""), NONE_LOST);
    assert_eq!(receive(&mut queues, "q", 9, None), [], "its slot was free already");
}

/// Seed 202701020400418 of `hunt::jobs` found this.
#[test]
fn the_refill_of_an_earlier_rate_frees_no_slot_of_the_next() {
    let rate = |count, seconds| SettingChanges {
        max_per_period: Some(count),
        rate_period: Some(seconds),
        ..Default::default()
    };
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    push(&mut queues, "q", &["a", "b", "c"]);
    let [first, second] = [rate(2, 3), rate(1, 2)].map(|rate| {
        configure(&mut queues, "q", rate);
        queues = again(&queues);
        assert_eq!(receive(&mut queues, "q", 9, None).len(), 1);
        queues.drain_taken().next().unwrap()
    });
    assert!(queues.holds(second.batch, second.time) && !queues.holds(second.batch, first.time));
    for (taken, expected) in [(first, 0), (second, 1)] {
        internal(&mut queues, InternalOp::Refill { batch: taken.batch, count: taken.count });
        assert_eq!(receive(&mut queues, "q", 9, None).len(), expected);
    }
}

#[test]
fn a_failure_handler_moves_only_for_a_caller_that_can_work_there() {
    let mut queues = lean_at(Level::V0_6, 1 << 30);
    configure(&mut queues, "victim", SettingChanges::default());
    let texts = TextChanges { on_failure: [("t".into(), true)].into(), ..Default::default() };
    set_texts(&mut queues, "q", SettingChanges::default(), texts);
    let items = vec![Content::new(NOW, vec![("task", "t")], b"{}")];
    call(&mut queues, JobOp::Push { queue: "q".into(), items }).unwrap();
    let job = next(&mut queues, "q");
    assert_eq!(release(&mut queues, job.lease, Released::Dead, "made up"), NONE_LOST);
    for (is_trusted, moved) in [(false, 0), (true, 1)] {
        let (queue, to, ids) = ("q".into(), Some("victim".into()), vec![job.id + 1]);
        let work = JobOp::Move { queue, to, ids, time: NOW, is_trusted, way: Way::ByTask };
        assert_eq!(call(&mut queues, work), Ok(JobReply::Changed(moved)));
    }
}
