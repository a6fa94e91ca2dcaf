//! What the driver asks.

use super::super::group_rate::refill_of;
use super::*;
use crate::core::jobs::queue::check_of;
use crate::model::operation::{Resource, Terms};

/// How many kinds of steps there are.
pub(super) const KINDS: u64 = 30;
const QUEUES: u64 = 300;

/// What the calls of one phase have in common.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    /// Whether jobs are taken from many queues, and whether they are pushed to many. Otherwise it is queue 0.
    pub from_many: bool,
    to_many: bool,
    pub batch: usize,
    pub body: usize,
    pub error: usize,
    /// Choose options, settings, and the variants of calls.
    bits: u64,
}

impl Shape {
    pub(super) fn any(random: &mut Random) -> Self {
        Self {
            from_many: random.below(4) == 0,
            to_many: random.below(4) == 0,
            batch: [1, 8, 30, 100][random.index(4)],
            body: [0, 20, 230, 230, 500][random.index(5)],
            error: [0, 50, 1_000, 1_000][random.index(4)],
            bits: random.next() & random.next(),
        }
    }

    /// True in one phase of four.
    pub(super) fn has(self, bit: u32) -> bool {
        self.bits >> bit & 1 == 1
    }

    fn settings(self, level: Level) -> SettingChanges {
        let some = |bit, value| Some(if self.has(bit) { value } else { 0 });
        SettingChanges {
            paused: Some(self.has(10) && self.has(11)),
            max_attempts: some(12, 1),
            max_per_period: some(13, 500),
            rate_period: Some(2),
            // One in an hour outlasts the run.
            max_per_group: (level >= Level::V0_5 && !self.has(61))
                .then_some([1, 1, 9_000, 0][(self.bits >> 62) as usize]),
            max_leased_per_group: some(14, 1),
            keep_keys: some(15, 50),
            key_window: some(16, 50),
            keep_dead: some(17, 20),
            max_age: some(18, 40),
            max_idle: some(19, 30),
            burst: some(40, 400).filter(|_| level >= Level::V0_6),
            group_burst: some(41, 8_000).filter(|_| level >= Level::V0_6),
            max_items: Some(if self.has(20) { 500 } else { 0 }),
            ..Default::default()
        }
    }
}

