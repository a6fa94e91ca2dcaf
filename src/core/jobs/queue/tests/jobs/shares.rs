//! Which prefix is refused first, and quotas.

use super::flows::{checkpoint, finish};
use super::lean::*;
use super::*;
use crate::core::jobs::queue::HeldFor;
use crate::model::operation::work::limits::{MAX_QUOTAS, MAX_SCHEDULES, MAX_SUBSCRIPTIONS};
use crate::model::operation::{Resource, with_reserve};
use crate::model::types::Level;
use crate::test_tools::Random;

const MEMORY: u64 = 3 << 20;
/// What the queues can take of that.
const ALL: u64 = MEMORY / 3;

fn shared() -> Queues {
    lean_at(Level::HIGHEST, MEMORY)
}

pub(super) fn jobs(count: usize) -> Vec<Content> {
    vec![Content::new(NOW, Vec::new(), &[b'x'; 200]); count]
}

pub(super) fn send(queues: &mut Queues, queue: &str, count: usize) -> Result<JobReply, Rejection> {
    call(queues, JobOp::Push { queue: queue.into(), items: jobs(count) })
}

pub(super) fn fill(queues: &mut Queues, queue: &str) {
    for count in [100, 10, 1] {
        while send(queues, queue, count).is_ok() {}
    }
}

/// In thousandths of what the queues can take.
fn held(queues: &Queues, prefix: &str) -> u64 {
    queues.holdings.of(prefix).of(Resource::Memory) * 1_000 / ALL
}

fn work(queues: &mut Queues, queue: &str, most: u32) {
    let leases = receive(queues, queue, most, None).iter().map(|item| item.lease).collect();
    assert_eq!(call(queues, JobOp::Ack { leases }), NONE_LOST);
}

pub(super) fn quota(
    queues: &mut Queues,
    holder: &str,
    resource: Resource,
    limit: u64,
) -> Result<JobReply, Rejection> {
    call(queues, JobOp::SetQuota { holder: holder.into(), resource, limit })
}

fn over(resource: Resource, limit: u64) -> Result<JobReply, Rejection> {
    Err(Rejection::OverQuota { batch: 0, resource, limit })
}

fn schedule(queues: &mut Queues, queue: &str, number: usize) -> Result<JobReply, Rejection> {
    let (name, cron, zone) = (number.to_string().into(), "* * * * *".into(), "UTC".into());
    let (next, skips) = (Occurrence { time: NOW, local: NOW }, Skips::default());
    let schedule = Schedule { name, cron, zone, item: content(""), next, last: 0, skips };
    call(queues, JobOp::SetSchedule { queue: queue.into(), schedule })
}

#[test]
fn a_prefix_that_fills_a_large_queue_and_many_small_ones_leaves_room_for_others() {
    for (level, others_go_on) in [(Level::V0_5, false), (Level::HIGHEST, true)] {
        let mut queues = lean_at(level, MEMORY);
        fill(&mut queues, "hog.large");
        assert!(
            (895..=900).contains(&held(&queues, "hog")),
            "a lone prefix gets all but the reserve"
        );
        assert!(send(&mut queues, "hog.urgent", 10).is_ok(), "its small queues go on");
        (0..40).for_each(|number| fill(&mut queues, &format!("hog.{number}")));
        assert_eq!(send(&mut queues, "shop.mail", 10).is_ok(), others_go_on);
        fill(&mut queues, "shop.mail");
        assert_eq!(held(&queues, "shop") >= 20, others_go_on, "beyond the size of a small queue");
    }
}

#[test]
fn the_prefix_that_holds_the_most_is_refused_first_although_both_are_large() {
    let mut queues = shared();
    while held(&queues, "shop") < 200 {
        send(&mut queues, "shop.mail", 100).unwrap();
    }
    fill(&mut queues, "hog.large");
    for _ in 0..20 {
        send(&mut queues, "shop.mail", 50).unwrap();
        work(&mut queues, "shop.mail", 50);
        fill(&mut queues, "hog.large");
    }
}

