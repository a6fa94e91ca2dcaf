//! What this replica holds, and what it gave to storage.
//!
//! ```text
//! entries       the log in memory
//! boundaries    where each view begins in it: enough to compare two logs
//! last_names    each origin's last message in it
//! incarnations  what it proves about the replicas' incarnations
//! configure     what it says about the list of replicas
//! weights       how much each entry counts in bounds
//! writes        which records are durable    Effect::Write, Event::Synced
//! snapshot      the state that replaces old records
//! image         the running replica's state, as a shortcut for a snapshot
//! compaction    when space calls for a snapshot
//! recovery      reads the snapshot and the log at a start
//! stopped       reads them for a backup, up to one operation
//! contents      the bytes of a snapshot
//! rewrite       a log that storage cannot read back is written again
//! ```

pub(super) mod boundaries;
pub(super) mod compaction;
mod configure;
mod contents;
pub(super) mod entries;
pub(super) mod image;
mod incarnations;
mod last_names;
pub(super) mod recovery;
mod rewrite;
pub(super) mod snapshot;
pub(super) mod stopped;
mod weights;
pub(super) mod writes;
