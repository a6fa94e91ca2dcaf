//! The state machine alone, against the model: any operations in any order, with a snapshot now and then.
//!
//! The model knows the life cycle of 0.6.0. So runs with keys, flows or failure handlers stay at that level.

mod flows;
mod group_rate;
mod rules;
pub(crate) mod signals;
mod sqs;

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::Arc;

use ftqueue::testing::work::{
    Batch, By, Content, ItemAction, ItemOptions, JobOp, JobReply, Occurrence, Publication,
    ReceiveExtras, Released, Report, Schedule, Selection, SettingChanges, State, TopicPattern,
    Which,
};
use ftqueue::testing::{
    Command, Incarnation, IntegerOp, InternalOp, Level, Limits, Member, Name, Operation, Queues,
    ReplicaId, Reply, RequestName, SlotBatch, Terms, decode_operations,
};

use crate::check::Model;
use crate::hunt::from_environment;
use crate::random::Random;
use crate::topics::{PATTERNS, TOPICS, pattern};

const ORIGIN: Member = Member { id: ReplicaId(0), incarnation: Incarnation(7) };
const TASKS: [&str; 4] = ["a", "b", "c", "(other)"];
const QUEUES: [&str; 3] = ["7", "mail", "audit"];
const STATES: [State; 4] = [State::Ready, State::Leased, State::Delayed, State::Dead];

/// How often each kind of answer came.
type Seen = BTreeMap<String, u64>;

struct Run {
    random: Random,
    /// This one never begins with a snapshot.
    unbroken: Queues,
    restored: Queues,
    model: Model,
    /// The level that it rises to.
    level: Level,
    clock: u64,
    now: u64,
    leases: Vec<u64>,
    /// How often an item has each option, in thousandths.
    options: [u64; 5],
    /// How many calls are about topics, in thousandths. Only runs with some have long bodies, `max_age` and `max_idle`.
    topics: u64,
    /// How many calls are of the kinds that were added for SQS, in thousandths. Only runs with some vary the others for it.
    sqs: u64,
    /// How many calls are those of flows, in thousandths.
    flows: u64,
    /// The same for signals, failure handlers and the rules of `rules.rs`.
    signals: u64,
    /// The pushes that had one-time names.
    one_time: Vec<(Box<str>, Vec<Content>, Terms)>,
    long_bodies: u64,
    requests: u64,
    seen: Seen,
}

impl Run {
    fn new(seed: u64, flows: u64, seen: Seen) -> Self {
        let mut random = Random::new(seed);
        let mut options = [(); 5].map(|()| random.pick(&[0, 200, 800]));
        let topics = random.pick(&[0, 150, 300]);
        let sqs = random.pick(&[0, 150, 300]);
        if sqs == 300 {
            // Runs need groups whose items are ready.
            (options[0], options[1]) = (800, options[1].min(200));
        }
        let [mut unbroken, restored] = [(); 2].map(|()| Queues::new(Limits::DEFAULT));
        unbroken.watch();
        let model = Model::default();
        Self {
            random,
            unbroken,
            restored,
            model,
            level: Level::V0_6,
            clock: 0,
            now: 1_000,
            leases: vec![0],
            options,
            topics,
            sqs,
            flows,
            signals: 0,
            one_time: Vec::new(),
            long_bodies: 0,
            requests: 0,
            seen,
        }
    }

    /// The same at the level of this release, without keys. It leaves out the calls that the model cannot judge there.
    fn at_highest_level(mut self) -> Self {
        (self.level, self.options[3]) = (Level::HIGHEST, 0);
        self
    }

    fn maybe<T: Copy>(&mut self, per_mille: u64, values: &[T]) -> Option<T> {
        self.random.per_mille(per_mille).then(|| self.random.pick(values))
    }

    fn has_topics(&self) -> bool {
        self.topics > 0
    }

    fn hit(&mut self, kind: &str, count: u64) {
        *self.seen.entry(kind.to_owned()).or_default() += count;
    }

    fn queue(&mut self) -> Box<str> {
        let all = ["7", "7", "7", "mail", "mail", "audit"];
        self.random.pick(&all[..if self.has_topics() || self.has_sqs() { 6 } else { 4 }]).into()
    }

