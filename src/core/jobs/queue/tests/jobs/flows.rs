//! Flows: every ending, the bounds on work and memory, and their bytes. The simulator's oracle has all rules in any order.

use super::lean::*;
use super::moves::{move_items, redirect};
use super::*;
use crate::model::operation::{Command, decode_operations};
use crate::model::types::Level;
use crate::test_tools::{Random, hex, unhex};

/// The queue of the children has a label, so that `QPop` reaches it.
const PARTS: &str = "7";

fn state() -> Queues {
    lean_at(Level::V0_5, 1 << 30)
}

pub(super) fn next(queues: &mut Queues, queue: &str) -> Item {
    receive(queues, queue, 1, Some(1)).remove(0)
}

fn batch(queue: &str, items: Vec<Content>) -> Vec<Batch> {
    vec![Batch { queue: queue.into(), items }]
}

fn with(options: ItemOptions) -> Content {
    Content::with_options(1, &options, Vec::new(), b"1")
}

fn version() -> Content {
    with(ItemOptions { key: Some("k".into()), replace: Some(true), ..Default::default() })
}

/// A new job in the first queue starts children in the second, and waits for all.
pub(super) fn spawn(queues: &mut Queues, [from, to]: [&str; 2], children: &[Content]) {
    push(queues, from, &["1"]);
    let lease = next(queues, from).lease;
    for (version, items) in (1..).zip(children.chunks(100)) {
        let wait = (version as usize * 100 >= children.len()).then_some(0);
        let children = batch(to, items.to_vec());
        let save = Save { lease, version, children, wait, allow_siblings: true, ..Save::default() };
        call(queues, JobOp::Save(save)).unwrap();
    }
}

/// Acks these jobs, each with a result of so many bytes.
pub(super) fn finish(items: &[Item], length: usize) -> JobOp {
    let results =
        (0..items.len() as u8).map(|it| (it, Content::of_body(&vec![it; length]))).collect();
    let (acks, for_parents) =
        (items.iter().map(|it| it.lease).collect(), ForParents { results, siblings: 0 });
    JobOp::Finish { acks, pushes: Vec::new(), publications: Vec::new(), for_parents }
}

pub(super) fn finish_all(queues: &mut Queues, queue: &str, length: usize) -> Result<(), Rejection> {
    while let items @ [_, ..] = &*take(queues, queue)? {
        call(queues, finish(items, length))?;
    }
    Ok(())
}

pub(super) fn checkpoint(lease: u64, version: u64, length: usize) -> Save {
    Save { lease, version, checkpoint: Some(Content::of_body(&vec![7; length])), ..Save::default() }
}

/// The state and the counts of the first job in `flows`, after a snapshot.
fn parent(queues: &mut Queues) -> (State, [u64; 5]) {
    *queues = again(queues);
    let item = listed(queues, "flows").remove(0);
    (item.state, item.flow.unwrap().saved.unwrap().children.unwrap().numbers())
}

fn change(queues: &mut Queues, queue: &str, action: ItemAction) {
    let selection = Selection { ids: vec![1], states: StateSet::default(), before_lease: 0 };
    call(queues, JobOp::Change { queue: queue.into(), action, selection }).unwrap();
}

fn sweep(queues: &mut Queues) {
    internal(queues, InternalOp::Sweep { at: queues.clock() });
}