impl Driver {
    pub(super) fn step(&mut self, kind: u64) {
        let Shape { from_many, to_many, batch, .. } = self.shape;
        let (shape, queue, to) = (self.shape, self.queue(from_many), self.queue(to_many));
        // Further large queues compete for the reserve.
        let rival = |name: Box<str>, bit| match self.queues.level() >= Level::V0_6
            && &*name == "0"
            && shape.has(bit)
        {
            true => format!("p{}.large", shape.bits >> 35 & 1).into(),
            false => name,
        };
        let (queue, to) = (rival(queue, 36), rival(to, 37));
        if shape.has(38)
            && shape.has(39)
            && self.queues.level() >= Level::V0_6
            && self.counter.is_multiple_of(16)
        {
            let (holder, limit) =
                (format!("p{}", self.random.below(3)).into(), self.pick([0, 3, 20_000]));
            let resource = self.pick([
                Resource::Memory,
                Resource::Disk,
                Resource::Queues,
                Resource::Schedules,
            ]);
            self.call(JobOp::SetQuota { holder, resource, limit });
        }
        let work = match kind {
            0..5 => JobOp::Push { queue: to, items: self.items(batch) },
            5..9 => {
                let count = self.pick([1, 2, 8]);
                let acks = self.leases(queue, count);
                let pushes =
                    (0..count).map(|_| Batch { queue: self.next_stage(), items: self.items(1) });
                JobOp::Commit { acks, pushes: pushes.collect() }
            }
            9..12 => {
                let (leases, (as_what, error)) = (self.leases(queue, batch), self.failure());
                JobOp::Release { leases, as_what, error }
            }
            12 => JobOp::Ack { leases: self.leases(queue, batch) },
            13 => {
                self.leases(queue, batch);
                let first = self.random.below(self.queues.last_lease + 1);
                JobOp::Renew { leases: (first..).take(batch).collect(), lease: Some(60) }
            }
            14 => {
                let (as_what, error) = self.failure();
                let report =
                    self.pick([Report::Ack, Report::Renew(None), Report::Release(as_what, error)]);
                JobOp::ById { ids: self.ids(&queue), queue, report }
            }
            15 => {
                let acks = if shape.has(21) { self.leases(queue, batch) } else { Vec::new() };
                let publications =
                    vec![Publication { topic: "news".into(), items: self.items(batch.min(4)) }];
                JobOp::Publish { acks, pushes: Vec::new(), publications }
            }
            16 => subscribe(&self.queue(true), self.pick(["news", "n*"]), shape.has(22)),
            17 | 18 => {
                let note = (self.counter.to_string().into(), Some("x".repeat(shape.error).into()));
                let annotations = shape.has(23).then_some(note).into_iter().collect();
                let texts = TextChanges {
                    dead_queue: Some(self.queue(true)),
                    annotations,
                    as_override: shape.has(44) && self.queues.level() >= Level::V0_6,
                    ..Default::default()
                };
                JobOp::Set { queue: to, changes: shape.settings(self.queues.level()), texts }
            }
            19 => {
                // The item of a schedule has no delay.
                self.shape.bits &= !(1 << 6);
                let (item, name) = (self.item(), self.counter.to_string().into());
                let (cron, zone) = ("* * * * *".into(), "UTC".into());
                let (next, skips) =
                    (Occurrence { time: self.now(), local: self.now() }, Skips::default());
                JobOp::SetSchedule {
                    queue: to,
                    schedule: Schedule { name, cron, zone, item, next, last: 0, skips },
                }
            }
            20 => JobOp::Move {
                is_trusted: true,
                way: Default::default(),
                ids: self.ids(&queue),
                queue,
                to: Some(self.queue(true)),
                time: self.now(),
            },
            21 => {
                let action = self.pick([
                    ItemAction::Cancel,
                    ItemAction::Remove,
                    ItemAction::Retry,
                    ItemAction::RetryNow,
                ]);
                let selection = Selection {
                    ids: self.ids(&queue),
                    states: StateSet::default(),
                    before_lease: 0,
                };
                JobOp::Change { queue, action, selection }
            }
            22 => self.rare_call(queue),
            23 => return self.integers(&to),
            24..27 => return self.use_and_drain(),
            27 => return self.upload(to),
            _ => return self.pass_time(),
        };
        self.call(work);
    }

    fn rare_call(&mut self, queue: Box<str>) -> JobOp {
        let ids = self.ids(&queue);
        match self.random.below(14) {
            0 => JobOp::GetQueue { queue },
            1 => JobOp::Delete { queue: self.queue(true) },
            2 => JobOp::ListQueues { prefix: "".into(), after: None, most: 5 },
            3 => JobOp::ListItems { queue, state: None, after: 0, most: 5 },
            4 => JobOp::GetItem { queue, by: By::Id(ids[0]) },
            5 => JobOp::Remove { queue, which: Which::Ids(ids) },
            6 => JobOp::Retry { queue, ids: Vec::new() },
            7 => JobOp::GetKey { queue, key: "key".into(), scope: None },
            8 => JobOp::FreeOldestKeys { queue },
            9 => JobOp::FreeKey { queue, key: "key".into(), scope: None },
            10 => JobOp::DeleteSchedule {
                queue,
                name: self.random.below(self.counter).to_string().into(),
            },
            11 => JobOp::ListSchedules { queue, after: "".into(), most: 5 },
            12 => JobOp::Unsubscribe { queue, pattern: pattern("news") },
            _ => JobOp::ListSubscriptions { queue: None, topic: None, after: None, most: 5 },
        }
    }

