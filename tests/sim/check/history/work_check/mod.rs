//! The check of the calls of `Queues`, and of the calls of `FTQueue` on the same queues.
//!
//! ```text
//! unjudged  the queues that use what this check does not know
//! open      what the calls of unknown outcome may have done
//! replay    goes through the calls in their order; `leases`, `items` and `integers` judge them, `presence` knows
//!           which items are there
//! queue     what is known of a queue and its items
//! ```
//!
//! It is no second state machine: it knows neither the clock of leases nor the positions of items that are tried again. It
//! judges what a caller can rely on, and only if that holds whichever way the calls of unknown outcome went. So a correct
//! history never has a finding.

mod integers;
mod items;
mod leases;
mod open;
mod presence;
mod queue;
mod replay;
pub(crate) mod unjudged;

pub(super) use self::replay::check;
