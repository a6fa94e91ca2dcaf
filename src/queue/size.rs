//! What items count for towards the limits. These numbers decide what is executed, so a change after a release needs a new
//! level.

use std::iter::Sum;
use std::ops::{Add, AddAssign, Sub, SubAssign};

use crate::operation::work::Content;

/// What an item prepays besides what it holds: about its memory once it was handed out. An integer pays it only while it has
/// a record.
pub(super) const PREPAID: u64 = 350;
/// The memory of an item's record, and of its places in the indexes.
pub(super) const RECORD: u64 = 300;
/// The memory of a queue with its name.
pub(super) const QUEUE: u64 = 400;
/// The first record of a queue begins several trees.
pub(super) const FIRST_RECORD: u64 = 1_500;
/// The memory of a place in a line, with the slack of its block.
const PLACE: u64 = 16;
/// The memory of a body's place in the catalog of the files.
const CATALOG: u64 = 32;

/// What something counts for, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Size {
    /// Towards [`super::Limits::bytes`], which holds until the replicas have told their memory.
    pub(super) prepaid: u64,
    /// From then on: the memory that it takes now.
    pub(super) memory: u64,
}

impl Size {
    pub(super) const INTEGER: Self = Self { prepaid: 0, memory: PLACE };

    /// Of an item that holds this, or a stub for it.
    pub(super) fn of(content: &Content) -> Self {
        let catalog = if content.stub().is_some() { CATALOG } else { 0 };
        Self {
            prepaid: PREPAID + content.full_len() as u64,
            memory: PLACE + allocated(content.len()) + catalog,
        }
    }

    /// Of a text that counts with its length.
    pub(super) fn of_text(text: &str) -> Self {
        Self { prepaid: text.len() as u64, memory: text.len() as u64 }
    }
}

/// What an allocator takes for so many bytes behind two reference counts.
fn allocated(bytes: usize) -> u64 {
    (bytes as u64 + 24).next_multiple_of(16)
}

impl Add for Size {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { prepaid: self.prepaid + other.prepaid, memory: self.memory + other.memory }
    }
}

impl Sub for Size {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self { prepaid: self.prepaid - other.prepaid, memory: self.memory - other.memory }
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
