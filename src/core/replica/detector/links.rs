//! Which replicas hear which. A view lasts only if all its members hear each other.

use crate::model::types::{MAX_SLOTS, Quorum, ReplicaSet};

/// Which replicas hear which, as far as this replica knows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Links {
    /// This replica and those that it hears.
    pub(crate) present: ReplicaSet,
    /// Which replicas each of them hears.
    pub(crate) hears: [ReplicaSet; MAX_SLOTS],
    /// Which sets are a majority.
    pub(crate) quorum: Quorum,
}

impl Links {
    /// The largest majority out of `among` whose replicas all hear each other; of several, the one with the lowest ids.
    /// Empty if there is none.
    pub(crate) fn best_set(&self, among: ReplicaSet) -> ReplicaSet {
        let lasts = |set: ReplicaSet| {
            self.quorum.is_met_by(set)
                && set.iter().all(|id| self.hears[id.index()].includes(set - ReplicaSet::of(id)))
        };
        (self.present & among).largest_subset(lasts).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::types::ReplicaId;

    #[test]
    fn the_best_set_is_the_largest_majority_that_is_fully_connected() {
        let set = |ids: &str| ids.bytes().map(|id| ReplicaId(id - b'0')).collect::<ReplicaSet>();
        for (network, heard, among, best) in [
            ("whole", "12 02 01", "012", "012"),
            ("one is not wanted", "12 02 01", "02", "02"),
            ("a minority", "12 02 01", "0", ""),
            ("one direction is cut", "12 2 01", "012", "02"),
            ("a bridge", "12 02 0134 24 23", "01234", "012"),
            ("size before low ids", "12 0234 0134 124 123", "01234", "1234"),
            ("a ring", "14 02 13 24 03", "01234", ""),
        ] {
            let mut hears = [ReplicaSet::EMPTY; MAX_SLOTS];
            hears.iter_mut().zip(heard.split(' ')).for_each(|(hears, ids)| *hears = set(ids));
            let quorum = Quorum::of(ReplicaSet::below(heard.split(' ').count()));
            let links = Links { present: ReplicaSet::ANY, hears, quorum };
            assert_eq!(links.best_set(set(among)), set(best), "{network}");
        }
    }
}
