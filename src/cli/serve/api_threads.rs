//! The threads that serve callers: connections, TLS, decoding, rights and encoding.

use std::num::NonZero;
use std::{io, thread};

use bytesize::MIB;
use tokio::runtime::{Builder, Runtime};
use tracing::warn;

/// Up to this many cores, the replication thread is faster alone: waking another thread costs more than it saves.
const FEW_CORES: usize = 2;
/// Each thread needs this much of the replica's memory. Its stack, and a long request or answer that it converts between JSON
/// and protobuf, then take only a few percent.
const MEMORY_PER_THREAD: u64 = 256 * MIB;
/// The most threads by default. The replication thread cannot keep more of them busy.
const MOST_BY_DEFAULT: usize = 8;

/// How many threads a replica with so many bytes of memory gets. `wanted` is `--api-threads`.
pub(super) fn count(wanted: Option<u8>, memory: u64) -> usize {
    // This obeys the process's affinity and its cgroup's quota.
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let threads = on_machine(wanted, cores, memory);
    if wanted.is_some_and(|wanted| threads < wanted.into()) {
        warn!(threads, "--api-threads is lowered: each thread needs 256 MiB of --memory");
    }
    threads
}

fn on_machine(wanted: Option<u8>, cores: usize, memory: u64) -> usize {
    // One core is left to the replication thread.
    let by_cores = if cores <= FEW_CORES { 0 } else { MOST_BY_DEFAULT.min(cores - 1) };
    let by_memory = usize::try_from(memory / MEMORY_PER_THREAD).unwrap_or(usize::MAX);
    wanted.map_or(by_cores, usize::from).min(by_memory)
}

/// A pool of so many threads. None for 0: the replication thread then serves callers too.
///
/// # Errors
/// If the system has no descriptors for it.
///
/// # Panics
/// If the system has no thread for it.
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
        let by_cores = [1, 2, 3, 4, 8, 64].map(|cores| on_machine(None, cores, 16 * GIB));
        assert_eq!(by_cores, [0, 0, 2, 3, 7, 8]);
        let by_memory = [64, 256, 512, 1_024].map(|memory| on_machine(None, 64, memory * MIB));
        assert_eq!(by_memory, [0, 1, 2, 4]);
    }

    #[test]
    fn the_flag_overrides_the_cores_but_not_the_memory() {
        let threads = [0, 3, 16].map(|wanted| on_machine(Some(wanted), 1, GIB));
        assert_eq!(threads, [0, 3, 4]);
    }
}
