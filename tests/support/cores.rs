//! Shares the cores among tests. Most of them wait, so three run for each core. One that loads its replicas gets a whole core.

use std::num::NonZero;
use std::sync::{Condvar, Mutex};
use std::thread;

/// Parts of the names of tests that keep their replicas busy.
const BUSY: [&str; 15] = [
    "backlog::",
    "cluster::attacks",
    "cluster::keys",
    "cluster::large",
    "commands::bench",
    "::floods",
    "lossy::",
    "network::",
    "operator::disk_full",
    "power::",
    "replicas::",
    "secure::changes",
    "shares::",
    "survive::",
    "under_load",
];
/// This one fails if a busy replica is slow to answer the others, so nothing else may take its processor.
const ALONE: &str = "secure::connections::a_thousand";
const SHARES_OF_CORE: usize = 3;

static TAKEN: Mutex<usize> = Mutex::new(0);
static FREED: Condvar = Condvar::new();

struct Shares(usize);

impl Shares {
    fn take() -> Self {
        let all = SHARES_OF_CORE * thread::available_parallelism().map_or(1, NonZero::get);
        // The test runner names a thread after its test. Other threads, and benchmarks, take nothing.
        let wanted = match thread::current().name() {
            Some(test) if test.contains(ALONE) => all,
            Some(test) if BUSY.iter().any(|part| test.contains(part)) => SHARES_OF_CORE,
            Some(test) if test.contains("::") => 1,
            _ => 0,
        };
        *FREED.wait_while(TAKEN.lock().unwrap(), |taken| *taken + wanted > all).unwrap() += wanted;
        Self(wanted)
    }
}

impl Drop for Shares {
    fn drop(&mut self) {
        *TAKEN.lock().unwrap() -= self.0;
        FREED.notify_all();
    }
}

/// Blocks until the calling test has its share. It keeps that until it ends.
pub(super) fn wait_for_share() {
    thread_local!(static HELD: Shares = Shares::take());
    HELD.with(|_| ());
}
