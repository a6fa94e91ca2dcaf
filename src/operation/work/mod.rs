//! What the calls of `Queues` ask of the state machine, and what they are answered: queues by name, items with bodies,
//! leases. Times are seconds of the replicated clock.

mod content;
mod encoding;
pub mod limits;
mod tables;
mod untagged;

use std::sync::Arc;
use std::time::Duration;

pub use self::content::Content;
pub(crate) use self::content::MAX_CONTENT;
pub(super) use self::encoding::{is_work, list_of_numbers, number_list};
pub use self::tables::{ItemOptions, SettingChanges, Settings};
use super::options::Options as _;
use super::{QueueId, name::Name};
use crate::types::Level;

/// One of the calls of `Queues`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Work {
    /// Append items at the end of the line, all or none. Makes the queue.
    Push {
        /// The queue's name.
        queue: Box<str>,
        /// 1 to [`limits::MAX_ITEMS`].
        items: Vec<Content>,
    },
    /// Lease the first ready items of the first queues that have any.
    Receive {
        /// 1 to [`limits::MAX_NAMES`] names; earlier ones first. Those that there are not have nothing.
        queues: Vec<Box<str>>,
        /// The most items: 1 to [`limits::MAX_ITEMS`].
        most: u32,
        /// The lease; none for the queue's.
        lease: Option<u32>,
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
        /// Their new duration; none for that with which each was handed out.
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
    /// Change the settings that are given. Makes the queue.
    Set {
        /// The queue's name.
        queue: Box<str>,
        /// The new values.
        changes: SettingChanges,
    },
    /// Delete a queue and all its items.
    Delete {
        /// The queue's name.
        queue: Box<str>,
    },
    /// List queues, in the order of [`Name`]s.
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
}

impl Work {
    /// The level that a replica must know to execute it.
    pub fn level(&self) -> Level {
        match self {
            Self::Push { items, .. } => {
                items.iter().map(|item| item.options().level()).fold(Level::WORK, Level::max)
            }
            Self::Set { changes, .. } => changes.level(),
            Self::Receive { .. }
            | Self::Ack { .. }
            | Self::Renew { .. }
            | Self::Release { .. }
            | Self::Delete { .. }
            | Self::ListQueues { .. }
            | Self::ListItems { .. }
            | Self::Remove { .. }
            | Self::Retry { .. } => Level::WORK,
        }
    }
}

/// What becomes of items that are given back.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Released {
    /// The attempt failed; the next one comes after so many seconds, or, where none are given, after a delay that grows
    /// with the attempts.
    Failed(Option<u32>),
    /// They were not begun: no attempt counts, and they get their old place in the line, after so many seconds.
    Untried(u32),
    /// There is to be no further attempt.
    Dead,
}

/// Which items are removed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Which {
    /// These: 1 to [`limits::MAX_IDS`].
    Ids(Vec<u64>),
    /// The first [`limits::MAX_TOUCHED`] in this state.
    State(State),
}

/// Where an item stands.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum State {
    /// It waits in the line for a worker.
    Ready,
    /// A worker has it.
    Leased,
    /// It waits for the time of its next attempt.
    Delayed,
    /// Its last attempt failed.
    Dead,
}

/// What a call of `Queues` is answered that could be done.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Done {
    /// Push: the id of the first item; each of the others has the next one.
    Pushed {
        /// From 1.
        first: u64,
    },
    /// Receive: what was handed out.
    Received(Vec<Item>),
    /// Ack, renew, release: which of the leases do not count any more, a bit each, the first one's the lowest.
    Lost(u128),
    /// Set.
    Settings(QueueSummary),
    /// Delete.
    Deleted,
    /// List queues: a page, and whether more may follow its last one.
    Queues(Vec<QueueSummary>, Option<Name>),
    /// List items: a page, and after which id the next one begins, if more may follow.
    Items(Vec<Item>, Option<u64>),
    /// Remove and retry: how many.
    Changed(u32),
}

/// An item as callers see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Item {
    /// Its queue.
    pub queue: Name,
    /// Its id: unique in its queue, and higher than those of all items before it.
    pub id: u64,
    /// The number of its last hand-out, among those of all queues; 0 where it was never handed out.
    pub lease: u64,
    /// What was pushed.
    pub content: Content,
    /// How many hand-outs count.
    pub attempts: u32,
    /// Why the last attempt failed, if one did.
    pub last_error: Option<Arc<str>>,
    /// Where it stands.
    pub state: State,
    /// How long its lease or delay lasts at least.
    pub time_left: Duration,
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
    /// How many items are ready, leased, delayed and dead.
    pub counts: [u64; 4],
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
