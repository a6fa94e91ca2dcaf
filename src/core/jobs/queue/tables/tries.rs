//! Which leases the latest tries of receives got. A caller whose response was lost can then have them given back.
//!
//! It is no part of the state, and in no snapshot. Where a try is unknown, its leases end by themselves.

use std::collections::VecDeque;
use std::num::NonZeroU64;
use std::ops::Range;

use crate::model::operation::work::Item;

/// A caller notices a dead replica within seconds, and the other workers go on meanwhile. These take 384 KiB.
const REMEMBERED: usize = 1 << 14;

/// The oldest comes first.
#[derive(Debug, Default)]
pub(in crate::core::jobs::queue) struct Tries(VecDeque<(u64, Range<u64>)>);

impl Tries {
    /// The leases of one receive follow each other.
    pub(in crate::core::jobs::queue) fn note(&mut self, id: NonZeroU64, items: &[Item]) {
        let Some((first, last)) = items.first().zip(items.last()) else { return };
        if self.0.len() == REMEMBERED {
            self.0.pop_front();
        }
        self.0.push_back((id.get(), first.lease..last.lease + 1));
    }

    /// Of several tries with one id, only the latest counts. That bounds the result.
    pub(in crate::core::jobs::queue) fn leases_of(&self, id: u64) -> Range<u64> {
        self.0.iter().rfind(|(its, _)| *its == id).map_or(0..0, |(_, leases)| leases.clone())
    }
}
