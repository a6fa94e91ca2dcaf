//! The operations and replies of the calls of `Queues`: queues by name, items with bodies, leases. Leases and retry delays
//! are seconds of the replicated clock. Due times are milliseconds of the calendar.

mod answers;
mod archive;
mod content;
mod encoding;
mod failure;
pub(crate) mod filter;
mod flow;
pub(crate) mod job_event;
mod life;
pub mod limits;
mod overrides;
mod past;
mod schedule;
mod signal;
mod state;
mod tables;
pub(crate) mod task;
mod texts;
mod topics;
mod traceback;
mod untagged;

use std::sync::Arc;

pub use self::answers::{Item, JobReply, KeyStatus, NewIds, QueueSummary};
pub use self::archive::Archive;
pub use self::content::Content;
pub(crate) use self::content::{LABEL, MAX_CONTENT};
pub(super) use self::encoding::{is_work, list_of_numbers, number_list};
pub use self::failure::Failure;
pub use self::filter::Cause;
pub use self::flow::{
    Children, Flow, ForParents, Home, Link, Progress, ResultPage, Save, Saved, Whose,
};
pub use self::life::{Handled, Leaving, Life, Retry, Way};
pub use self::overrides::{Overrides, SettingSet};
pub use self::past::{Past, Source};
pub(crate) use self::schedule::DECLARED;
pub(super) use self::schedule::time;
pub use self::schedule::{Occurrence, Schedule, Skips};
pub use self::signal::{Mailbox, Signal, SignalWait, WaitFor};
pub use self::state::{State, StateSet};
pub use self::tables::{ItemOptions, SettingChanges, Settings};
pub use self::task::OTHER_TASKS;
pub use self::texts::{TextChanges, Texts};
pub(crate) use self::topics::is_topic;
pub use self::topics::{Copies, Publication, Subscription, TopicPattern};
pub use self::traceback::Traceback;
use super::options::Options as _;
use super::{QueueId, Resource};
use crate::model::types::Level;

