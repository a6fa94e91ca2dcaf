//! Replica ids as indexes of per-replica tables. An id past the last one is a bug, and panics.

use crate::model::types::{MAX_SLOTS, ReplicaId};

/// Each element of a table that has one for each replica, with that replica's id.
pub(super) fn by_id<T>(table: impl IntoIterator<Item = T>) -> impl Iterator<Item = (ReplicaId, T)> {
    table.into_iter().enumerate().map(|(index, element)| {
        assert!(index < MAX_SLOTS, "there is no replica {index}");
        (ReplicaId(u8::try_from(index).expect("ids are small")), element)
    })
}
