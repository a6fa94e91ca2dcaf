//! What the state takes, and how much it can take.
//!
//! ```text
//! size       what each thing counts for
//! budget     the limits that follow from the memory
//! totals     the sums over all queues
//! rankings   which queues hold the most
//! freeing    the memory of deleted queues
//! ```

pub(super) mod budget;
pub(super) mod freeing;
pub(super) mod rankings;
pub(super) mod size;
pub(super) mod totals;
