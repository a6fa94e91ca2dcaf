//! Whether something fits (docs/internals/backlog.md, B1). Operations ask [`Admission`], and never look at the memory themselves.
//!
//! ```text
//! questions  what operations can ask
//! rules      today's answers: start at `rules/lines.rs`
//! frozen     those of earlier releases, for their logs and a held upgrade
//! ```
//!
//! Every answer decides what is executed. So after a release, a change needs a new level, and the old answer moves to `frozen`.

mod frozen;
pub(super) mod questions;
mod rules;

use std::ops::Deref;

use self::frozen::Frozen;
use self::questions::Questions;
use self::rules::Rules;
pub(crate) use self::rules::largest_state;
use crate::core::jobs::queue::limits::Limits;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::tables::holdings::Holdings;
use crate::core::jobs::queue::tables::overdrafts::Overdrafts;
use crate::core::jobs::queue::tables::queues::QueueTable;
use crate::core::jobs::queue::tables::quotas::Quotas;
use crate::model::types::Level;

/// What the state keeps for admission. All amounts are in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Budget {
    /// The replicas' memory, from which the limits follow; none until they have told it.
    pub(super) memory: Option<u64>,
    /// What replaces it, while the disks have too little room for that.
    pub(super) disk_limit: Option<u64>,
    pub(super) overdraft: Overdraft,
}

/// What all queues together have grown beyond their limit. Both amounts are in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Overdraft {
    /// As of the end of the last operation.
    pub(super) taken: u64,
    /// The size at the start of the present one. No part of the state.
    pub(super) size_before: u64,
}

/// What the state holds now.
#[derive(Clone, Copy)]
pub(super) struct Contents<'a> {
    pub(super) queues: &'a QueueTable,
    pub(super) holdings: &'a Holdings,
    pub(super) overdrafts: &'a Overdrafts,
    pub(super) quotas: &'a Quotas,
    /// How many of them have leased items.
    pub(super) leasing: u64,
    pub(super) items: u64,
    /// Of the queues, with their schedules and subscriptions.
    pub(super) size: Size,
    /// What release 0.3.0 counted for the records of hand-outs, in bytes.
    pub(super) records: u64,
}

/// Answers the [`Questions`] for a state, until that state changes.
pub(super) enum Admission<'a> {
    Today(Rules<'a>),
    Frozen(Frozen<'a>),
}

impl<'a> Admission<'a> {
    pub(super) fn new(
        budget: &'a Budget,
        limits: &'a Limits,
        level: Level,
        contents: Contents<'a>,
    ) -> Self {
        match Frozen::holds(level, budget) {
            true => Self::Frozen(Frozen::new(budget, limits, level, contents)),
            false => Self::Today(Rules::new(budget, limits, contents)),
        }
    }
}

impl<'a> Deref for Admission<'a> {
    type Target = dyn Questions + 'a;

    #[inline]
    fn deref(&self) -> &Self::Target {
        match self {
            Self::Today(rules) => rules,
            Self::Frozen(frozen) => frozen,
        }
    }
}
