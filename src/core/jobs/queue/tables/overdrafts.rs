//! What each prefix has grown while it was beyond its lines. It is measured after each operation, so no kind of growth escapes it.

use std::collections::BTreeMap;

use super::holdings::Prefix;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::tree::Tree;
use crate::model::operation::Name;

/// Bytes of memory, of the memory by which queues are more than small, and of payload.
pub(in crate::core::jobs::queue) type Amounts = [u64; 3];

/// By how much those change with the size of one queue. A small one has up to so many bytes.
pub(in crate::core::jobs::queue) fn growth(sizes: [Size; 2], small: u64) -> [i64; 3] {
    let change = |amount: &dyn Fn(Size) -> u64| {
        let [before, after] = sizes.map(|it| amount(it).cast_signed());
        after - before
    };
    [change(&|it| it.lean), change(&|it| it.lean.saturating_sub(small)), change(&|it| it.payload)]
}

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Overdrafts {
    /// Only prefixes that owe something, as of the end of the last operation.
    owed: Tree<Prefix, Amounts>,
    /// While an operation is measured: the size of a small queue, and how each prefix has grown. No part of the state.
    measured: Option<(u64, BTreeMap<Prefix, [i64; 3]>)>,
}

impl Overdrafts {
    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.owed.is_empty()
    }

    /// What a prefix owed, with all that it has grown in the present operation.
    pub(in crate::core::jobs::queue) fn of(&self, prefix: &str) -> Amounts {
        let mut amounts = self.owed.get(prefix).copied().unwrap_or_default();
        let grown = self.measured.as_ref().and_then(|(_, all)| all.get(prefix));
        for (amount, more) in amounts.iter_mut().zip(grown.into_iter().flatten()) {
            *amount = amount.saturating_add_signed(*more);
        }
        amounts
    }

    pub(in crate::core::jobs::queue) fn begin(&mut self, small: u64) {
        self.measured = Some((small, BTreeMap::new()));
    }

    /// A queue had the first size, and has the second.
    pub(in crate::core::jobs::queue) fn note(&mut self, queue: &Name, sizes: [Size; 2]) {
        let Some((small, all)) = &mut self.measured else { return };
        let more = growth(sizes, *small);
        if more != [0; 3] {
            let sums = all.entry(Prefix::of(queue)).or_default();
            sums.iter_mut().zip(more).for_each(|(sum, more)| *sum += more);
        }
    }

    /// The prefixes that the present operation has changed.
    pub(in crate::core::jobs::queue) fn changed(&self) -> impl Iterator<Item = &Prefix> {
        self.measured.iter().flat_map(|(_, all)| all.keys())
    }

    /// The operation has ended, and those prefixes owe so much.
    pub(in crate::core::jobs::queue) fn end(&mut self, owed: Vec<(Prefix, Amounts)>) {
        self.measured = None;
        for (prefix, amounts) in owed {
            self.set(prefix, amounts);
        }
    }

    /// Gives what the prefix owed before.
    pub(in crate::core::jobs::queue) fn set(
        &mut self,
        prefix: Prefix,
        owed: Amounts,
    ) -> Option<Amounts> {
        if owed == [0; 3] { self.owed.remove(&prefix) } else { self.owed.insert(prefix, owed) }
    }

    pub(in crate::core::jobs::queue) fn iter(&self) -> impl Iterator<Item = (&str, Amounts)> {
        self.owed.iter().map(|(prefix, owed)| (prefix.as_str(), *owed))
    }

    /// Adds nothing if no prefix owes anything.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for (prefix, owed) in self.iter() {
            digest.add_bytes(prefix.as_bytes());
            owed.into_iter().for_each(|word| digest.add(word));
        }
    }
}