/// One of the calls of `Queues`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum JobOp {
    /// Append items to the queue, all or none. Creates the queue if needed.
    Push {
        /// The queue's name.
        queue: Box<str>,
        /// 1 to [`limits::MAX_ITEMS`].
        items: Vec<Content>,
    },
    /// Ack, then push, all or nothing. Creates the queues if needed. It has at least one lease or item.
    Commit {
        /// At most [`limits::MAX_IDS`].
        acks: Vec<u64>,
        /// At most [`limits::MAX_NAMES`], with at most [`limits::MAX_ITEMS`] items in all.
        pushes: Vec<Batch>,
    },
    /// A commit that also publishes. The limits of a commit hold for its pushes and publications together.
    Publish {
        /// At most [`limits::MAX_IDS`].
        acks: Vec<u64>,
        /// They are stored first.
        pushes: Vec<Batch>,
        /// At least one.
        publications: Vec<Publication>,
    },
    /// A commit with results or siblings. It can publish too.
    Finish {
        /// 1 to [`limits::MAX_IDS`].
        acks: Vec<u64>,
        /// They are stored first.
        pushes: Vec<Batch>,
        /// There can be none.
        publications: Vec<Publication>,
        /// The results, and which pushes are siblings.
        for_parents: ForParents,
    },
    /// See [`Save`].
    Save(Save),
    /// List the results that a job has got from its children.
    ListResults {
        /// Which job.
        whose: Whose,
        /// The last number that is known; 0 for the first page.
        after: u64,
        /// 1 to [`limits::MAX_TOUCHED`].
        most: u32,
    },
    /// Give a signal to a job that lives, or that a plain retry would take.
    Signal {
        /// The queue's name.
        queue: Box<str>,
        /// Which job. Of several with the key, the oldest live one.
        by: By,
        /// The signal.
        signal: Signal,
    },
    /// Lease the first ready items of the first queues that have any.
    Receive {
        /// 1 to [`limits::MAX_NAMES`] names; earlier ones first. A queue that does not exist counts as empty.
        queues: Vec<Box<str>>,
        /// The most items: 1 to [`limits::MAX_ITEMS`].
        most: u32,
        /// The lease; none for the queue's.
        lease: Option<u32>,
        /// What it asks besides.
        extras: ReceiveExtras,
    },
    /// The items are done: remove them.
    Ack {
        /// 1 to [`limits::MAX_IDS`].
        leases: Vec<u64>,
    },
    /// Start the leases again.
    Renew {
        /// 1 to [`limits::MAX_IDS`].
        leases: Vec<u64>,
        /// Their new duration; none for the duration that each was handed out with.
        lease: Option<u32>,
    },
    /// Give leased items back.
    Release {
        /// 1 to [`limits::MAX_IDS`].
        leases: Vec<u64>,
        /// What becomes of them.
        as_what: Released,
        /// What went wrong; at most [`limits::MAX_ERROR`] bytes.
        error: Box<str>,
    },
    /// Ack, renew or release the latest hand-outs of items.
    ById {
        /// The queue's name.
        queue: Box<str>,
        /// 1 to [`limits::MAX_IDS`].
        ids: Vec<u64>,
        /// Which of the three.
        report: Report,
    },
    /// Change the settings that are given. Creates the queue if needed.
    Set {
        /// The queue's name.
        queue: Box<str>,
        /// The new values.
        changes: SettingChanges,
        /// Those that are texts.
        texts: TextChanges,
    },
    /// Look at one queue.
    GetQueue {
        /// The queue's name.
        queue: Box<str>,
    },
    /// Delete a queue and all its items.
    Delete {
        /// The queue's name.
        queue: Box<str>,
    },
    /// List queues, in the order of [`super::Name`]s.
    ListQueues {
        /// What their names begin with.
        prefix: Box<str>,
        /// The last one that is known; none for the first page.
        after: Option<Box<str>>,
        /// 1 to [`limits::MAX_TOUCHED`].
        most: u32,
    },
    /// List a queue's items, in the order of their ids.
    ListItems {
        /// The queue's name.
        queue: Box<str>,
        /// Only those in this state.
        state: Option<State>,
        /// The last id that is known; 0 for the first page.
        after: u64,
        /// 1 to [`limits::MAX_TOUCHED`].
        most: u32,
    },
    /// Find one item.
    GetItem {
        /// The queue's name.
        queue: Box<str>,
        /// Which one.
        by: By,
    },
    /// Remove items, leased ones too.
    Remove {
        /// The queue's name.
        queue: Box<str>,
        /// Which of them.
        which: Which,
    },
    /// Make dead items ready; their attempts count from 0 again.
    Retry {
        /// The queue's name.
        queue: Box<str>,
        /// At most [`limits::MAX_IDS`]; none for the first [`limits::MAX_TOUCHED`] dead ones.
        ids: Vec<u64>,
    },
    /// Retry, cancel or remove items.
    Change {
        /// The queue's name.
        queue: Box<str>,
        /// What is done.
        action: ItemAction,
        /// To which items.
        selection: Selection,
    },
    /// Move ready items to another queue, as new items: all that can move, or none. From [`Level::V0_5`] on, delayed ones
    /// move too, and groups keep their order.
    Move {
        /// The name of the queue that has them.
        queue: Box<str>,
        /// The name of the one that gets them. Without it nothing moves.
        to: Option<Box<str>>,
        /// At most [`limits::MAX_TOUCHED`], rising.
        ids: Vec<u64>,
        /// The time of the call, in milliseconds since 1970.
        time: u64,
        /// Whether the caller could have saved checkpoints in the queue that gets them. See [`Home`].
        is_trusted: bool,
        /// How dead letters go on that return to their source.
        way: Way,
    },
    /// Tell what holds a key.
    GetKey {
        /// The queue's name.
        queue: Box<str>,
        /// The key.
        key: Box<str>,
        /// Only this scope, and none. Without it, all scopes.
        scope: Option<Box<str>>,
    },
    /// Forget the [`limits::MAX_TOUCHED`] keys that were kept longest.
    FreeOldestKeys {
        /// The queue's name.
        queue: Box<str>,
    },
    /// Forget a key that is kept.
    FreeKey {
        /// The queue's name.
        queue: Box<str>,
        /// The key.
        key: Box<str>,
        /// Only this scope, and none. Without it, all scopes.
        scope: Option<Box<str>>,
    },
    /// Create or replace a schedule. Creates the queue if needed.
    SetSchedule {
        /// The queue's name.
        queue: Box<str>,
        /// The schedule.
        schedule: Schedule,
    },
    /// Delete a schedule, if there is one.
    DeleteSchedule {
        /// The queue's name.
        queue: Box<str>,
        /// The schedule's name.
        name: Box<str>,
    },
    /// List a queue's schedules, in the order of their names.
    ListSchedules {
        /// The queue's name.
        queue: Box<str>,
        /// The last name that is known; empty for the first page.
        after: Box<str>,
        /// 1 to [`limits::MAX_TOUCHED`].
        most: u32,
    },
    /// Create or change a subscription. Creates the queue if needed.
    Subscribe {
        /// The queue's name.
        queue: Box<str>,
        /// Which topics.
        pattern: TopicPattern,
        /// See [`Subscription::lossy`].
        lossy: bool,
    },
    /// Delete a subscription, if there is one.
    Unsubscribe {
        /// The queue's name.
        queue: Box<str>,
        /// The subscription's pattern.
        pattern: TopicPattern,
    },
    /// List subscriptions, in the order of their queues' ids and their patterns.
    ListSubscriptions {
        /// Only those of this queue.
        queue: Option<Box<str>>,
        /// Only those that match this topic.
        topic: Option<Box<str>>,
        /// The last one that is known; none for the first page.
        after: Option<(QueueId, TopicPattern)>,
        /// 1 to [`limits::MAX_TOUCHED`].
        most: u32,
    },
    /// Give tracebacks to the job history. It changes nothing of the queues.
    AddTracebacks {
        /// The queue's name.
        queue: Box<str>,
        /// 1 to [`limits::MAX_TRACEBACKS`].
        tracebacks: Vec<Traceback>,
    },
    /// Set or remove a quota.
    SetQuota {
        /// A prefix or a caller, as the resource says.
        holder: Box<str>,
        /// One that has quotas.
        resource: Resource,
        /// Up to [`limits::MAX_LIMIT`]; 0 for none.
        limit: u64,
    },
}

