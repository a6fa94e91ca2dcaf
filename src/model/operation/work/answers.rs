//! The replies to the calls of `Queues`.

use std::sync::Arc;
use std::time::Duration;

use super::limits::MAX_NAMES;
use super::{
    Children, Content, Copies, Flow, Past, ResultPage, Schedule, Settings, State, Subscription,
    Texts,
};
use crate::model::operation::{Name, QueueId};

/// The reply to a call of `Queues` that succeeded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum JobReply {
    /// Push, or commit of at most one batch: the id of the first item; each of the others has the next one.
    Pushed {
        /// From 1; 0 if there are no items.
        first: u64,
    },
    /// The same if an item was skipped, or there are several batches.
    Stored(Box<NewIds>),
    /// Receive: what was handed out.
    Received(Vec<Item>),
    /// Receive with acks: which of them were lost, as in [`Self::Lost`], and what was handed out.
    Exchanged(u128, Vec<Item>),
    /// Ack, renew, release: one bit for each lease or id that no longer counts. The lowest bit is the first one's.
    Lost(u128),
    /// Set, and get queue.
    Settings(Box<QueueSummary>),
    /// Delete, of a queue or a schedule.
    Deleted,
    /// List queues: a page, and whether more may follow its last one.
    Queues(Vec<QueueSummary>, Option<Name>),
    /// List items: a page, and after which id the next one begins, if more may follow. Get item: that item.
    Items(Vec<Item>, Option<u64>),
    /// Remove, retry, change, move, free keys and unsubscribe: how many. Subscribe: 1 if it is new. Add tracebacks: 0.
    Changed(u32),
    /// Retry, change and move, if dead jobs could not return: how many changed, and how many stayed so.
    ChangedExcept(u32, u32),
    /// Get key.
    Key(KeyStatus),
    /// List schedules: a page, and whether more follow. Set schedule: that schedule.
    Schedules(Vec<Schedule>, bool),
    /// List subscriptions: a page, and whether more follow.
    Subscriptions(Vec<Subscription>, bool),
    /// Save: the job's children, and whether this version was saved before.
    Saved(Box<Children>, bool),
    /// List results.
    Results(Box<ResultPage>),
    /// Signal: the job's id, and whether that has ended its wait.
    Signalled(u64, bool),
    /// Set quota: the one before; 0 for none.
    Quota(u64),
}

/// Why a key is taken. It is free if both are none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct KeyStatus {
    /// The id of the item that holds it.
    pub holder: Option<u64>,
    /// For how much longer it is kept, at least.
    pub kept_for: Option<Duration>,
}

/// The ids that the items of a push or a commit got.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NewIds {
    /// For each batch, the id of its first item that was stored; 0 if there is none. The others have the next ids.
    /// After them, for each publication, its [`Copies::packed`].
    pub firsts: [u64; MAX_NAMES],
    /// One bit for each item that was skipped because of its key, across all batches. The lowest bit is the first item's.
    pub skipped: u128,
}

impl JobReply {
    /// The shortest reply with the ids of so many batches and publications.
    pub fn of_ids(ids: NewIds, batches: usize) -> Self {
        let [first, ..] = ids.firsts;
        let is_simple = batches <= 1 && ids.skipped == 0;
        if is_simple { Self::Pushed { first } } else { Self::Stored(Box::new(ids)) }
    }

    /// What became of the items that a call with so many batches for queues has published.
    pub fn copies(&self, batches: usize) -> Copies {
        let firsts = match self {
            Self::Pushed { first } => std::slice::from_ref(first),
            Self::Stored(ids) => &ids.firsts,
            _ => &[],
        };
        Copies::of_packed(firsts.iter().copied().skip(batches))
    }

    /// The ids that it gives to batches of these lengths, 0 for a skipped item. None unless it answers a push or a commit.
    pub fn ids(&self, lengths: &[usize]) -> Option<Vec<u64>> {
        let NewIds { firsts, mut skipped } = match self {
            Self::Pushed { first } => NewIds { firsts: [*first; MAX_NAMES], skipped: 0 },
            Self::Stored(ids) => **ids,
            _ => return None,
        };
        let mut ids = Vec::with_capacity(lengths.iter().sum());
        for (mut next, length) in firsts.into_iter().zip(lengths) {
            for _ in 0..*length {
                let is_stored = skipped & 1 == 0;
                ids.push(if is_stored { next } else { 0 });
                (next, skipped) = (next + u64::from(is_stored), skipped >> 1);
            }
        }
        Some(ids)
    }

    /// This count of changes, of a call that has skipped so many jobs.
    #[must_use]
    pub fn except(self, skipped: usize) -> Self {
        match (self, u32::try_from(skipped).unwrap_or(u32::MAX)) {
            (Self::Changed(count), skipped @ 1..) => Self::ChangedExcept(count, skipped),
            (other, _) => other,
        }
    }

    /// The items that it hands out.
    pub fn handed_out(&self) -> &[Item] {
        match self {
            Self::Received(items) | Self::Exchanged(_, items) => items,
            _ => &[],
        }
    }
}

