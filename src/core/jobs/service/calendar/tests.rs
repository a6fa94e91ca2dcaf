//! The calendar's rules, each by itself. The simulator has them together with faults.

use std::collections::BTreeMap;

use crate::core::config::Config;
use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::core::planted::PlantedBug;
use crate::core::replica::{CallId, Effect, Event, Readiness, Refusal, Replica, Space};
use crate::model::operation::work::{
    Batch, Content, ItemOptions, JobOp, JobReply, Publication, ReceiveExtras, Save, Schedule,
    SettingChanges, State, TopicPattern,
};
use crate::model::operation::{Operation, Reply};
use crate::model::types::{Incarnation, Instant, ReplicaId};

/// A whole minute of the calendar, and an hour.
const NOON: u64 = 1_800_000_000_000;
const HOUR: u64 = 3_600_000;

fn at(milliseconds: u64) -> Instant {
    Instant(milliseconds * 1_000_000)
}

/// A replica without others, whose disk takes a millisecond.
struct Alone {
    replica: Replica,
    /// In milliseconds. The wall clock shows `offset` more.
    now: u64,
    offset: u64,
    writes: u64,
    calls: u64,
    answers: BTreeMap<u64, Result<JobReply, Refusal>>,
}

impl Alone {
    fn start() -> Self {
        Self::start_with(None)
    }

    fn start_with(planted: Option<PlantedBug>) -> Self {
        let config =
            Config { log_bytes: 100 << 20, planted, ..Config::new(ReplicaId(0), 1).unwrap() };
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let (replica, answers) =
            (Replica::new(config, Incarnation(7), &key, 1, at(0)), BTreeMap::new());
        let mut alone = Self { replica, now: 0, offset: NOON, writes: 0, calls: 0, answers };
        alone.pass(2_000);
        assert_eq!(*alone.replica.readiness(), Readiness::Ready);
        alone
    }

    fn pass(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds {
            self.now += 1;
            let (now, mut effects) = (at(self.now), Vec::new());
            self.replica.set_wall_clock(now, self.offset + self.now);
            self.replica.handle(now, Event::Synced { writes: self.writes }, &mut effects);
            if self.replica.next_timeout() <= now {
                self.replica.handle(now, Event::Timeout, &mut effects);
            }
            self.replica.settle(now, &mut effects);
            self.replica.send(now, &mut effects);
            assert!(self.replica.next_timeout() > now, "it spins");
            self.note(effects);
        }
    }

    fn note(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Write(_) | Effect::Replace(_) | Effect::Rewrite(_) => self.writes += 1,
                Effect::Answer { call, result, .. } => {
                    let done = result.map(|executed| match executed.result {
                        Ok(Reply::Job(done)) => done,
                        other => panic!("{other:?}"),
                    });
                    self.answers.insert(call.0, done);
                }
                _ => {}
            }
        }
    }

    fn tell(&mut self, event: Event) {
        let mut effects = Vec::new();
        self.replica.set_wall_clock(at(self.now), self.offset + self.now);
        self.replica.handle(at(self.now), event, &mut effects);
        self.note(effects);
    }

    fn begin(&mut self, work: JobOp) -> u64 {
        self.calls += 1;
        let (call, operation) = (CallId(self.calls), Operation::new(work, None));
        let (deadline, wait_until) = (at(self.now + 90_000), Some(at(self.now + 80_000)));
        self.tell(Event::Call { call, operation, deadline, wait_until });
        self.calls
    }

    /// A call's answer, and how many milliseconds that took from now.
    fn end(&mut self, call: u64) -> (JobReply, u64) {
        let began = self.now;
        while !self.answers.contains_key(&call) {
            self.pass(1);
        }
        (self.answers.remove(&call).unwrap().unwrap(), self.now - began)
    }

    fn call(&mut self, work: JobOp) -> (JobReply, u64) {
        let call = self.begin(work);
        self.end(call)
    }

    /// How many items are in a state. The call must be quick.
    fn count(&mut self, state: State) -> u64 {
        match self.call(JobOp::Set {
            queue: "mail".into(),
            changes: Default::default(),
            texts: Default::default(),
        }) {
            (JobReply::Settings(queue), ..20) => queue.count(state),
            other => panic!("{other:?}"),
        }
    }

    fn schedule(&mut self, name: &str, zone: &str) -> u64 {
        let (name, cron, zone) = (name.into(), "* * * * *".into(), zone.into());
        let (item, next) = (item(None, None), Default::default());
        let schedule =
            Schedule { name, cron, zone, item, next, last: 0, skips: Default::default() };
        self.begin(JobOp::SetSchedule { queue: "mail".into(), schedule })
    }
}

