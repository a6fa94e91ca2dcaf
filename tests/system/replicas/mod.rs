//! Real processes whose list of replicas changes.

mod changes;
mod clients;
mod mistakes;

/// The exit code of a replica that was removed.
const REMOVED: i32 = 7;