/// Items for one queue.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Batch {
    /// The queue's name.
    pub queue: Box<str>,
    /// At least one.
    pub items: Vec<Content>,
}

/// The optional extras of a receive.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ReceiveExtras {
    /// At most [`limits::MAX_IDS`] leases, which are acked first.
    pub acks: Vec<u64>,
    /// The name of the worker.
    pub worker: Option<Arc<str>>,
    /// Whether a group without a lease gives as many of its first items as fit.
    pub runs: bool,
    /// The time of the call, in milliseconds since 1970, which a first hand-out keeps; 0 for none.
    pub time: u64,
}

impl ReceiveExtras {
    /// Whether it has any that release 0.3.0 does not know.
    fn has_later_ones(&self) -> bool {
        self.runs || self.time > 0
    }
}

/// What a worker says of items that it names by their ids.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Report {
    /// As [`JobOp::Ack`].
    Ack,
    /// As [`JobOp::Renew`], with its `lease`.
    Renew(Option<u32>),
    /// As [`JobOp::Release`], with its `as_what` and its `error`.
    Release(Released, Box<str>),
}

/// How an item is found.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum By {
    /// It has this id.
    Id(u64),
    /// It is the newest one with this key.
    Key(Box<str>),
    /// The same among the items of one scope, and those of none. It finds no job that a later one has superseded.
    ScopedKey {
        /// The key.
        key: Box<str>,
        /// The scope.
        scope: Box<str>,
    },
    /// As [`Self::ScopedKey`], and also among the events of some topics. Each of those has its topic as its scope.
    Heard {
        /// The key.
        key: Box<str>,
        /// The scope.
        scope: Box<str>,
        /// Up to [`limits::MAX_TASKS`] patterns.
        topics: Vec<TopicPattern>,
    },
}