fn item(delay: Option<u64>, ttl: Option<u64>) -> Content {
    Content::with_options(1, &ItemOptions { delay, ttl, ..Default::default() }, Vec::new(), b"job")
}

fn push(items: Vec<Content>) -> JobOp {
    JobOp::Push { queue: "mail".into(), items }
}

fn receive(acks: &[u64]) -> JobOp {
    let extras =
        ReceiveExtras { acks: acks.to_vec(), worker: Some("ann".into()), ..Default::default() };
    JobOp::Receive { queues: vec!["mail".into()], most: 1, lease: None, extras }
}

#[test]
fn a_delay_ends_on_time_and_a_far_one_costs_nothing_until_the_clock_steps() {
    let mut alone = Alone::start();
    alone.begin(push(vec![item(Some(1_234), None), item(Some(HOUR), None)]));
    let (done, took) = alone.call(receive(&[]));
    assert!((1_234..1_250).contains(&took), "{took} ms");
    alone.call(JobOp::Ack { leases: vec![done.handed_out()[0].lease] });
    let waiting = alone.begin(receive(&[]));
    alone.pass(3_000);
    let writes = alone.writes;
    alone.pass(20_000);
    assert_eq!(alone.writes, writes);
    alone.offset += HOUR;
    assert!(alone.end(waiting).1 < 20);
}

#[test]
fn many_items_that_are_due_at_once_drain_quickly_between_calls() {
    let mut alone = Alone::start();
    for _ in 0..500 {
        alone.begin(push(vec![item(Some(HOUR), None); 100]));
    }
    alone.end(alone.calls);
    alone.offset += 2 * HOUR;
    let began = alone.now;
    assert!(alone.count(State::Delayed) > 0);
    while alone.count(State::Ready) < 50_000 {
        assert!(alone.now - began < 100);
    }
}

#[test]
fn a_receive_gets_no_item_that_expired_during_an_outage() {
    let receive_after_outage = |planted| {
        let mut alone = Alone::start_with(planted);
        for _ in 0..30 {
            alone.begin(push(vec![item(None, Some(HOUR)); 100]));
        }
        alone.end(alone.calls);
        alone.call(push(vec![item(None, None)]));
        alone.offset += 2 * HOUR;
        alone.call(receive(&[]))
    };
    let (done, took) = receive_after_outage(None);
    assert!(done.handed_out()[0].id == 3_001 && took < 20, "{done:?} after {took} ms");
    if cfg!(feature = "planted-bugs") {
        let (done, _) = receive_after_outage(Some(PlantedBug::HandOutExpired));
        assert!(done.handed_out()[0].id < 3_001, "the planted bug does not show");
    }
}

/// The API gives push times by its machine's clock.
#[test]
fn a_wrong_push_time_is_corrected_if_max_age_can_depend_on_it() {
    let mut alone = Alone::start();
    let pattern = TopicPattern::new("*").unwrap();
    alone.call(JobOp::Subscribe { queue: "mail".into(), pattern, lossy: false });
    let publish = |items| JobOp::Publish {
        acks: Vec::new(),
        pushes: Vec::new(),
        publications: vec![Publication { topic: "news".into(), items }],
    };
    // Gives the errors that the items have afterwards, in whole half seconds.
    let errors = |alone: &mut Alone, send: &dyn Fn(Vec<Content>) -> JobOp| {
        let now = alone.offset + alone.now;
        let times = [now - HOUR, now - 500, now + HOUR];
        alone.call(send(times.map(|time| Content::new(time, Vec::new(), b"job")).to_vec()));
        let list = JobOp::ListItems { queue: "mail".into(), state: None, after: 0, most: 99 };
        let (JobReply::Items(items, _), _) = alone.call(list) else { panic!("no list") };
        let new = items.last_chunk::<3>().unwrap().each_ref();
        new.map(|item| item.content.push_time().abs_diff(now) / 500)
    };
    assert_eq!(errors(&mut alone, &push), [7_200, 1, 7_200]);
    assert_eq!(errors(&mut alone, &publish), [0, 1, 0]);

    alone.call(JobOp::Delete { queue: "mail".into() });
    let changes = SettingChanges { max_age: Some(2), ..Default::default() };
    alone.call(JobOp::Set { queue: "mail".into(), changes, texts: Default::default() });
    assert_eq!(errors(&mut alone, &push), [0, 1, 0]);
    // The second one is older, and waits for the first.
    alone.pass(1_950);
    assert_eq!(alone.count(State::Ready), 3);
    alone.pass(150);
    assert_eq!(alone.count(State::Ready), 0);
}

