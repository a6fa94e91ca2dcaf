//! What operations note for the journal, the monitor and the audit log. It is no part of the state, and no answer depends on it.
//!
//! ```text
//! recorder  what happened to which item
//! activity  how often it happened in which queue
//! action    what operators did to which queue
//! change    which settings and schedules a call changed
//! tracebacks  where attempts failed
//! ledger    all jobs that a test server has stored
//! ```

pub(super) mod action;
pub(super) mod activity;
pub(super) mod change;
pub(super) mod ledger;
pub(super) mod recorder;
pub(super) mod tracebacks;
