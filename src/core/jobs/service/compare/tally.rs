//! The votes and their verdicts. They follow from the log and are in snapshots, so a restart forgets none.

use std::collections::BTreeMap;

use crate::model::operation::{Ballot, Compare, CompareStep, Scope};
use crate::model::types::{Incarnation, Member, ReplicaId, ReplicaSet};

/// The latest comparison of one scope.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Round {
    /// From 1; 0 before the first.
    pub(super) number: u64,
    /// The last call before it began.
    pub(super) sequence: u64,
    /// This state's running hash then.
    pub(super) effects: u64,
    pub(super) voters: ReplicaSet,
    pub(super) votes: BTreeMap<ReplicaId, (Incarnation, Ballot)>,
    /// Whether an earlier one found a difference, and no majority has agreed since.
    pub(super) was_split: bool,
    /// Whether this state was copied since. Its holder's vote is then about another state.
    pub(super) is_inherited: bool,
}

/// How one replica has fared.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Standing {
    /// The last comparison of the whole state in which it agreed with a majority; 0 for none.
    pub agreed_in: u64,
    /// In how many comparisons it differed from a majority.
    pub differences: u64,
    /// Its incarnation in the last of those.
    pub differed_as: Option<Incarnation>,
}

/// All that the state keeps of comparisons. None of it is hashed, since some of it describes this very state.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Tally {
    /// The running hash. None until the first comparison begins, so that all replicas start it at one place.
    pub(crate) effects: Option<u64>,
    /// By scope.
    pub(super) rounds: [Round; 2],
    pub(super) standings: BTreeMap<ReplicaId, Standing>,
    /// The replicas that were outvoted since this state was last copied.
    pub(super) outvoted: ReplicaSet,
    /// See [`Ballot::is_echo`].
    pub(super) is_echo: bool,
}

impl Round {
    /// Whether each of these replicas has voted or abstained, unless it is no voter.
    pub(super) fn has_heard(&self, replicas: ReplicaSet) -> bool {
        (replicas & self.voters).iter().all(|id| self.votes.contains_key(&id))
    }

    fn those(&self, test: impl Fn(Ballot) -> bool) -> ReplicaSet {
        self.votes.iter().filter(|(_, (_, ballot))| test(*ballot)).map(|(id, _)| *id).collect()
    }

    fn hashes(&self) -> impl Iterator<Item = u64> {
        self.votes.values().filter_map(|(_, ballot)| ballot.hash)
    }

    /// The replicas that agree with a majority, and those that differ from it. Echoes count only if all agree.
    fn verdict(&self) -> Option<(ReplicaSet, ReplicaSet)> {
        let mut sides = self.hashes().map(|hash| self.those(|it| it.hash == Some(hash)));
        let echoes = self.those(|it| it.is_echo);
        let agreeing = sides
            .find(|side| *side == self.voters || self.voters.has_majority_in(*side - echoes))?;
        Some((agreeing, self.those(|it| it.hash.is_some()) - agreeing))
    }

    fn is_split(&self, awaited: ReplicaSet) -> bool {
        let differ = self.hashes().min() != self.hashes().max() && self.has_heard(awaited);
        (self.was_split || differ) && self.verdict().is_none()
    }
}

impl Tally {
    pub(super) fn round(&self, scope: Scope) -> &Round {
        &self.rounds[scope as usize]
    }

    /// Whether replicas differ and no majority agrees. A new difference counts once the `awaited` replicas have voted.
    pub(crate) fn is_split(&self, awaited: ReplicaSet) -> bool {
        self.rounds.iter().any(|round| round.is_split(awaited))
    }

    /// The incarnation in which a replica was outvoted, if this is its state and it has not copied since.
    pub(crate) fn outvoted_as(&self, holder: ReplicaId) -> Option<Incarnation> {
        self.outvoted.contains(holder).then(|| self.standings.get(&holder)?.differed_as).flatten()
    }

    /// This state goes to another replica.
    pub(crate) fn change_holder(&mut self) {
        if self.effects.is_some() {
            self.rounds.iter_mut().for_each(|round| round.is_inherited = true);
            (self.outvoted, self.is_echo) = (ReplicaSet::EMPTY, true);
        }
    }

    /// Executes a step that follows call `sequence`. One that comes twice or late does nothing.
    pub(crate) fn execute(&mut self, origin: Member, compare: Compare, sequence: u64) {
        let Compare { scope, number, step } = compare;
        let round = self.round(scope);
        match step {
            CompareStep::Begin(voters) if number > round.number => {
                self.begin(scope, Round { number, sequence, voters, ..Round::default() });
            }
            CompareStep::Vote(ballot)
                if number == round.number && !round.has_heard(ReplicaSet::of(origin.id)) =>
            {
                self.count(scope, origin, ballot);
            }
            _ => {}
        }
    }

    fn begin(&mut self, scope: Scope, mut round: Round) {
        round.effects = *self.effects.get_or_insert(0);
        round.was_split = self.round(scope).is_split(ReplicaSet::EMPTY);
        if scope == Scope::Whole {
            // It takes over all effects so far. Otherwise, states that became equal again would differ for ever.
            round.was_split = self.is_split(ReplicaSet::EMPTY);
            let (number, sequence) = (self.round(Scope::Effects).number, round.sequence);
            self.rounds[Scope::Effects as usize] = Round { number, sequence, ..Round::default() };
            self.effects = Some(0);
        }
        self.rounds[scope as usize] = round;
    }

    fn count(&mut self, scope: Scope, origin: Member, ballot: Ballot) {
        let round = &mut self.rounds[scope as usize];
        let (_, known) = round.verdict().unwrap_or_default();
        round.votes.insert(origin.id, (origin.incarnation, ballot));
        let Some((agreeing, differing)) = round.verdict() else { return };
        for id in agreeing.iter().filter(|_| scope == Scope::Whole) {
            self.standings.entry(id).or_default().agreed_in = round.number;
        }
        for id in (differing - known).iter() {
            let standing = self.standings.entry(id).or_default();
            standing.differences = standing.differences.saturating_add(1);
            standing.differed_as = Some(round.votes[&id].0);
            if !round.is_inherited {
                self.outvoted.insert(id);
            }
        }
        let confirms = scope == Scope::Whole && !round.is_inherited;
        self.is_echo &= !confirms || self.is_split(ReplicaSet::EMPTY);
    }
}
