//! The threads that serve callers: connections, TLS, decoding, rights and encoding.

use std::num::NonZero;
use std::{io, thread};

use bytesize::MIB;
use tokio::runtime::{Builder, Runtime};

/// Up to this many cores, the replication thread is faster alone: waking another thread costs more than it saves.
const FEW_CORES: usize = 2;
/// The default gives each thread this much of the replica's memory. A thread that converts the longest request or answer
/// between JSON and protobuf takes a few percent of it.
const MEMORY_PER_THREAD: u64 = 256 * MIB;
/// The most threads by default. The replication thread cannot keep more of them busy.
const MOST_BY_DEFAULT: usize = 8;

/// The default of `--api-threads` for a replica with so many bytes of memory.
pub(super) fn by_default(memory: u64) -> usize {
    // This obeys the process's affinity and its cgroup's quota.
    for_machine(thread::available_parallelism().map_or(1, NonZero::get), memory)
}

fn for_machine(cores: usize, memory: u64) -> usize {
    if cores <= FEW_CORES {
        return 0;
    }
    let by_memory = usize::try_from(memory / MEMORY_PER_THREAD).unwrap_or(usize::MAX);
    // One core is left to the replication thread.
    (cores - 1).min(by_memory).min(MOST_BY_DEFAULT)
}

/// A pool of so many threads. None for 0: the replication thread then serves callers too.
///
/// # Errors
/// If the system has no descriptors for it.
pub(super) fn pool(threads: usize) -> io::Result<Option<Runtime>> {
    let mut pool = Builder::new_multi_thread();
    let build = || pool.worker_threads(threads).thread_name("api").enable_all().build();
    (threads > 0).then(build).transpose()
}

#[cfg(test)]
mod tests {
    use bytesize::GIB;

    use super::*;

    #[test]
    fn the_default_follows_the_cores_within_the_memory() {
        let by_cores = [1, 2, 3, 4, 8, 64].map(|cores| for_machine(cores, 16 * GIB));
        assert_eq!(by_cores, [0, 0, 2, 3, 7, 8]);
        let by_memory = [64, 256, 512, 1_024].map(|memory| for_machine(64, memory * MIB));
        assert_eq!(by_memory, [0, 1, 2, 4]);
    }
}