#[test]
fn prefixes_that_send_all_they_can_end_with_equal_shares_and_leave_room_for_small_queues() {
    let (mut queues, mut random, names) = (shared(), Random::new(1), ["a", "b", "c"]);
    names.into_iter().for_each(|name| fill(&mut queues, name));
    for _ in 0..300 {
        work(&mut queues, names[random.index(3)], 30);
        let first = random.index(3);
        (first..first + 3).for_each(|it| fill(&mut queues, names[it % 3]));
        send(&mut queues, "small", 10).unwrap();
        work(&mut queues, "small", 10);
    }
    let shares = names.map(|name| held(&queues, name));
    assert!(shares.iter().all(|it| (250..400).contains(it)), "{shares:?}");
}

#[test]
fn the_flows_of_the_largest_prefix_go_on_while_a_smaller_one_holds_the_reserve() {
    let mut queues = shared();
    ["large", "smaller"].into_iter().for_each(|name| fill(&mut queues, name));
    assert!(held(&queues, "smaller") > 50);
    for _ in 0..20 {
        let lease = receive(&mut queues, "large", 1, None)[0].lease;
        let children = vec![Batch { queue: "large".into(), items: jobs(1) }];
        call(&mut queues, JobOp::Save(checkpoint(lease, 1, 100))).unwrap();
        let spawned =
            call(&mut queues, JobOp::Save(Save { children, ..checkpoint(lease, 2, 100) }));
        assert!(matches!(spawned, Ok(_) | Err(Rejection::FlowsFull { .. })), "{spawned:?}");
        if spawned.is_ok() {
            return;
        }
    }
    panic!("no parent got a turn");
}

#[test]
fn results_count_with_their_source() {
    let mut queues = shared();
    fill(&mut queues, "ftqueue.results.hog.large");
    assert!(held(&queues, "hog") > 890 && held(&queues, "ftqueue") == 0);
}

#[test]
fn schedules_subscriptions_queues_and_jobs_have_a_reserve_for_other_prefixes() {
    type Add = fn(&mut Queues, &str, usize) -> Result<JobReply, Rejection>;
    let kinds: [(Add, usize); 4] = [
        (schedule, MAX_SCHEDULES),
        (
            |queues, prefix, number| call(queues, subscribe(prefix, &number.to_string(), true)),
            MAX_SUBSCRIPTIONS,
        ),
        (|queues, prefix, number| send(queues, &format!("{prefix}.{number}"), 1), 100),
        (|queues, prefix, _| send(queues, prefix, 1), 200),
    ];
    for (add, limit) in kinds {
        let mut queues = Queues::new(Limits { queues: 100, items: 200, ..Limits::DEFAULT });
        internal(&mut queues, InternalOp::Raise { level: Level::HIGHEST });
        let mut most =
            |prefix| (0..).take_while(|it| add(&mut queues, prefix, *it).is_ok()).count();
        let counts = ["hog", "shop", "third"].map(&mut most);
        assert_eq!(counts[..2], [limit, limit / 10]);
        assert!(counts.iter().sum::<usize>() as u64 <= with_reserve(limit as u64));
        assert_eq!(again(&queues).digest(), queues.digest());
    }
}