impl By {
    /// Whether an item with its key and these options is meant. An index can tell that, unless there are topics.
    pub(crate) fn hears(&self, options: impl FnOnce() -> ItemOptions) -> bool {
        let Self::Heard { scope, topics, .. } = self else { return true };
        let ItemOptions { key_scope, topic, .. } = options();
        key_scope.is_none_or(|its| *its == **scope)
            || topic.is_some_and(|topic| topics.iter().any(|it| it.matches(&topic)))
    }

    /// Its key and its scope, if it has them.
    pub fn key(&self) -> Option<(&str, Option<&str>)> {
        match self {
            Self::Id(_) => None,
            Self::Key(key) => Some((key, None)),
            Self::ScopedKey { key, scope } | Self::Heard { key, scope, .. } => {
                Some((key, Some(scope)))
            }
        }
    }
}

impl JobOp {
    /// The level that a replica must know to execute it.
    pub fn level(&self) -> Level {
        let of_items = self.items().map(Content::level);
        match self {
            Self::Move { way: Way::Resume | Way::Restart, .. }
            | Self::Signal { by: By::Heard { .. }, .. }
            | Self::GetItem { by: By::Heard { .. }, .. }
            | Self::Change { action: ItemAction::Resume, .. } => Level::V0_7,
            Self::Set { texts, .. } if !texts.undoes.is_empty() => Level::V0_7,
            Self::Save(save) if save.has_those_of_0_7() => Level::V0_7,
            Self::Push { .. } => of_items.fold(Level::V0_2, Level::max),
            Self::Commit { .. } => of_items.fold(Level::V0_3, Level::max),
            Self::SetSchedule { schedule, .. } if schedule.is_interval() => {
                schedule.item.level().max(Level::V0_6)
            }
            Self::SetSchedule { schedule, .. } => schedule.item.level().max(Level::V0_3),
            Self::Save(save) if save.finished_step || save.uses_signals() => {
                of_items.fold(Level::V0_6, Level::max)
            }
            Self::Set { texts, .. } if texts.has_those_of_0_6() => Level::V0_6,
            Self::Signal { .. }
            | Self::GetItem { by: By::ScopedKey { .. }, .. }
            | Self::GetKey { scope: Some(_), .. }
            | Self::FreeKey { scope: Some(_), .. }
            | Self::SetQuota { .. }
            | Self::AddTracebacks { .. }
            | Self::Move { is_trusted: false, .. }
            | Self::Change { action: ItemAction::CancelQuietly | ItemAction::Restart, .. } => {
                Level::V0_6
            }
            Self::Finish { .. } | Self::Save(_) | Self::ListResults { .. } => {
                of_items.fold(Level::V0_5, Level::max)
            }
            Self::Publish { .. } => of_items.fold(Level::V0_4, Level::max),
            Self::Release { as_what, .. } => as_what.level(),
            Self::ById { report: Report::Release(as_what, _), .. } => {
                as_what.level().max(Level::V0_4)
            }
            Self::Change { .. }
            | Self::GetKey { .. }
            | Self::FreeKey { .. }
            | Self::FreeOldestKeys { .. }
            | Self::ById { .. }
            | Self::GetQueue { .. }
            | Self::Move { .. }
            | Self::Subscribe { .. }
            | Self::Unsubscribe { .. }
            | Self::ListSubscriptions { .. } => Level::V0_4,
            Self::Set { texts, changes, .. } if !texts.is_empty() => {
                changes.level().max(Level::V0_4)
            }
            Self::Set { changes, .. } => changes.level(),
            Self::Receive { extras, .. } if extras.has_later_ones() => Level::V0_4,
            Self::Receive { extras, .. } if *extras != ReceiveExtras::default() => Level::V0_3,
            Self::GetItem { .. }
            | Self::Remove { which: Which::Key(_), .. }
            | Self::DeleteSchedule { .. }
            | Self::ListSchedules { .. } => Level::V0_3,
            Self::Receive { .. }
            | Self::Ack { .. }
            | Self::Renew { .. }
            | Self::Delete { .. }
            | Self::ListQueues { .. }
            | Self::ListItems { .. }
            | Self::Remove { .. }
            | Self::Retry { .. } => Level::V0_2,
        }
    }