/// An item as callers see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Item {
    /// Its queue.
    pub queue: Name,
    /// Its id: unique in its queue, and higher than those of all items before it.
    pub id: u64,
    /// The number of its last hand-out, among those of all queues; 0 if it was never handed out.
    pub lease: u64,
    /// What was pushed.
    pub content: Content,
    /// How many hand-outs count.
    pub attempts: u32,
    /// Why the last attempt failed, if one did.
    pub last_error: Option<Arc<str>>,
    /// Whether its last two attempts both ended with their leases.
    pub suspect: bool,
    /// Its limit on attempts, or 0 for none. Only a receive tells it.
    pub max_attempts: Option<u32>,
    /// Its state.
    pub state: State,
    /// How long its lease or the delay of its retry lasts at least.
    pub time_left: Duration,
    /// When that delay ends instead, in milliseconds since 1970, if the calendar ends it.
    pub delay_end: Option<u64>,
    /// When it expires, in milliseconds since 1970.
    pub expires: Option<u64>,
    /// The name of the worker that got it last.
    pub worker: Option<Arc<str>>,
    /// What it remembers, if anything.
    pub past: Option<Box<Past>>,
    /// None unless it is a child, or has saved.
    pub flow: Option<Box<Flow>>,
    /// The id of the job that has its key's turn while it waits for that, or else of its live failure handler; 0 for none.
    pub waits_for: u64,
    /// Whether it is dead or a dead letter, and a later job with its key has ended since.
    pub is_outdated: bool,
    /// The checkpoint of the job whose failure it handles. Only a receive tells it.
    pub dead_checkpoint: Option<Content>,
    /// Likewise the bytes of that job's archive.
    pub dead_archive: u64,
}

impl Item {
    /// A ready item that was never handed out.
    pub(crate) fn untried(queue: Name, id: u64, content: Content) -> Self {
        Self {
            queue,
            id,
            lease: 0,
            content,
            attempts: 0,
            last_error: None,
            suspect: false,
            max_attempts: None,
            state: State::Ready,
            time_left: Duration::ZERO,
            delay_end: None,
            expires: None,
            worker: None,
            past: None,
            flow: None,
            waits_for: 0,
            is_outdated: false,
            dead_checkpoint: None,
            dead_archive: 0,
        }
    }

    /// The id with which it came to its queue. A dead letter returns with another one.
    #[cfg(feature = "server")]
    pub(crate) fn first_id(&self) -> u64 {
        let is_letter = self.past.as_ref().is_some_and(|it| it.source.is_some());
        let life = self.flow.as_ref().and_then(|it| it.life.as_ref()).filter(|_| !is_letter);
        life.map(|it| it.first_id).filter(|id| *id > 0).unwrap_or(self.id)
    }

    /// Whether it is a dead letter whose saved steps may have been undone, and `to` is not its source. Only a move back asks
    /// whether it can resume, and any other move forgets that it has died.
    #[cfg(feature = "server")]
    pub(crate) fn must_go_back_instead(&self, to: &Name) -> bool {
        use super::Handled::{Absent, Unknown};
        let source = self.past.as_ref().and_then(|it| it.source.as_ref());
        let Some((flow, source)) = self.flow.as_deref().zip(source) else { return false };
        let is_handled =
            flow.life.as_ref().is_some_and(|it| !matches!(it.handler, Unknown | Absent));
        let is_undone = |it: &super::Saved| it.version > 0 && (is_handled || it.has_recovered);
        flow.saved.as_deref().is_some_and(is_undone) && Name::from(&*source.queue) != *to
    }

    /// Its content, and then the checkpoints that it has. Each can be a stub.
    pub fn contents(&self) -> impl Iterator<Item = &Content> {
        let checkpoint = self.flow.as_deref().and_then(Flow::checkpoint);
        std::iter::once(&self.content).chain(checkpoint).chain(&self.dead_checkpoint)
    }

    /// The same, to replace the stubs.
    pub fn contents_mut(&mut self) -> impl Iterator<Item = &mut Content> {
        let checkpoint = self.flow.as_mut().and_then(|it| it.saved.as_mut()?.checkpoint.as_mut());
        std::iter::once(&mut self.content).chain(checkpoint).chain(&mut self.dead_checkpoint)
    }

    /// The item as a list has it. Only a receive and a look at one item give a checkpoint and the values of signals.
    #[must_use]
    pub fn without_checkpoint(mut self) -> Self {
        if let Some(saved) = self.flow.as_mut().and_then(|flow| flow.saved.as_mut()) {
            saved.checkpoint = None;
            let signals = saved.mailbox.iter_mut().flat_map(|it| &mut it.signals);
            signals.for_each(|signal| signal.value = Arc::default());
        }
        self
    }

    /// Its content as callers see it. A failure handler shares the long body of the job that died, which names that job's task.
    #[cfg(feature = "server")]
    pub(crate) fn shown_content(&self) -> Content {
        let failure = self.flow.as_ref().and_then(|flow| flow.failure.as_ref());
        failure.map_or_else(|| self.content.clone(), |it| self.content.for_task(&it.handler()))
    }
}

/// A queue as callers see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueueSummary {
    /// Its name.
    pub name: Name,
    /// Its id.
    pub id: QueueId,
    /// Its settings.
    pub settings: Settings,
    /// Those that are texts, if it has any.
    pub texts: Option<Arc<Texts>>,
    /// How many items are ready, leased, delayed and dead.
    pub counts: [u64; 4],
    /// The bytes of their bodies, headers, checkpoints and results.
    pub bytes: u64,
    /// How many of them are children.
    pub children: u64,
    /// How many of the delayed ones wait for their children.
    pub waiting_parents: u64,
    /// How many of them wait for a signal instead, or sleep.
    pub waiting_for_signals: u64,
}

impl QueueSummary {
    /// How many items are in this state.
    pub fn count(&self, state: State) -> u64 {
        let [ready, leased, delayed, dead] = self.counts;
        match state {
            State::Ready => ready,
            State::Leased => leased,
            State::Delayed => delayed,
            State::Dead => dead,
        }
    }
}
