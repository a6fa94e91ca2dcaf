//! The fixed limits of the state machine.

/// How much the queues and the table of requests may hold. Part of the state machine: a replica with other limits would reject what its peers
/// execute and so differ from them for ever. Hence constants of the program, not settings of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// How many queues there may be.
    pub queues: u64,
    /// How many items there may be, in all queues together.
    pub items: u64,
    /// What all items may count for that `Push` made or that were handed out: bodies, headers, errors, and a fixed number
    /// of bytes each. It holds only until the replicas have told their memory.
    pub bytes: u64,
    /// How many answers of named requests are kept, of all clients together: not fewer than of one.
    pub answers: u64,
    /// How many answers are kept of one client, from 1.
    pub answers_of_client: u64,
}

impl Limits {
    /// The limits of every cluster: an integer takes at most 32 bytes and a queue some 200, so that full queues
    /// need 1 to 3.5 GB. An answer takes some 50 bytes where clients have many, and at most 320 where each has one and
    /// the longest name: a full table needs 50 to 320 MB.
    pub const DEFAULT: Self = Self {
        queues: 1_000_000,
        items: 100_000_000,
        bytes: 4 << 30,
        answers: 1_000_000,
        answers_of_client: 32,
    };
}
