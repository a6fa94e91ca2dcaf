//! An entry's weight is its size in units of 4 KiB, rounded up. Every bound counts weights, so a bound on entries limits
//! their bytes too.

use std::collections::VecDeque;

use crate::core::messages::entry::{Body, Entry};
use crate::model::types::Seq;

/// The bytes in one unit of weight.
const UNIT: u64 = 4 << 10;

/// The weights of the entries in memory. Any other entry weighs one.
#[derive(Debug, Default)]
pub(crate) struct Weights {
    /// The entries that weigh more than one, each with the sum of that excess up to it.
    heavy: VecDeque<(Seq, u64)>,
    /// The sum before the first of them.
    trimmed: u64,
}

impl Weights {
    pub(super) fn append(&mut self, entry: &Entry) {
        if let Body::Message { payload, .. } = &entry.body
            && payload.len() as u64 > UNIT
        {
            let excess = (payload.len() as u64 - 1) / UNIT;
            self.heavy.push_back((entry.seq, self.excess_through(entry.seq) + excess));
        }
    }

    pub(super) fn drop_after(&mut self, after: Seq) {
        self.heavy.truncate(self.heavy.partition_point(|(seq, _)| *seq <= after));
    }

    /// The log's first entry is discarded.
    pub(super) fn trim(&mut self, first: Seq) {
        if let Some(&(seq, sum)) = self.heavy.front()
            && seq == first
        {
            self.heavy.pop_front();
            self.trimmed = sum;
        }
    }

    /// The weight of the entries past `after`, up to `through`.
    pub(crate) fn between(&self, after: Seq, through: Seq) -> u64 {
        through.0.saturating_sub(after.0) + self.long_bytes_between(after, through) / UNIT
    }

    /// Roughly the bytes of the long ones among them.
    pub(crate) fn long_bytes_between(&self, after: Seq, through: Seq) -> u64 {
        self.excess_through(through).saturating_sub(self.excess_through(after)) * UNIT
    }

    fn excess_through(&self, through: Seq) -> u64 {
        let count = self.heavy.partition_point(|(seq, _)| *seq <= through);
        count.checked_sub(1).map_or(self.trimmed, |last| self.heavy[last].1)
    }
}
