//! Histories: what callers asked and were answered, and whether a correct service can have answered so.
//!
//! ```text
//! record    a call as a line of a file: the one form that `bench --history` writes and `check-history` reads
//! witness   replays the calls in the order of their sequences: exact, and trusts the sequences
//! patterns  looks for what no order at all can explain: trusts no sequence
//! order     the order of all calls, which no two share
//! tries     makes one call of the tries of one request, for all checks
//! ```
//!
//! docs/reference/histories.md says what each check promises.

mod findings;
mod order;
mod patterns;
mod record;
mod tries;
mod witness;

pub use findings::{Class, Finding, Findings};
pub use order::{Others, Placed};
pub use patterns::{patterns, patterns_beside};
pub(crate) use record::{Arguments, ErrorRecord, Record, ResultRecord, op_name, read};
pub use tries::{Tried, Tries};
pub use witness::{witness, witness_beside};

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
    pub fn ended(&self) -> u64 {
        match self.outcome {
            Outcome::Unknown => u64::MAX,
            _ => self.returned.unwrap_or(u64::MAX),
        }
    }

    /// Whether its outcome is unknown.
    pub fn is_unknown(&self) -> bool {
        matches!(self.outcome, Outcome::Unknown)
    }
}

impl Call {
    /// The answer, if the call is known to be executed and was not rejected.
    pub fn answer(&self) -> Option<Answer> {
        match self.outcome {
            Outcome::Executed { result: Ok(answer), .. } => Some(answer),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