#[test]
fn all_schedules_fire_once_a_minute_beside_some_that_cannot_be_read() {
    let mut alone = Alone::start();
    for number in 0..200 {
        // As a newer version sends it: it is due before all others.
        let (name, cron, zone) = (format!("new{number}").into(), "* * * * *".into(), "Moon".into());
        let (item, next) = (item(None, None), Default::default());
        let schedule =
            Schedule { name, cron, zone, item, next, last: 0, skips: Default::default() };
        let operation = Operation::new(JobOp::SetSchedule { queue: "mail".into(), schedule }, None);
        alone.replica.service_mut().state.queues.apply(&operation);
    }
    for number in 0..9_800 {
        alone.schedule(&format!("s{number}"), "Asia/Tokyo");
    }
    alone.end(alone.calls);
    alone.pass(100);
    let writes = alone.writes;
    alone.pass(59_990 - alone.now);
    assert_eq!(alone.writes, writes);
    alone.pass(500);
    assert_eq!(alone.count(State::Ready), 9_800);
    alone.offset += HOUR;
    alone.pass(1_500);
    assert_eq!(alone.count(State::Ready), 2 * 9_800);
}

#[test]
fn a_schedule_of_the_release_before_fires_only_on_the_days_of_crontab() {
    let mut alone = Alone::start();
    // `NOON` is on Friday, 15 January, at 8:00. Release 0.3.0 found the next day, though it is no Sunday.
    let time = NOON + 24 * HOUR;
    let (name, cron, zone) = ("third-sunday".into(), "0 8 15-21 * */7".into(), "UTC".into());
    let (item, next) =
        (item(None, None), crate::model::operation::work::Occurrence { time, local: time });
    let schedule = Schedule { name, cron, zone, item, next, last: 0, skips: Default::default() };
    assert_eq!(crate::core::jobs::cron::next_time(&schedule), time + 24 * HOUR);
    let operation = Operation::new(JobOp::SetSchedule { queue: "mail".into(), schedule }, None);
    alone.replica.service_mut().state.queues.apply(&operation);
    for fired in [0, 1, 1] {
        alone.offset += 24 * HOUR;
        alone.pass(1_500);
        assert_eq!(alone.count(State::Ready), fired);
    }
}

#[test]
fn a_receive_acks_once_and_waits_unless_a_lease_was_lost() {
    let mut alone = Alone::start();
    alone.call(push(vec![item(None, None)]));
    let lease = alone.call(receive(&[])).0.handed_out()[0].lease;
    let waiting = alone.begin(receive(&[lease]));
    alone.pass(100);
    assert_eq!(alone.count(State::Leased), 0);
    let (done, took) = alone.call(receive(&[lease]));
    assert!(done == JobReply::Exchanged(1, Vec::new()) && took < 20, "{done:?} after {took} ms");
    alone.call(push(vec![item(None, None)]));
    let (JobReply::Exchanged(0, items), _) = alone.end(waiting) else {
        panic!("the ack is not told")
    };
    assert_eq!(items[0].worker.as_deref(), Some("ann"));

    let waiting = alone.begin(receive(&[items[0].lease]));
    alone.pass(100);
    alone.tell(Event::EndWaits);
    assert_eq!(alone.end(waiting), (JobReply::Exchanged(0, Vec::new()), 0));
}

#[test]
fn a_commit_that_acks_can_use_some_of_the_reserve() {
    let mut alone = Alone::start();
    for (free, expected) in
        [(99 << 20, [true, true, false, false]), (49 << 20, [true, true, true, false])]
    {
        alone.tell(Event::Space(Space { size: 1 << 40, free, ..Space::default() }));
        let batch = Batch { queue: "mail".into(), items: vec![item(None, None)] };
        let commit = |acks: &[u64], batches| JobOp::Commit {
            acks: acks.to_vec(),
            pushes: vec![batch.clone(); batches],
        };
        let calls = [
            alone.schedule("nightly", "UTC"),
            alone.begin(commit(&[], 1)),
            alone.begin(commit(&[1], 1)),
            alone.begin(commit(&[1], 0)),
        ];
        let is_refused =
            |call| matches!(alone.answers.get(&call), Some(Err(Refusal::DisksShort { .. })));
        assert_eq!(calls.map(is_refused), expected);

        // Children are like a push, a checkpoint is like a commit that acks, and progress takes no disk.
        let saves = [
            Save { children: vec![batch.clone()], ..Save::default() },
            Save { checkpoint: Some(Content::of_body(b"")), ..Save::default() },
            Save::default(),
        ];
        let calls = saves.map(|save| alone.begin(JobOp::Save(save)));
        assert_eq!(
            calls.map(|call| alone.answers.get(&call).is_some_and(Result::is_err)),
            expected[1..]
        );
    }
}

