//! Whose answers are forgotten first. So one caller's flood leaves the idempotency keys of the others alone.

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::tree::{Tree, TreeSet};
use crate::model::codec::{Malformed, Reader};

/// Names share so many numbers. That bounds the memory of [`Owners`], which no answer has paid for.
const NUMBERS: u32 = 4_096;
/// An owner gives way while it has more than this part of all. Otherwise the oldest answer goes, whoever has it. Equal shares
/// would let callers that are long gone keep most of the table.
const LARGE: u64 = 4;

/// Stands for a caller or a prefix.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(in crate::core::jobs::queue) struct Owner(pub(in crate::core::jobs::queue) u32);

impl Owner {
    /// That of the answers which earlier releases have kept. Those are the oldest.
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

/// How many bytes the answers of each owner take. It follows from the answers, so no snapshot has it.
#[derive(Clone, Debug, Default)]
pub(super) struct Owners {
    held: Tree<Owner, Held>,
    ranking: TreeSet<(u64, Owner)>,
    total: u64,
}

/// In bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Held {
    pub(super) all: u64,
    /// The part of that for one-time names.
    pub(super) one_time: u64,
}

impl Owners {
    /// A client of this owner took the first amount, and takes the second.
    pub(super) fn shift(&mut self, owner: Owner, bytes: [u64; 2]) {
        self.change(owner, bytes, false);
    }

    /// The same for a one-time name.
    pub(super) fn shift_one_time(&mut self, owner: Owner, bytes: [u64; 2]) {
        self.change(owner, bytes, true);
    }

    fn change(&mut self, owner: Owner, [before, after]: [u64; 2], is_one_time: bool) {
        if before == after {
            return;
        }
        let held = self.held.get_or_default(&owner);
        self.ranking.remove(&(held.all, owner));
        held.all = held.all + after - before;
        if is_one_time {
            held.one_time = held.one_time + after - before;
        }
        self.ranking.insert((held.all, owner));
        self.total = self.total + after - before;
    }

    /// The owner that must give way, what it holds, and what the others hold.
    pub(super) fn largest(&self) -> Option<(Owner, Held, u64)> {
        let (bytes, owner) = *self.ranking.last()?;
        let is_large = owner != Owner::NONE && bytes > self.total / LARGE;
        Some((owner, *self.held.get(&owner)?, self.total - bytes)).filter(|_| is_large)
    }
}
