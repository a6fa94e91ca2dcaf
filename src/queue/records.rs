//! The items of a queue that were handed out, and where each of them stands until it is done, removed or deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::digest::Digest;
use super::fresh::Value;
use super::line::{Line, NO_PLACE, Place};
use super::size::{PREPAID, RECORD, Size};
use crate::operation::Name;
use crate::operation::work::{Item, Settings, State};

/// What a queue has only while workers use it.
#[derive(Debug, Default)]
pub(super) struct Records {
    pub(super) settings: Settings,
    /// The items that were handed out, by id. Those that are ready again have their places in the [`Line`].
    pub(super) records: BTreeMap<u64, Record>,
    /// Those that are leased, and those whose retry is delayed: by the time at which that ends, and id.
    pub(super) leased: BTreeSet<(u64, u64)>,
    pub(super) delayed: BTreeSet<(u64, u64)>,
    pub(super) dead: BTreeSet<u64>,
}

/// An item that was handed out.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Record {
    pub(super) value: Value,
    /// Its last hand-out.
    pub(super) lease: u64,
    /// How long that lease was, in seconds.
    pub(super) seconds: u32,
    /// How many hand-outs count.
    pub(super) attempts: u32,
    /// Its place in the line, or the last one that it had.
    pub(super) place: Place,
    pub(super) stand: Stand,
    pub(super) error: Error,
}

/// Where a record's item stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stand {
    /// In the line. Where its lease ended by itself, whoever has it may still ack or renew it.
    Ready { claimed: bool },
    /// With a worker, until the clock shows `until`. Renewals keep `since`, the [`short`] time of the hand-out. That is
    /// for the metrics alone: it is in no snapshot or digest, so replicas can differ in it.
    Leased { until: u64, since: u32 },
    /// It joins the line when the clock shows this.
    Delayed { until: u64 },
    /// It stays until somebody retries or removes it.
    Dead,
}

/// Why the last attempt failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Error {
    None,
    LeaseEnded,
    Told(Arc<str>),
    /// There was no room for what was told.
    NotKept,
}

/// What is said of an attempt that nobody reported on.
pub(super) const LEASE_ENDED: &str = "lease ended";
/// And of one whose error had no room.
pub(super) const NOT_KEPT: &str = "the error was not kept: the queues are full";

impl Error {
    /// What a worker said, if there is room for so many bytes.
    pub(super) fn told(error: &str, room: u64) -> Self {
        match error.len() as u64 {
            0 => Self::None,
            length if length > room => Self::NotKept,
            _ => Self::Told(error.into()),
        }
    }

    /// What it counts for towards the limits.
    pub(super) fn size(&self) -> Size {
        match self {
            Self::Told(error) => Size::of_text(error),
            Self::None | Self::LeaseEnded | Self::NotKept => Size::default(),
        }
    }
}

impl Record {
    /// What it counts for towards the limits.
    pub(super) fn size(&self) -> Size {
        Self::overhead(&self.value) + self.value.size() + self.error.size()
    }

    /// What a record adds to the size of this value.
    pub(super) fn overhead(value: &Value) -> Size {
        let prepaid = if let Value::Integer(_) = value { PREPAID } else { 0 };
        Size { prepaid, memory: RECORD }
    }

    /// Whether a worker that has this lease may still finish.
    pub(super) fn is_claimed_by(&self, lease: u64) -> bool {
        self.lease == lease
            && matches!(self.stand, Stand::Leased { .. } | Stand::Ready { claimed: true })
    }

    pub(super) fn add_to(&self, digest: &mut Digest) {
        let Self { value, lease, seconds, attempts, place, stand, error } = self;
        value.add_to(digest);
        let (kind, until) = match stand {
            Stand::Ready { claimed } => (u64::from(*claimed), 0),
            Stand::Leased { until, .. } => (2, *until),
            Stand::Delayed { until } => (3, *until),
            Stand::Dead => (4, 0),
        };
        let words = [*lease, (*seconds).into(), (*attempts).into(), place.0, place.1, kind, until];
        words.into_iter().for_each(|word| digest.add(word));
        match error {
            Error::None => digest.add(0),
            Error::LeaseEnded => digest.add(1),
            Error::Told(error) => digest.add_bytes(error.as_bytes()),
            Error::NotKept => digest.add(2),
        }
    }

