//! Full memory from level 4 on. Where a test takes a level, it also shows what release 0.4.0 did.

use super::lean::*;
use super::moves::redirect;
use super::*;
use crate::model::types::Level;

const MEMORY: u64 = 2 << 20;
const LEVELS: [Level; 3] = [Level::V0_4, Level::V0_5, Level::HIGHEST];

fn fill(queues: &mut Queues, queue: &str) {
    while push_hundred(queues, queue, PLAIN, 200).is_ok() {}
}

fn count(queues: &Queues, queue: &str) -> u64 {
    queues.summary(queue).unwrap().counts.iter().sum()
}

/// Finishes one job, and with it pushes one that has options. Gives the job back if that is refused.
fn pass_on(queues: &mut Queues, from: &str, to: &str) -> bool {
    let Some(Item { lease, .. }) = receive(queues, from, 1, None).pop() else { return false };
    let options = ItemOptions { key: name(lease, 16), ttl: Some(60_000), ..in_group("g") };
    let items = vec![Content::with_options(NOW, &options, Vec::new(), b"")];
    let commit =
        JobOp::Commit { acks: vec![lease], pushes: vec![Batch { queue: to.into(), items }] };
    let is_done = call(queues, commit).is_ok();
    release(queues, lease, Released::Untried(0), "").unwrap();
    is_done
}

/// Gives how many jobs were done.
fn finish(queues: &mut Queues, queue: &str) -> u64 {
    let leases: Vec<_> = take(queues, queue).unwrap().iter().map(|item| item.lease).collect();
    let done = leases.len() as u64;
    assert_eq!(call(queues, JobOp::Ack { leases }), NONE_LOST);
    done
}

/// A full inbox has committed as many jobs as it could, each into another empty queue. Queue 0 stays empty.
fn fanned_out(level: Level) -> Queues {
    let mut queues = lean_at(level, MEMORY);
    for label in 0..600 {
        act(&mut queues, IntegerOp::Create { label }).unwrap();
    }
    fill(&mut queues, "inbox");
    for label in 1..600 {
        pass_on(&mut queues, "inbox", &label.to_string());
    }
    queues
}

#[test]
fn commits_into_empty_queues_stay_within_the_memory() {
    let fits = |level| fanned_out(level).state_memory() <= MEMORY / 3 + MEMORY / 128;
    assert_eq!(LEVELS.map(fits), [false, true, true]);
}

#[test]
fn a_pipeline_drains_a_state_that_is_full_or_far_beyond() {
    for level in LEVELS {
        let mut queues = fanned_out(level);
        internal(&mut queues, InternalOp::Raise { level: level.max(Level::V0_5) });
        // The first stage takes all of the overdraft that it can.
        for label in 1..600 {
            pass_on(&mut queues, "inbox", &label.to_string());
        }
        queues = again(&queues);
        for stage in (1..600).map(|label: u32| label.to_string()).chain(["inbox".to_owned()]) {
            while pass_on(&mut queues, &stage, "0") {
                assert_eq!(finish(&mut queues, "0"), 1);
            }
            assert_eq!(count(&queues, &stage), 0, "{level:?}: {stage}");
        }
    }
}

#[test]
fn dead_letters_reach_their_queue_once_there_is_room() {
    let all_arrive = |level| {
        let mut queues = lean_at(level, MEMORY);
        redirect(&mut queues, "q", "dead");
        configure(&mut queues, "dead", SettingChanges::default());
        fill(&mut queues, "q");
        // Only the workers of the dead queue can make room.
        internal(&mut queues, InternalOp::Limit { memory: MEMORY / 2 });
        let selection = Selection { ids: vec![1], states: StateSet::default(), before_lease: 0 };
        call(
            &mut queues,
            JobOp::Change { queue: "q".into(), action: ItemAction::Cancel, selection },
        )
        .unwrap();
        let mut left = fail_each(&mut queues, "q", Released::Dead, 100);
        assert!(count(&queues, "q") > left / 2);
        queues = again(&queues);
        for _ in 0..300 {
            left -= finish(&mut queues, "dead");
            if queues.needs_clock() {
                tick(&mut queues);
            }
        }
        assert!(!queues.needs_clock());
        assert_eq!(count(&queues, "q"), left + 1, "the cancelled job stays");
        left == 0
    };
    assert_eq!(LEVELS.map(all_arrive), [false, true, true]);
}