#[test]
fn a_quota_refuses_new_work_of_its_prefix_alone() {
    let mut queues = shared();
    assert_eq!(quota(&mut queues, "shop", Resource::Disk, 2_000), Ok(JobReply::Quota(0)));
    assert!(send(&mut queues, "shop.a", 6).is_ok());
    assert_eq!(send(&mut queues, "shop.b", 5), over(Resource::Disk, 2_000));
    assert_eq!(queues.find("shop.b"), None);
    assert!(send(&mut queues, "shop.b", 4).is_ok() && send(&mut queues, "other.b", 100).is_ok());
    let batch = |queue: &str| Batch { queue: queue.into(), items: jobs(1) };
    let both = JobOp::Commit { acks: Vec::new(), pushes: vec![batch("other.b"), batch("shop.a")] };
    assert_eq!(
        call(&mut queues, both),
        Err(Rejection::OverQuota { batch: 1, resource: Resource::Disk, limit: 2_000 })
    );

    let mut queues = again(&queues);
    assert_eq!(quota(&mut queues, "shop", Resource::Disk, 0), Ok(JobReply::Quota(2_000)));
    quota(&mut queues, "shop", Resource::Memory, 1).unwrap();
    assert_eq!(send(&mut queues, "shop.a", 1), over(Resource::Memory, 1));
    configure(&mut queues, "shop.a", SettingChanges { paused: Some(true), ..Default::default() });
}

#[test]
fn quotas_count_queues_and_schedules() {
    let mut queues = shared();
    quota(&mut queues, "shop", Resource::Queues, 1).unwrap();
    quota(&mut queues, "shop", Resource::Schedules, 1).unwrap();
    assert!(
        schedule(&mut queues, "shop.a", 1).is_ok() && schedule(&mut queues, "shop.a", 1).is_ok()
    );
    assert_eq!(schedule(&mut queues, "shop.a", 2), over(Resource::Schedules, 1));
    assert_eq!(send(&mut queues, "shop.b", 1), over(Resource::Queues, 1));
    assert_eq!(call(&mut queues, subscribe("shop.b", "news", true)), over(Resource::Queues, 1));
    configure(
        &mut queues,
        "ftqueue.results.shop.a",
        SettingChanges { max_age: Some(60), ..Default::default() },
    );
}

#[test]
fn a_prefix_over_its_quota_drains_and_its_flows_finish() {
    let mut queues = shared();
    send(&mut queues, "shop.a", 2).unwrap();
    [Resource::Memory, Resource::Disk, Resource::Queues]
        .into_iter()
        .for_each(|it| drop(quota(&mut queues, "shop", it, 1)));
    let [first, parent] = [(); 2].map(|()| receive(&mut queues, "shop.a", 1, None)[0].lease);
    let batch = |queue: &str| vec![Batch { queue: queue.into(), items: jobs(20) }];
    call(&mut queues, JobOp::Commit { acks: vec![first], pushes: batch("shop.next") }).unwrap();
    call(
        &mut queues,
        JobOp::Save(Save { children: batch("shop.parts"), ..checkpoint(parent, 1, 500) }),
    )
    .unwrap();
    let children = receive(&mut queues, "shop.parts", 100, None);
    call(&mut queues, finish(&children, 500)).unwrap();
    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![parent] }), NONE_LOST);
    work(&mut queues, "shop.next", 100);
    assert_eq!(queues.counts().1, 0);
}

#[test]
fn follow_ups_from_another_prefix_overdraw_a_quota_only_until_its_jobs_leave() {
    let mut queues = shared();
    send(&mut queues, "orders", 3).unwrap();
    quota(&mut queues, "billing", Resource::Disk, 200).unwrap();
    let commit = |job: &Item| {
        let items = vec![Content::new(NOW, Vec::new(), &[0; 1_000_000])];
        JobOp::Commit {
            acks: vec![job.lease],
            pushes: vec![Batch { queue: "billing".into(), items }],
        }
    };
    let jobs = receive(&mut queues, "orders", 2, None);
    assert!(call(&mut queues, commit(&jobs[0])).is_ok());
    assert_eq!(call(&mut queues, commit(&jobs[1])), over(Resource::Disk, 200));
    work(&mut queues, "billing", 1);
    assert!(call(&mut queues, commit(&jobs[1])).is_ok());
}

