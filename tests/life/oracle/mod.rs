//! The judge. It knows what the application has asked for and done, and what deliveries and listings show. It never reads
//! `Flow::life`, and never predicts what the server does: it only says what must not happen.
//!
//! ```text
//! sight    deaths, returns and removals, from the listings
//! runs     deliveries, steps and successes
//! books    the effects of steps, and what handlers have undone
//! keys     overlaps, skipped sends and outdated retries
//! signals  which job must get a signal
//! orders   what the operator has asked for, and what that excuses
//! ```

mod books;
mod keys;
mod orders;
mod runs;
mod sight;
mod signals;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use ftqueue::testing::Name;
use ftqueue::testing::work::{Item, ItemOptions, Save, Way};

use self::books::{Books, Place};
use crate::plan::{Plan, Task};
use crate::story::tell;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Property {
    /// No step runs after a handler above it began. A child's handler precedes its parent's. Children end with their parent.
    Order,
    /// Each begun job that does not succeed gets its handler once, with its saved steps, unless it is purged.
    Handlers,
    /// No job succeeds with an undone step, and no saved step repeats unless it was undone.
    Books,
    /// Jobs of one key never overlap, and no skipped send or firing is lost.
    Keys,
    /// No retry follows a later success, and no cancelled job returns unasked.
    Retries,
    /// A signal finds its job, also as a dead letter, and is kept until the job reads it, or an operator starts that again.
    Signals,
    /// No job vanishes, and nothing deadlocks. This alone also holds for flows from before the upgrade.
    Progress,
}

impl Property {
    pub(crate) const ALL: [Self; 7] = {
        use Property::{Books, Handlers, Keys, Order, Progress, Retries, Signals};
        [Order, Handlers, Books, Keys, Retries, Signals, Progress]
    };
}

/// Panics unless a condition holds for a job, or the run does not judge that.
macro_rules! require {
    ($oracle:expr, $job:expr, $property:ident, $holds:expr, $($text:tt)*) => {
        if $oracle.judges($job, $crate::oracle::Property::$property) && !$holds {
            panic!("{}: {}", stringify!($property), format_args!($($text)*));
        }
    };
}
use require;

/// What a worker can run, by the oracle's number. A job keeps that through moves and retries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Actor {
    Job(usize),
    Handler(usize),
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Job(number) => write!(f, "job {number}"),
            Self::Handler(number) => write!(f, "handler {number}"),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Origin {
    Sent,
    Firing,
    /// Which child of which call of its parent.
    Child {
        parent: usize,
        call: usize,
        index: usize,
    },
    /// It was a dead child, and its parent has succeeded without it. So it is a flow of its own, which takes no turn.
    Orphan,
}

/// What the oracle remembers of a delivery.
pub(crate) struct Delivery {
    pub(crate) actor: Actor,
    /// See [`Oracle::returns_of`].
    returns: u32,
}

/// How a sender names a job. A dead letter has the queue and the id of its death.
pub(crate) struct Address {
    pub(crate) queue: Box<str>,
    pub(crate) id: u64,
    /// Its scope and its key.
    pub(crate) key: Option<(Box<str>, Box<str>)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// It was refused or skipped, or its push has no answer yet.
    Unsent,
    /// It is stored, or a skipped child. The next listing tells which.
    Pushed,
    Listed,
    Succeeded,
    /// It is a dead child that has left while another job had done its work. A retry counts such a child as done.
    Needless,
    Gone,
}