#[test]
fn every_ending_of_a_child_counts_once_and_wakes_its_parent() {
    fn report(queues: &mut Queues, work: fn(Vec<u64>) -> JobOp) {
        let lease = next(queues, PARTS).lease;
        call(queues, work(vec![lease])).unwrap();
    }
    fn pass(queues: &mut Queues, changes: SettingChanges) {
        configure(queues, PARTS, changes);
        (0..3).for_each(|_| tick(queues));
        internal(queues, InternalOp::Due { now: 2_000 });
    }
    type Ending = (&'static str, [u64; 5], fn(&mut Queues));
    let [done, dead, removed] = [[0, 1, 0, 0, 0], [0, 0, 1, 0, 0], [0, 0, 0, 1, 0]];
    let endings: [Ending; 13] = [
        ("ack", done, |it| report(it, |leases| JobOp::Ack { leases })),
        ("ack by id", done, |it| {
            report(it, |_| JobOp::ById { queue: PARTS.into(), ids: vec![1], report: Report::Ack })
        }),
        ("pop", done, |it| assert!(act(it, IntegerOp::Pop { queue: 2 }).is_ok())),
        ("reject", dead, |it| assert_eq!(fail_each(it, PARTS, Released::Dead, 9), 1)),
        ("last lease, with a dead-letter queue", dead, |it| {
            redirect(it, PARTS, "flows");
            next(it, PARTS);
            pass(it, SettingChanges::default());
        }),
        ("cancel", dead, |it| change(it, PARTS, ItemAction::Cancel)),
        ("ttl", dead, |it| internal(it, InternalOp::Due { now: NOW })),
        ("purge", removed, |it| change(it, PARTS, ItemAction::Remove)),
        ("replace", removed, |it| drop(push_with(it, PARTS, &[version().options()]))),
        ("max_age", removed, |it| {
            pass(it, SettingChanges { max_age: Some(1), ..Default::default() })
        }),
        ("max_idle", removed, |it| {
            pass(it, SettingChanges { max_idle: Some(1), ..Default::default() })
        }),
        ("keep_dead", removed, |it| {
            change(it, PARTS, ItemAction::Cancel);
            pass(it, SettingChanges { keep_dead: Some(1), ..Default::default() });
        }),
        ("delete", removed, |it| assert!(act(it, IntegerOp::Destroy { queue: 2 }).is_ok())),
    ];
    for (name, counts, end) in endings {
        let mut queues = state();
        spawn(
            &mut queues,
            ["flows", PARTS],
            &[with(ItemOptions { ttl: Some(9_000), ..version().options() })],
        );
        assert_eq!(parent(&mut queues), (State::Delayed, [1, 0, 0, 0, 0]));
        end(&mut queues);
        queues.free_deleted(u64::MAX);
        tick(&mut queues);
        assert_eq!(parent(&mut queues), (State::Ready, counts), "{name}");
    }
}

#[test]
fn a_replaced_child_counts_as_skipped_unless_it_was_dead() {
    type Before = (&'static str, [u64; 5], fn(&mut Queues));
    let [removed, skipped] = [[0, 0, 0, 1, 0], [0, 0, 0, 0, 1]];
    let states: [Before; 3] = [
        ("ready", skipped, |_| ()),
        ("leased", skipped, |it| drop(next(it, PARTS))),
        ("dead", removed, |it| change(it, PARTS, ItemAction::Cancel)),
    ];
    for (name, counts, before) in states {
        let mut queues = lean_at(Level::V0_6, 1 << 30);
        spawn(&mut queues, ["flows", PARTS], &[version()]);
        before(&mut queues);
        drop(push_with(&mut queues, PARTS, &[version().options()]));
        // That ends the lease.
        (0..3).for_each(|_| tick(&mut queues));
        assert_eq!(parent(&mut queues), (State::Ready, counts), "{name}");
    }
}

#[test]
fn nothing_makes_a_parent_ready_while_a_child_is_live() {
    let (mut queues, waits) = (state(), (State::Delayed, [1, 0, 0, 0, 1]));
    spawn(&mut queues, ["flows", PARTS], &[version(), version()]);
    for queue in ["flows", PARTS] {
        for action in [ItemAction::Cancel, ItemAction::Retry, ItemAction::RetryNow] {
            change(&mut queues, queue, action);
        }
        assert_eq!(parent(&mut queues), waits);
    }
    for way in [["flows", PARTS], [PARTS, "flows"]] {
        assert_eq!(move_items(&mut queues, way, vec![1], NOW), Ok(JobReply::Changed(0)));
    }
    let (acks, pushes) = (vec![next(&mut queues, PARTS).lease], batch(PARTS, vec![content("")]));
    let for_parents = ForParents { siblings: 1, ..ForParents::default() };
    call(&mut queues, JobOp::Finish { acks, pushes, publications: Vec::new(), for_parents })
        .unwrap();
    assert_eq!(parent(&mut queues), (State::Delayed, [1, 1, 0, 0, 1]));
}

#[test]
fn a_parent_with_a_live_child_is_neither_acked_nor_replaced() {
    let mut queues = state();
    call(&mut queues, JobOp::Push { queue: "flows".into(), items: vec![version()] }).unwrap();
    let lease = next(&mut queues, "flows").lease;
    // Its lease has ended, and its child has its key.
    (0..2).for_each(|_| tick(&mut queues));
    let save = Save { children: batch("flows", vec![version()]), ..checkpoint(lease, 1, 0) };
    call(&mut queues, JobOp::Save(save)).unwrap();
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![lease] }), LOST);
    assert_eq!(
        call(&mut queues, JobOp::ById { queue: "flows".into(), ids: vec![1], report: Report::Ack }),
        LOST
    );
    let commit = JobOp::Commit { acks: vec![lease], pushes: Vec::new() };
    for (number, command) in (1..).zip([Command::from(commit), IntegerOp::Pop { queue: 1 }.into()])
    {
        let named = Operation::new(command, Some(RequestName { client: "me".into(), number }));
        for _ in 0..2 {
            assert_eq!(queues.apply(&named).result, Err(Rejection::ChildrenLive { place: 0 }));
            assert_eq!(parent(&mut queues), (State::Ready, [1, 0, 0, 0, 0]));
        }
    }
}

