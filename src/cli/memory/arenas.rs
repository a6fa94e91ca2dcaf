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
/// The hidden flag of `serve` by which the program knows that it has run itself again.
pub(in crate::cli) const SECOND_RUN: &str = "second-run";
/// From this memory on, the arenas are a small part of it. They then stay, so that threads do not wait for each other.
const PLENTY: u64 = 2 * GIB;

/// Runs the program again in this process, with one arena, if a replica with so many bytes of memory needs that. Call it before
/// any input is read. Returns if there is no need, if the operator has set the variable, or if it fails.
///
/// `is_second_run` says that the command line has [`SECOND_RUN`]. The variable cannot tell that: the loader removes it from a
/// program with capabilities or a set user id. Gives a warning for the log then.
pub(in crate::cli) fn share_one_arena(memory: u64, is_second_run: bool) -> Option<String> {
    if !cfg!(target_env = "gnu") || memory >= PLENTY || env::var_os(VARIABLE).is_some() {
        return None;
    }
    if is_second_run {
        return Some(format!(
            "the loader has removed {VARIABLE}, as it does after setcap, so this replica can take more than --memory: \
             leave it some more room, or use a static build"
        ));
    }
    let mut words = env::args_os();
    let mut again = Command::new(env::current_exe().ok()?);
    // Directly after `serve`: the line can end with `--`.
    again.arg0(words.next()?).arg(words.next()?).arg(format!("--{SECOND_RUN}")).args(words);
    drop(again.env(VARIABLE, "1").exec());
    None
}