    /// That of a schedule cannot wait, and is short.
    fn item(&mut self, can_wait: bool, topic: Option<&str>) -> Content {
        let [group, waits, priority, key, ttl] = self.options;
        let (waits, now) = (if can_wait { waits / 2 } else { 0 }, self.now);
        let mut options = ItemOptions {
            group: self.maybe(group, &["a", "b", "c", "d"]).map(Arc::from),
            delay: self.maybe(waits, &[1, 50, 300]),
            due_time: self.maybe(waits, &[0, now - 100, now + 100]),
            priority: self.maybe(priority, &[-9, -1, 1, 9]),
            key: self.maybe(key, &["k", "l", "m", "n", "o"]).map(Arc::from),
            ttl: self.maybe(ttl, &[1, 200, 900]),
            replace: self.maybe(key, &[true]),
            topic: topic.map(Arc::from),
            ..ItemOptions::default()
        };
        if self.has_signals() {
            self.vary_options(&mut options);
        }
        let mut headers = Vec::from_iter(self.maybe(200, &[("kind", "x")]));
        let mut body = self.random.pick(&["1", "22", "4444", "x"]).to_owned();
        if can_wait && self.has_topics() && self.random.per_mille(400) {
            self.long_bodies += 1;
            body = format!("{:x<300}", self.long_bodies);
        }
        let has_trace = can_wait && self.has_sqs() && self.random.per_mille(30);
        let trace = has_trace.then(|| "t".repeat(self.random.pick(&[5_000, 17_000])));
        if let Some(trace) = &trace {
            self.long_bodies += 1;
            body = format!("trace {}", self.long_bodies);
            headers.push(("trace", trace));
        }
        headers.extend(self.maybe(500, &TASKS).map(|task| ("task", task)));
        // Push times need not rise with the ids.
        let age = if self.has_topics() { self.random.pick(&[0, 500, 900]) } else { 0 };
        Content::with_options(now - age, &options, headers, body.as_bytes())
    }

    fn items(&mut self, topic: Option<&str>) -> Vec<Content> {
        (0..=self.random.below(3)).map(|_| self.item(true, topic)).collect()
    }

    fn batch(&mut self) -> Batch {
        Batch { queue: self.queue(), items: self.items(None) }
    }

    fn publication(&mut self) -> Publication {
        let topic = self.random.pick(&TOPICS);
        Publication { topic: topic.into(), items: self.items(Some(topic)) }
    }

    fn about_topics(&mut self) -> JobOp {
        let (queue, pattern) = (self.random.pick(&QUEUES).into(), pattern(&mut self.random));
        match self.random.below(20) {
            0..5 => JobOp::Subscribe { queue, pattern, lossy: self.random.per_mille(600) },
            5..7 => JobOp::Unsubscribe { queue, pattern },
            7..9 => JobOp::ListSubscriptions {
                queue: self.random.per_mille(500).then_some(queue),
                topic: self.maybe(500, &TOPICS).map(Into::into),
                after: self.maybe(500, &[1, 2, 3]).map(|id| (id, pattern)),
                most: self.random.pick(&[1, 2, 100]),
            },
            9 => JobOp::Set { queue, changes: self.changes(), texts: self.texts() },
            10..16 => JobOp::Publish {
                acks: Vec::new(),
                pushes: Vec::new(),
                publications: vec![self.publication()],
            },
            _ => JobOp::Publish {
                acks: self.leases(0),
                pushes: (0..self.random.below(3)).map(|_| self.batch()).collect(),
                publications: (0..=self.random.below(3)).map(|_| self.publication()).collect(),
            },
        }
    }

    fn leases(&mut self, least: u64) -> Vec<u64> {
        let recent = &self.leases[self.leases.len().saturating_sub(5)..];
        (0..self.random.between(least, 2)).map(|_| self.random.pick(recent)).collect()
    }

