//! Transfers of what is longer than a datagram: messages, entries, and blocks of files and bodies. The receiver asks for the
//! fragments as fast as it can take them. The holder answers in order and remembers nothing. Other modules see only complete
//! transfers.
//!
//! ```text
//! send      the holder announces, sends the beginning, and answers    ANNOUNCE, FRAGMENT
//! receive   which transfers the receiver wants, and where they go     FRAGMENTNACK
//! bodies    the same for missing bodies
//! incoming  all transfers in progress: which replica to ask for what next
//! assembly  the fragments of one transfer
//! flow      the fragments that are awaited from one peer, and which of them are lost
//! window    how many can be awaited: congestion control
//! capacity  what replicas tell each other that they can take          CAPACITY
//! ```

mod assembly;
mod bodies;
pub(super) mod capacity;
mod flow;
pub(super) mod incoming;
mod receive;
mod send;
mod window;
