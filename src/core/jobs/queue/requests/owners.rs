//! Whose answers are forgotten first. So one caller's flood leaves the idempotency keys of the others alone.

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::tree::{Tree, TreeSet};
use crate::model::codec::{Malformed, Reader};

/// Names share so many numbers. That bounds the memory of [`Owners`], which no answer has paid for.
const NUMBERS: u32 = 4_096;
/// An owner with more than a quarter of the bytes is evicted first. Otherwise the oldest answer is. With equal shares, callers that
/// are long gone would keep most of the table.
const LARGE: u64 = 4;

/// Stands for a caller or a prefix.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(in crate::core::jobs::queue) struct Owner(pub(in crate::core::jobs::queue) u32);

impl Owner {
    /// That of the answers which earlier releases have kept. Those go in the order of their age.
    pub(in crate::core::jobs::queue) const NONE: Self = Self(0);

    /// This decides what is executed.
    pub(in crate::core::jobs::queue) fn named(name: &[u8]) -> Self {
        let mut hash = Digest::new();
        hash.add_bytes(name);
        Self(1 + u32::try_from(hash.finish() % u64::from(NUMBERS)).unwrap_or(0))
    }

    /// Reads one that is not [`Self::NONE`].
    pub(in crate::core::jobs::queue) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let number = u32::try_from(reader.varint()?).ok().filter(|it| (1..=NUMBERS).contains(it));
        number.map(Self).ok_or(Malformed("an answer's owner is impossible"))
    }
}

/// How many bytes each owner has of one kind of answers. It follows from the answers, so no snapshot has it.
#[derive(Clone, Debug, Default)]
pub(super) struct Owners {
    held: Tree<Owner, u64>,
    ranking: TreeSet<(u64, Owner)>,
    total: u64,
}

impl Owners {
    /// Something of this owner took the first amount, and takes the second.
    pub(super) fn shift(&mut self, owner: Owner, [before, after]: [u64; 2]) {
        if before == after {
            return;
        }
        let held = self.held.get_or_default(&owner);
        self.ranking.remove(&(*held, owner));
        *held = *held + after - before;
        self.ranking.insert((*held, owner));
        self.total = self.total + after - before;
    }

    /// The owner that must give way in place of the one that has the oldest answer.
    pub(super) fn giving_way(&self, oldest: Owner) -> Option<Owner> {
        let (bytes, owner) = *self.ranking.last()?;
        (oldest != Owner::NONE && bytes > self.total / LARGE).then_some(owner)
    }
}
