//! Makes the threads of a replica with little memory share one heap.
//!
//! glibc gives each thread an arena of its own, which keeps up to 64 MiB after they were freed. A start, a snapshot, a backup
//! and a copy each build a state on another thread. With their own arenas, they could not reuse each other's memory.

use std::env;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use bytesize::GIB;

/// glibc reads this only when a program starts, and mallopt(3) would need unsafe code.
const VARIABLE: &str = "MALLOC_ARENA_MAX";
/// From this memory on, the arenas are a small part of it. They then stay, so that threads do not wait for each other.
const PLENTY: u64 = 2 * GIB;

/// Runs the program again in this process, with one arena, if a replica with so many bytes of memory needs that. Call it before
/// any input is read. Returns if there is no need, if the operator has set the variable, or if it fails.
pub(in crate::cli) fn share_one_arena(memory: u64) {
    if !cfg!(target_env = "gnu") || memory >= PLENTY || env::var_os(VARIABLE).is_some() {
        return;
    }
    let mut words = env::args_os();
    if let (Ok(program), Some(name)) = (env::current_exe(), words.next()) {
        drop(Command::new(program).arg0(name).args(words).env(VARIABLE, "1").exec());
    }
}