    fn changes(&mut self) -> SettingChanges {
        let rate_period = self.maybe(300, &[1, 2, 5]);
        let counts =
            if rate_period.is_some() { [0, 1, 2, 3, 7] } else { [0, 0, 1_000, 3_600, 9_000] };
        SettingChanges {
            rate_period,
            paused: self.maybe(500, &[false, false, false, true]),
            lease: self.maybe(500, &[1, 3]),
            max_attempts: self.maybe(300, &[0, 1, 3]),
            max_items: self.maybe(300, &[0, 5, 40]),
            max_bytes: self.maybe(300, &[0, 0, if self.has_topics() { 1_500 } else { 60 }]),
            max_leased: self.maybe(300, &[0, 1, 4]),
            max_per_period: self.maybe(if rate_period.is_some() { 1_000 } else { 300 }, &counts),
            max_leased_per_group: self.maybe(300, &[0, 1, 1, 2]),
            retry_delay: self.maybe(300, &[1, 3]),
            max_retry_delay: self.maybe(300, &[2, 5]),
            retry_jitter: self.maybe(300, &[false, true]),
            keep_keys: self.maybe(300, &[0, 1, 5]),
            keep_dead: self.maybe(300, &[0, 1, 5]),
            max_age: self.maybe(400, &[0, 1, 1, 2]).filter(|_| self.has_topics()),
            max_idle: self.maybe(400, &[0, 1, 1, 3]).filter(|_| self.has_topics()),
            key_window: self.maybe(400, &[0, 1, 5]).filter(|_| self.has_sqs()),
            ..SettingChanges::default()
        }
    }

    fn command(&mut self) -> Command {
        let (queue, key) = (self.queue(), self.random.pick(&["k", "l"]).into());
        let (id, lease) =
            (self.random.below(self.leases.len() as u64 + 5), self.maybe(700, &[1, 2]));
        let work = match self.random.below(110) {
            _ if self.has_signals() && self.random.per_mille(self.signals) => self.about_signals(),
            _ if self.has_signals() && self.random.per_mille(60) => self.about_rules(queue),
            _ if self.has_flows() && self.random.per_mille(self.flows) => self.about_flows(),
            _ if self.has_topics() && self.random.per_mille(self.topics) => self.about_topics(),
            _ if self.has_sqs() && self.random.per_mille(self.sqs) => self.about_sqs(),
            100.. => self.intervention(queue, key),
            0..12 => JobOp::Push { queue, items: self.items(None) },
            12..20 => JobOp::Commit {
                acks: self.leases(0),
                pushes: (0..=self.random.below(2)).map(|_| self.batch()).collect(),
            },
            20..42 => {
                let acks = if self.random.per_mille(400) { self.leases(1) } else { Vec::new() };
                let extras = ReceiveExtras {
                    acks,
                    worker: self.maybe(500, &["w1", "w2"]).map(Arc::from),
                    runs: self.has_sqs() && self.random.per_mille(500),
                    time: if self.has_sqs() && self.random.per_mille(700) { self.now } else { 0 },
                };
                JobOp::Receive {
                    queues: vec![queue, self.queue()],
                    most: self.random.pick(&[1, 1, 3, 5]),
                    lease,
                    extras,
                }
            }
            42..47 => JobOp::Ack { leases: self.leases(1) },
            47..52 => JobOp::Renew { leases: self.leases(1), lease },
            52..60 => {
                use Released::{Dead, Failed, Untried};
                let as_what = self.random.pick(&[
                    Failed(None),
                    Failed(None),
                    Failed(Some(0)),
                    Untried(0),
                    Untried(1),
                    Dead,
                ]);
                JobOp::Release {
                    leases: self.leases(1),
                    as_what: self.or_snoozed(as_what),
                    error: self.random.pick(&["", "broken"]).into(),
                }
            }
            60..63 => JobOp::Set { queue, changes: self.changes(), texts: self.texts() },
            63 if self.random.per_mille(100) => JobOp::Delete { queue },
            63..65 => {
                JobOp::ListItems { queue, state: self.maybe(500, &STATES), after: 0, most: 1_000 }
            }
            65 => JobOp::ListQueues { prefix: "".into(), after: None, most: 9 },
            66..68 => JobOp::GetItem {
                queue,
                by: if lease.is_some() { self.by_key(key) } else { By::Id(id) },
            },
            68 => JobOp::Remove { queue, which: Which::State(self.random.pick(&STATES)) },
            69 => JobOp::Remove {
                queue,
                which: if lease.is_some() { Which::Key(key) } else { Which::Ids(vec![id]) },
            },
            70..72 => JobOp::Retry { queue, ids: Vec::new() },
            72 => {
                let (cron, next) = (self.random.pick(&["a", "b"]).into(), self.occurrence());
                let schedule = Schedule {
                    name: key.into(),
                    cron,
                    zone: "UTC".into(),
                    item: self.item(false, None),
                    next,
                    last: 0,
                    skips: Default::default(),
                };
                JobOp::SetSchedule { queue, schedule }
            }
            73 if lease.is_none() => JobOp::DeleteSchedule { queue, name: key },
            73 => JobOp::ListSchedules { queue, after: "".into(), most: 1 },
            74..80 => {
                let queue = self.random.between(1, 3).cast_signed();
                let actions = [
                    IntegerOp::Push { queue, item: 5 },
                    IntegerOp::Pop { queue },
                    IntegerOp::Pop { queue },
                    IntegerOp::Top { queue },
                ];
                return self.random.pick(&actions).into();
            }
            _ => return self.internal().into(),
        };
        work.into()
    }

