//! The replicated state machine: deterministic; the same operations in the same order give the same answers and the
//! same state at every replica. No clock, no randomness and no order of a hash map reaches it.
//!
//! Each module uses only those in the rows below it. `tests/architecture.rs` checks that.
//!
//! ```text
//! observe     what the monitor, the metrics and the access check read
//! parts       the state in a snapshot, and back
//! operations  what each operation does; start at `execute.rs`
//! state       `Queues`, which holds all that follows; `Queues::change` is the one way to change a queue
//! admission   whether something fits
//! tables      what spans queues: schedules, subscriptions, shares, rankings, uploads
//! requests    the answers that are kept for retries
//! events      what happened, for the journal and the monitor
//! items       one queue and its items
//! bodies      long bodies, which items know only by their stubs
//! frozen      details in which old logs differ; each folder of that name has only what earlier releases did
//! size        what each thing counts for
//! limits      the fixed limits
//! digest      the hash that replicas compare
//! ```
//!
//! The invariants are executable: start at `state/invariants.rs`.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(clippy::unwrap_used, clippy::indexing_slicing, clippy::cast_possible_truncation)]

mod admission;
mod bodies;
mod digest;
mod events;
mod frozen;
mod items;
mod limits;
mod observe;
mod operations;
mod parts;
mod requests;
mod size;
mod state;
mod tables;

pub(crate) use admission::largest_state;
pub use bodies::{Bodies, Stored};
pub(crate) use events::action::Action;
pub use events::activity::ItemEvents;
pub(crate) use events::activity::{Activity, MOST_ACTIVE};
pub(crate) use events::change::Change;
pub(crate) use events::ledger::{Left, Listed};
pub(crate) use events::recorder::{Recording, prefix_hash};
pub(crate) use events::tracebacks::{AddedTracebacks, WaitingTracebacks};
pub(crate) use items::error::NOT_KEPT;
pub(crate) use items::rate_limit::LONGEST_REFILL;
pub(crate) use items::slots::Taken;
pub(crate) use items::stall::Stall;
pub use limits::Limits;
pub(crate) use observe::configured::Configured;
pub(crate) use observe::facts::{Hindrance, Holding, QueueFacts};
pub(crate) use observe::holders::Family;
pub use observe::holders::{HeldFor, Holder};
pub(crate) use observe::job::Named;
pub(crate) use observe::lookup::{Lookup, Pattern};
pub(crate) use observe::on_disk::Growth;
pub use observe::retries::{LeftDead, RetryAsked, RetryPlan};
pub use observe::shares::{Share, Shares};
pub(crate) use observe::silent::{KeyHolder, SilentSchedule};
pub use observe::stats::{LONGEST, QueueLength, QueueStats};
pub use observe::tasks::TaskCounts;
pub(crate) use observe::tree::{Slice, Walk};
pub(crate) use observe::turns::in_turns;
pub use operations::life::verdicts::Obstacle;
pub(crate) use operations::moves::MovePage;
pub(crate) use parts::{MAX_STATE_PART, body_part};
pub use state::Queues;
pub(crate) use tables::uploads::check_of;

#[cfg(test)]
mod tests;
