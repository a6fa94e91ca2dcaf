//! A change of view, which is what an election is in Raft. It chooses members and a log, not a leader.
//!
//! ```text
//! steps           the whole way from a suspicion to the next view; the other files have the details
//! reasons         why another view is wanted
//! pending_change  which replica proposes it, and when
//! proposal        the promises so far
//! propose         the proposer's checks and timers
//! promise         which proposals are ignored; the write of a promise
//! voters          which promises suffice, and who votes in the next view
//! choice          which replicas become members
//! install         compares a log with the chosen one
//! ready           one more wait, after many failed views
//! transitions     the only code that changes a replica's `Status`
//! promise_time    how long promises take
//! bugs            planted bugs, for tests
//! ```

mod bugs;
mod choice;
mod install;
pub(super) mod pending_change;
mod promise;
pub(super) mod promise_time;
pub(super) mod proposal;
mod propose;
mod ready;
mod reasons;
mod steps;
mod transitions;
mod voters;
