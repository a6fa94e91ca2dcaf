//! How prefixes share the places of a bounded list.

use std::collections::BTreeMap;

/// Reorders a list so that prefixes take turns: the first entry of each, then the second of each, and so on. Within a turn, the
/// order stays. Wherever the result is cut, the prefix that has the most gives way first.
pub(crate) fn in_turns<T>(all: Vec<T>, prefix: impl Fn(&T) -> &str) -> Vec<T> {
    let turns = turns(all.iter().map(prefix).collect());
    let mut numbered: Vec<_> = turns.into_iter().zip(all).collect();
    numbered.sort_by_key(|(turn, _)| *turn);
    numbered.into_iter().map(|(_, entry)| entry).collect()
}

fn turns(prefixes: Vec<&str>) -> Vec<usize> {
    let (mut counts, mut turns) = (BTreeMap::<&str, usize>::new(), Vec::new());
    for prefix in prefixes {
        let count = counts.entry(prefix).or_default();
        turns.push(*count);
        *count += 1;
    }
    turns
}
