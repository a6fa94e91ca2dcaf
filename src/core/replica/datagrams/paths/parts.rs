//! Puts the split datagrams of one peer together again. A lost part is not asked for: its datagram is lost, and the protocol
//! repairs that.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::core::messages::wire::{MAX_DATAGRAM, MIN_PATH, Part};

/// How many bytes of parts wait for the rest of their datagram. Beyond that the oldest are discarded.
const MAX_HELD: usize = 4 * MAX_DATAGRAM;

/// The parts of incomplete datagrams.
#[derive(Debug, Default)]
pub(super) struct Parts {
    by_counter: BTreeMap<u64, Bytes>,
    held: usize,
}

impl Parts {
    /// Adds the part that was sealed with this counter. Returns its datagram if that is now complete. The datagram has its own
    /// seal, which fails if the parts do not belong together.
    pub(super) fn add(&mut self, counter: u64, part: Part) -> Option<Bytes> {
        let first = counter.checked_sub(part.index.into())?;
        let counters = first..first.checked_add(part.count.into())?;
        self.remove(counter);
        self.held += cost(&part.bytes);
        self.by_counter.insert(counter, part.bytes);
        if counters.clone().all(|counter| self.by_counter.contains_key(&counter)) {
            let pieces: Vec<_> = counters.filter_map(|counter| self.remove(counter)).collect();
            return Some(pieces.concat().into());
        }
        while self.held > MAX_HELD
            && let Some((_, oldest)) = self.by_counter.pop_first()
        {
            self.held -= cost(&oldest);
        }
        None
    }

    fn remove(&mut self, counter: u64) -> Option<Bytes> {
        self.by_counter.remove(&counter).inspect(|bytes| self.held -= cost(bytes))
    }
}

/// A tiny part takes memory too.
fn cost(bytes: &Bytes) -> usize {
    bytes.len().max(MIN_PATH)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::messages::wire::split;

    #[test]
    fn parts_come_in_any_order_and_among_those_of_other_datagrams() {
        let datagrams = [1, 2].map(|step| (0..=255).step_by(step).cycle().take(1_300).collect());
        let sent: Vec<Part> = datagrams.iter().flat_map(|it| split(it, MIN_PATH)).collect();
        let mut parts = Parts::default();
        let order = [4, 2, 0, 5, 3, 1].into_iter();
        let whole = order.filter_map(|at| parts.add(10 + at as u64, sent[at].clone()));
        assert!(whole.eq(datagrams.into_iter().rev()));
        assert_eq!(parts.held, 0);
    }

    #[test]
    fn incomplete_datagrams_take_bounded_memory_and_hinder_no_other() {
        for length in [0, 700, 65_000] {
            let mut parts = Parts::default();
            let part = |index, length| Part { index, count: 2, bytes: vec![7; length].into() };
            for counter in (0..2_000).step_by(2) {
                assert_eq!(parts.add(counter, part(0, length)), None);
                assert!(parts.by_counter.values().map(cost).sum::<usize>() <= MAX_HELD);
            }
            assert_eq!(parts.add(u64::MAX, part(0, 1)), None);
            assert_eq!(parts.add(0, part(1, 1)), None);
            assert_eq!(parts.add(3_000, part(0, 1)), None);
            assert_eq!(parts.add(3_001, part(1, 1)), Some(vec![7; 2].into()));
        }
    }
}