    /// What an operator does in an incident.
    fn intervention(&mut self, queue: Box<str>, key: Box<str>) -> JobOp {
        use ItemAction::{Cancel, Remove, Retry, RetryNow};
        let list = JobOp::ListItems { queue: queue.clone(), state: None, after: 0, most: 1_000 };
        let Some(JobReply::Items(items, _)) = self.execute(list.into()) else {
            return JobOp::GetKey { queue, key, scope: None };
        };
        let known: Vec<u64> = items.iter().map(|item| item.id).chain([0]).collect();
        let selection = Selection {
            ids: (0..=self.random.below(4)).map(|_| self.random.pick(&known)).collect(),
            states: (0..self.random.below(3)).map(|_| self.random.pick(&STATES)).collect(),
            before_lease: self.leases(0).first().copied().unwrap_or(0),
        };
        match self.random.below(10) {
            0..2 => JobOp::GetKey { queue, key, scope: self.scope() },
            2 => JobOp::FreeKey { queue, key, scope: self.scope() },
            _ => JobOp::Change {
                queue,
                action: self.random.pick(&[Retry, RetryNow, RetryNow, Cancel, Cancel, Remove]),
                selection,
            },
        }
    }

    fn occurrence(&mut self) -> Occurrence {
        Occurrence { time: self.now + self.random.between(1, 200), local: self.random.below(999) }
    }

    fn internal(&mut self) -> InternalOp {
        self.now += self.random.below(40);
        // The members' calendars differ a little.
        let now = self.now - self.random.below(30);
        match self.random.below(26) {
            0..9 => InternalOp::Tick { from: self.clock },
            9 => InternalOp::Sweep { at: self.clock },
            10..17 => InternalOp::Due { now },
            23 => InternalOp::InUse { queue: self.random.pick(&[1, 2, 3]) },
            17..23 => {
                let (queue, is_fraction) = (self.random.pick(&[1, 2]), self.random.per_mille(300));
                let batch =
                    SlotBatch { queue, is_fraction, until: self.clock + self.random.below(5) };
                InternalOp::Refill { batch, count: self.random.between(1, 2) }
            }
            _ => {
                let version = self.unbroken.firings().next().map_or(1, |(_, version, _)| version)
                    - self.random.below(2);
                InternalOp::Fire {
                    version,
                    now,
                    at: now - self.random.below(500),
                    next: self.occurrence(),
                }
            }
        }
    }

    fn execute(&mut self, command: Command) -> Option<JobReply> {
        self.execute_with(command, Terms::default())
    }

