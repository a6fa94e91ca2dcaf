//! The detector's judgement of all replicas, as one value. `views` acts on it.

use super::links::Links;
use super::verdict::Suspicion;
use crate::core::replica::Replica;
use crate::core::replica::view::View;
use crate::model::types::{Instant, ReplicaId, ReplicaSet};

/// The health of all replicas at one moment, as this replica sees it.
#[derive(Debug)]
pub(crate) struct PeerHealth {
    pub(crate) links: Links,
    /// This replica, and those that it hears and that hear it.
    pub(crate) connected: ReplicaSet,
    /// The others that say that they cannot take part.
    pub(crate) leaving: ReplicaSet,
    /// The suspected members of the present view, in id order.
    pub(crate) suspects: Vec<(ReplicaId, Suspicion)>,
    /// The first voter that can be added to the present view.
    pub(crate) joins: Option<ReplicaId>,
    /// A larger set than the present view that could replace it.
    pub(crate) larger: Option<ReplicaSet>,
    /// The members that should be passive, if the present view has others.
    pub(crate) passive: Option<ReplicaSet>,
    /// Whether a member of a view that works is heard.
    pub(crate) hears_working_view: bool,
    /// Whether a majority could form a view that lasts. If not, it is better to have no view than a series of failing ones.
    pub(crate) can_form_view: bool,
    /// The replicas that are reachable and hear the other fit ones.
    pub(crate) fit: ReplicaSet,
    /// The replicas that the next view should not have, whatever they promise.
    pub(crate) excluded: ReplicaSet,
    /// The replicas that can promise, but cannot do a member's work.
    pub(crate) unable: ReplicaSet,
    /// The replicas whose proposals are declined: their long datagrams get lost, and a view can be formed without them.
    pub(crate) declined: ReplicaSet,
    /// The most failed attempts to join that any connected replica had lately.
    pub(crate) failed_joins: u32,
}

/// How the present view should change; see the same fields of [`PeerHealth`].
struct Changes {
    joins: Option<ReplicaId>,
    larger: Option<ReplicaSet>,
    excluded: ReplicaSet,
}

impl Replica {
    /// Judges all replicas.
    pub(in crate::core::replica) fn judge(&self, now: Instant) -> PeerHealth {
        let (links, connected) = (self.links(now), self.connected(now));
        let (leaving, of_use) = (self.peers.leaving(), self.of_use());
        let (withholding, kept_out) = (self.withholding(now), self.kept_out(now));
        let quorum = links.quorum;
        let reachable = connected - leaving;
        let best = links.best_set(ReplicaSet::ANY);
        let suspects = self.suspects(now, &links);

        let lasting = || suspects.iter().filter(|(id, why)| !self.ends_with_promise(*id, *why));
        // A replica that is not heard is back once it promises. One that is cut off from a third can form a view with this one.
        let broken =
            lasting().filter(|(id, why)| reachable.contains(*id) && *why != Suspicion::CutOff);
        let unable =
            (ReplicaSet::ANY - of_use) | leaving | kept_out | broken.map(|(id, _)| *id).collect();

        let suspected = lasting().map(|(id, _)| *id).collect();
        let Changes { joins, larger, excluded } = self.changes(now, best, reachable, suspected);

        let hears_working_view = self.hears_working_view(now);
        // If a view works without this replica, the bad link is more likely its own.
        let declines = !withholding.is_empty()
            && (self.status.is_member() || !hears_working_view)
            && !links.best_set(of_use - leaving - withholding).is_empty();
        let fitting = if best.contains(self.me.id) { reachable & best } else { reachable };
        PeerHealth {
            links,
            connected,
            leaving,
            suspects,
            joins,
            larger,
            passive: self.status.view().and_then(|view| self.other_passive(now, view)),
            hears_working_view,
            can_form_view: quorum.is_met_by(reachable & of_use)
                && !links.best_set(of_use).is_empty(),
            fit: fitting - kept_out,
            excluded,
            unable,
            declined: if declines { withholding } else { ReplicaSet::EMPTY },
            failed_joins: connected.iter().map(|id| self.failed_joins(id, now)).max().unwrap_or(0),
        }
    }

    /// `best` is the largest fully connected set.
    fn changes(
        &self,
        now: Instant,
        best: ReplicaSet,
        reachable: ReplicaSet,
        suspected: ReplicaSet,
    ) -> Changes {
        let Some(members) = self.status.view().map(View::set) else {
            return Changes { joins: None, larger: None, excluded: ReplicaSet::EMPTY };
        };
        let outside = self.quorum().voters - members;
        let welcome = outside.filter(|id| self.is_welcome(id, now));
        let joins = (welcome & reachable & best).iter().next().filter(|_| best.includes(members));
        let larger = self.is_better(best, members, welcome).then_some(best);
        let mut excluded = (members - larger.unwrap_or(members)) | suspected;
        // A replica that must wait is not added along with another, unless there is no majority without it.
        let waiting = (outside - welcome).filter(|id| self.failed_joins(id, now) > 0);
        let rest = (reachable - excluded - waiting).filter(|id| self.is_at_hand(id));
        if self.quorum().is_met_by(rest) {
            excluded = excluded | waiting;
        }
        Changes { joins, larger, excluded }
    }

    /// Whether a suspicion ends when the member promises the next view: it was restarted, or it followed another replica's
    /// proposal that failed.
    fn ends_with_promise(&self, id: ReplicaId, suspicion: Suspicion) -> bool {
        match suspicion {
            Suspicion::Restarted => true,
            Suspicion::Elsewhere => self.peers.promised_by(id).proposer != id,
            _ => false,
        }
    }

    /// Whether the fully connected set `best` should replace the members. Without this rule, one member that does not hear
    /// several replicas could keep them out for good.
    ///
    /// Replicas that cannot take part count for its size: one that lost its disk may need just these members to recover from.
    fn is_better(&self, best: ReplicaSet, members: ReplicaSet, welcome: ReplicaSet) -> bool {
        let staying = best - self.peers.leaving();
        let added = staying - members;
        best.contains(self.me.id)
            && best.len() > members.len()
            && staying.len() >= members.len()
            && !added.is_empty()
            && welcome.includes(added)
    }

    /// Why another replica does not take part, for people.
    pub(in crate::core::replica) fn describe_absence(
        &self,
        id: ReplicaId,
        now: Instant,
    ) -> Option<String> {
        let suspect =
            self.suspects(now, &self.links(now)).into_iter().find(|(other, _)| *other == id);
        // A replica that left is silent by now, which says more.
        let why = suspect.map(|(_, why)| why).or_else(|| self.unheard(id, now));
        if let Some(why) = why.or_else(|| self.unreachable(id, now)) {
            return Some(why.to_string());
        }
        let waits = self.kept_out_for(id, now)?.as_secs_f64().ceil();
        Some(format!(
            "not in the view: its last attempt to join failed; next attempt in {waits} s; if that repeats, check its CPU \
             limit, its swapping and its network"
        ))
    }
}