    /// Its item as callers see it.
    pub(super) fn item(&self, queue: Name, id: u64, clock: u64) -> Item {
        let until = match self.stand {
            Stand::Leased { until, .. } | Stand::Delayed { until } => until,
            Stand::Ready { .. } | Stand::Dead => 0,
        };
        Item {
            queue,
            id,
            lease: self.lease,
            content: self.value.content(),
            attempts: self.attempts,
            last_error: match &self.error {
                Error::None => None,
                Error::LeaseEnded => Some(LEASE_ENDED.into()),
                Error::Told(error) => Some(Arc::clone(error)),
                Error::NotKept => Some(NOT_KEPT.into()),
            },
            state: self.state(),
            time_left: Duration::from_secs(until.saturating_sub(clock + 1).min(u32::MAX.into())),
        }
    }

    pub(super) fn state(&self) -> State {
        match self.stand {
            Stand::Ready { .. } => State::Ready,
            Stand::Leased { .. } => State::Leased,
            Stand::Delayed { .. } => State::Delayed,
            Stand::Dead => State::Dead,
        }
    }
}

impl Records {
    /// Moves an item to where it stands now.
    pub(super) fn put(&mut self, line: &mut Line, id: u64, stand: Stand) {
        let Some(record) = self.records.get_mut(&id) else {
            return;
        };
        let (before, place) = (std::mem::replace(&mut record.stand, stand), record.place);
        self.leave(line, id, before, place);
        self.enter(line, id);
    }

    /// Takes an item out of the list in which it stood.
    fn leave(&mut self, line: &mut Line, id: u64, stand: Stand, place: Place) {
        match stand {
            Stand::Ready { .. } => line.leave(place),
            Stand::Leased { until, .. } => drop(self.leased.remove(&(until, id))),
            Stand::Delayed { until } => drop(self.delayed.remove(&(until, id))),
            Stand::Dead => drop(self.dead.remove(&id)),
        }
    }

    /// Notes where a record's item stands. False where another one has its place.
    pub(super) fn enter(&mut self, line: &mut Line, id: u64) -> bool {
        let Some(record) = self.records.get(&id) else {
            return false;
        };
        match record.stand {
            Stand::Ready { .. } => line.enter(record.place, id),
            Stand::Leased { until, .. } => self.leased.insert((until, id)),
            Stand::Delayed { until } => self.delayed.insert((until, id)),
            Stand::Dead => self.dead.insert(id),
        }
    }

    /// Takes an item away.
    pub(super) fn take(&mut self, line: &mut Line, id: u64) -> Option<Record> {
        let record = self.records.remove(&id)?;
        self.leave(line, id, record.stand, record.place);
        Some(record)
    }

    /// The item joins the end of the line.
    pub(super) fn join(&mut self, line: &mut Line, id: u64, claimed: bool) {
        // Out of the line first, by the old place.
        self.put(line, id, Stand::Dead);
        if let Some(record) = self.records.get_mut(&id) {
            record.place = line.place_at_end();
        }
        self.put(line, id, Stand::Ready { claimed });
    }

    /// An attempt has failed: the item is dead after its last one, waits, or joins the line.
    pub(super) fn fail(&mut self, line: &mut Line, id: u64, wait: Wait) {
        let Some(record) = self.records.get(&id) else {
            return;
        };
        let most = self.settings.max_attempts;
        match wait {
            _ if most > 0 && record.attempts >= most => self.put(line, id, Stand::Dead),
            Wait::Until(until) => {
                self.put(line, id, Stand::Delayed { until });
                if let Some(record) = self.records.get_mut(&id) {
                    record.place = NO_PLACE;
                }
            }
            Wait::Not { claimed } => self.join(line, id, claimed),
        }
    }

    pub(super) fn is_unused(&self) -> bool {
        self.records.is_empty() && self.settings == Settings::default()
    }
}

/// Whether the next attempt has to wait.
pub(super) enum Wait {
    Until(u64),
    Not { claimed: bool },
}

/// When something ends that lasts for so many seconds from now on: the next tick may follow at once, so one more.
pub(super) fn end_of(clock: u64, seconds: u32) -> u64 {
    clock + u64::from(seconds) + 1
}

/// The low bits of the clock. They fit into a record's padding, and are enough for differences of 136 years.
pub(super) fn short(clock: u64) -> u32 {
    u32::try_from(clock & u64::from(u32::MAX)).unwrap_or_default()
}