    /// Executes a command everywhere, and compares all that follows from it.
    fn execute_with(&mut self, command: Command, terms: Terms) -> Option<JobReply> {
        if !self.model.can_judge(&command) {
            return None;
        }
        let takes_name = |work: &JobOp| {
            work.contents().next().is_some() && !matches!(work, JobOp::Save(_))
                || matches!(work, JobOp::ById { report: Report::Ack, .. })
        };
        let can_be_named = terms.one_time_name.is_none()
            && matches!(&command, Command::Job(work) if takes_name(work));
        let request = (can_be_named && self.random.per_mille(500)).then(|| {
            self.requests += 1;
            RequestName { client: "me".into(), number: self.requests }
        });
        let (operation, mut bytes) =
            (Operation::new(command, request).with_terms(terms), Vec::new());
        operation.encode(&mut bytes);
        assert_eq!(decode_operations(&bytes), Ok(vec![operation.clone()]));
        assert!(operation.known_len().is_none_or(|length| length == bytes.len()));

        let before = QUEUES.map(|name| self.unbroken.available(&Name::from(name)));
        let mut answer = self.unbroken.deliver(ORIGIN, &operation);
        assert_eq!(
            self.restored.deliver(ORIGIN, &operation),
            answer,
            "after a snapshot: {operation:?}"
        );
        for content in answer.iter_mut().flat_map(|answer| answer.contents_mut()) {
            if let Some(stub) = content.stub() {
                *content = self.unbroken.bodies().loose(stub).expect("its body lives").clone();
            }
        }
        let expected = match &operation.command {
            Command::Configure(_) | Command::InForce(_) => {
                unreachable!("the queues know nothing of the list")
            }
            Command::Job(work) => {
                let sequence = self.unbroken.sequence();
                let (result, first) = self.model.call(work, terms, sequence);
                let told = answer.as_ref().map(|it| (it.sequence, it.duplicate));
                assert_eq!(
                    told,
                    Some((first.unwrap_or(sequence), first.is_some())),
                    "{operation:?}"
                );
                Some(result.map(Reply::Job))
            }
            Command::Integer(action) => Some(self.model.act(*action).map(Reply::Integer)),
            Command::Internal(internal) => {
                self.clock += u64::from(matches!(**internal, InternalOp::Tick { .. }));
                let (queues, items) = self.model.counts();
                self.model.internal(internal);
                self.hit("idle", (queues - self.model.counts().0) as u64);
                if matches!(**internal, InternalOp::Due { .. }) {
                    self.hit("aged", items.saturating_sub(self.model.counts().1) as u64);
                }
                None
            }
        };
        assert_eq!(answer.map(|answer| answer.result), expected, "{operation:?}");

        let woken = self.unbroken.take_woken();
        for (name, before) in QUEUES.into_iter().zip(before) {
            let available = self.unbroken.available(&Name::from(name));
            let exact = self.model.available(name);
            let least = if self.model.has_exempt(name) { exact.min(1) } else { exact };
            assert!(
                (least..=exact).contains(&available),
                "{name} has {available}, not {exact}, after {operation:?}"
            );
            assert!(
                available <= before || woken.contains(&Name::from(name)),
                "{name} wakes nobody: {operation:?}"
            );
        }
        if self.random.per_mille(30) {
            self.restore();
        }
        if operation.request.is_some() {
            for queues in [&mut self.unbroken, &mut self.restored] {
                let again = queues.deliver(ORIGIN, &operation).unwrap();
                assert_eq!((again.duplicate, Some(again.result)), (true, expected.clone()));
            }
        }
        // Only its start is written: a whole answer can be long.
        let mut start = [0; 40];
        write!(&mut start[..], "{expected:?}").ok();
        let kind =
            String::from_utf8_lossy(&start).replace("Some(Ok(Job(", "").replace("Some(Err(", "");
        self.hit(&kind.chars().take_while(char::is_ascii_alphabetic).collect::<String>(), 1);
        let Some(Ok(Reply::Job(done))) = expected else { return None };
        if let Command::Job(work) = &operation.command {
            let copies = done.copies(work.batches().count());
            self.hit("shared", u64::from(copies.stored as usize > work.items().count()));
            self.hit("dropped", u64::from(copies.dropped > 0));
        }
        self.leases.extend(done.handed_out().iter().map(|item| item.lease));
        Some(done)
    }