#[test]
fn small_queues_and_other_prefixes_can_use_some_of_the_reserve() {
    let mut alone = Alone::start();
    let batch = |queue: &str, bytes: usize| Batch {
        queue: queue.into(),
        items: vec![Content::new(1, Vec::new(), &vec![7; bytes])],
    };
    // Whether pushes of so many bytes to these queues are refused, with this disk.
    let mut is_refused = |size: u64, free: u64, pushes: &[(&str, usize)]| {
        alone.tell(Event::Space(Space { size, free, ..Space::default() }));
        let pushes = pushes.iter().map(|&(queue, bytes)| batch(queue, bytes)).collect();
        let call = alone.begin(JobOp::Commit { acks: Vec::new(), pushes });
        let is_refused = matches!(alone.answers.get(&call), Some(Err(Refusal::DisksShort { .. })));
        if !is_refused {
            alone.end(call);
        }
        is_refused
    };
    let (size, plenty, short, tight) = (1 << 40, 1 << 39, 99 << 20, 49 << 20);
    assert!(is_refused(size, short, &[("mail", 0)]), "other files have filled the disk");
    for _ in 0..500 {
        assert!(!is_refused(size, plenty, &[("backlog", 200)]));
    }
    // A small queue has up to about 1,000 bytes now.
    assert!(is_refused(size, short, &[("backlog", 1)]));
    assert!(is_refused(size, short, &[("mail", 1), ("backlog", 1)]));
    assert!(is_refused(size, short, &[("backlog.mail", 600), ("backlog.mail", 600)]));
    assert!(!is_refused(size, short, &[("backlog.mail", 600)]));
    assert!(is_refused(size, short, &[("backlog.mail", 600)]));
    // The large queue of another prefix goes on, the further the less it holds.
    assert!(!is_refused(size, short, &[("shop", 20_000)]));
    assert!(!is_refused(size, 95 << 20, &[("shop", 1)]));
    assert!(is_refused(size, 92 << 20, &[("shop", 1)]));
    assert!(is_refused(size, short, &[("shop", 50_000)]));
    // The small queues of the largest prefix stop before those of others.
    assert!(is_refused(size, 78 << 20, &[("backlog.new", 1)]));
    assert!(!is_refused(size, 78 << 20, &[("mail", 1)]));
    assert!(!is_refused(size, short, &[("mail", 1), ("new", 1)]));
    assert!(is_refused(size, 70 << 20, &[("mail", 1)]), "the rest is for commits");
    assert!(is_refused(size, tight, &[("mail", 1)]));

    // The log's part of this disk's reserve is 800 bytes.
    alone.tell(Event::Space(Space { size: 6_400, free: plenty, ..Space::default() }));
    let is_small = |more| alone.replica.service().is_small_on_disk((None, "new"), more);
    assert_eq!([100, 101].map(is_small), [true, false]);

    // The space of deleted jobs is not free at once.
    let (space, delete) = (
        Space { size, free: short, ..Space::default() },
        JobOp::Delete { queue: "backlog".into() },
    );
    alone.tell(Event::Space(space));
    let call = alone.begin(delete);
    alone.end(call);
    alone.tell(Event::Space(space));
    assert!(alone.replica.service().has_share_of_disk((None, "shop.new"), 600));
}

#[test]
fn bodies_that_go_to_a_file_during_a_snapshot_take_no_share_of_small_queues() {
    let mut alone = Alone::start();
    let items = vec![Content::new(1, Vec::new(), &[7; 200]); 100];
    alone.call(JobOp::Push { queue: "backlog".into(), items });
    // The snapshot has written so many MiB, and the state no longer has them.
    let mut has_share = |free: u64, written: u64| {
        let (free, unfinished) = (free << 20, written << 20);
        let log = unfinished + (1 << 20);
        alone.tell(Event::Space(Space { size: 1 << 40, free, log, unfinished, stored: 0 }));
        alone.replica.service().has_share_of_disk((None, "mail"), 1)
    };
    assert_eq!([has_share(78, 0), has_share(72, 0)], [true, false]);
    assert_eq!([has_share(48, 30), has_share(42, 30)], [true, false]);
    assert!(!has_share(28, 50), "that is more than a file holds");
}

