//! The check of histories that have calls of `Queues`. The checks of the seven calls are those of `ftqueue check-history`.
//!
//! ```text
//! work        the calls of `Queues` as a history has them
//! both        the calls of both services in one order
//! work_check  checks the calls of `Queues` by their sequences, leases and times
//! ```

mod both;
pub(crate) mod work;
pub(crate) mod work_check;

pub(crate) use ftqueue::testing::history::{Call, Class, Finding, Findings, Outcome, Tries};
use ftqueue::testing::history::{patterns_beside, witness_beside};

use self::both::Both;

/// What callers asked and were answered. Findings name its calls by index; those of `Queues` come after the others.
#[derive(Debug)]
pub(crate) struct History {
    /// The calls of `FTQueue`.
    pub(crate) calls: Vec<Call>,
    /// The calls of `Queues`.
    pub(crate) work: Vec<work::Call>,
}

/// How a history is checked.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Checks {
    /// The longest time, in nanoseconds, for which a worker may wait while its queue has a ready item, if there is one.
    pub(crate) timeout: Option<u64>,
}

impl History {
    pub(crate) fn new(calls: Vec<Call>, work: Vec<work::Call>) -> Self {
        Self { calls, work }
    }

    /// What each check finds, by its name.
    pub(crate) fn check(&self, checks: Checks) -> Vec<(&'static str, Findings)> {
        let both = Both::of(&self.calls, &self.work);
        let others = both.others();
        let mut found = vec![
            ("witness", witness_beside(&self.calls, &others, false)),
            ("patterns", patterns_beside(&self.calls, &others)),
        ];
        if !self.work.is_empty() {
            found.push(("work queues", work_check::check(&both, checks.timeout)));
        }
        found
    }
}