    fn restore(&mut self) {
        [&self.unbroken, &self.restored].into_iter().for_each(Queues::check_invariants);
        assert_eq!(self.restored.digest(), self.unbroken.digest());
        self.restored = Queues::new(Limits::DEFAULT);
        self.unbroken.encode(&mut |part| self.restored.read_part(part)).unwrap();
        self.restored.parts_end().unwrap();
        let state =
            |it: &Queues| (it.digest(), it.state_memory(), it.next_timer(), it.needs_clock());
        assert_eq!(state(&self.restored), state(&self.unbroken));
        self.check_bodies();
        self.check_tasks();
    }

    /// Half of the untried items snooze.
    fn or_snoozed(&self, as_what: Released) -> Released {
        let snoozes = self.unbroken.sequence().is_multiple_of(2);
        match as_what {
            Released::Untried(delay) if snoozes => Released::Snoozed(delay),
            other => other,
        }
    }

    fn check_tasks(&self) {
        for queue in QUEUES.map(Name::from) {
            let rows = self.unbroken.task_counts(&queue).unwrap_or_default();
            for task in TASKS.into_iter().chain(["a.on_failure"]) {
                let counts =
                    rows.iter().find(|row| row.task == task).map_or([0; 4], |row| row.counts);
                assert_eq!(counts, self.model.counts_of_task(&queue, task), "{task} in {queue}");
            }
        }
    }

    /// Each long body that an item has is kept once, and no other.
    fn check_bodies(&mut self) {
        self.unbroken.free_deleted(u64::MAX);
        self.restored.free_deleted(u64::MAX);
        let loose = || self.unbroken.bodies().all_loose();
        let mut kept: Vec<_> = loose().map(|(_, content)| content.body()).collect();
        kept.sort_unstable();
        assert!(self.model.long_bodies().into_iter().eq(kept));
        let bytes = loose().map(|(stub, _)| u64::from(stub.length)).sum();
        for queues in [&self.unbroken, &self.restored] {
            assert_eq!((queues.bodies().bytes(), queues.stubs().count()), (bytes, loose().count()));
        }
    }

    /// Good workers leave nothing: no item, no body, no timer, and no entry of an index that would take memory.
    fn drain(&mut self) {
        let queues = || QUEUES.map(Box::<str>::from).to_vec();
        for queue in queues() {
            if self.has_signals() {
                self.end_rules(&queue);
                self.end_signals(&queue);
            }
            let (paused, max_idle) = (Some(false), self.has_topics().then_some(0));
            let changes =
                SettingChanges { paused, max_idle, keep_dead: Some(1), ..Default::default() };
            let texts = if self.has_sqs() { sqs::no_texts() } else { Default::default() };
            self.execute(JobOp::Set { queue: queue.clone(), changes, texts }.into());
            for text in PATTERNS.into_iter().take(if self.has_topics() { usize::MAX } else { 0 }) {
                let pattern = TopicPattern::new(text).unwrap();
                self.execute(JobOp::Unsubscribe { queue: queue.clone(), pattern }.into());
            }
            for name in ["k", "l"] {
                self.execute(
                    JobOp::DeleteSchedule { queue: queue.clone(), name: name.into() }.into(),
                );
            }
        }
        // The longest retry delay is over then.
        self.execute(InternalOp::Due { now: self.now + 1_000_000 }.into());
        for round in 0..2_000 {
            let receive = JobOp::Receive {
                queues: queues(),
                most: 100,
                lease: None,
                extras: ReceiveExtras::default(),
            };
            let (received, mut leases) = (self.execute(receive.into()).unwrap(), Vec::new());
            for item in received.handed_out() {
                match flows::join(item) {
                    Some(save) => assert!(self.execute(save.into()).is_some()),
                    None => leases.push(item.lease),
                }
            }
            if !leases.is_empty() {
                assert_eq!(self.execute(JobOp::Ack { leases }.into()), Some(JobReply::Lost(0)));
            } else if self.unbroken.needs_clock() {
                self.execute(InternalOp::Tick { from: self.clock }.into());
                // A job that waits for its handler needs the clock, also while that handler waits for a signal.
                if round % 200 == 199 {
                    self.end_reopened_waits();
                }
            } else if received.handed_out().is_empty() && !self.end_reopened_waits() {
                break;
            }
        }
        assert_eq!((self.unbroken.next_timer(), self.unbroken.needs_clock()), (None, false));
        self.check_bodies();
        assert_eq!(self.unbroken.bodies().bytes(), 0);
        let mut empty = Queues::new(Limits::DEFAULT);
        if let Some(memory) = self.unbroken.memory_limit() {
            for operation in
                [InternalOp::Raise { level: self.unbroken.level() }, InternalOp::Limit { memory }]
            {
                empty.deliver(ORIGIN, &Operation::new(operation, None));
            }
        }
        for queue in queues() {
            let changes = SettingChanges { keep_dead: Some(1), ..Default::default() };
            empty.apply(&Operation::new(
                JobOp::Set { queue, changes, texts: Default::default() },
                None,
            ));
        }
        assert_eq!(self.unbroken.items_memory(), empty.items_memory());
    }
}