    fn integers(&mut self, name: &str) {
        let label = name.parse().unwrap_or(0);
        self.send(IntegerOp::Create { label });
        let Some(queue) = self.queues.find(name) else { return };
        (0..=self.shape.batch).for_each(|_| self.send(IntegerOp::Push { queue, item: i64::MIN }));
        let others = [
            IntegerOp::Pop { queue },
            IntegerOp::Top { queue },
            IntegerOp::Size { queue },
            IntegerOp::Id { label },
            IntegerOp::Destroy { queue: queue + 1 },
        ];
        let other = self.pick(others);
        self.send(other);
    }

    /// Leaves empty queues behind.
    fn use_and_drain(&mut self) {
        for _ in 0..4 {
            let queue = self.queue(true);
            self.call(JobOp::Push { queue: queue.clone(), items: vec![content("")] });
            let leases = self.leases(queue, 8);
            self.call(JobOp::Ack { leases });
        }
    }

    /// A push in pieces, which may never end.
    fn upload(&mut self, queue: Box<str>) {
        let (push, mut bytes) =
            (JobOp::Push { queue, items: self.items(self.shape.batch) }, Vec::new());
        Operation::new(push.clone(), None).encode(&mut bytes);
        let (upload, length, check) =
            (self.counter, bytes.len() as u64, check_of(&bytes, Level::V0_3));
        self.send(InternalOp::Piece { upload, bytes: bytes.into() });
        if !self.shape.has(24) {
            self.deliver(
                &Operation::new(InternalOp::Whole { upload, length, check }, None),
                Some(&push),
            );
        }
    }

    fn pass_time(&mut self) {
        self.send(InternalOp::Tick { from: self.queues.clock() });
        self.send(InternalOp::Sweep { at: self.queues.clock() });
        self.send(InternalOp::GiveBack { leases: vec![self.queues.last_lease] });
        self.send(InternalOp::InUse { queue: self.queues.last_id });
        let now = self.now();
        self.send(InternalOp::Due { now });
        let next = Occurrence { time: now + 1, local: now + 1 };
        for version in Vec::from_iter(self.queues.firings().take(8).map(|(_, version, _)| version))
        {
            self.send(InternalOp::Fire { version, now, at: now, next });
        }
    }

    /// Some calls have a name, so that their answers are kept.
    pub(super) fn call(&mut self, work: JobOp) -> Option<JobReply> {
        let number = self.queues.sequence();
        let is_named = self.shape.has(25) && self.queues.answers_memory() < SNAPSHOT / 4;
        let mut operation = Operation::new(work.clone(), None);
        if is_named && number.is_multiple_of(2) && matches!(work, JobOp::Push { .. }) {
            operation = operation
                .with_terms(Terms { one_time_name: Some([number; 2]), ..Terms::default() });
        } else if is_named && !matches!(work, JobOp::Save(_) | JobOp::ListResults { .. }) {
            operation.request =
                Some(RequestName { client: format!("{number:64}").into(), number: 1 });
            self.queues.mark(&mut operation);
        }
        self.deliver(&operation, Some(&work))
    }

    pub(super) fn leases(&mut self, queue: Box<str>, most: usize) -> Vec<u64> {
        self.receive(queue, most).iter().map(|item| item.lease).collect()
    }

    pub(super) fn receive(&mut self, queue: Box<str>, most: usize) -> Vec<Item> {
        let shape = self.shape;
        let extras = ReceiveExtras {
            acks: Vec::from_iter(shape.has(26).then_some(self.queues.last_lease)),
            worker: name(1, 100).filter(|_| shape.has(27)),
            runs: shape.has(28),
            time: if shape.has(29) { self.now() } else { 0 },
        };
        let lease = Some(if shape.has(30) { 600 } else { 1 });
        let reply =
            self.call(JobOp::Receive { queues: vec![queue], most: most as u32, lease, extras });
        for taken in Vec::from_iter(self.queues.drain_taken().filter(|_| !shape.has(31))) {
            self.send(refill_of(taken));
        }
        reply.iter().flat_map(JobReply::handed_out).cloned().collect()
    }