#[test]
fn a_job_that_has_begun_can_save_short_steps_on_a_tight_disk() {
    let mut alone = Alone::start();
    alone.call(JobOp::Push { queue: "mail".into(), items: vec![Content::new(1, Vec::new(), b"")] });
    let (queues, extras) = (vec!["mail".into()], ReceiveExtras::default());
    let (received, _) = alone.call(JobOp::Receive { queues, most: 1, lease: None, extras });
    let JobReply::Received(items) = received else { panic!("{received:?}") };
    let (lease, mut version) = (items[0].lease, 1);
    let mut is_saved = |free: u64, bytes: usize| {
        alone.tell(Event::Space(Space { size: 1 << 40, free: free << 20, ..Space::default() }));
        let checkpoint = Some(Content::of_body(&vec![7; bytes]));
        let call = alone.begin(JobOp::Save(Save { lease, version, checkpoint, ..Save::default() }));
        if matches!(alone.answers.get(&call), Some(Err(Refusal::DisksShort { .. }))) {
            return false;
        }
        alone.end(call);
        version += 1;
        true
    };
    let (plenty, tight) = (1 << 19, 40);
    assert!(is_saved(plenty, 10_000));
    assert!(is_saved(tight, 10_100));
    assert!(!is_saved(tight, 11_000), "the next snapshot would grow");
    assert!(!is_saved(20, 10_200), "the last quarter of the reserve is for acks");
}

#[test]
fn a_schedule_waits_while_the_disk_is_tight_and_then_fires_once() {
    let mut alone = Alone::start();
    let set = alone.schedule("nightly", "UTC");
    alone.end(set);
    let space =
        |free: u64| Event::Space(Space { size: 1 << 40, free: free << 20, ..Space::default() });
    alone.tell(space(49));
    alone.offset += HOUR;
    alone.pass(3_000);
    assert_eq!(alone.count(State::Ready), 0);
    // The disk is still short.
    alone.tell(space(99));
    alone.pass(1_100);
    assert_eq!(alone.count(State::Ready), 1);
}

/// When the items of a backlog are handed out, in milliseconds. The worker takes `work` for each, and once rests for a while.
fn hand_outs(per_hour: u32, work: u64, total: usize) -> [Vec<u64>; 2] {
    let mut alone = Alone::start();
    let changes = SettingChanges { max_per_period: Some(per_hour), ..Default::default() };
    alone.call(JobOp::Set { queue: "mail".into(), changes, texts: Default::default() });
    for _ in 0..(2 * total).div_ceil(100) {
        alone.call(push(vec![item(None, None); 100]));
    }
    [(); 2].map(|()| {
        alone.pass(10_900);
        let next = |_| {
            let (done, _) = alone.call(receive(&[]));
            assert_eq!(done.handed_out().len(), 1);
            let time = alone.now;
            alone.pass(work);
            time
        };
        (0..total).map(next).collect()
    })
}

#[test]
fn no_span_has_more_hand_outs_than_the_rate_and_a_backlog_gets_nine_tenths() {
    // 5/s with a quick and a slow worker, 100/s, 100/min, 1/10s, 3/4s.
    for (per_hour, work, total) in [
        (18_000, 0, 50),
        (18_000, 150, 50),
        (360_000, 2, 600),
        (6_000, 0, 50),
        (360, 0, 4),
        (2_700, 0, 12),
    ] {
        let runs = hand_outs(per_hour, work, total);
        let (times, per_hour) = (runs.concat(), u64::from(per_hour));
        for (first, begin) in times.iter().enumerate() {
            for (count, end) in (1..).zip(&times[first..]) {
                let most = (((end - begin) / 1_000 + 1) * per_hour).div_ceil(3_600);
                assert!(count <= most, "{count} in {} ms at {per_hour}/h", end - begin);
            }
        }
        for times in runs {
            // The first second's share is there at once.
            let later = total as u64 - per_hour.div_ceil(3_600);
            let took = times[total - 1] - times[per_hour.div_ceil(3_600) as usize - 1];
            assert!(
                10 * later * 3_600_000 >= 9 * per_hour * took,
                "{later} in {took} ms at {per_hour}/h"
            );
        }
    }
}

#[test]
fn retries_come_within_100_ms_of_their_times_although_others_end_just_before() {
    use crate::model::operation::work::Released;
    let mut alone = Alone::start();
    alone.call(push(vec![item(None, None); 2]));
    let leases = [(); 2].map(|()| alone.call(receive(&[])).0.handed_out()[0].lease);
    let began = alone.now;
    for lease in leases {
        let (leases, as_what) = (vec![lease], Released::Failed(None));
        alone.call(JobOp::Release { leases, as_what, error: "".into() });
    }
    for _ in leases {
        alone.call(receive(&[]));
        assert!((1_000..1_080).contains(&(alone.now - began)), "{} ms", alone.now - began);
    }
}
