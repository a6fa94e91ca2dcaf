//! A request of `Declare`, validated and sorted by queue.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ring::digest::{SHA256, digest};
use tonic::Status;

use crate::model::codec::Writer;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_HANDLED;
use crate::model::operation::work::{
    DECLARED, JobOp, Report, Schedule, SettingChanges, TextChanges, TopicPattern,
};
use crate::model::text::hex;
use crate::net::proto::declare_request::Mode;
use crate::net::proto::{self, DeclareRequest, DeclaredTask, SetQueueRequest, SubscribeRequest};
use crate::server::api::bounds::push_fields::{MAX_DECLARED, too_many_declared};
use crate::server::api::errors::Failure;
use crate::server::api::queues::request::Check;
use crate::server::callers::Right;
use crate::server::monitor::Viewer;

/// The header by which a job learns the time zone of its schedule.
const ZONE: &str = "ftqueue-time-zone";
/// The longest name of an app or a task, in bytes.
const LONGEST_NAME: usize = 1_000;

/// What an app declares for one queue.
#[derive(Default)]
pub(super) struct Wanted {
    pub(super) settings: Option<(SettingChanges, TextChanges)>,
    pub(super) schedules: BTreeMap<Arc<str>, Schedule>,
    /// Whether each is lossy.
    pub(super) subscriptions: BTreeMap<TopicPattern, bool>,
}

/// One release of an app.
#[derive(Default)]
pub(super) struct App {
    /// It can be empty.
    pub(super) name: String,
    /// The queues that it declares anything for, or serves.
    pub(super) queues: BTreeMap<String, Wanted>,
    pub(super) serves: BTreeSet<String>,
    /// Those of `queues` that the caller can manage. A caller must not keep a queue from those that can.
    pub(super) claims: BTreeSet<String>,
    pub(super) tasks: BTreeMap<String, DeclaredTask>,
    /// A digest of its declarations. Workers that are split by queue share it.
    pub(super) code: String,
    /// What the ids of its language begin with.
    pub(super) language: String,
    /// Its id: the language, and a digest of the code and the claims.
    pub(super) release: String,
    pub(super) worker: String,
}

impl Wanted {
    pub(super) fn is_empty(&self) -> bool {
        self.settings.is_none() && self.schedules.is_empty() && self.subscriptions.is_empty()
    }

    pub(super) fn patterns(&self) -> impl Iterator<Item = &str> {
        self.subscriptions.keys().map(TopicPattern::as_str)
    }

    /// The operations that store all of it.
    pub(super) fn operations(&self, queue: &str) -> impl Iterator<Item = JobOp> {
        let set = self.settings.clone().map(|(changes, texts)| JobOp::Set {
            queue: queue.into(),
            changes,
            texts,
        });
        let subscribe = self.subscriptions.iter().map(move |(pattern, lossy)| JobOp::Subscribe {
            queue: queue.into(),
            pattern: pattern.clone(),
            lossy: *lossy,
        });
        let schedule =
            move |it: &Schedule| JobOp::SetSchedule { queue: queue.into(), schedule: it.clone() };
        set.into_iter().chain(subscribe).chain(self.schedules.values().map(schedule))
    }
}

impl App {
    /// # Errors
    /// If the request is invalid.
    pub(super) fn new(
        request: DeclareRequest,
        viewer: &Viewer,
        implies_scopes: bool,
    ) -> Result<Self, Status> {
        check_outline(&request)?;
        let DeclareRequest {
            app: name,
            language,
            queues,
            schedules,
            subscriptions,
            tasks,
            serves,
            worker,
            ..
        } = request;
        let mut app = Self { name, language: language + "-", worker, ..Self::default() };
        for settings in queues {
            let subject = ("queue", settings.queue.clone());
            checked(subject, Check::default(), |check| app.add_settings(check, settings, viewer))?;
        }
        for schedule in schedules {
            let subject = ("schedule", schedule.name.clone());
            checked(subject, Check::of_jobs(implies_scopes), |it| app.add_schedule(it, schedule))?;
        }
        for subscription in subscriptions {
            let subject = ("queue", subscription.queue.clone());
            checked(subject, Check::default(), |it| app.add_subscription(it, subscription))?;
        }
        for task in tasks {
            checked(("task", task.name.clone()), Check::default(), |it| app.add_task(it, task))?;
        }
        for queue in serves {
            checked(("queue", queue.clone()), Check::default(), |check| {
                app.queues.entry(check.name("serves", queue.clone()).into()).or_default();
                app.serves.insert(queue);
            })?;
        }
        let can_manage = |queue: &&String| viewer.has(Right::Manage, &Name::from(&***queue));
        app.claims = app.queues.keys().filter(can_manage).cloned().collect();
        app.code = app.digest_of_code();
        let claims = serde_json::json!([app.code, app.claims]).to_string();
        app.release = format!("{}{}", app.language, short_digest(claims.as_bytes()));
        Ok(app)
    }

    /// The operations whose permissions a caller needs.
    pub(super) fn needed_by(&self, mode: Mode) -> impl Iterator<Item = JobOp> {
        let (reads, works) = (mode == Mode::Check, matches!(mode, Mode::Work | Mode::Watch));
        let stores = matches!(mode, Mode::Store | Mode::Prune | Mode::Work);
        let work = self.serves.iter().filter(move |_| works).map(|queue| JobOp::ById {
            queue: (**queue).into(),
            ids: Vec::new(),
            report: Report::Renew(None),
        });
        let read = self.queues.keys().filter(move |_| reads).map(|queue| JobOp::ListSchedules {
            queue: (**queue).into(),
            after: "".into(),
            most: 1,
        });
        let stored = self.queues.iter().filter(move |_| stores);
        work.chain(read).chain(stored.flat_map(|(queue, wanted)| wanted.operations(queue)))
    }

