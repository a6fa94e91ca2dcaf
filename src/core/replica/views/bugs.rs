//! Planted bugs of a change of view. Each does what a step would refuse to do, so the steps need no branches for them.
//! Only tests turn them on.

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, LogEnd};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::core::replica::view::{NewView, View, new_view_chunk};
use crate::model::types::{Instant, Member, Quorum, ReplicaSet, ViewNumber};

impl Replica {
    /// Does not wait for the disk, or for a majority.
    pub(in crate::core::replica) fn plant_in_change(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let Status::Changing(change) = &self.status else {
            return;
        };
        let is_hasty = match change.proposal {
            Some(_) => planted!(self, PrepareBeforeSync),
            None => planted!(self, PromiseBeforeSync),
        };
        if is_hasty && !change.durable {
            self.on_promise_durable(now, effects);
        }
        if planted!(self, MinorityPromises)
            && let Some((number, _)) = self.status.proposal()
        {
            let log = self.log_end();
            let view = View {
                number,
                members: vec![self.me],
                start: log.last.next(),
                quorum: self.quorum(),
                passive: ReplicaSet::EMPTY,
            };
            let names_voters = log.quorum.is_some();
            let new_view =
                NewView { view, source: self.me.id, boundaries: log.boundaries, names_voters };
            let chunk = new_view_chunk(&new_view);
            self.install(now, new_view, effects);
            self.outbox.for_all(chunk);
        }
    }

    /// Accepts too few replicas as a quorum.
    pub(super) fn plant_in_count(
        &self,
        set: ReplicaSet,
        Quorum { voters, before }: Quorum,
    ) -> bool {
        planted!(self, CountAnyPromise) && set.len() >= voters.majority().max(before.majority())
            || planted!(self, PromisesByOwnLog) && self.or_first(self.log.quorum()).is_met_by(set)
            || planted!(self, PromisesByCommandLine) && self.listed().has_majority_in(set)
            || planted!(self, PromisesOfNewOnly) && voters.has_majority_in(set)
            || planted!(self, PromisesOfOldOnly) && before.has_majority_in(set)
    }

    /// Treats a change as over before it is.
    pub(super) fn plant_in_voters(&self, quorum: Quorum, log: &LogEnd) -> Quorum {
        let is_inherited = log.quorum == Some(quorum) && !quorum.before.is_empty();
        if is_inherited && planted!(self, ForgetBefore) {
            Quorum::of(quorum.voters)
        } else if is_inherited && planted!(self, SecondChangeEarly) {
            Quorum { voters: self.configuration().wanted, before: quorum.voters }
        } else {
            quorum
        }
    }

    /// Handles a chunk against the rules. Says whether it did.
    pub(in crate::core::replica) fn plant_in_chunk(
        &mut self,
        now: Instant,
        from: Member,
        chunk: &Chunk,
        effects: &mut Vec<Effect>,
    ) -> bool {
        match *chunk {
            Chunk::Prepare { number }
                if planted!(self, GoOnAfterPromise)
                    && number >= self.promised
                    && self.status.is_member() =>
            {
                self.plant_promise_in_view(now, number, effects);
            }
            Chunk::Promise { number, .. } if planted!(self, SecondNewView) => {
                return self.plant_second_new_view(from, number);
            }
            Chunk::Promise { number, ref log }
                if planted!(self, LongestLog) && !self.status.installs(number) =>
            {
                // With the same view in all logs, their length decides.
                let mut log = (**log).clone();
                log.last_view = self.log.last_view();
                self.on_promise(now, from, number, log, effects);
            }
            Chunk::NewView { number, .. } if planted!(self, InstallAgain) => {
                let known = self.status.new_view().filter(|known| known.view.number == number);
                return known.cloned().is_some_and(|known| self.install(now, known, effects));
            }
            _ => return false,
        }
        true
    }

    /// Promises a view, and stays in the present one.
    fn plant_promise_in_view(
        &mut self,
        now: Instant,
        number: ViewNumber,
        effects: &mut Vec<Effect>,
    ) {
        if number > self.promised {
            self.write_promise(now, number, effects);
        } else if self.writes.all_durable() {
            let log = Box::new(self.log_end());
            self.outbox.for_one(number.proposer, Chunk::Promise { number, log });
        }
    }

    /// Answers a late promise with a second NEWVIEW of the same number. Says whether it did.
    fn plant_second_new_view(&mut self, from: Member, number: ViewNumber) -> bool {
        let is_late = |new_view: &&NewView| {
            new_view.view.number == number
                && number.proposer == self.me.id
                && new_view.view.incarnation_of(from.id).is_none()
        };
        let Some(mut new_view) = self.status.new_view().filter(is_late).cloned() else {
            return false;
        };
        new_view.view.members.push(from);
        new_view.view.members.sort_unstable_by_key(|member| member.id);
        self.outbox.for_all(new_view_chunk(&new_view));
        true
    }
}
