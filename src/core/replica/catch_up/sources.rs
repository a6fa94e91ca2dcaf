//! The order in which a replica that catches up asks the others. Those whose copies failed come last.

use crate::model::types::ReplicaId;

/// The replicas whose copies failed since the last successful copy.
#[derive(Debug, Default)]
pub(super) struct Sources {
    /// In the order of their last failures.
    gave_nothing: Vec<ReplicaId>,
}

impl Sources {
    /// A copy from this replica could not be read, or did not arrive.
    pub(super) fn gave_nothing(&mut self, source: ReplicaId) {
        self.gave_nothing.retain(|id| *id != source);
        self.gave_nothing.push(source);
    }

    /// Whether a copy from this replica failed, so that others are asked first.
    pub(super) fn is_last(&self, source: ReplicaId) -> bool {
        self.gave_nothing.contains(&source)
    }

    /// A copy succeeded.
    pub(super) fn forgive(&mut self) {
        self.gave_nothing.clear();
    }

    /// The members in the order in which to ask them. Those whose copies failed come last, the oldest failure first. None is
    /// left out, because the others may not answer.
    pub(super) fn in_order(&self, mut members: Vec<ReplicaId>) -> Vec<ReplicaId> {
        let position = |id: &ReplicaId| self.gave_nothing.iter().position(|other| other == id);
        members.sort_by_key(position);
        members
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_whose_copy_failed_is_asked_last() {
        let [one, two, three] = [1, 2, 3].map(ReplicaId);
        let all = || vec![one, two, three];
        let mut sources = Sources::default();
        assert_eq!(sources.in_order(all()), [one, two, three]);
        sources.gave_nothing(one);
        assert_eq!(sources.in_order(all()), [two, three, one]);
        assert_eq!(sources.in_order(vec![one]), [one]);
        sources.gave_nothing(two);
        assert_eq!(sources.in_order(all()), [three, one, two]);
        sources.gave_nothing(three);
        assert_eq!(sources.in_order(all()), [one, two, three]);
        sources.gave_nothing(one);
        assert_eq!(sources.in_order(all()), [two, three, one]);
        sources.forgive();
        assert_eq!(sources.in_order(all()), [one, two, three]);
    }
}