#[test]
fn no_push_is_skipped_for_a_job_that_resumes_from_a_checkpoint() {
    let keyed = || with(ItemOptions { replace: None, ..version().options() });
    let cases: [(Content, bool, &[u64]); 3] =
        [(keyed(), false, &[1]), (keyed(), true, &[1, 2]), (version(), true, &[2])];
    for (job, resumes, stored) in cases {
        let mut queues = state();
        let push = JobOp::Push { queue: "flows".into(), items: vec![job] };
        call(&mut queues, push.clone()).unwrap();
        let mut save = Save { wait: Some(0), ..checkpoint(next(&mut queues, "flows").lease, 1, 9) };
        save.checkpoint.take_if(|_| !resumes);
        call(&mut queues, JobOp::Save(save)).unwrap();
        for mut queues in [again(&queues), queues] {
            call(&mut queues, push.clone()).unwrap();
            assert_eq!(Vec::from_iter(listed(&mut queues, "flows").iter().map(|it| it.id)), stored);
        }
    }
}

#[test]
fn a_deleted_queue_tells_its_parents_in_steps() {
    let mut queues = state();
    (0..2_005).for_each(|_| spawn(&mut queues, ["flows", PARTS], &[content("")]));
    call(&mut queues, JobOp::Delete { queue: PARTS.into() }).unwrap();
    for waiting in [1_005, 5, 0] {
        queues = again(&queues);
        assert_eq!(queues.summary("flows").unwrap().waiting_parents, waiting);
        assert_eq!([queues.needs_clock(), queues.is_overdue()], [waiting > 0; 2]);
        sweep(&mut queues);
    }
}

#[test]
fn results_are_dropped_and_swept_in_steps() {
    let mut queues = state();
    spawn(&mut queues, ["flows", PARTS], &vec![content(""); 2_500]);
    finish_all(&mut queues, PARTS, 298).unwrap();
    let lease = next(&mut queues, "flows").lease;
    let save = Save { drop_results_through: u64::MAX, ..checkpoint(lease, 26, 998) };
    call(&mut queues, JobOp::Save(save)).unwrap();
    assert_eq!(again(&queues).bodies().bytes(), 1_500 * 300 + 1_000);

    let mut deleted = queues.fork();
    call(&mut deleted, JobOp::Delete { queue: "flows".into() }).unwrap();
    deleted.free_deleted(u64::MAX);
    assert_eq!(deleted.bodies().bytes(), 0);

    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![lease] }), NONE_LOST);
    for left in [1_500, 500, 0] {
        assert_eq!((queues.bodies().bytes(), queues.is_overdue()), (left * 300, left > 0));
        queues = again(&queues);
        sweep(&mut queues);
    }
    assert!(queues.queues.values().all(|queue| queue.work().is_none()));
}

