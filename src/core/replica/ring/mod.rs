//! One operation in one view. No member leads: entry number `k` is given out by member `k mod m` of those who take turns.
//!
//! ```text
//! steps      the whole way from a call to its answer; the other files have the details
//! state      what a member keeps for one view
//! multicast  when waiting operations become a message
//! messages   the messages that a member keeps
//! order      which message gets the next number
//! commit     counts acks
//! deliver    reads committed entries, and trims them
//! describe   what an operation waits for, in words
//! bugs       planted bugs, for tests
//! ```

mod bugs;
pub(super) mod commit;
pub(super) mod deliver;
mod describe;
pub(super) mod messages;
mod multicast;
mod order;
pub(super) mod state;
mod steps;
