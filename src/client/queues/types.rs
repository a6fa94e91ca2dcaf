//! The states of jobs, and pages of lists.

use std::fmt;

use crate::net::proto;

/// The state of an item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ItemState {
    /// It waits for a worker.
    Ready,
    /// A worker has it.
    Leased,
    /// It waits for its due time, for the time of its next attempt, for its children, for a signal, or for another job.
    Delayed,
    /// Its last attempt failed, it expired, or it was cancelled. It stays until it is retried or removed.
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

/// How far the failure handler of a dead job is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum HandlerState {
    /// It has not ended.
    Pending,
    /// It was acked.
    Succeeded,
    /// It is dead, or was removed.
    Failed,
}

impl HandlerState {
    pub(super) fn of(handler: proto::item::Handler) -> Option<Self> {
        match handler {
            proto::item::Handler::Pending => Some(Self::Pending),
            proto::item::Handler::Succeeded => Some(Self::Succeeded),
            proto::item::Handler::Failed => Some(Self::Failed),
            proto::item::Handler::Unspecified => None,
        }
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
