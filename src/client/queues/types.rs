//! What callers of work queues give and get. The structs with public fields get no new ones: see `jobs.rs`.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, SystemTime};

use crate::net::proto;

/// An item to send to a queue. A body alone is one, too: bytes or text.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct NewItem {
    /// What the worker gets: at most 1 MiB.
    pub body: Vec<u8>,
    /// For the worker, such as a content type: at most 16. With the body, they can have 1 MiB and 4 KiB.
    pub headers: BTreeMap<String, String>,
}

impl NewItem {
    /// An item with this body.
    pub fn new(body: impl Into<Vec<u8>>) -> Self {
        Self { body: body.into(), headers: BTreeMap::new() }
    }

    /// The same with one more header.
    #[must_use]
    pub fn header(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.headers.insert(key.into(), value.into());
        self
    }
}

impl<T: Into<Vec<u8>>> From<T> for NewItem {
    fn from(body: T) -> Self {
        Self::new(body)
    }
}

impl From<NewItem> for proto::NewItem {
    fn from(NewItem { body, headers }: NewItem) -> Self {
        Self { body: body.into(), headers: headers.into_iter().collect(), ..Self::default() }
    }
}

/// An item in a queue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Item {
    /// Unique in its queue, and higher than those of all items before it.
    pub id: u64,
    /// For [`Client::ack`](crate::Client::ack), `renew` and `release`. It rises with every hand-out, so a store can refuse
    /// writes of an older one.
    pub lease: u64,
    /// The name of its queue.
    pub queue: String,
    /// What was sent.
    pub body: Vec<u8>,
    /// What was sent with it.
    pub headers: BTreeMap<String, String>,
    /// How often it was handed out, this time included.
    pub attempts: u32,
    /// Why the last attempt failed; empty if none has.
    pub last_error: String,
    /// How long its lease or delay lasts at least, from when the replica answered. The time that the call took is
    /// subtracted.
    pub time_left: Duration,
    /// When it was sent, by the clock of the replica that was called; nothing for integers pushed by
    /// [`Client::push`](crate::Client::push).
    pub push_time: Option<SystemTime>,
    /// Its state.
    pub state: ItemState,
}

impl From<proto::Item> for Item {
    fn from(item: proto::Item) -> Self {
        let state = item.state();
        let proto::Item { id, lease, queue, body, headers, attempts, last_error, .. } = item;
        let time_left = item.time_left.and_then(proto::length).unwrap_or_default();
        Self {
            id,
            lease,
            queue,
            body: body.into(),
            headers: headers.into_iter().collect(),
            attempts,
            last_error,
            time_left,
            push_time: item.push_time.and_then(|time| time.try_into().ok()),
            state: ItemState::from(state),
        }
    }
}

/// The state of an item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ItemState {
    /// It waits for a worker.
    Ready,
    /// A worker has it.
    Leased,
    /// It waits for its due time, for the time of its next attempt, for its children, or for a signal.
    Delayed,
    /// Its last attempt failed, or it expired. It stays until it is retried or removed.
    Dead,
    /// One that this version of the client does not know.
    Unknown,
}

impl ItemState {
    /// All known states. `Leased` comes last, so that a scan in this order finds the items that are handed out meanwhile.
    pub(crate) const ALL: [Self; 4] = [Self::Ready, Self::Delayed, Self::Dead, Self::Leased];

    /// The word for it: `ready`, `leased`, `delayed`, `dead`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Leased => "leased",
            Self::Delayed => "delayed",
            Self::Dead => "dead",
            Self::Unknown => "unknown",
        }
    }
}

impl fmt::Display for ItemState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl From<proto::item::State> for ItemState {
    fn from(state: proto::item::State) -> Self {
        match state {
            proto::item::State::Ready => Self::Ready,
            proto::item::State::Leased => Self::Leased,
            proto::item::State::Delayed => Self::Delayed,
            proto::item::State::Dead => Self::Dead,
            proto::item::State::Unspecified => Self::Unknown,
        }
    }
}

impl From<ItemState> for proto::item::State {
    fn from(state: ItemState) -> Self {
        match state {
            ItemState::Ready => Self::Ready,
            ItemState::Leased => Self::Leased,
            ItemState::Delayed => Self::Delayed,
            ItemState::Dead => Self::Dead,
            ItemState::Unknown => Self::Unspecified,
        }
    }
}

/// A queue's settings and counts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Queue {
    /// Its name.
    pub name: String,
    /// Its id, for calls such as [`Client::push`](crate::Client::push).
    pub id: i64,
    /// Whether it hands out nothing.
    pub paused: bool,
    /// The lease of a receive that names none.
    pub lease: Duration,
    /// After how many failed attempts an item is dead; 0 for never.
    pub max_attempts: u32,
    /// How many items wait for a worker.
    pub ready: u64,
    /// How many items a worker has.
    pub leased: u64,
    /// How many items wait for their due time, or for the time of their next attempt.
    pub delayed: u64,
    /// How many items failed their last attempt, or expired.
    pub dead: u64,
}

impl From<proto::Queue> for Queue {
    fn from(queue: proto::Queue) -> Self {
        Self {
            name: queue.name,
            id: queue.queue_id,
            paused: queue.paused,
            lease: queue.lease_duration.and_then(proto::length).unwrap_or_default(),
            max_attempts: queue.max_attempts,
            ready: queue.ready,
            leased: queue.leased,
            delayed: queue.delayed,
            dead: queue.dead,
        }
    }
}

/// Changes to a queue's settings: what is `None` stays as it is.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct QueueSettings {
    /// Whether the queue hands out nothing.
    pub paused: Option<bool>,
    /// The lease of a receive that names none: 1 s to 12 h.
    pub lease: Option<Duration>,
    /// After how many failed attempts an item is dead; 0 for never.
    pub max_attempts: Option<u32>,
}

/// How to receive items.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Receive {
    /// The most items: 1 to 100. One lease time runs for all.
    pub max_items: u32,
    /// How long the caller has the items: 1 s to 12 h; if `None`, the queue's setting.
    pub lease: Option<Duration>,
    /// How long to wait for the first item. Zero: not at all.
    pub wait: Duration,
}

impl Default for Receive {
    /// One item, for the queue's lease; waits for 20 s.
    fn default() -> Self {
        Self { max_items: 1, lease: None, wait: Duration::from_secs(20) }
    }
}

/// A part of a list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Page<T> {
    /// The entries, in order. There can be none though more pages follow.
    pub entries: Vec<T>,
    /// Where the next page begins; nothing on the last one.
    pub next: Option<String>,
}

impl<T> Page<T> {
    pub(super) fn new<U: Into<T>>(entries: Vec<U>, next: String) -> Self {
        let entries = entries.into_iter().map(Into::into).collect();
        Self { entries, next: Some(next).filter(|next| !next.is_empty()) }
    }
}

/// Which items to remove.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Remove<'a> {
    /// Those with these ids, up to 100.
    Ids(&'a [u64]),
    /// The first 1,000 in this state.
    State(ItemState),
}
