//! What `rate_per_group` stores in a queue and in its groups. `group_rate.rs` has the rules.

use std::sync::Arc;

use super::burst::Burst;
use super::rate_limit::Rate;
use super::slots::Slots;
use crate::core::jobs::packed::{Buffer, Pack, Table};
use crate::core::jobs::tree::Tree;

/// What a queue has once the setting was turned on. It stays, so that no era comes twice.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct GroupRate {
    /// From 1.
    pub(in crate::core::jobs::queue) era: u64,
    /// The groups that hold slots: by era, and by the next tick that frees any.
    pub(super) ends: Table<(u64, (u64, Arc<str>))>,
    /// The slots of bursts, which a group's row leaves out, and what they take in bytes.
    pub(super) bursts: Tree<Arc<str>, Burst>,
    pub(super) size_of_bursts: u64,
    /// For each hand-out of the present operation: its group's slots before and after. No part of the state.
    pub(super) taken: Vec<(Arc<str>, [Slots; 2])>,
}

/// The slots that one group holds: at least one.
#[derive(Clone, Debug)]
pub(in crate::core::jobs::queue) struct Held {
    pub(in crate::core::jobs::queue) era: u64,
    /// How many more hand-outs the rate of that era allows now.
    pub(in crate::core::jobs::queue) left: u32,
    pub(in crate::core::jobs::queue) slots: Slots,
}

impl Held {
    /// None if no slot is held.
    pub(super) fn of(era: u64, slots: Slots, rate: Rate) -> Option<Self> {
        let left = u32::try_from(slots.allowance(rate)).unwrap_or(u32::MAX);
        slots.next_end().map(|_| Self { era, left, slots })
    }
}

impl Pack for Held {
    fn pack(&self, buffer: &mut Buffer) {
        (self.era, self.left).pack(buffer);
        self.slots.pack(buffer);
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        let (era, left, slots) = Pack::unpack(bytes);
        Self { era, left, slots }
    }
}
