//! `ftqueue send` and `publish`: jobs from arguments or standard input, in batches that count once.

mod batches;
mod lines;
mod mistakes;
pub(super) mod queue;
mod sending;
mod source;
mod tally;
pub(super) mod topic;