#[test]
fn dead_letters_stop_waiting_for_a_queue_that_is_gone() {
    let mut queues = lean_at(Level::V0_5, MEMORY);
    redirect(&mut queues, "q", "dead");
    push_hundred(&mut queues, "q", PLAIN, 20).unwrap();
    fill(&mut queues, "dead");
    internal(&mut queues, InternalOp::DiskLimit { memory: MEMORY / 2 });
    fail_each(&mut queues, "q", Released::Dead, 9);
    assert!(queues.needs_clock());
    call(&mut queues, JobOp::Delete { queue: "dead".into() }).unwrap();
    tick(&mut queues);
    assert_eq!((queues.needs_clock(), count(&queues, "q")), (false, 100));
}

#[test]
fn the_leases_of_one_queue_stop_no_other() {
    for (memory, expected) in [(MEMORY, 20), (MEMORY / 2, 1)] {
        let received = |level| {
            let mut queues = lean_at(level, MEMORY);
            for queue in ["other"; 3].into_iter().chain(["hog"; 15]) {
                push_hundred(&mut queues, queue, PLAIN, 20).unwrap();
            }
            while take(&mut queues, "hog").is_ok_and(|items| !items.is_empty()) {}
            internal(&mut queues, InternalOp::Limit { memory });
            take(&mut queues, "other").map_or(0, |items| items.len().min(20))
        };
        assert_eq!(LEVELS.map(received), [0, expected, expected]);
    }
}

#[test]
fn the_long_headers_of_a_number_leave_the_memory() {
    let is_small = |level| {
        let mut queues = lean_at(level, MEMORY);
        let item = Content::new(1, vec![("trace", &"x".repeat(50_000))], b"-42");
        call(&mut queues, JobOp::Push { queue: "7".into(), items: vec![item.clone()] }).unwrap();
        queues = again(&queues);
        let (memory, kept) = (queues.state_memory(), listed(&mut queues, "7").remove(0).content);
        assert_eq!(kept.stub().map_or(Some(&kept), |it| queues.bodies().loose(it)), Some(&item));
        assert_eq!(kept.payload_len(), item.payload_len());
        queues.bodies_mut().drop_loose_beyond(0);
        assert_eq!(act(&mut queues, IntegerOp::Pop { queue: 1 }), Ok(Answer::Item(Some(-42))));
        assert_eq!(queues.bodies().bytes(), 0);
        memory < 3_000
    };
    assert_eq!(LEVELS.map(is_small), [false, true, true]);
}

#[test]
fn a_small_disk_forgets_no_answer() {
    let mut queues = lean_at(Level::V0_5, MEMORY);
    internal(&mut queues, InternalOp::DiskLimit { memory: MEMORY / 16 });
    let ack = |client: u32, lease| {
        let name = RequestName { client: client.to_string().into(), number: 1 };
        Operation::new(JobOp::Ack { leases: vec![lease] }, Some(name))
    };
    for is_repeated in [false, true] {
        for operation in (0..400).map(|client| ack(client, 99)) {
            assert_eq!(queues.only_adds_answer(&operation), !is_repeated);
            assert_eq!(queues.deliver(ORIGIN, &operation).unwrap().duplicate, is_repeated);
        }
    }
    push(&mut queues, "mail", &["a"]);
    let lease = receive(&mut queues, "mail", 1, None)[0].lease;
    assert!(!queues.only_adds_answer(&ack(400, lease)));
}

#[test]
fn many_small_queues_are_named_by_their_prefix() {
    for (tenants, prefix) in [(120, "acme-"), (3_000, "shop.acme/"), (120, "münchen")] {
        let mut queues = lean(1 << 30);
        let others = (0..tenants / 9).map(|number| format!("shop.mail{number}"));
        for queue in (0..tenants).map(|number| format!("{prefix}{number}")).chain(others) {
            push(&mut queues, &queue, &["a"]);
        }
        let (found, bytes) = queues.family_of_memory().unwrap();
        assert_eq!(found, prefix);
        assert!((88..=92).contains(&(100 * bytes / queues.fill().0)), "{bytes}");
    }
}
