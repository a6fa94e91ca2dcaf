//! A lost disk (docs/internals/protocol.md, D3). A replica that may lack what it once promised or acked takes no part until
//! it has asked the others. Before a replica answers, it durably fences off the asker's earlier incarnations. The asker
//! needs an answer from at least one replica of every majority that it can have been part of. So whatever it can have
//! promised, one of those replicas has promised too. And the greatest of their logs has all that its acks can have
//! committed.

use std::cmp::Ordering;

use crate::core::messages::entry::{DiskState, Record};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, MAX_NUMBER};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::backoff::Backoff;
use crate::core::replica::status::{Change, Status};
use crate::model::types::{
    DiskId, Instant, MAX_SLOTS, Member, ReplicaSet, Seq, ViewNumber, in_words,
};

/// What others answered.
#[derive(Debug, Default)]
pub(crate) struct Recovering {
    answers: [Option<Answer>; MAX_SLOTS],
    /// The first disks that each has named last, and in which incarnation.
    first_disks: [Option<(Member, Vec<DiskId>)>; MAX_SLOTS],
    again: Backoff,
    /// When the answers are asked for again.
    stale: Option<Instant>,
}

impl Recovering {
    /// When to ask next.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.again.due()
    }

    pub(super) fn note_first_disks(&mut self, from: Member, disks: &[DiskId]) {
        self.first_disks[from.id.index()] = Some((from, disks.to_vec()));
    }

    /// The first disks that a replica has named whose answer counts; none if no such replica knows them.
    fn first_disks(&self) -> Vec<DiskId> {
        let counts = |member: Member| self.counting().any(|answer| answer.from == member);
        let mut named = self.first_disks.iter().flatten();
        let found = named.find(|(from, disks)| counts(*from) && !disks.is_empty());
        found.map(|(_, disks)| disks.clone()).unwrap_or_default()
    }

    /// The answers that count. A later answer can show that a replica has lost its disk since it answered. That replica no
    /// longer holds what it reported, and is asked again.
    fn counting(&self) -> impl Iterator<Item = &Answer> {
        let answers = || self.answers.iter().flatten();
        let fences = move || answers().flat_map(|answer| &answer.fences);
        let fenced = move |from: Member| {
            fences().any(|fence| fence.id == from.id && from.incarnation < fence.incarnation)
        };
        answers().filter(move |answer| !fenced(answer.from))
    }

    fn answered(&self) -> ReplicaSet {
        self.counting().map(|answer| answer.from.id).collect()
    }

    fn greatest(&self) -> Option<&Answer> {
        self.counting().max_by_key(|answer| answer.end)
    }
}

/// How many voters must answer, besides the asker: one of every majority that it can have been part of.
fn needed_of(voters: ReplicaSet) -> usize {
    voters.len() - voters.majority() + 1
}

fn are_enough(others: ReplicaSet, voters: ReplicaSet) -> bool {
    (others & voters).len() >= needed_of(voters)
}

/// What one other replica answered.
#[derive(Clone, Debug)]
struct Answer {
    /// The replica that answered, and its incarnation.
    from: Member,
    promised: ViewNumber,
    /// Its last entry's view and number.
    end: (ViewNumber, Seq),
    fences: Vec<Member>,
    /// The voters of its view.
    voters: ReplicaSet,
}

impl Replica {
    /// Asks those that have not answered.
    pub(in crate::core::replica) fn ask_what_was_lost(&mut self, now: Instant) {
        if self.own_disk.state != DiskState::Lost || !self.own_disk_is_durable() {
            return self.own_disk.recovering.again.stop();
        }
        let bounds = self.backoff_bounds(self.peers.round_trip());
        let recovering = &mut self.own_disk.recovering;
        let timeout = self.config.view_timeout * 60;
        if *recovering.stale.get_or_insert(now + timeout) <= now {
            // If an answer was false, it must not count for ever.
            (recovering.answers, recovering.stale) = (Default::default(), None);
        }
        recovering.again.start(now);
        if recovering.again.take_due(now, bounds, &mut self.jitter) {
            let answered = recovering.answered();
            for id in self.replicas() {
                if id != self.me.id && !answered.contains(id) {
                    self.outbox.for_one(id, Chunk::Recover);
                }
            }
        }
    }