struct Job {
    task: usize,
    origin: Origin,
    place: Place,
    key: Option<Arc<str>>,
    /// In milliseconds since 1970.
    push_time: u64,
    /// In seconds of the run, as are all other times.
    sent_at: u64,
    /// From when a `max_age` can remove it.
    aged_at: Option<u64>,
    has_ttl: bool,
    /// Whether its flow began under the rules that are judged.
    is_judged: bool,
    stage: Stage,
    /// As the last listing had it.
    item: Option<Item>,
    /// It lasts until the job returns. A retry that still waits has not ended it.
    death: Option<Death>,
    /// How often it has returned from a death.
    returns: u32,
    /// How often its ancestors had when it was started.
    returns_above: u32,
    /// Whether a worker has had it, if only to give it back.
    was_delivered: bool,
    /// Whether a worker has begun it, and whether one has since it last returned.
    has_begun: bool,
    has_run: bool,
    /// How many calls its checkpoint has.
    saved: usize,
    /// Whether it has started children, and has not finished a step or waited since.
    has_just_spawned: bool,
    /// Those of its present run.
    children: Vec<usize>,
    is_purged: bool,
    /// Whether a listing has shown its retry in progress. A cancel does not bring back the children that this has removed.
    has_begun_retry: bool,
    /// Whether the operator has cancelled it since it last returned.
    is_cancelled: bool,
    /// The flow of its key that ran after it.
    overtaken_by: Option<usize>,
    /// The later job of its key that has succeeded since it first died.
    outdated_by: Option<usize>,
    succeeded_at: Option<u64>,
}

#[derive(Default)]
struct Death {
    is_failure: bool,
    /// Whether an ancestor was dead or gone at that time.
    is_with_ancestor: bool,
    is_owed_handler: bool,
    handler: Option<usize>,
    /// Whether a retry of its flow was accepted, and one that named it with any cause.
    is_retried: bool,
    is_named: bool,
    /// What the operator has chosen for it.
    ways: Vec<Way>,
}

struct Handler {
    job: usize,
    /// How often its job had returned before this death.
    returns: u32,
    stored_at: u64,
    item: Option<Item>,
    has_begun: bool,
    has_succeeded: bool,
    is_cancelled: bool,
    is_retried: bool,
    is_purged: bool,
}

pub(crate) struct Oracle<'a> {
    plan: &'a Plan,
    now: u64,
    /// A parent comes before its children.
    jobs: Vec<Job>,
    handlers: Vec<Handler>,
    /// By their queues and ids.
    handler_numbers: BTreeMap<(Name, u64), usize>,
    books: Books,
    /// The flow that ran last, for each task and key.
    last_of_key: BTreeMap<(usize, Arc<str>), usize>,
    /// The job that has got each unread signal.
    signals: BTreeMap<Box<str>, usize>,
}

impl<'a> Oracle<'a> {
    pub(crate) fn new(plan: &'a Plan) -> Self {
        Self {
            plan,
            now: 0,
            jobs: Vec::new(),
            handlers: Vec::new(),
            handler_numbers: BTreeMap::new(),
            books: Books::default(),
            last_of_key: BTreeMap::new(),
            signals: BTreeMap::new(),
        }
    }

    pub(crate) fn set_time(&mut self, now: u64) {
        self.now = now;
    }

    /// A job is about to be pushed. Gives its number.
    pub(crate) fn expect(
        &mut self,
        task: usize,
        origin: Origin,
        options: &ItemOptions,
        push_time: u64,
    ) -> usize {
        let number = self.jobs.len();
        let (place, is_judged, returns_above) = match origin {
            Origin::Child { parent, call, index } => {
                let Job { place, is_judged, .. } = &self.jobs[parent];
                ([&place[..], &[call, index]].concat(), *is_judged, self.returns_of(parent))
            }
            _ => (vec![number], self.now >= self.plan.judged_from, 0),
        };
        let ItemOptions { key, group, delay, ttl, max_age, .. } = options;
        tell!(
            "job {number} is {origin:?}: t{task}, key {key:?}, group {group:?}, delay {delay:?}, ttl {ttl:?}, \
             max_age {max_age:?}"
        );
        // The `max_age` of a queue can be a second early.
        let of_queue = self.plan.queue_of(task).has_max_age.then_some(crate::plan::QUEUE_AGE - 1);
        let age = max_age.map(|it| it / 1_000).into_iter().chain(of_queue.map(u64::from)).min();
        self.jobs.push(Job {
            task,
            origin,
            place,
            key: key.clone(),
            push_time,
            sent_at: self.now,
            aged_at: age.map(|it| self.now + it),
            has_ttl: ttl.is_some(),
            is_judged,
            stage: Stage::Unsent,
            item: None,
            death: None,
            returns: 0,
            returns_above,
            was_delivered: false,
            has_begun: false,
            has_run: false,
            saved: 0,
            has_just_spawned: false,
            children: Vec::new(),
            has_begun_retry: false,
            is_purged: false,
            is_cancelled: false,
            overtaken_by: None,
            outdated_by: None,
            succeeded_at: None,
        });
        number
    }

