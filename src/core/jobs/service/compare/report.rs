//! What people are told of comparisons.

use super::tally::Standing;
use crate::core::jobs::service::{Cluster, Service};
use crate::model::operation::Scope;
use crate::model::types::ReplicaId;

/// What one replica knows of comparisons.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ComparisonReport {
    /// Why it does not compare, if it does not: lower case, no full stop.
    pub why_not: Option<&'static str>,
    /// How many comparisons of the whole state have begun.
    pub begun: u64,
    /// How many of them are known to have ended.
    pub ended: u64,
    /// Whether it has nothing to do for comparisons until the next call.
    pub is_idle: bool,
    /// Whether replicas differ, and no majority agrees.
    pub no_majority: bool,
    /// How each voter has fared, in id order.
    pub standings: Vec<(ReplicaId, Standing)>,
}

impl ComparisonReport {
    pub(crate) fn of(service: &Service, cluster: &impl Cluster) -> Self {
        let (tally, voters) = (&service.state.tally, cluster.quorum().voters);
        let (whole, why_not) = (tally.round(Scope::Whole), service.why_no_comparison(cluster));
        // Outside a view, it cannot tell which votes are still to come.
        let awaited = if cluster.rank().is_some() { cluster.members() } else { voters };
        let is_current = whole.sequence == service.state.sequence() && !service.wants_whole();
        let standing = |id| (id, tally.standings.get(&id).copied().unwrap_or_default());
        Self {
            why_not,
            begun: whole.number,
            ended: whole.number.saturating_sub((!whole.has_heard(awaited)).into()),
            is_idle: (is_current || why_not.is_some())
                && tally.rounds.iter().all(|round| round.has_heard(awaited)),
            no_majority: why_not.is_none() && tally.is_split(awaited),
            standings: voters.iter().map(standing).collect(),
        }
    }
}
