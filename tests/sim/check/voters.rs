//! The voters according to the agreed order, and the slot for which each disk counts (docs/internals/members.md).

use ftqueue::testing::{Body, Entry, Quorum, ReplicaId, ReplicaSet};

use super::log::DiskLog;

/// A machine's disk, and the slot for which it counts, if any.
#[derive(Clone, Copy)]
pub(crate) struct Holder<'a> {
    pub(crate) place: Option<ReplicaId>,
    pub(crate) log: &'a DiskLog,
}

/// The slots that hold an entry durably.
pub(crate) fn holders_of(logs: &[Holder<'_>], entry: &Entry) -> ReplicaSet {
    logs.iter().filter_map(|holder| holder.place.filter(|_| holder.log.holds(entry))).collect()
}

/// The voters of the view that an entry begins; none for a message.
pub(crate) fn quorum_of(entry: &Entry, first: ReplicaSet) -> Option<Quorum> {
    match entry.body {
        Body::View(_, quorum) => Some(quorum.unwrap_or_else(|| Quorum::of(first))),
        Body::Message { .. } => None,
    }
}

/// Whether a set has more than half of these voters. It does not use the replicas' own count, which is under test.
pub(crate) fn is_majority(set: ReplicaSet, voters: ReplicaSet) -> bool {
    2 * voters.iter().filter(|id| set.contains(*id)).count() > voters.len()
}

/// Whether it has a majority of the voters, and of the previous voters if there are any.
pub(crate) fn meets(set: ReplicaSet, quorum: Quorum) -> bool {
    is_majority(set, quorum.voters) && (quorum.before.is_empty() || is_majority(set, quorum.before))
}