#[test]
fn a_small_queue_of_the_largest_prefix_can_feed_itself_while_others_hold_the_reserve() {
    let mut queues = shared();
    push(&mut queues, "a.loop", &["x", "x"]);
    fill(&mut queues, "a.large");
    (0..20).for_each(|number| fill(&mut queues, &format!("b{number}")));
    let acks = vec![receive(&mut queues, "a.loop", 1, None)[0].lease];
    let pushes = vec![Batch { queue: "a.loop".into(), items: jobs(1) }];
    assert!(call(&mut queues, JobOp::Commit { acks, pushes }).is_ok());
}

#[test]
fn over_its_quota_a_parent_has_a_limited_number_of_children() {
    let mut queues = lean_at(Level::HIGHEST, 1 << 30);
    send(&mut queues, "shop.a", 1).unwrap();
    quota(&mut queues, "shop", Resource::Memory, 1).unwrap();
    let lease = receive(&mut queues, "shop.a", 1, None)[0].lease;
    let mut spawn = |version: &u64| {
        let children = vec![Batch { queue: "shop.parts".into(), items: jobs(10) }];
        call(&mut queues, JobOp::Save(Save { children, ..checkpoint(lease, *version, 1) })).is_ok()
    };
    // It has one for each KiB that they leave of the least overdraft.
    assert!((12..16).contains(&(1..50).take_while(&mut spawn).count()));
}

#[test]
fn the_quotas_have_a_limit_and_the_report_has_them_with_the_largest_holders() {
    let mut queues = shared();
    (0..MAX_QUOTAS).for_each(|it| drop(quota(&mut queues, &format!("a{it}"), Resource::Waits, 1)));
    assert_eq!(quota(&mut queues, "idle", Resource::Memory, 9), Err(Rejection::QuotasFull));
    quota(&mut queues, "a0", Resource::Waits, 0).unwrap();
    quota(&mut queues, "idle", Resource::Memory, 9).unwrap();
    assert_eq!(queues.quotas_of_callers().len(), MAX_QUOTAS - 1);

    (0..100).for_each(|it| drop(send(&mut queues, &format!("b{it}"), 1)));
    fill(&mut queues, "z.large");
    let memory = queues.shares(1, &["b7".into()]).swap_remove(0);
    let prefixes: Vec<_> = memory.leading.iter().map(|it| (&*it.prefix, it.quota)).collect();
    assert_eq!(prefixes, [("z", None), ("b7", None), ("idle", Some(9))]);
    assert_eq!((memory.used, memory.limit), queues.fill());
}

#[test]
fn dead_letters_count_on_the_disk_for_the_queue_that_they_came_from() {
    let mut queues = shared();
    configure(&mut queues, "shop.failed", SettingChanges::default());
    // The letters of an old outage come first.
    for (queue, count) in [("shop.mail", 4), ("hooks", 300), ("shop.sms", 100), ("idle", 0)] {
        let texts = TextChanges { dead_queue: Some("shop.failed".into()), ..Default::default() };
        set_texts(&mut queues, queue, SettingChanges::default(), texts);
        for _ in 0..count {
            send(&mut queues, queue, 1).unwrap();
            let lease = receive(&mut queues, queue, 1, None)[0].lease;
            release(&mut queues, lease, Released::Dead, "503").unwrap();
        }
    }
    let all = queues.payload();
    let sixteenths = |name| queues.payloads((queues.find(name), name)).map(|it| it * 16 / all);
    assert_eq!(sixteenths("hooks"), [12, 12]);
    assert_eq!(sixteenths("shop.sms"), [4, 16]);
    assert_eq!(sixteenths("idle"), [0, 0]);
    for holder in [queues.holder_of_disk(), queues.holder_of_memory()] {
        assert_eq!(holder.unwrap().held_for, Some(HeldFor::DeadLetters));
    }

    // Ordinary jobs there are nobody's letters.
    let before = queues.payloads((queues.find("hooks"), "hooks"));
    (0..10).for_each(|_| drop(send(&mut queues, "shop.failed", 100).unwrap()));
    assert_eq!(queues.payloads((queues.find("hooks"), "hooks")), before);
    assert_eq!(queues.holder_of_disk().unwrap().held_for, None);
}