#[test]
fn a_long_checkpoint_moves_with_its_job() {
    let mut queues = state();
    redirect(&mut queues, "q", "dead");
    configure(&mut queues, "dead", SettingChanges::default());
    push(&mut queues, "q", &["a"]);
    let save = checkpoint(next(&mut queues, "q").lease, 1, 998);
    call(&mut queues, JobOp::Save(save.clone())).unwrap();
    release(&mut queues, save.lease, Released::Dead, "").unwrap();
    let letter = next(&mut queues, "dead");
    let stub = letter.flow.unwrap().checkpoint().unwrap().stub().unwrap();
    assert_eq!(queues.bodies().loose(stub), save.checkpoint.as_ref());
    call(&mut queues, JobOp::Save(checkpoint(letter.lease, 2, 0))).unwrap();
    assert_eq!(queues.bodies().bytes(), 0);
}

#[test]
fn a_full_queue_of_jobs_with_steps_drains_and_leaves_room_for_small_queues() {
    let mut queues = lean_at(Level::V0_5, 2 << 20);
    while push_hundred(&mut queues, "q", PLAIN, 200).is_ok() {}
    while call(&mut queues, JobOp::Push { queue: "q".into(), items: vec![content("")] }).is_ok() {}
    let mut saved = 0;
    while let Item { lease, .. } = next(&mut queues, "q")
        && call(&mut queues, JobOp::Save(checkpoint(lease, 1, 200))).is_ok()
    {
        release(&mut queues, lease, Released::Snoozed(9), "").unwrap();
        saved += 1;
    }
    assert!(saved > 50, "{saved}");
    push(&mut queues, "small", &["a"]);
}

#[test]
fn a_full_queue_of_parents_drains_and_leaves_room_for_small_queues() {
    for result in [10, 250] {
        let mut queues = lean_at(Level::V0_5, 2 << 20);
        while push_hundred(&mut queues, "q", PLAIN, 200).is_ok() {}
        while call(&mut queues, JobOp::Push { queue: "q".into(), items: vec![content("")] }).is_ok()
        {
        }
        while let jobs @ [_, ..] = &*receive(&mut queues, "q", 8, Some(1)) {
            for Item { lease, flow, .. } in jobs {
                let children = batch(PARTS, vec![content("a part of the job"); 2]);
                let work = match flow {
                    None => {
                        JobOp::Save(Save { children, wait: Some(0), ..checkpoint(*lease, 1, 50) })
                    }
                    Some(_) => JobOp::Ack { leases: vec![*lease] },
                };
                call(&mut queues, work).unwrap();
            }
            finish_all(&mut queues, PARTS, result).unwrap();
            push(&mut queues, "small", &["a"]);
            sweep(&mut queues);
        }
        assert!(listed(&mut queues, "q").is_empty());
    }
}

#[test]
fn results_stop_at_full_memory_and_their_parent_is_named() {
    let mut queues = lean_at(Level::V0_5, 2 << 20);
    spawn(&mut queues, ["flows", PARTS], &vec![content(""); 3_000]);
    assert_eq!(finish_all(&mut queues, PARTS, 250), Err(queues.admission().full()));
    let holder = again(&queues).holder_of_memory().unwrap();
    assert!(holder.parent.is_some_and(|(id, bytes)| id == 1 && bytes > holder.bytes / 2));
    // Counting and waking need no memory.
    internal(&mut queues, InternalOp::Limit { memory: 1 << 20 });
    (0..2).for_each(|_| tick(&mut queues));
    fail_each(&mut queues, PARTS, Released::Dead, 9);
    assert_eq!(parent(&mut queues).0, State::Ready);
}

