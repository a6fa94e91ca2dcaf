//! One operation in one view. No member leads: entry number `k` is given out by `members[k mod m]`.
//!
//! ```text
//! state      what a member keeps for one view
//! multicast  waiting operations become a message                       -> DATA
//! messages   every member keeps the messages that arrive
//! order      the member whose turn it is gives a message its number    -> SEQUENCE
//!            numbered and held: appended to the log                    -> Effect::Write
//! commit     durable here: acked; acked by a majority: committed       -> ACK
//! deliver    committed and next: applied to the queues                 -> Effect::Answer
//! ```

pub(super) mod commit;
pub(super) mod deliver;
pub(super) mod messages;
mod multicast;
mod order;
pub(super) mod state;
