//! Calls, from their arrival to their answer.
//!
//! ```text
//! admit     which calls are refused on arrival
//! open      the calls that wait: to be multicast, then to be delivered
//! unsent    which operations the next message takes
//! overload  pushes that cannot leave in time are refused
//! uploads   operations that are longer than a message leave in pieces
//! parked    receives that wait for items
//! ticks     the replicated clock that ends leases and delays
//! refills   rate slots are freed on time
//! ```

pub(super) mod admit;
#[cfg(test)]
mod lease_tests;
pub(super) mod open;
mod overload;
pub(super) mod parked;
pub(super) mod refills;
#[cfg(test)]
mod tests;
pub(super) mod ticks;
mod unsent;
mod uploads;