#[test]
fn the_time_in_which_a_parent_waited_is_no_delay_of_busy_workers() {
    let mut queues = state();
    let items = [NOW, NOW + 1].map(|time| Content::new(time, Vec::new(), b"")).into();
    call(&mut queues, JobOp::Push { queue: "flows".into(), items }).unwrap();
    let [lease, other] = [(); 2].map(|()| next(&mut queues, "flows").lease);
    let save = Save {
        children: batch(PARTS, vec![content("")]),
        wait: Some(0),
        ..checkpoint(lease, 1, 0)
    };
    call(&mut queues, JobOp::Save(save)).unwrap();
    finish_all(&mut queues, PARTS, 0).unwrap();
    let since = |queues: &Queues| queues.facts(&"flows".into()).unwrap().waits_since;
    assert_eq!(since(&queues), None);
    call(&mut queues, JobOp::Ack { leases: vec![other] }).unwrap();
    assert_eq!(since(&queues), Some(NOW), "missing workers must show");
}

/// These bytes are in logs on disks and in messages between replicas of two versions.
#[test]
fn operations_have_these_bytes_and_no_junk_in_them_or_in_a_snapshot_panics() {
    let (progress, pushes) = (Some(Progress { done: 3, total: 4 }), batch("q", vec![content("a")]));
    let save = Save {
        progress,
        children: pushes.clone(),
        drop_results_through: 5,
        wait: Some(0),
        ..checkpoint(3, 1, 1)
    };
    let for_parents = ForParents { results: vec![(0, Content::of_body(b"r"))], siblings: 1 };
    let all = [
        (JobOp::Save(save), "4e 0301 0103000007 010304 01 0171 01 03010061 05 0100 00"),
        (
            JobOp::Finish { acks: vec![3], pushes, publications: Vec::new(), for_parents },
            "4f 0103 01 0171 01 03010061 00 01 01 00 03000072",
        ),
        (JobOp::ListResults { whose: Whose::Lease(3), after: 1, most: 2 }, "50 00 03 01 02"),
        (
            JobOp::ListResults { whose: Whose::Job("q".into(), 1), after: 0, most: 2 },
            "50 0171 01 00 02",
        ),
    ];
    let encoded = |operations: &[Operation]| {
        let mut bytes = Vec::new();
        operations.iter().for_each(|it| it.encode(&mut bytes));
        hex(&bytes)
    };
    let (mut queues, mut parts, mut random) = (state(), Vec::new(), Random::new(1));
    spawn(&mut queues, ["q", "q"], &vec![content(""); 3]);
    let leased = receive(&mut queues, "q", 2, None);
    call(&mut queues, finish(&leased[..1], 300)).unwrap();
    queues
        .encode::<()>(&mut |part| {
            parts.push(part.to_vec());
            Ok(())
        })
        .unwrap();
    for (work, bytes) in all {
        let (operation, bytes) = (Operation::new(work, None), unhex(bytes));
        assert_eq!(operation.level(), Level::V0_5);
        assert_eq!(decode_operations(&bytes), Ok(vec![operation.clone()]));
        for _ in 0..2_000 {
            let (junk, mut fork) = (random.mutated(&bytes), queues.fork());
            if let Ok(operations) = decode_operations(&junk) {
                assert_eq!(encoded(&operations), hex(&junk));
                operations.iter().for_each(|it| drop(fork.deliver(ORIGIN, it)));
                again(&fork);
            }
            let (mut junk, place, mut read) =
                (parts.clone(), random.index(parts.len()), Queues::new(Limits::DEFAULT));
            junk[place] = random.mutated(&junk[place]);
            if junk
                .iter()
                .try_for_each(|it| read.read_part(it))
                .and_then(|()| read.parts_end())
                .is_ok()
            {
                read.deliver(ORIGIN, &operation);
            }
        }
    }
}
