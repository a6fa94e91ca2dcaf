//! Datagrams of the ring that were lost. This is what TCP does for etcd.
//!
//! ```text
//! nack       the receiver sees a gap, and asks    -> NACK
//! resend     any member that holds it answers, within a budget
//! handover   the sender repeats what the receiver cannot know it lacks
//! sync_time  how long to wait for an ack
//! ```

pub(super) mod handover;
pub(super) mod nack;
pub(super) mod resend;
pub(super) mod sync_time;
