//! Who holds what durably: acks, and the quorum rule as a value.

use crate::replica::Replica;
use crate::replica::ids::replica_ids;
use crate::types::{MAX_REPLICAS, ReplicaId, Seq};
use crate::wire::Chunk;

impl Replica {
    /// An ack can reveal a lost SEQUENCE. With `reply`, its sender has missed this replica's ack.
    pub(super) fn note_ack_for_repair(&mut self, from: ReplicaId, through: Seq, reply: bool) {
        let window = self.known_window();
        let ring = self.status.ring_mut();
        ring.order.note_highest(through, window);
        ring.acks.owed[from.index()] |= reply;
    }

    /// Wants a member's ack; it is asked for with what is sent next.
    pub(in crate::replica) fn ask_for_ack(&mut self, of: ReplicaId) {
        self.status.ring_mut().acks.asked[of.index()] = true;
    }

    /// Repeats this replica's ack to each member that asked for it (`owed`), or whose ack it wants in return (`asked`).
    pub(in crate::replica) fn repeat_acks(&mut self) {
        let acks = &mut self.status.ring_mut().acks;
        let through = acks.of(self.me.id);
        for to in replica_ids(self.config.replicas) {
            let reply = std::mem::take(&mut acks.asked[to.index()]);
            if std::mem::take(&mut acks.owed[to.index()]) | reply {
                self.outbox.for_one(to, Chunk::Ack { through, reply });
            }
        }
    }
}

/// The rule by which a number is committed: a majority of the N configured replicas, not of the view's members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Quorum {
    replicas: usize,
}

impl Quorum {
    /// The majority of `replicas`.
    pub(crate) fn majority_of(replicas: usize) -> Self {
        Self { replicas }
    }

    /// How many replicas it takes.
    pub(crate) fn size(self) -> usize {
        self.replicas / 2 + 1
    }
}

/// What every configured replica has acked in this view.
#[derive(Debug)]
pub(crate) struct Acks {
    quorum: Quorum,
    through: Vec<Seq>,
    /// Who is a member.
    members: Vec<bool>,
    /// The last number before the view: all members hold it, or are about to.
    before: Seq,
    /// What was known to be committed when this replica became a member: one that copied may have delivered some of the view.
    committed: Seq,
    /// The highest ack that was sent to all.
    announced_through: Seq,
    /// Who asked for this replica's ack, and whose ack this replica asks for.
    owed: Vec<bool>,
    asked: Vec<bool>,
}

impl Acks {
    /// None yet, in a view of `members` that starts after `before`, where all through `committed` is known to be committed.
    pub(crate) fn new(
        quorum: Quorum,
        members: impl Iterator<Item = ReplicaId>,
        before: Seq,
        committed: Seq,
    ) -> Self {
        let none = vec![false; quorum.replicas];
        let mut is_member = none.clone();
        members.for_each(|id| is_member[id.index()] = true);
        Self {
            quorum,
            through: vec![Seq(0); quorum.replicas],
            members: is_member,
            before,
            committed,
            announced_through: Seq(0),
            owed: none.clone(),
            asked: none,
        }
    }

    /// Takes over what others acked in an earlier view, which is a bug to plant.
    pub(super) fn keep_earlier(&mut self, earlier: &Self, me: ReplicaId) {
        self.through.clone_from(&earlier.through);
        self.through[me.index()] = Seq(0);
    }

    pub(super) fn note(&mut self, replica: ReplicaId, through: Seq) {
        let acked = &mut self.through[replica.index()];
        *acked = through.max(*acked);
    }

    /// This replica's ack, if it has advanced since the last call. The caller must send it to all.
    pub(super) fn take_unsent(&mut self, me: ReplicaId) -> Option<Seq> {
        self.announce(self.of(me))
    }

    pub(super) fn announce(&mut self, through: Seq) -> Option<Seq> {
        (self.announced_through < through).then(|| {
            self.announced_through = through;
            self.owed.fill(false);
            through
        })
    }

    /// What one replica has acked.
    pub(crate) fn of(&self, replica: ReplicaId) -> Seq {
        self.through[replica.index()]
    }

    /// The last number before the view.
    pub(crate) fn before(&self) -> Seq {
        self.before
    }

    /// The highest number that a quorum is known to hold durably.
    pub(crate) fn committed_through(&self) -> Seq {
        self.held_by(self.quorum.size()).max(self.committed)
    }

    /// The highest number that so many replicas have acked, 1 of them or more.
    pub(super) fn held_by(&self, replicas: usize) -> Seq {
        let mut sorted = [Seq(0); MAX_REPLICAS];
        let sorted = &mut sorted[..self.through.len()];
        sorted.copy_from_slice(&self.through);
        sorted.sort_unstable_by(|one, other| other.cmp(one));
        sorted[replicas - 1]
    }

    /// The highest number that all N have acked.
    pub(super) fn stable_through(&self) -> Seq {
        self.through.iter().copied().min().expect("at least one replica")
    }

    /// The highest number that all members have acked, or will have once they are in the view.
    pub(crate) fn held_by_members(&self) -> Seq {
        let members = self.through.iter().zip(&self.members).filter(|(_, member)| **member);
        members.map(|(through, _)| *through).min().unwrap_or_default().max(self.before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_of_the_configured_commits_and_all_make_stable() {
        let mut acks = Acks::new(Quorum::majority_of(5), (0..4).map(ReplicaId), Seq(1), Seq(0));
        for (replica, through) in [(0, 9), (1, 7), (2, 5), (3, 2), (2, 4)] {
            acks.note(ReplicaId(replica), Seq(through));
        }
        assert_eq!(acks.committed_through(), Seq(5));
        assert_eq!(acks.stable_through(), Seq(0));
        assert_eq!(acks.held_by_members(), Seq(2));
        assert_eq!(acks.of(ReplicaId(2)), Seq(5));
    }
}