    /// Another replica lost its disk. Only a member answers whose view has delivered its first entry and contains no
    /// incarnation of the asker. The asker's earlier incarnations can then no longer take part in anything.
    pub(in crate::core::replica) fn on_recover(&mut self, from: Member, effects: &mut Vec<Effect>) {
        if let Status::Changing(Change { proposal: Some(proposal), .. }) = &mut self.status {
            // It promised before it knew what its disk lacks.
            proposal.promises[from.id.index()] = None;
        }
        let Some(view) = self.status.view() else {
            return;
        };
        let fits = self.takes_part()
            && self.log.delivered_through() >= view.start
            && view.incarnation_of(from.id).is_none();
        if !fits {
            return;
        }
        if self.log.raise_fence(from) {
            self.write(Record::Fence(from), effects);
            self.writes.wrote_fences();
        }
        if !self.writes.fences_are_durable() && !planted!(self, FenceNotSynced) {
            // It asks again.
            return;
        }
        let (last_view, last) = (self.log.last_view(), self.log.ordered_through());
        let (fences, voters) = (self.fences(), self.log.quorum().map(|quorum| quorum.voters));
        self.outbox.for_one_once(from.id, Chunk::Recovery { last_view, last, fences, voters });
    }

    /// Another replica says what it knows.
    pub(in crate::core::replica) fn on_recovery(
        &mut self,
        from: Member,
        promised: ViewNumber,
        end: (ViewNumber, Seq),
        fences: Vec<Member>,
        voters: Option<ReplicaSet>,
    ) {
        let fence = fences.iter().find(|fence| fence.id == self.me.id);
        // An answer to an earlier incarnation says nothing about what was promised and acked since.
        let of_this_incarnation =
            fence.is_some_and(|fence| fence.incarnation == self.me.incarnation);
        // An incarnation so high that it leaves no numbers for later ones must be false.
        let plausible = fences.iter().all(|fence| fence.incarnation.0 < MAX_NUMBER / 2);
        if self.own_disk.state == DiskState::Lost && of_this_incarnation && plausible {
            let voters = voters.unwrap_or_else(|| self.first_voters());
            let answer = Answer { from, promised, end, fences, voters };
            self.own_disk.recovering.answers[from.id.index()] = Some(answer);
        }
    }

    /// Takes part again once enough replicas have answered, and this one has delivered their greatest log or a later one.
    pub(super) fn watch_recovery(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        if !self.own_disk_is_durable() {
            return;
        }
        let is_checked = self.check_bodies(effects);
        let Some((end, voters)) = self.greatest_answer().filter(|_| is_checked) else {
            return;
        };
        let through = self.log.delivered_through();
        if (self.log.delivered_view(), through).cmp(&end) == Ordering::Less {
            return;
        }
        // If this replica acked a body, at least one of that many others has it.
        if !self.has_bodies_unless_denied(|deniers| are_enough(deniers, voters)) {
            return;
        }
        // Until a change is in force, the former voters can be the only ones that have it.
        if !self.log.configuration().former.is_empty() && !self.has_bodies_that_others_have(now) {
            return;
        }
        self.adopt_first_disks(self.own_disk.recovering.first_disks(), effects);
        let answers = std::mem::take(&mut self.own_disk.recovering).answers;
        for Answer { promised, fences, .. } in answers.into_iter().flatten() {
            if promised > self.promised {
                self.write_promise(now, promised, effects);
            }
            for fence in fences {
                if self.log.raise_fence(fence) {
                    self.write(Record::Fence(fence), effects);
                }
            }
        }
        tracing::info!(replica = %self.me.id, %through, "recovered from the other replicas");
        self.counters.disks_recovered += 1;
        self.forget_check();
        self.set_disk(Record::Recovered, effects);
        self.own_disk.settled = true;
    }

