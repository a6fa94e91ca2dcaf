//! The rules of releases 0.2.0 to 0.4.0, so that their logs keep their effects. Never change them.
//!
//! A new cluster does not come here with a call: it sets its level and its limit first (`service/upgrade.rs`).

use super::Frozen;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::QueueId;
use crate::model::types::Level;

/// The release whose rules hold. None of them has an overdraft.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Release {
    /// Pushes prepay their records, against a fixed limit. That holds until the replicas have told their memory, at any level.
    V0_2 { counts_tasks: bool },
    /// Pushes can take a fifth of M, and workers can go on to a quarter.
    V0_3,
    /// Queues can take a third of M, and only small ones its last tenth.
    V0_4,
}

impl Release {
    /// None from release 0.5.0 on.
    pub(super) fn of(level: Level, memory: Option<u64>) -> Option<Self> {
        match memory {
            None => Some(Self::V0_2 { counts_tasks: level >= Level::V0_5 }),
            Some(_) if level < Level::V0_4 => Some(Self::V0_3),
            Some(_) if level < Level::V0_5 => Some(Self::V0_4),
            Some(_) => None,
        }
    }

    pub(super) fn counted(self, size: Size) -> u64 {
        match self {
            Self::V0_2 { .. } => size.prepaid,
            Self::V0_3 => size.memory,
            Self::V0_4 => size.with_leases(),
        }
    }

    pub(super) fn memory_of(self, size: Size) -> u64 {
        if self == Self::V0_4 { size.with_leases() + size.notes } else { size.memory }
    }

    pub(super) fn limit(self, state: &Frozen<'_>) -> u64 {
        match self {
            Self::V0_2 { .. } => state.limits.bytes,
            Self::V0_3 => state.memory() / 5,
            Self::V0_4 => state.memory() / 3 / 10 * 9,
        }
    }

    pub(super) fn last_tenth(self, state: &Frozen<'_>) -> Option<(u64, u64)> {
        (self == Self::V0_4).then(|| (state.memory() / 3, state.memory() / 3 / 100))
    }

    pub(super) fn room_for_tasks(self) -> u64 {
        if self == (Self::V0_2 { counts_tasks: true }) { u64::MAX } else { 0 }
    }

    pub(super) fn room_for_notes(self, state: &Frozen<'_>) -> u64 {
        match self {
            Self::V0_2 { .. } => state.limit().saturating_sub(state.used()),
            // A disk's limit does not lower this.
            Self::V0_3 => {
                (state.budget.memory.unwrap_or_default() / 4).saturating_sub(state.used())
            }
            Self::V0_4 => u64::MAX,
        }
    }

    pub(super) fn most_notes(self, state: &Frozen<'_>) -> u64 {
        match self {
            Self::V0_4 => {
                (state.memory() / 4).saturating_sub(state.used()).max(state.memory() / 32)
            }
            _ => u64::MAX,
        }
    }

    /// Whether the records of so many hand-outs can name their worker.
    pub(super) fn admits_worker(self, state: &Frozen<'_>, name: &str, count: u32) -> bool {
        u64::from(count) * Size::of_notes(None, Some(name)).memory <= self.room_for_notes(state)
    }

    /// How many bytes the new records of a queue's hand-outs can take. None if it can hand out nothing.
    pub(super) fn room_for_records(self, state: &Frozen<'_>, queue: QueueId) -> Option<u64> {
        let (memory, contents) = (state.memory(), &state.contents);
        if self != Self::V0_4 {
            let always = (memory / 20).saturating_sub(contents.records);
            return Some(self.room_for_notes(state).max(always));
        }
        if state.can_grow(0, &[queue]) {
            return Some(u64::MAX);
        }
        let has_half = state.size_of(queue).leases > 0 && state.is_large(queue);
        let left =
            (memory / 32 / if has_half { 2 } else { 1 }).checked_sub(contents.size.leases)?;
        Some(left.saturating_sub(contents.size.integers))
    }

    /// Whether items that have a record are handed out ahead of one that has no room for its own.
    pub(super) fn lets_overtake(self) -> bool {
        !matches!(self, Self::V0_2 { .. })
    }

    pub(super) fn keeps_stubs(self) -> bool {
        !matches!(self, Self::V0_2 { .. })
    }

    pub(super) fn saves_runs(self) -> bool {
        self == Self::V0_4
    }
}
