//! What the life cycle does to one record. `operations/life` has the rules that span jobs.
//!
//! ```text
//! news      what a change of a record means for other jobs
//! deaths    a job dies, or returns
//! stops     its worker stops
//! handlers  which failure handler it gets, and how far that is
//! turns     who has a key's turn, and what a job waits for
//! ```

pub(in crate::core::jobs::queue) mod deaths;
mod handlers;
pub(in crate::core::jobs::queue) mod news;
pub(super) mod stops;
mod turns;
