//! Whether this replica's disk has all that it promised and acked. If not, the replica must not vote.
//!
//! ```text
//! own_disk     the disk's state: new, sound or lost
//! first_start  all disks are new                                   NEWDISKS, FORMATTED
//! old_copy     the others reveal that the disk is an old copy      KNOWN
//! lost         it recovers from the others                         RECOVER, RECOVERY
//! ```

mod first_start;
mod lost;
pub(super) mod old_copy;
pub(super) mod own_disk;
