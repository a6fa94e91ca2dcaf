//! Replicas compare their states by votes in the log (docs/internals/comparisons.md).
//!
//! ```text
//! tally   the votes and their verdicts, which are part of the state
//! part    their bytes in a snapshot
//! voter   when this replica begins a comparison, hashes and votes
//! report  what people are told
//! ```

pub(super) mod part;
pub(super) mod report;
pub(super) mod tally;
#[cfg(test)]
mod tests;
pub(super) mod voter;