impl Run {
    /// What comes before a cluster's first call.
    fn open(&mut self, level: Level) {
        self.execute(InternalOp::Raise { level }.into());
        self.execute(InternalOp::Limit { memory: 1 << 30 }.into());
    }

    /// In a third of the runs, the level rises on the way.
    fn play(&mut self, seed: u64, signals: u64) {
        self.signals = signals;
        self.open(Level::V0_6);
        for step in 0..400 {
            let rise = [0, 0, 200][seed as usize % 3];
            // It has to wait while a cancelled job stops.
            if step == rise || step > rise && self.unbroken.level() < self.level {
                self.execute(InternalOp::Raise { level: self.level }.into());
            }
            let command = self.command();
            self.execute_with_any_terms(command);
        }
        self.drain();
    }
}

/// The seeds take turns with these shares of flows. Each expected thing must happen more often than `least`.
fn run_seeds(flows: &[u64], signals: u64, expected: &[&str], least: u64) {
    let new = |seed, seen| Run::new(seed, flows[seed as usize % flows.len()], seen);
    run_each(new, signals, expected, least);
}

fn run_each(new: impl Fn(u64, Seen) -> Run, signals: u64, expected: &[&str], least: u64) {
    let mut seen = Seen::new();
    let first = from_environment("FTQ_FIRST_SEED").unwrap_or(0);
    for seed in first..first + from_environment("FTQ_RUNS").unwrap_or(200) {
        println!("seed {seed}");
        let mut run = new(seed, seen);
        run.play(seed, signals);
        std::mem::take(&mut run.model.seen)
            .into_iter()
            .for_each(|(kind, count)| run.hit(kind, count));
        seen = run.seen;
    }
    println!("{seen:?}");
    for kind in expected {
        assert!(seen.get(*kind).is_some_and(|count| *count > least), "too few of {kind}: {seen:?}");
    }
}

#[test]
fn answers_are_those_of_the_model_also_across_snapshots() {
    let expected = [
        "Stored",
        "Exchanged",
        "Schedules",
        "Key",
        "QueueAtLimit",
        "LeaseLost",
        "ItemNotFound",
        "NotInteger",
        "Subscriptions",
        "shared",
        "dropped",
        "aged",
        "idle",
        "NameTaken",
        "AnnotationsFull",
        "queue_missed",
        "one_time_push_repeated",
        "skipped_in_window",
        "keys_freed",
        "outdated",
        "spared_by_publisher",
        "run_handed_out",
        "first_time_kept",
        "reported_by_id",
        "reported_after_release",
        "dead_letter",
        "dead_letter_long",
        "dead_letter_again",
        "dead_queue_full",
        "items_moved",
        "move_refused",
        "snoozed",
        "suspect",
    ];
    run_seeds(&[0], 0, &expected, 50);
}

#[test]
fn the_life_cycle_changes_nothing_for_jobs_without_keys_flows_and_handlers() {
    let expected = [
        "Exchanged",
        "Schedules",
        "QueueAtLimit",
        "shared",
        "aged",
        "idle",
        "run_handed_out",
        "reported_after_release",
        "dead_letter",
        "dead_letter_again",
        "dead_queue_full",
        "items_moved",
        "failed_cancelled",
        "snoozed",
    ];
    run_each(|seed, seen| Run::new(seed, 0, seen).at_highest_level(), 0, &expected, 20);
}
