//! Plays one story of the table on the state machine, where an hour passes at once.

use super::super::lean::{NOW, lean_at};
use super::super::moves::move_items;
use super::super::*;
use super::flows::{Family, Role};
use super::has;
use super::table::{End, Feature};
use crate::model::types::Level;

const QUEUES: [&str; 3] = ["q", "other", "failed"];

/// What features turn on.
#[derive(Default)]
pub(super) struct Setup {
    pub job: ItemOptions,
    pub headers: Vec<(&'static str, &'static str)>,
    pub length: usize,
    pub queue: SettingChanges,
    pub has_dead_queue: bool,
    pub has_handler: bool,
    pub task_attempts: u32,
    /// Whether the settings are overrides, and a worker then declares the defaults.
    pub overrides: bool,
    /// Whether the queue is paused during the ending.
    pub pauses: bool,
    /// Whether job 1 saves its place when it begins.
    pub saves: bool,
    /// Whether it then sends a job that is not its child, and whether it goes on after a step's final error.
    pub sends: bool,
    pub recovers: bool,
    pub role: Option<Role>,
    /// Whether nobody tries to move job 1.
    pub stays: bool,
}

impl Setup {
    pub(super) fn of(features: &[&Feature]) -> Self {
        let mut setup = Self::default();
        features.iter().for_each(|(_, turn_on, _)| turn_on(&mut setup));
        setup
    }

    /// The same without what its key does beyond giving turns.
    pub(super) fn with_bare_key(mut self) -> Self {
        (self.job.replace, self.job.keep_key, self.job.key_window) = (None, None, None);
        (self.queue.keep_keys, self.queue.key_window) = (None, None);
        self
    }

    pub(super) fn keeps_keys(&self) -> bool {
        let Self { job, queue, .. } = self;
        job.keep_key.or(job.key_window).or(queue.keep_keys).or(queue.key_window).is_some()
    }

    pub(super) fn keyed(&mut self) -> &mut Self {
        self.job.key = Some("k".into());
        self
    }

    pub(super) fn grouped(&mut self) -> &mut Self {
        self.job.group = Some("g".into());
        self
    }

    pub(super) fn debounced(&mut self) -> &mut Self {
        self.job.replace = Some(true);
        self.keyed()
    }
}

pub(super) struct Story {
    pub name: String,
    pub queues: Queues,
    pub setup: Setup,
    route: &'static str,
    pub now: u64,
    /// Of job 1.
    pub id: u64,
    pub lease: u64,
    pub outcome: Vec<String>,
    pub family: Family,
}

impl Story {
    /// Gives the outcome. Panics if a job loses a part of itself, or a snapshot a part of the state.
    pub(super) fn play(name: &str, mut setup: Setup, route: &'static str, end: End) -> String {
        let (queues, family) = (lean_at(Level::HIGHEST, 1 << 30), Family::default());
        setup.job.topic = has(route, "Publish").then(|| "order.paid".into());
        if has(route, "SetSchedule") {
            // The API refuses these for a schedule.
            (setup.job.delay, setup.job.due_time) = (None, None);
        }
        let (name, outcome) = (name.to_owned(), Vec::new());
        let mut story =
            Self { name, queues, setup, route, now: NOW, id: 0, lease: 0, outcome, family };
        let first = story.declare().send(1).receive("q").expect("job 1 is ready");
        (story.id, story.lease) = (first.id, first.lease);
        if story.setup.saves {
            story.save(Save { finished_step: true, ..Save::default() });
        }
        if story.setup.sends {
            let children = vec![Batch { queue: "sent".into(), items: vec![content("sent")] }];
            story.save(Save { children, is_detached: true, ..Save::default() });
        }
        if story.setup.recovers {
            story.save(Save { recovers: true, ..Save::default() });
        }
        if story.setup.role == Some(Role::Parent) {
            story.spawn().end_child();
        }
        end(story.send(2).pause(true).restart());
        story.restart().pause(false).work().send(3).work().ticks(2);
        for queue in QUEUES {
            for item in listed(&mut story.queues, queue) {
                story
                    .outcome
                    .push(format!("{}:{:?}", story.label(&item), item.state).to_lowercase());
            }
        }
        story.check_parent();
        let sent = story.queues.summary("sent").map(|it| it.counts);
        assert_eq!(
            sent,
            story.setup.sends.then_some([1, 0, 0, 0]),
            "{}: no ending reaches it",
            story.name
        );
        story.outcome.join(" ")
    }

    pub(super) fn ack(&mut self) -> &mut Self {
        self.report(Report::Ack, JobOp::Ack { leases: vec![self.lease] })
    }

    pub(super) fn ack_in_receive(&mut self) -> &mut Self {
        let extras = ReceiveExtras { acks: vec![self.lease], ..Default::default() };
        self.call(JobOp::Receive { queues: vec!["other".into()], most: 1, lease: None, extras })
    }

