//! What the state takes, and how much it can take.
//!
//! ```text
//! size       what each thing counts for
//! budget     how much memory the state takes
//! on_disk    what the state takes in a snapshot, and the limit that follows from a disk
//! totals     the sums over all queues
//! rankings   which queues hold the most
//! freeing    the memory of deleted queues
//! ```

pub(super) mod budget;
pub(super) mod freeing;
mod on_disk;
pub(super) mod rankings;
pub(super) mod size;
pub(super) mod totals;
