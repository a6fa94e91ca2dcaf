//! A change of view, which is what an election is in Raft. It chooses members and a log, not a leader.
//!
//! ```text
//! wish          another view is wanted, and it is this replica's turn to propose it
//! propose       the proposer asks for promises                              -> PREPARE
//! promise       the others promise, durably, and describe their logs        -> PROMISE
//! proposal      the proposer collects them
//! choice        it chooses the greatest log of a majority, and the members  -> NEWVIEW
//! install       each member makes its log the chosen one                    -> FETCH
//! transitions   the only code that changes a replica's `Status`
//! promise_time  how long to wait for promises
//! bugs          planted bugs, for tests
//! ```

mod bugs;
mod choice;
mod install;
mod promise;
pub(super) mod promise_time;
pub(super) mod proposal;
mod propose;
mod transitions;
pub(super) mod wish;