    /// Writes a result and finds it, as docs/reference/results.md says.
    pub(super) fn commit_result(&mut self) -> &mut Self {
        let options =
            ItemOptions { key: Some("id/1".into()), delay: Some(1 << 30), ..Default::default() };
        let items = vec![Content::with_options(self.now, &options, Vec::new(), b"{}")];
        let pushes = vec![Batch { queue: "results".into(), items }];
        self.call(JobOp::Commit { acks: vec![self.lease], pushes });
        self.call(JobOp::GetItem { queue: "results".into(), by: By::Key("id/1".into()) })
    }

    pub(super) fn lose_lease(&mut self) -> &mut Self {
        let by_lease = JobOp::Renew { leases: vec![self.lease], lease: Some(1) };
        self.report(Report::Renew(Some(1)), by_lease).ticks(2)
    }

    pub(super) fn release(&mut self, as_what: Released) -> &mut Self {
        let by_lease = JobOp::Release { leases: vec![self.lease], as_what, error: "broken".into() };
        if has(self.route, "Release.delay") && as_what.has_delay() {
            exact::release_at(&mut self.queues, self.lease, as_what, self.now, 0);
            return self;
        }
        self.report(Report::Release(as_what, "broken".into()), by_lease)
    }

    pub(super) fn change(&mut self, action: ItemAction) -> &mut Self {
        let selection =
            Selection { ids: vec![self.id], states: StateSet::default(), before_lease: 0 };
        self.call(JobOp::Change { queue: "q".into(), action, selection })
    }

    /// Sends job 2 again if it was skipped.
    pub(super) fn resend(&mut self) -> &mut Self {
        let is_handler = |it: &Item| it.flow.as_ref().is_some_and(|it| it.failure.is_some());
        let jobs = listed(&mut self.queues, "q");
        if jobs.iter().any(|it| it.id > self.id && !is_handler(it)) { self } else { self.send(2) }
    }

    /// Brings dead jobs back, wherever they lie.
    pub(super) fn revive(&mut self) -> &mut Self {
        let letters = ids_of(&listed(&mut self.queues, "failed"));
        move_items(&mut self.queues, ["failed", "q"], letters, self.now).expect(&self.name);
        self.call(JobOp::Retry { queue: "q".into(), ids: Vec::new() })
    }

    pub(super) fn move_away(&mut self) -> &mut Self {
        if !self.setup.stays {
            move_items(&mut self.queues, ["q", "other"], vec![self.id], self.now)
                .expect(&self.name);
        }
        self
    }

    pub(super) fn purge(&mut self) -> &mut Self {
        for state in [State::Leased, State::Ready, State::Delayed] {
            self.call(JobOp::Remove { queue: "q".into(), which: Which::State(state) });
        }
        self.call(JobOp::FreeOldestKeys { queue: "q".into() })
    }

    pub(super) fn delete(&mut self) -> &mut Self {
        self.call(JobOp::Delete { queue: "q".into() }).declare()
    }

    /// On the calendar alone, as while the cluster is down.
    pub(super) fn pass_an_hour(&mut self) -> &mut Self {
        self.pass(3_600_000)
    }

    /// Workers finish what they get within 16 s, which outlasts the stop of a cancelled job: those of the first queue, and then those of the other.
    pub(super) fn work(&mut self) -> &mut Self {
        for queue in ["q", "other"] {
            for _ in 0..16 {
                // The calendar removes a job that has outlived its age while it ran.
                self.pass(0);
                while let Some(item) = self.receive(queue) {
                    self.outcome.push(self.label(&item));
                    self.family.retried.retain(|id| *id != item.id);
                    self.call(JobOp::Ack { leases: vec![item.lease] });
                    self.family.acks -= u64::from(item.flow.is_some_and(|it| it.failure.is_some()));
                }
                let is_stopping = self.queues.queues.values().any(|it| it.still_running() > 0);
                if let [0, _, 0, _] = self.queues.summary(queue).expect(&self.name).counts
                    && !is_stopping
                {
                    break;
                }
                self.ticks(1);
            }
        }
        self
    }

    fn declare(&mut self) -> &mut Self {
        for queue in QUEUES {
            configure(&mut self.queues, queue, SettingChanges::default());
        }
        let dead_queue = self.setup.has_dead_queue.then(|| "failed".into());
        let on_failure = [("mail".into(), self.setup.has_handler)].into();
        let task_attempts = [("mail".into(), self.setup.task_attempts)].into();
        let as_override = self.setup.overrides;
        let texts = TextChanges {
            dead_queue,
            on_failure,
            task_attempts,
            undoes: [("mail".into(), Some(false))].into(),
            as_override,
            ..Default::default()
        };
        set_texts(&mut self.queues, "q", self.setup.queue, texts);
        if as_override {
            let texts = TextChanges { dead_queue: Some("".into()), ..Default::default() };
            set_texts(&mut self.queues, "q", Settings::DEFAULT.values(), texts);
        }
        self.call(subscribe("q", "order.*", has(self.route, "Subscription.lossy")))
    }