    fn failure(&mut self) -> (Released, Box<str>) {
        let delay = self.pick([0, 2]);
        let later = if self.queues.level() < Level::V0_5 {
            Released::Untried(delay)
        } else {
            Released::Snoozed(delay)
        };
        let all = [
            Released::Failed(None),
            Released::Failed(Some(0)),
            Released::Dead,
            Released::Untried(0),
            later,
        ];
        (self.pick(all), "e".repeat(self.shape.error).into())
    }

    /// Ids of a queue's items, more or less far apart.
    fn ids(&mut self, queue: &str) -> Vec<u64> {
        let end = self.queues.named(&Name::from(queue)).map_or(1, |it| it.ready().next_id());
        let first = end - self.random.below(end.min(3_000));
        (first..).step_by(self.pick([1, 2, 66])).take(self.shape.batch).collect()
    }

    pub(super) fn items(&mut self, count: usize) -> Vec<Content> {
        (0..count).map(|_| self.item()).collect()
    }

    fn item(&mut self) -> Content {
        self.counter += 1;
        let (shape, is_new) = (self.shape, self.queues.level() >= Level::V0_6);
        let text = name(
            if shape.has(0) { self.counter % 50 } else { self.counter },
            if shape.has(1) { 100 } else { 16 },
        );
        let options = ItemOptions {
            key: text.clone().filter(|_| shape.has(2)),
            replace: (shape.has(2) && shape.has(3)).then_some(true),
            group: text.filter(|_| shape.has(4)),
            ttl: shape.has(5).then_some(30_000),
            delay: (shape.has(6) && shape.has(7)).then_some(2_000),
            priority: shape.has(7).then_some(1),
            key_scope: name(self.counter % 3, 100)
                .filter(|_| is_new && shape.has(2) && shape.has(42)),
            max_age: (is_new && !shape.has(5) && shape.has(43)).then_some(30_000),
            ..ItemOptions::default()
        };
        let header = if shape.has(8) { "h".repeat(5_000) } else { String::new() };
        let mut headers = Vec::from_iter(shape.has(8).then_some(("trace", &*header)));
        // A few names, or a new one for each job. Some of those are too long.
        let task = match shape.has(33) {
            true => format!("{:1$}", self.counter, 95 + self.counter as usize % 7),
            false => (self.counter % 5).to_string(),
        };
        headers.extend((shape.has(33) || shape.has(34)).then_some(("task", &*task)));
        let body = if shape.has(9) { self.counter.to_string() } else { "x".repeat(shape.body) };
        Content::with_options(self.now(), &options, headers, body.as_bytes())
    }

    pub(super) fn queue(&mut self, of_many: bool) -> Box<str> {
        self.counter += 1;
        let number = if of_many { self.random.below(QUEUES) } else { 0 };
        match number % 8 {
            3 | 7 => format!("{number:q<100}").into(),
            6 => format!("p{}.{number}", number % 3).into(),
            _ => number.to_string().into(),
        }
    }

    /// In most phases this is a queue that exists, because a full state takes no new ones.
    pub(super) fn next_stage(&mut self) -> Box<str> {
        let id = self.random.below(self.queues.last_id.cast_unsigned() + 1).cast_signed();
        let found = self.queues.queues.after(id).next().map(|(_, it)| it.name.to_string().into());
        found.filter(|_| !self.shape.has(32)).unwrap_or_else(|| self.queue(true))
    }

    pub(super) fn pick<T, const N: usize>(&mut self, all: [T; N]) -> T {
        all.into_iter().nth(self.random.index(N)).unwrap()
    }

    fn now(&self) -> u64 {
        NOW + self.queues.clock() * 1_000
    }
}
