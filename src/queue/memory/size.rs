//! What items count for towards the limits. These numbers decide what is executed, so a change after a release needs a new
//! level.

use std::iter::Sum;
use std::ops::{Add, AddAssign, Sub, SubAssign};

use crate::operation::work::{Content, Schedule};

/// What an item prepays besides what it holds: about its memory once it was handed out. An integer pays it only while it has
/// a record.
pub(in crate::queue) const PREPAID: u64 = 350;
/// The memory of an item's record, and of its places in the indexes.
pub(in crate::queue) const RECORD: u64 = 340;
/// The memory of a queue with its name.
pub(in crate::queue) const QUEUE: u64 = 400;
/// The first record of a queue begins several trees.
pub(in crate::queue) const FIRST_RECORD: u64 = 2_400;
/// So does the first item with options.
pub(in crate::queue) const FIRST_INDEX: u64 = 3_600;
/// The memory of a run of items in a line. An item with options between two plain ones begins a new run.
pub(in crate::queue) const RUN: u64 = 300;
/// The memory of a record's details.
const DETAILS: u64 = 96;
/// The memory of a group with one ready item, of a key's place in its index, of an expiry, and of a kept key.
const GROUP: u64 = 270;
const KEY: u64 = 64;
const EXPIRY: u64 = 34;
const KEPT_KEY: u64 = 100;
/// The memory of a schedule, without its texts and its item.
const SCHEDULE: u64 = 600;
/// The memory of a place in a line, with the slack of its block.
const PLACE: u64 = 16;
/// The memory of a body's place in the catalog of the files.
const CATALOG: u64 = 32;

/// What something counts for, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::queue) struct Size {
    /// Towards [`crate::queue::Limits::bytes`], which holds until the replicas have told their memory.
    pub(in crate::queue) prepaid: u64,
    /// From then on: the memory that it takes now.
    pub(in crate::queue) memory: u64,
    /// Towards its queue's `max_bytes`.
    pub(in crate::queue) payload: u64,
}

impl Size {
    pub(in crate::queue) const INTEGER: Self = Self { prepaid: 0, memory: PLACE, payload: 8 };

    /// Of something that only takes memory.
    pub(in crate::queue) fn memory(memory: u64) -> Self {
        Self { memory, ..Self::default() }
    }

    /// Of an item that holds this, or a stub for it.
    pub(in crate::queue) fn of(content: &Content) -> Self {
        let (stub, payload) = content.lengths();
        let (length, catalog) =
            stub.map_or((content.len() as u64, 0), |it| (it.length.into(), CATALOG));
        Self {
            prepaid: PREPAID + length,
            memory: PLACE + allocated(content.len()) + catalog,
            payload: payload as u64,
        }
    }

    /// Of a text that counts with its length.
    pub(in crate::queue) fn of_text(text: &str) -> Self {
        Self { prepaid: text.len() as u64, memory: text.len() as u64, payload: 0 }
    }

    /// What options add to an item. It has a record from its push on.
    pub(in crate::queue) fn of_options(group: Option<&str>, key: Option<&str>) -> Self {
        // The indexes can keep the names of items that have left.
        let group = group.map_or(0, |name| GROUP + 2 * allocated(name.len()));
        let key = key.map_or(0, |key| KEY + allocated(key.len()));
        Self::memory(RECORD + DETAILS + EXPIRY + group + key)
    }

    /// Of a worker's name in a record.
    pub(in crate::queue) fn of_worker(name: &str) -> Self {
        Self::memory(DETAILS + allocated(name.len()))
    }

    pub(in crate::queue) fn of_kept_key(key: &str) -> Self {
        Self::memory(KEPT_KEY + allocated(key.len()))
    }

    pub(in crate::queue) fn of_schedule(schedule: &Schedule) -> Self {
        let Schedule { name, cron, zone, item, .. } = schedule;
        Self::memory(SCHEDULE + (name.len() + cron.len() + zone.len() + item.len()) as u64)
    }

    /// By how much it is greater than another one, in each measure.
    pub(in crate::queue) fn beyond(self, other: Self) -> Self {
        self.combine(other, u64::saturating_sub)
    }

    fn combine(self, other: Self, each: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            prepaid: each(self.prepaid, other.prepaid),
            memory: each(self.memory, other.memory),
            payload: each(self.payload, other.payload),
        }
    }
}

/// What an allocator takes for so many bytes behind two reference counts.
fn allocated(bytes: usize) -> u64 {
    (bytes as u64 + 24).next_multiple_of(16)
}

impl Add for Size {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        self.combine(other, u64::add)
    }
}

impl Sub for Size {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        self.combine(other, u64::sub)
    }
}

impl AddAssign for Size {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl SubAssign for Size {
    fn sub_assign(&mut self, other: Self) {
        *self = *self - other;
    }
}

impl Sum for Size {
    fn sum<I: Iterator<Item = Self>>(sizes: I) -> Self {
        sizes.fold(Self::default(), Add::add)
    }
}