    /// The items that it pushes, and their queues.
    pub fn batches(&self) -> impl Iterator<Item = (&str, &[Content])> + Clone {
        let (one, several) = match self {
            Self::Push { queue, items } => (Some((&**queue, &**items)), &[][..]),
            Self::Commit { pushes, .. }
            | Self::Publish { pushes, .. }
            | Self::Finish { pushes, .. }
            | Self::Save(Save { children: pushes, .. }) => (None, &**pushes),
            _ => (None, &[][..]),
        };
        one.into_iter().chain(several.iter().map(|batch| (&*batch.queue, &*batch.items)))
    }

    /// The queues that it would create or wait for if they did not exist. Only a push, a commit, a receive and a change of
    /// settings give any.
    pub fn queues(&self) -> impl Iterator<Item = &str> {
        let named = match self {
            Self::Receive { queues, .. } => &**queues,
            Self::Set { queue, .. } => std::slice::from_ref(queue),
            _ => &[],
        };
        self.batches().map(|(queue, _)| queue).chain(named.iter().map(|queue| &**queue))
    }

    /// The items that it publishes, and their topics.
    pub fn publications(&self) -> &[Publication] {
        match self {
            Self::Publish { publications, .. } | Self::Finish { publications, .. } => publications,
            _ => &[],
        }
    }

    /// All items that it pushes or publishes.
    pub fn items(&self) -> impl Iterator<Item = &Content> {
        let published = self.publications().iter().flat_map(|publication| &publication.items);
        self.batches().flat_map(|(_, items)| items).chain(published)
    }

    /// Changes each of its [`Self::items`].
    pub(crate) fn change_items(&mut self, mut change: impl FnMut(&mut Content)) {
        let (pushes, publications) = match self {
            Self::Push { items, .. } => return items.iter_mut().for_each(change),
            Self::Commit { pushes, .. } | Self::Save(Save { children: pushes, .. }) => {
                (pushes, &mut [][..])
            }
            Self::Publish { pushes, publications, .. }
            | Self::Finish { pushes, publications, .. } => (pushes, &mut publications[..]),
            _ => return,
        };
        pushes.iter_mut().flat_map(|it| &mut it.items).for_each(&mut change);
        publications.iter_mut().flat_map(|it| &mut it.items).for_each(change);
    }

    /// What becomes of its items, if it is a release.
    pub(crate) fn released(&self) -> Option<Released> {
        match self {
            Self::Release { as_what, .. }
            | Self::ById { report: Report::Release(as_what, _), .. } => Some(*as_what),
            _ => None,
        }
    }

    /// All that it can store: its items, what it saves and its results.
    pub fn contents(&self) -> impl Iterator<Item = &Content> {
        let (save, results) = match self {
            Self::Save(save) => (Some(save), &[][..]),
            Self::Finish { for_parents, .. } => (None, &*for_parents.results),
            _ => (None, &[][..]),
        };
        let saved = save.into_iter().flat_map(|it| it.checkpoint.iter().chain(&it.archive));
        self.items().chain(saved).chain(results.iter().map(|(_, result)| result))
    }

