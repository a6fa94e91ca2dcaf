//! The calls of `Queues` as a history has them.
//!
//! ```text
//! replies   makes them of what the state machine is asked, and answers
//! shared    which queues both services use
//! ```

mod replies;
mod shared;

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use ftqueue::testing::Name;

pub(super) use self::shared::Shared;

/// A call of `Queues`. Its times are in nanoseconds.
pub(crate) type Call = super::Call<Asked, Told>;

/// What was asked, as far as the check looks at it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Asked {
    /// Push.
    Push {
        /// To which queue.
        queue: Name,
        /// The items' bodies.
        items: Vec<Body>,
    },
    /// Receive.
    Receive {
        /// From which queues.
        queues: Vec<Name>,
        /// The most items.
        most: usize,
        /// Whether it may wait: then it may take several positions in the order.
        waits: bool,
        /// The leases that it acks first.
        acks: Vec<u64>,
    },
    /// Ack.
    Ack {
        /// Which items are done.
        leases: Vec<u64>,
    },
    /// Renew.
    Renew {
        /// Which leases start again.
        leases: Vec<u64>,
        /// For how long, if the call said so.
        lasts: Option<u64>,
    },
    /// Release.
    Release {
        /// Which items are given back.
        leases: Vec<u64>,
        /// What becomes of them.
        back: Back,
    },
    /// SetQueue.
    Set {
        /// Which queue.
        queue: Name,
        /// Whether the call changes if the queue is paused.
        pauses: bool,
    },
    /// ListQueues.
    ListQueues,
    /// DeleteQueue.
    Delete {
        /// Which queue.
        queue: Name,
    },
    /// ListItems.
    ListItems {
        /// Of which queue.
        queue: Name,
        /// Whether items of all states are listed.
        all: bool,
        /// Whether the page is the first one.
        first: bool,
    },
    /// RemoveItems.
    Remove {
        /// Of which queue.
        queue: Name,
        /// Which items; none if a state was given.
        ids: Vec<u64>,
    },
    /// RetryItems.
    Retry {
        /// Of which queue.
        queue: Name,
        /// Which items; none for all dead ones.
        ids: Vec<u64>,
    },
    /// Commit, GetItem, the calls of schedules and topics, and calls with options of items, limits on hand-outs or a key.
    Other {
        /// The queues in which it can do what the check does not know.
        queues: Vec<Name>,
        /// The leases that it acks: all of them, or none.
        acks: Vec<u64>,
    },
}

/// What becomes of an item that is given back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Back {
    /// The attempt failed; the next one follows after this time at least.
    Failed(u64),
    /// The attempt does not count; the next one follows after this time at least.
    Untried(u64),
    /// No attempt follows.
    Dead,
}

/// The answer to an executed call.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Told {
    /// Push: the items' ids.
    Pushed(Vec<u64>),
    /// Receive.
    Handed(Vec<Item>),
    /// Receive whose acks were done: the leases that did not count any more, and the items.
    Exchanged(Vec<u64>, Vec<Item>),
    /// [`Asked::Other`]: it succeeded.
    Done,
    /// Ack, Renew, Release: the leases that do not count any more.
    Lost(Vec<u64>),
    /// SetQueue, with one queue, and ListQueues.
    Queues(Vec<ListedQueue>),
    /// DeleteQueue.
    Deleted,
    /// ListItems: a page, and whether it is the last one.
    Page(Vec<Item>, bool),
    /// RemoveItems and RetryItems: how many.
    Changed(u64),
    /// There is no such queue.
    NoQueue,
    /// Nothing was changed, for a reason that a history cannot show.
    Refused,
}

/// An item in an answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Item {
    /// Its queue.
    pub(crate) queue: Name,
    /// Its id.
    pub(crate) id: u64,
    /// The number of its last hand-out.
    pub(crate) lease: u64,
    /// How many hand-outs count.
    pub(crate) attempts: u64,
    /// How long its lease lasts at least; 0 if nobody said.
    pub(crate) lasts: u64,
    /// What it holds.
    pub(crate) body: Body,
    /// Whether it has a due time, an expiry, a priority, a group, a key or a topic.
    pub(crate) has_options: bool,
}

/// A queue in an answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ListedQueue {
    /// Its name.
    pub(crate) name: Name,
    /// Its id, for the calls of `FTQueue`; none if nobody said.
    pub(crate) id: Option<i64>,
    /// Whether it hands out nothing.
    pub(crate) paused: bool,
    /// How many items are ready, leased, delayed and dead.
    pub(crate) counts: [u64; 4],
    /// Whether its policy limits hand-outs, or removes items or the queue.
    pub(crate) has_limits: bool,
}

/// What an item holds.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Body {
    /// Nobody said.
    Unknown,
    /// An integer, which the calls of `FTQueue` can pop.
    Integer(i64),
    /// The hash of anything else.
    Other(u64),
}

impl Body {
    /// That of a body with these bytes. Labels and integer bodies have the same form.
    fn of(bytes: &[u8]) -> Self {
        if let Ok(Name::Label(integer)) = str::from_utf8(bytes).map(Name::from) {
            return Self::Integer(integer);
        }
        let mut hasher = DefaultHasher::new();
        bytes.hash(&mut hasher);
        Self::Other(hasher.finish())
    }

    /// Whether items with these bodies can be the same.
    pub(super) fn fits(self, other: Self) -> bool {
        self == other || self == Self::Unknown || other == Self::Unknown
    }
}
