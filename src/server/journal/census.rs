//! Which prefix must give up a place in a full table. The journal knows prefixes only by their hashes.

use std::collections::HashMap;

/// How many places each prefix has. A table counts them when it is full, and again after each change.
pub(super) struct Census {
    held: HashMap<u64, usize>,
    /// The most places, and the prefix that has them.
    largest: (usize, u64),
}

impl Census {
    /// Takes the prefix of each place.
    pub(super) fn of(prefixes: impl Iterator<Item = u64>) -> Self {
        let mut held = HashMap::<u64, usize>::new();
        prefixes.for_each(|prefix| *held.entry(prefix).or_default() += 1);
        let largest = held.iter().map(|(prefix, count)| (*count, *prefix)).max();
        Self { largest: largest.unwrap_or_default(), held }
    }

    /// The prefix that gives this one a place, if any. It never ends with fewer, so no place goes back and forth.
    pub(super) fn giver_for(&self, prefix: u64) -> Option<u64> {
        let (most, giver) = self.largest;
        (self.held.get(&prefix).copied().unwrap_or(0) + 1 < most).then_some(giver)
    }
}
