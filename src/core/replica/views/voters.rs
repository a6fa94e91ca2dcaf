//! Which promises suffice, and which replicas vote in the next view (docs/internals/members.md, A3 and A4).

use super::choice::tie_break;
use super::proposal::{Promised, Proposal};
use crate::core::messages::wire::LogEnd;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::ids::by_id;
use crate::model::types::{Instant, Member, Quorum, ReplicaId, ReplicaSet};

/// Promises, each with its replica.
pub(super) type Promises<'a> = [(ReplicaId, &'a Promised)];

/// The greatest log of some promises that suffice.
pub(super) struct Chosen<'a> {
    pub(super) source: ReplicaId,
    pub(super) log: &'a LogEnd,
    /// The quorum of the log's last view.
    pub(super) quorum: Quorum,
}

impl Replica {
    /// The log to continue: normally the greatest of all. Any sufficient set of promises will do. So promises of replicas
    /// that withhold data are left out, the worst first, as long as the rest suffice.
    pub(super) fn greatest_log<'a>(
        &self,
        now: Instant,
        promises: &Promises<'a>,
    ) -> Option<Chosen<'a>> {
        let mut promises = promises.to_vec();
        promises.sort_by_key(|(id, _)| self.times_withheld(*id, now));
        loop {
            let sound =
                promises.iter().filter(|(id, _)| self.times_withheld(*id, now) == 0).count();
            let chosen =
                (sound..=promises.len()).find_map(|count| self.if_enough(&promises[..count]));
            if chosen.is_some() {
                return chosen;
            }
            // The last view may have begun a change whose new voters are gone. The replicas that lack it may suffice.
            let last = promises.iter().map(|(_, promise)| promise.log.last_view).max()?;
            promises.retain(|(_, promise)| promise.log.last_view < last);
        }
    }

    /// The greatest of these logs, if the promises include a majority of its voters, and of its former voters (A3). Neither
    /// the proposer's own log nor its command line can say who those are.
    fn if_enough<'a>(&self, promises: &Promises<'a>) -> Option<Chosen<'a>> {
        let logs = || promises.iter().map(|&(id, promise)| (id, &promise.log));
        let (source, log) =
            logs().max_by_key(|(id, log)| (log.last_view, log.last, tie_break(*id, log)))?;
        // A replica that has delivered the view's first entry knows that the change is over.
        let of_view = logs().filter(|(_, other)| other.last_view == log.last_view);
        let quorum = of_view
            .map(|(_, other)| self.or_first(other.quorum))
            .min_by_key(|it| it.before.len())?;
        // Only after an accepted loss can a log from before the latest configuration suffice by its own voters.
        let (promised, latest) = (logs().map(|(id, _)| id).collect(), self.configuration());
        let is_outdated = log.last_view < latest.view && !latest.voters.has_majority_in(promised);
        (!is_outdated && self.suffices(promised, quorum)).then_some(Chosen { source, log, quorum })
    }

    /// Whether enough replicas have promised to form a view, unless some turn out to be fenced.
    pub(super) fn has_enough_promises(&self, now: Instant, proposal: &Proposal) -> bool {
        let promises =
            by_id(&proposal.promises).filter_map(|(id, promise)| Some((id, promise.as_ref()?)));
        self.greatest_log(now, &promises.collect::<Vec<_>>()).is_some()
    }

    /// The voters and the members of the next view. The voters are those of the chosen log, unless others are wanted and
    /// ready, and the last change is known to be over (A4).
    pub(super) fn voters_and_members(
        &self,
        now: Instant,
        chosen: &Chosen<'_>,
        promises: &Promises<'_>,
        excluded: ReplicaSet,
    ) -> Option<(Quorum, Vec<Member>)> {
        let Chosen { log, quorum, .. } = *chosen;
        let candidates = self.candidates(log, promises);
        let own = self.log.configuration();
        // The proposer goes by its own configuration. So the chosen log must have no later one, which could take the change back.
        let can_change = quorum == Quorum::of(own.voters) && log.configuration == own.number;
        let near = candidates.near - excluded - self.kept_out(now);
        let (quorum, members) = match can_change.then(|| self.possible_change(now, near)).flatten()
        {
            Some(change) => (change.quorum, change.fit),
            None => (quorum, self.members_for(now, quorum, &candidates, excluded)?),
        };
        let members = self.without_needless(members, quorum, candidates.near);
        let promises = promises.iter().filter(|(id, _)| members.contains(*id));
        let members =
            promises.map(|&(id, promise)| Member { id, incarnation: promise.incarnation });
        Some((self.plant_in_voters(quorum, log), members.collect()))
    }

    /// A replica that no longer votes is a member only if the former voters have no majority without it (A7).
    fn without_needless(
        &self,
        mut members: ReplicaSet,
        quorum: Quorum,
        near: ReplicaSet,
    ) -> ReplicaSet {
        let mut removed: Vec<_> = (members - quorum.voters).iter().collect();
        removed.sort_by_key(|id| (near.contains(*id), *id == self.me.id));
        for id in removed {
            if self.suffices(members - ReplicaSet::of(id), quorum) {
                members = members - ReplicaSet::of(id);
            }
        }
        members
    }

    /// Whether these replicas are enough to form a view.
    pub(super) fn suffices(&self, set: ReplicaSet, quorum: Quorum) -> bool {
        quorum.is_met_by(set) || planted!(any in self) && self.plant_in_count(set, quorum)
    }
}
