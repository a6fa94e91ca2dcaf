//! What operations note for the journal and the monitor. It is no part of the state, and no answer depends on it.
//!
//! ```text
//! recorder  what happened to which item
//! activity  how often it happened in which queue
//! action    what operators did to which queue
//! ```

pub(super) mod action;
pub(super) mod activity;
pub(super) mod recorder;