    pub(crate) fn stored(&mut self, job: usize) {
        self.jobs[job].stage = Stage::Pushed;
    }

    /// A save was accepted. It has started these children.
    pub(crate) fn saved(&mut self, actor: Actor, save: &Save, children: &[usize]) {
        let calls = crate::workers::calls_in(save.checkpoint.as_ref());
        let waits = save.wait.is_some() || save.wait_for.is_some();
        match waits {
            true => tell!("{actor} waits: {:?}", save.wait_for.as_ref().map(|it| &it.name)),
            false => tell!("{actor} saves {calls} calls"),
        }
        let Actor::Job(number) = actor else { return };
        children.iter().for_each(|child| self.stored(*child));
        let job = &mut self.jobs[number];
        job.children.extend(children);
        job.has_just_spawned &= !waits && !save.finished_step;
        job.has_just_spawned |= !save.children.is_empty();
        if calls > 0 {
            job.saved = calls;
            self.books.save(&job.place, calls - 1);
        }
    }

    pub(crate) fn task_of(&self, job: usize) -> &'a Task {
        &self.plan.tasks[self.jobs[job].task]
    }

    /// All that the last listing had.
    pub(crate) fn listed(&self) -> impl Iterator<Item = (Actor, &Item)> {
        let jobs = self.jobs.iter().enumerate().map(|(it, job)| (Actor::Job(it), &job.item));
        let handlers = self.handlers.iter().enumerate();
        let handlers = handlers.map(|(it, handler)| (Actor::Handler(it), &handler.item));
        jobs.chain(handlers).filter_map(|(actor, item)| Some((actor, item.as_ref()?)))
    }

    pub(crate) fn has_live_child(&self) -> bool {
        self.jobs.iter().any(|it| it.is_live() && it.parent().is_some())
    }

    pub(crate) fn has_live_handler(&self) -> bool {
        self.handlers.iter().any(Handler::is_live)
    }

    pub(crate) fn require_progress(&self, holds: bool, otherwise: &str) {
        let is_judged = self.plan.properties.contains(&Property::Progress);
        assert!(holds || !is_judged, "Progress: {otherwise}");
    }

    fn judges(&self, job: usize, property: Property) -> bool {
        (self.jobs[job].is_judged || property == Property::Progress)
            && self.plan.properties.contains(&property)
    }

    /// A job, its parent, and so on.
    fn line(&self, job: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(job), |it| self.jobs[*it].parent())
    }

    fn ancestors(&self, job: usize) -> impl Iterator<Item = usize> {
        self.line(job).skip(1)
    }

    fn root_of(&self, job: usize) -> usize {
        self.jobs[job].place[0]
    }

    /// How often a job and its ancestors have returned. An attempt that began before the last time is stale.
    fn returns_of(&self, job: usize) -> u32 {
        self.line(job).map(|it| self.jobs[it].returns).sum()
    }

    /// The handler of a job's present death, if that has begun.
    fn begun_handler(&self, job: usize) -> Option<usize> {
        self.jobs[job].death.as_ref()?.handler.filter(|it| self.handlers[*it].has_begun)
    }
}

impl Job {
    fn parent(&self) -> Option<usize> {
        if let Origin::Child { parent, .. } = self.origin { Some(parent) } else { None }
    }

    fn takes_turns(&self) -> bool {
        matches!(self.origin, Origin::Sent | Origin::Firing)
    }

    fn is_live(&self) -> bool {
        self.stage == Stage::Listed && self.death.is_none()
    }

    /// Whether it is dead, but shows as delayed because a retry waits.
    fn awaits_retry(&self) -> bool {
        self.death.is_some() && self.item.as_ref().is_some_and(|it| !sight::is_dead(it))
    }
}

impl Handler {
    fn is_live(&self) -> bool {
        self.item.as_ref().is_some_and(|it| !sight::is_dead(it))
    }
}
