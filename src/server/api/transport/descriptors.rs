//! The limit on open files, which bounds the connections.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::{debug, warn};

/// Descriptors that are not for connections: log, sockets, files, name look-ups.
const OTHER_DESCRIPTORS: u64 = 64;
/// How many connections can be open although they were told to close.
pub(super) const CLOSING: usize = 8;

/// How many seats the limit allows, up to `most`, beside so many guests. Raises that limit as far as needed and allowed.
pub(in crate::server::api) fn allow(most: usize, guests: usize) -> usize {
    let besides = OTHER_DESCRIPTORS + (guests + CLOSING) as u64;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = most as u64 + besides;
    // None is no limit.
    let possible = maximum.map_or(wanted, |maximum| maximum.min(wanted));
    let mut have = current.unwrap_or(u64::MAX);
    if have < possible {
        match setrlimit(Resource::Nofile, Rlimit { current: Some(possible), maximum }) {
            Ok(()) => have = possible,
            Err(error) => debug!(%error, "cannot raise the limit on open files"),
        }
    }
    let available = usize::try_from(have.saturating_sub(besides)).unwrap_or(usize::MAX);
    if available < most {
        warn!(
            open_files = have,
            connections = available.max(1),
            "few connections are possible: raise the limit on open files (ulimit -n)"
        );
    }
    available.clamp(1, most)
}