    /// Sends a job, and waits until it is due.
    fn send(&mut self, number: u8) -> &mut Self {
        let (Setup { job, headers, length, .. }, now) = (&self.setup, self.now);
        let body = format!("{number:<0$}", *length);
        let item = Content::with_options(now, job, headers.clone(), body.as_bytes());
        if has(self.route, "Publish") {
            self.call(publish("order.paid", vec![item]));
        } else if has(self.route, "SetSchedule") {
            let [name, cron, zone] = ["s", "* * * * *", "UTC"].map(Into::into);
            let next = Occurrence::default();
            let schedule =
                Schedule { name, cron, zone, item, next, last: 0, skips: Skips::default() };
            self.call(JobOp::SetSchedule { queue: "q".into(), schedule });
            let (_, version, _) = self.queues.firings().next().unwrap();
            internal(&mut self.queues, InternalOp::Fire { version, now, at: now, next });
        } else if matches!(self.setup.role, Some(Role::Children | Role::Siblings)) {
            self.send_as_child(item);
        } else {
            self.call(JobOp::Push { queue: "q".into(), items: vec![item] });
        }
        self.pass(10)
    }

    pub(super) fn receive(&mut self, queue: &str) -> Option<Item> {
        let extras = ReceiveExtras {
            acks: Vec::new(),
            worker: has(self.route, "Receive.worker").then(|| "w".into()),
            runs: has(self.route, "Receive.runs"),
            time: if has(self.route, "Receive.keep_first_time") { self.now } else { 0 },
        };
        let work = JobOp::Receive { queues: vec![queue.into()], most: 1, lease: None, extras };
        call(&mut self.queues, work).expect(&self.name).handed_out().first().cloned()
    }

    /// How an outcome names a job. Wherever it is, it must have what it was sent with.
    fn label(&self, item: &Item) -> String {
        if let Some(failure) = item.flow.as_ref().and_then(|it| it.failure.as_ref()) {
            assert_eq!(
                (failure.id, item.content.options()),
                (self.id, ItemOptions::default()),
                "{}",
                self.name
            );
            return "h1".to_owned();
        }
        let long = item.content.stub().map(|it| self.queues.bodies().loose(it).expect(&self.name));
        let (content, Setup { job, headers, .. }) = (long.unwrap_or(&item.content), &self.setup);
        // A schedule gives the due time.
        let options = ItemOptions { due_time: job.due_time, ..content.options() };
        assert_eq!((&options, &content.headers()), (job, headers), "{}", self.name);
        let number = str::from_utf8(content.body()).unwrap().trim_end();
        self.check_saved(item, number == "1");
        format!("{number}@{}", item.queue).replace("@q", "")
    }

    fn report(&mut self, report: Report, by_lease: JobOp) -> &mut Self {
        let by_id = JobOp::ById { queue: "q".into(), ids: vec![self.id], report };
        self.call(if has(self.route, "Release.ids") { by_id } else { by_lease })
    }

    pub(super) fn pause(&mut self, paused: bool) -> &mut Self {
        if self.setup.pauses {
            configure(
                &mut self.queues,
                "q",
                SettingChanges { paused: Some(paused), ..Default::default() },
            );
        }
        self
    }

    fn restart(&mut self) -> &mut Self {
        self.queues = again(&self.queues);
        self
    }

    pub(super) fn pass(&mut self, milliseconds: u64) -> &mut Self {
        self.now += milliseconds;
        internal(&mut self.queues, InternalOp::Due { now: self.now });
        self
    }

    fn ticks(&mut self, count: u32) -> &mut Self {
        for _ in 0..count {
            tick(&mut self.queues);
            // A tick can follow at once, so ticks end a delay one later. At this pace, the calendar ends it with the same one.
            if has(self.route, "Release.delay") {
                self.pass(750);
            }
        }
        self
    }

    pub(super) fn call(&mut self, work: JobOp) -> &mut Self {
        if let JobOp::Retry { .. } | JobOp::Change { action: ItemAction::Retry, .. } = work {
            let dead =
                listed(&mut self.queues, "q").into_iter().filter(|it| it.state == State::Dead);
            self.family.retried = dead.map(|it| it.id).collect();
        }
        let reply = call(&mut self.queues, work.clone()).expect(&self.name);
        self.family.acks += u64::from(match work {
            JobOp::Ack { .. } | JobOp::ById { report: Report::Ack, .. } => {
                reply == JobReply::Lost(0)
            }
            JobOp::Commit { .. } | JobOp::Finish { .. } => true,
            _ => matches!(reply, JobReply::Exchanged(0, _)),
        });
        self
    }
}
