//! When this replica begins a comparison, hashes and votes.
//!
//! Every member votes or abstains, and the next comparison of a scope waits for that. So no timeout limits a state's size.

use std::time::Duration;

use crate::core::jobs::queue::Queues;
use crate::core::jobs::service::{Cluster, Service};
use crate::model::operation::{Ballot, Compare, CompareStep, InternalOp, Scope};
use crate::model::types::Instant;

/// An image of the state that waits to be hashed.
#[derive(Debug)]
pub struct Unhashed {
    queues: Box<Queues>,
    effects: u64,
}

impl Unhashed {
    /// Reads every job, so it belongs on another thread. Give the result to [`Service::on_hashed`].
    pub fn hash(mut self) -> u64 {
        // Stubs stand for these, and the image would keep them in memory.
        self.queues.bodies_mut().drop_loose_beyond(0);
        self.queues.digest() ^ self.effects
    }
}

/// This replica's steps in one scope.
#[derive(Debug, Default)]
struct Steps {
    /// The last comparisons that it has asked for, and voted in.
    asked: u64,
    voted: u64,
    /// Since when a call waits for the comparison with this number.
    waiting: Option<(u64, Instant)>,
}

/// What this incarnation does for comparisons.
#[derive(Debug, Default)]
pub(crate) struct Voter {
    steps: [Steps; 2],
    /// Whether it was a member that compares when this turn began.
    is_active: bool,
    /// False while it wants the whole state compared at once: after a start, a copy, an absence or a command.
    is_covered: bool,
    /// Whether a command has asked for that.
    is_asked: bool,
    /// The last comparison of the whole state that it has seen begin.
    seen: u64,
    unhashed: Option<Unhashed>,
    /// The comparison of its last image, and that image's hash once it is known.
    image: Option<(u64, Option<u64>)>,
    /// How long the last hashing took.
    took: Duration,
    /// Whether the log has told of the present alarm.
    has_warned: bool,
}

impl Voter {
    fn is_hashing(&self) -> bool {
        matches!(self.image, Some((_, None)))
    }
}

/// For the driver.
impl Service {
    /// An image that must be hashed. No further one comes before [`Self::on_hashed`].
    pub fn take_unhashed(&mut self) -> Option<Unhashed> {
        self.voter.unhashed.take()
    }

    /// Takes the hash of that image, and how long it took.
    pub fn on_hashed(&mut self, hash: u64, took: Duration) {
        self.voter.image = self.voter.image.map(|(number, _)| (number, Some(hash)));
        self.voter.took = took;
    }

    /// Asks for another comparison of the whole state, as soon as one can begin.
    pub fn ask_to_compare(&mut self) {
        (self.voter.is_covered, self.voter.is_asked) = (false, true);
    }
}