    /// The end of the greatest log among the answers, and that log's voters, once enough of them have answered. This applies
    /// even if this replica is not one of them: it may have been added since (docs/internals/members.md, A8).
    fn greatest_answer(&self) -> Option<((ViewNumber, Seq), ReplicaSet)> {
        let &Answer { end, mut voters, .. } = self.own_disk.recovering.greatest()?;
        if planted!(self, AnswersByCommandLine) {
            voters = self.listed();
        }
        let is_enough = are_enough(self.own_disk.recovering.answered(), voters)
            || planted!(self, RecoverUnlessVoter) && !voters.contains(self.me.id);
        is_enough.then_some((end, voters))
    }

    /// For people.
    pub(super) fn describe_recovery(&self, now: Instant) -> String {
        let voters = self
            .own_disk
            .recovering
            .greatest()
            .map_or_else(|| self.quorum().voters, |it| it.voters);
        let answered = (self.own_disk.recovering.answered() & voters).len();
        let (needed, copied) = (needed_of(voters), self.copies.in_progress());
        match (self.greatest_answer(), copied) {
            (None, _) if voters.len() > 1 && self.all_others_are_new() => {
                "its disk was lost, and all other replicas are new: if the cluster never answered a call, start it with an \
                 empty data directory; otherwise see 'ftqueue recover --help'"
                    .to_owned()
            }
            (None, _) => {
                let unheard: Vec<_> = (voters - self.connected(now)).iter().collect();
                let others = voters - ReplicaSet::of(self.me.id);
                let wait = match unheard.len() + needed > others.len() {
                    true => format!("; it does not reach {}", in_words(&unheard)),
                    false => String::new(),
                };
                format!("its disk was lost: {answered} of {needed} needed replicas have answered{wait}")
            }
            (Some(_), Some(copying)) => format!("its disk was lost: {}", copying.describe()),
            (Some(_), None) if let Some(percent) = self.percent_of_bodies() => {
                format!("its disk was lost: fetching bodies from the other replicas, {percent} % done")
            }
            (Some(_), None) if self.awaits_check() => {
                "its disk was lost: checking the bodies that are left on it".to_owned()
            }
            (Some(((_, through), _)), None) => {
                let delivered = self.log.delivered_through().0;
                format!("its disk was lost: entry {delivered} of {} is recovered", through.0)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::entry::{Body, Entry};
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::core::replica::view::{NewView, View};
    use crate::model::types::{Incarnation, Instant, ReplicaId};

    /// Otherwise, an earlier incarnation could still take part in something. No simulated run has reached that case.
    #[test]
    fn a_lost_disk_is_answered_only_from_a_working_view_without_its_replica() {
        let (me, lost) = (ReplicaId(0), ReplicaId(1));
        let asker = Member { id: lost, incarnation: Incarnation(9) };
        let answers = |earlier_incarnation: Option<u64>, disk: DiskState, delivered: u64| {
            let config = Config::new(me, 3).unwrap();
            let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
            let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
            let earlier = earlier_incarnation
                .map(|incarnation| Member { incarnation: Incarnation(incarnation), ..asker });
            let members = [replica.me].into_iter().chain(earlier).collect();
            let number = ViewNumber { round: 1, proposer: me };
            let (quorum, passive) = (replica.quorum(), ReplicaSet::EMPTY);
            let view = View { number, members, start: Seq(1), quorum, passive };
            let ring = replica.begin_ring(NewView {
                view,
                source: me,
                boundaries: Vec::new(),
                names_voters: false,
            });
            replica.status = Status::Member(ring);
            replica.own_disk.state = disk;
            replica.log.append(Entry {
                seq: Seq(1),
                view: number,
                body: Body::View(Vec::new(), None),
            });
            replica.deliver_through(Seq(delivered), &mut Vec::new());
            replica.on_recover(asker, &mut Vec::new());
            replica.log.incarnations().fences() == [asker]
        };
        assert!(answers(None, DiskState::Sound, 1));
        assert!(!answers(Some(8), DiskState::Sound, 1), "an earlier incarnation is a member");
        assert!(!answers(None, DiskState::Sound, 0), "the view's beginning is not delivered");
        assert!(!answers(None, DiskState::Lost, 1), "its own disk is lost");
    }
}