    /// The leases that it is about.
    pub fn leases(&self) -> &[u64] {
        match self {
            Self::Ack { leases } | Self::Renew { leases, .. } | Self::Release { leases, .. } => {
                leases
            }
            Self::Save(Save { lease, .. })
            | Self::ListResults { whose: Whose::Lease(lease), .. } => std::slice::from_ref(lease),
            Self::Commit { acks, .. }
            | Self::Finish { acks, .. }
            | Self::Publish { acks, .. }
            | Self::Receive { extras: ReceiveExtras { acks, .. }, .. } => acks,
            _ => &[],
        }
    }
}

/// What becomes of items that are given back.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Released {
    /// The attempt failed. The next one comes after this many seconds or, if none are given, after a delay that grows with
    /// the attempts.
    Failed(Option<u32>),
    /// The attempt does not count, and they return to their old positions after this many seconds.
    Untried(u32),
    /// The same, and none of their code has run. So they give back the slots of rates that they hold.
    NotBegun(u32),
    /// They ask to run later: the attempt does not count, and they join the end of the line after this many seconds. In a
    /// group they keep their positions.
    Snoozed(u32),
    /// They get no further attempt.
    Dead,
}

impl Released {
    /// Whether the attempt counts, as a failed one.
    pub(crate) fn is_failure(self) -> bool {
        matches!(self, Self::Failed(_) | Self::Dead)
    }

    /// Whether they can have to wait.
    pub(crate) fn has_delay(self) -> bool {
        !matches!(
            self,
            Self::Failed(Some(0))
                | Self::Untried(0)
                | Self::NotBegun(0)
                | Self::Snoozed(0)
                | Self::Dead
        )
    }

    fn level(self) -> Level {
        match self {
            Self::NotBegun(_) => Level::V0_6,
            Self::Snoozed(_) => Level::V0_5,
            Self::Failed(Some(delay)) | Self::Untried(delay) if delay > limits::MAX_DELAY => {
                Level::V0_5
            }
            Self::Failed(_) | Self::Untried(_) | Self::Dead => Level::V0_2,
        }
    }
}

/// Which items are removed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Which {
    /// These: 1 to [`limits::MAX_IDS`].
    Ids(Vec<u64>),
    /// The first [`limits::MAX_TOUCHED`] in this state.
    State(State),
    /// The first [`limits::MAX_TOUCHED`] with this key.
    Key(Box<str>),
}

/// What [`JobOp::Change`] does to items.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ItemAction {
    /// Dead ones become ready.
    Retry,
    /// So do delayed ones.
    RetryNow,
    /// They become dead.
    Cancel,
    /// They are removed.
    Remove,
    /// Under the rules of 0.6.0, they become dead and get no failure handlers. Otherwise it is a cancel.
    CancelQuietly,
    /// A retry with [`Way::Restart`].
    Restart,
    /// A retry with [`Way::Resume`].
    Resume,
}

impl ItemAction {
    /// The retry in this way.
    pub fn of(way: Way) -> Self {
        match way {
            Way::ByTask => Self::Retry,
            Way::Resume => Self::Resume,
            Way::Restart => Self::Restart,
        }
    }

    /// Its word in logs.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Retry => "retry",
            Self::RetryNow => "retry_now",
            Self::Cancel | Self::CancelQuietly => "cancel",
            Self::Restart => "restart",
            Self::Resume => "resume",
            Self::Remove => "remove",
        }
    }
}

/// Items by their ids, and what must still hold of each when the operation is executed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Selection {
    /// 1 to [`limits::MAX_TOUCHED`].
    pub ids: Vec<u64>,
    /// It is in one of these states.
    pub states: StateSet,
    /// Its last lease is below this one; 0 for any.
    pub before_lease: u64,
}

impl Selection {
    /// Whether it takes an item with this state and this last lease.
    pub(crate) fn allows(&self, (state, lease): (State, u64)) -> bool {
        self.states.allows(state) && (self.before_lease == 0 || lease < self.before_lease)
    }

    /// Whether its caller says that the jobs are in a file.
    pub(crate) fn is_export(&self) -> bool {
        self.before_lease > 0 && self.ids.first() == Some(&limits::EXPORT_MARK)
    }
}
