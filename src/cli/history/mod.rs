//! Histories: what callers asked and were answered, and whether a correct service can have answered so.
//!
//! ```text
//! file      reads a history of both services, and makes all checks
//! record    a call as a line of a file: the one form that `bench --history` writes and `check-history` reads
//! witness   replays the calls in the order of their sequences: exact, and trusts the sequences
//! patterns  looks for what no order at all can explain: trusts no sequence
//! work      the calls of `Queues`; `work_check` checks them by their sequences, leases and times
//! order     the order of all calls, which no two share
//! tries     makes one call of the tries of one request, for all checks
//! ```
//!
//! docs/reference/histories.md says what each check promises.

mod file;
mod findings;
mod order;
mod patterns;
mod record;
mod tries;
mod witness;
pub mod work;
mod work_check;

pub(crate) use file::Outcomes;
pub use file::{Checks, History};
pub use findings::{Class, Finding, Findings};
pub use patterns::patterns;
pub(crate) use record::{Arguments, ErrorRecord, Record, ResultRecord, op_name};
pub use tries::Tries;
pub use witness::witness;

use crate::model::operation::{Answer, IntegerOp, Rejection};

/// One call, from its client's side. Times are of one monotonic clock, in any unit.
#[derive(Clone, Debug)]
pub struct Call<A = IntegerOp, R = Result<Answer, Rejection>> {
    /// What was asked.
    pub action: A,
    /// When the call began.
    pub invoked: u64,
    /// When it ended. None if no answer came: it may then be executed at any later time.
    pub returned: Option<u64>,
    /// What the caller knows.
    pub outcome: Outcome<R>,
    /// How it was tried.
    pub tries: Tries,
}

/// What a caller knows of its call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome<R = Result<Answer, Rejection>> {
    /// It was executed.
    Executed {
        /// Its position in the order of all operations, from 1.
        sequence: u64,
        /// What it was answered.
        result: R,
    },
    /// It was not executed and never will be.
    NotExecuted,
    /// It may have been executed once, at any time after the call began, or not at all.
    Unknown,
}

impl<A, R> Call<A, R> {
    /// The end of the call, for comparisons. If it is not known, it is later than everything: a call that is not known to be
    /// executed may be executed at any later time.
    fn ended(&self) -> u64 {
        match self.outcome {
            Outcome::Unknown => u64::MAX,
            _ => self.returned.unwrap_or(u64::MAX),
        }
    }

    /// Whether its outcome is unknown.
    fn is_unknown(&self) -> bool {
        matches!(self.outcome, Outcome::Unknown)
    }
}

impl Call {
    /// The answer, if the call is known to be executed and was not rejected.
    fn answer(&self) -> Option<Answer> {
        match self.outcome {
            Outcome::Executed { result: Ok(answer), .. } => Some(answer),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
