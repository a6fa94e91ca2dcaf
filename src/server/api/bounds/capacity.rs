//! The limits of the gRPC port, derived from the replica's memory.
//!
//! Calls, long requests and unread answers together get about an eighth of the memory. A request or an answer is in memory
//! twice for a while, encoded and decoded, so their budgets count double. Connections and streams come on top, and so does the
//! reserve of each limit.

use crate::model::operation::work::limits::{MAX_ERROR, MAX_ITEMS, MAX_NAME, MAX_PUSH};

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
/// Beyond this much memory most buffers of a replica no longer grow. So each further [`FOR_WORKER`] bytes hold a connection and a call.
const LARGE: usize = 1 << 30;
const FOR_WORKER: usize = 256 * KIB;
/// The most connections, and the most calls.
const MOST: usize = 65_536;
/// The longest body of Connect with items, in bytes: 1 MiB of them in base64, and room to spare.
pub(in crate::server::api) const LONGEST_PUSH: usize = 2 * MIB;
/// The longest request of SQS, in bytes. Escapes can make a request six times as long as its message.
pub(in crate::server::api) const LONGEST_REQUEST: usize = 13 << 19;
/// More than the longest page of items that `Receive` answers, in bytes.
pub(super) const LONGEST_ANSWER: usize = MAX_PUSH + MAX_ITEMS * (MAX_ERROR + MAX_NAME + 200);

/// The limits of one replica's port.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::server::api) struct Capacity {
    /// Connections at a time.
    pub connections: usize,
    /// Calls in progress on all connections. One that was begun and not finished takes 12 to 20 KiB.
    pub calls: usize,
    /// Acks and renewals beyond those.
    pub finishes: usize,
    /// Probes and admins' calls beyond those. Each is short, unless its caller does not read the answer.
    pub probes: usize,
    /// Open health and reflection streams. One for each connection, which a client with built-in health checking uses.
    pub streams: usize,
    /// How many of those can be of reflection. HTTP/2 buffers up to 650 KiB for one whose caller does not read.
    pub reflections: usize,
    /// The bytes of requests in progress that have 4 to 64 KiB.
    pub medium_requests: usize,
    /// The bytes of longer requests in progress.
    pub long_requests: usize,
    /// The bytes of long answers that are not read yet.
    pub answers: usize,
}

impl Capacity {
    /// For a replica with so many bytes of memory.
    pub(in crate::server::api) fn of(memory: u64) -> Self {
        let memory = usize::try_from(memory).unwrap_or(usize::MAX);
        let count = |each: usize| {
            (memory.min(LARGE) / each + memory.saturating_sub(LARGE) / FOR_WORKER).clamp(128, MOST)
        };
        let (connections, calls) = (count(512 * KIB), count(384 * KIB));
        Self {
            connections,
            calls,
            finishes: calls / 8,
            probes: 64,
            streams: connections,
            reflections: (memory / (16 * MIB)).clamp(4, 4_096),
            medium_requests: (memory / 128).clamp(MIB, 32 * MIB),
            long_requests: (memory / 64).clamp(MAX_PUSH, 32 * MIB),
            answers: (memory / 64).clamp(2 * LONGEST_ANSWER, 64 * MIB),
        }
    }

    /// How many of the calls can be receives that wait. However many workers wait, `Push` and `Ack` still get places.
    pub(in crate::server::api) fn waits(&self) -> usize {
        self.calls / 4 * 3
    }

    /// How many more can wait for the ends of jobs.
    pub(in crate::server::api) fn job_waits(&self) -> usize {
        self.calls / 8
    }

    /// Calls at a time on one connection; a load generator may have many clients on one.
    pub(in crate::server::api) fn calls_of_connection(&self) -> u32 {
        self.calls.min(1_024) as u32
    }

    /// The bytes of unread answers on one connection.
    pub(in crate::server::api) fn answers_of_connection(&self) -> usize {
        (self.answers / 8).max(LONGEST_ANSWER)
    }

    /// The bytes that a caller can have in flight: on one call, and on all of a connection.
    ///
    /// All its calls fit. Each small frame that waits counts as 256 bytes of half of the second window. Past that, h2 takes
    /// the caller for an attacker, and closes the connection.
    pub(in crate::server::api) fn windows(&self) -> (u32, u32) {
        let of_call = 256 * self.calls_of_connection().max(256);
        (of_call, 2 * of_call)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_requests_and_answers_take_an_eighth() {
        for memory in [256 << 20, 512_000_000, 1 << 30, 3 << 30, 1 << 40] {
            let it = Capacity::of(memory);
            let budgets = it.medium_requests + it.long_requests + it.answers;
            assert!((it.calls * 16 * KIB + 2 * budgets) as u64 <= memory / 8, "{it:?}");
        }
    }

    #[test]
    fn the_longest_push_fits_and_one_connection_leaves_space_for_the_longest_answer() {
        for memory in [0, 64 << 20, 512_000_000, u64::MAX] {
            let it = Capacity::of(memory);
            assert!(it.long_requests >= MAX_PUSH, "{it:?}");
            assert!(it.answers - it.answers_of_connection() >= LONGEST_ANSWER, "{it:?}");
        }
    }

    #[test]
    fn a_large_replica_has_the_limits_that_the_docs_name() {
        let it = Capacity::of(4 << 30);
        assert_eq!((it.connections, it.calls, it.waits()), (14_336, 15_018, 11_262));
        let it = Capacity::of(17 << 30);
        assert_eq!((it.connections, it.calls, it.calls_of_connection()), (65_536, 65_536, 1_024));
        assert_eq!((it.medium_requests, it.long_requests), (32 * MIB, 32 * MIB));
        assert_eq!((it.answers, it.answers_of_connection()), (64 * MIB, 8 * MIB));
        assert_eq!(it.windows(), (256 << 10, 512 << 10));
        assert_eq!(Capacity { reflections: 4_096, ..it }, Capacity::of(u64::MAX));
    }
}