    /// What it declares for a queue, which can be nothing.
    pub(super) fn wanted(&self, queue: &str) -> &Wanted {
        static NOTHING: Wanted =
            Wanted { settings: None, schedules: BTreeMap::new(), subscriptions: BTreeMap::new() };
        self.queues.get(queue).unwrap_or(&NOTHING)
    }

    fn add_settings(&mut self, check: &mut Check, request: SetQueueRequest, viewer: &Viewer) {
        let SetQueueRequest { paused, lease_duration, max_attempts, .. } = request;
        let (queue, policy) = (request.queue.clone(), request.policy.clone());
        let plain = SetQueueRequest {
            queue,
            paused,
            lease_duration,
            max_attempts,
            policy,
            ..<_>::default()
        };
        if plain != request {
            check.wrong("queues", "can have only paused, lease_duration, max_attempts and policy");
        }
        if let (JobOp::Set { queue, changes, texts }, _) = check.set(plain, viewer)
            && self.entry(&queue).settings.replace((changes, texts)).is_some()
        {
            check.wrong("queues", "has a queue twice: give its settings together");
        }
    }

    fn add_schedule(&mut self, check: &mut Check, mut schedule: proto::Schedule) {
        let zone = crate::core::jobs::cron::normalize(&schedule.cron, &schedule.time_zone).ok();
        let zone = zone.map(|(_, zone)| zone).filter(|it| !it.eq_ignore_ascii_case("UTC"));
        let headers = &mut schedule.item.get_or_insert_default().headers;
        headers.insert(DECLARED.to_owned(), "1".to_owned());
        headers.extend(zone.map(|zone| (ZONE.to_owned(), zone)));
        if let JobOp::SetSchedule { queue, schedule } = check.schedule(schedule)
            && self.entry(&queue).schedules.insert(schedule.name.clone(), schedule).is_some()
        {
            check.wrong("schedules", "has a name twice in one queue: give each its own");
        }
    }

    fn add_subscription(&mut self, check: &mut Check, subscription: proto::Subscription) {
        let request = SubscribeRequest { subscription: Some(subscription) };
        if let JobOp::Subscribe { queue, pattern, lossy } = check.subscribe(request) {
            self.entry(&queue).subscriptions.insert(pattern, lossy);
        }
    }

    fn add_task(&mut self, check: &mut Check, task: DeclaredTask) {
        let most = if task.on_failure { MAX_HANDLED } else { LONGEST_NAME };
        if !(1..=most).contains(&task.name.len()) {
            let bytes = task.name.len();
            check.wrong("tasks.name", format!("has {bytes} bytes, but may have 1 to {most}"));
        }
        check.name("tasks.queue", task.queue.clone());
        if self.tasks.insert(task.name.clone(), task).is_some() {
            check.wrong("tasks", "has a name twice: give each its own");
        }
    }

    fn entry(&mut self, queue: &str) -> &mut Wanted {
        self.queues.entry(queue.to_owned()).or_default()
    }

    fn digest_of_code(&self) -> String {
        let mut bytes = Vec::new();
        for mut work in self.queues.iter().flat_map(|(queue, wanted)| wanted.operations(queue)) {
            // That follows from the caller, and not from its code.
            if let JobOp::Set { changes, .. } = &mut work {
                changes.trusts_dead_queue = None;
            }
            work.encode(&mut Writer::new(&mut bytes));
        }
        short_digest(&bytes)
    }
}

fn short_digest(bytes: &[u8]) -> String {
    hex(&digest(&SHA256, bytes).as_ref()[..8])
}

fn check_outline(request: &DeclareRequest) -> Result<(), Failure> {
    let DeclareRequest { app, language, queues, schedules, subscriptions, tasks, serves, .. } =
        request;
    let lengths = [queues.len(), schedules.len(), subscriptions.len(), tasks.len(), serves.len()];
    if lengths.iter().sum::<usize>() > MAX_DECLARED {
        return Err(too_many_declared());
    }
    let mut check = Check::default();
    match request.mode() {
        Mode::Unspecified => check.wrong("mode", "is not set, or unknown"),
        Mode::Work | Mode::Leave if !(1..=40).contains(&request.worker.len()) => {
            check.wrong("worker", "must be a random text of 1 to 40 bytes");
        }
        _ => {}
    }
    if app.len() > LONGEST_NAME {
        check.wrong("app", format!("is longer than {LONGEST_NAME} bytes"));
    } else if app.is_empty() && !(schedules.is_empty() && subscriptions.is_empty()) {
        let cure = "give the app a name, so that a deploy removes old ones";
        check.wrong("app", format!("is empty, but there are schedules or subscriptions: {cure}"));
    }
    if language.len() > 16 || !language.bytes().all(|it| it.is_ascii_lowercase()) {
        check.wrong("language", "must be up to 16 letters from a to z");
    }
    check.finish().map_err(Failure::Invalid)
}

/// A refusal names its `subject`, because an app's author does not see the place in the request.
fn checked(
    (what, mut name): (&'static str, String),
    mut check: Check,
    add: impl FnOnce(&mut Check),
) -> Result<(), Status> {
    add(&mut check);
    name.truncate(name.floor_char_boundary(100));
    check.finish().map_err(|wrong| Failure::Invalid(wrong).about(Some((what, name)), None))
}