impl Service {
    /// Why this replica does not compare, for people: lower case, no full stop.
    pub(super) fn why_no_comparison(&self, cluster: &impl Cluster) -> Option<&'static str> {
        if self.config.compare.is_none() {
            Some("it runs with --no-compare")
        } else if cluster.quorum().voters.len() < 2 {
            Some("it is the only replica")
        } else if !self.has_risen() {
            Some("the cluster does not serve yet")
        } else {
            None
        }
    }

    /// Whether this incarnation was outvoted, and so must answer no call.
    pub(in crate::core::jobs::service) fn is_outvoted(&self) -> bool {
        self.state.outvoted_as(self.me.id) == Some(self.me.incarnation)
            && self.config.compare.is_some()
    }

    /// Whether a comparison of the whole state should begin at once. A new cluster has nothing to compare.
    pub(super) fn wants_whole(&self) -> bool {
        !self.voter.is_covered && (self.voter.is_asked || self.state.sequence() > 0)
    }

    /// The state was read from a snapshot or a copy, which may be wrong.
    pub(in crate::core::jobs::service) fn doubt_state(&mut self) {
        self.voter.is_covered = false;
        self.voter.seen = self.state.tally.round(Scope::Whole).number;
    }

    /// After each operation: makes an image if it began a comparison of the whole state.
    pub(in crate::core::jobs::service) fn image_if_begun(&mut self) {
        let (round, voter) = (self.state.tally.round(Scope::Whole), &mut self.voter);
        if std::mem::replace(&mut voter.seen, round.number) == round.number {
            return;
        }
        // A replica that reads its log or catches up passes comparisons that are long over.
        voter.is_covered = voter.is_active && !voter.is_hashing();
        if voter.is_covered {
            let queues = Box::new(self.state.queues.fork());
            voter.unhashed = Some(Unhashed { queues, effects: round.effects });
            (voter.image, voter.is_asked) = (Some((round.number, None)), false);
        }
    }

    /// With each turn. Heartbeats bring enough turns, so this needs no timer.
    pub(in crate::core::jobs::service) fn compare(&mut self, cluster: &impl Cluster, now: Instant) {
        self.voter.is_active = false;
        let Some(rank) = cluster.rank() else { return };
        self.voter.is_active = self.why_no_comparison(cluster).is_none();
        self.voter.is_covered = !self.wants_whole();
        let members = cluster.members();
        for scope in [Scope::Effects, Scope::Whole] {
            if !self.state.tally.round(scope).has_heard(members) {
                self.vote(scope);
            } else if self.voter.is_active && !cluster.is_leaving() {
                self.begin_if_due(scope, cluster, rank, now);
            }
        }
        let is_split = self.voter.is_active && self.state.tally.is_split(members);
        if !std::mem::replace(&mut self.voter.has_warned, is_split) && is_split {
            tracing::error!(replica = %self.me.id, "the states of the replicas differ, and no majority agrees: see 'ftqueue status'");
        }
    }

    fn vote(&mut self, scope: Scope) {
        let (round, voter) = (self.state.tally.round(scope), &mut self.voter);
        let (number, steps) = (round.number, &mut voter.steps[scope as usize]);
        if steps.voted == number || round.votes.contains_key(&self.me.id) {
            return;
        }
        let hash = match (scope, voter.image.filter(|(of, _)| *of == number)) {
            _ if round.is_inherited || !voter.is_active => None,
            (Scope::Effects, _) => Some(round.effects),
            (Scope::Whole, Some((_, None))) => return,
            (Scope::Whole, image) => image.and_then(|(_, hash)| hash),
        };
        steps.voted = number;
        let step = CompareStep::Vote(Ballot { hash, is_echo: self.state.tally.is_echo });
        self.calls.unsent.add_timed(InternalOp::Compare(Compare { scope, number, step }));
    }

    fn begin_if_due(&mut self, scope: Scope, cluster: &impl Cluster, rank: usize, now: Instant) {
        let (round, Some(pace)) = (self.state.tally.round(scope), self.config.compare) else {
            return;
        };
        let wait = match scope {
            Scope::Whole if self.voter.is_hashing() => return,
            Scope::Whole if self.wants_whole() => Duration::ZERO,
            // An idle cluster stays idle.
            _ if round.sequence == self.state.sequence() => return,
            Scope::Whole => pace.whole.max(self.voter.took.saturating_mul(pace.rest)),
            Scope::Effects => pace.effects,
        };
        let (number, steps) =
            (round.number.saturating_add(1), &mut self.voter.steps[scope as usize]);
        steps.waiting.take_if(|(of, _)| *of != number);
        let (_, since) = *steps.waiting.get_or_insert((number, now));
        // The first member begins it, and the others step in if it does not.
        if steps.asked != number && now.since(since) >= wait + wait / 4 * rank as u32 {
            steps.asked = number;
            let step = CompareStep::Begin(cluster.quorum().voters);
            self.calls.unsent.add_timed(InternalOp::Compare(Compare { scope, number, step }));
        }
    }
}
