//! Acks: which member holds what durably, and what that commits.

use crate::core::messages::wire::Chunk;
use crate::core::replica::Replica;
use crate::model::types::{MAX_SLOTS, Quorum, ReplicaId, ReplicaSet, Seq};

impl Replica {
    /// An ack can reveal a lost SEQUENCE. With `reply`, its sender has missed this replica's ack.
    pub(super) fn note_ack_for_repair(&mut self, from: ReplicaId, through: Seq, reply: bool) {
        let window = self.known_window();
        let ring = self.status.ring_mut();
        ring.order.note_highest(through, window);
        if reply {
            ring.acks.owed.insert(from);
        }
    }

    /// Wants a member's ack; it is asked for with what is sent next.
    pub(in crate::core::replica) fn ask_for_ack(&mut self, of: ReplicaId) {
        self.status.ring_mut().acks.asked.insert(of);
    }

    /// Repeats this replica's ack to each member that asked for it (`owed`), or whose ack it wants in return (`asked`).
    pub(in crate::core::replica) fn repeat_acks(&mut self) {
        let acks = &mut self.status.ring_mut().acks;
        let through = acks.of(self.me.id);
        let (owed, asked) = (std::mem::take(&mut acks.owed), std::mem::take(&mut acks.asked));
        for to in (owed | asked).iter() {
            self.outbox.for_one(to, Chunk::Ack { through, reply: asked.contains(to) });
        }
    }
}

/// What every replica has acked in this view.
#[derive(Debug)]
pub(crate) struct Acks {
    quorum: Quorum,
    through: [Seq; MAX_SLOTS],
    members: ReplicaSet,
    /// The last number before the view: all members hold it, or are about to.
    before: Seq,
    /// What was known to be committed when this replica became a member. After a copy, it may have delivered entries of the
    /// view.
    committed: Seq,
    /// The highest ack that was sent to all.
    announced_through: Seq,
    /// The members that asked for this replica's ack, and those whose ack it asks for.
    owed: ReplicaSet,
    asked: ReplicaSet,
}

impl Acks {
    /// No acks yet, in a view of `members` that starts after `before`. The entries through `committed` are known to be
    /// committed.
    pub(crate) fn new(quorum: Quorum, members: ReplicaSet, before: Seq, committed: Seq) -> Self {
        Self {
            quorum,
            through: [Seq(0); MAX_SLOTS],
            members,
            before,
            committed,
            announced_through: Seq(0),
            owed: ReplicaSet::EMPTY,
            asked: ReplicaSet::EMPTY,
        }
    }

    /// For a planted bug: keeps what others acked in an earlier view.
    pub(super) fn keep_earlier(&mut self, earlier: &Self, me: ReplicaId) {
        self.through = earlier.through;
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
            self.owed = ReplicaSet::EMPTY;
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

    /// The highest number that a majority of the voters is known to hold durably. If the view changes the voters, nothing
    /// counts until a majority of the former ones has its first entry too (docs/internals/members.md, A5).
    pub(crate) fn committed_through(&self) -> Seq {
        let Quorum { voters, before } = self.quorum;
        let has_begun = before.is_empty()
            || self.committed > self.before
            || self.held_by(before.majority(), before) > self.before;
        let held = if has_begun { self.held_by(voters.majority(), voters) } else { Seq(0) };
        held.max(self.committed)
    }

    /// The highest number that `count` of these replicas have acked. `count` must be at least 1.
    pub(super) fn held_by(&self, count: usize, among: ReplicaSet) -> Seq {
        let mut sorted = [Seq(0); MAX_SLOTS];
        sorted.iter_mut().zip(among.iter()).for_each(|(acked, id)| *acked = self.of(id));
        sorted[..among.len()].sort_unstable_by(|one, other| other.cmp(one));
        sorted[count - 1]
    }

    /// The highest number that all of these replicas have acked.
    pub(super) fn held_by_all(&self, replicas: ReplicaSet) -> Seq {
        replicas.iter().map(|id| self.of(id)).min().unwrap_or_default()
    }

    /// The highest number that all members have acked, or will have once they are in the view.
    pub(crate) fn held_by_members(&self) -> Seq {
        self.held_by_all(self.members).max(self.before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_of_the_configured_commits_and_all_make_stable() {
        let mut acks =
            Acks::new(Quorum::of(ReplicaSet::below(5)), ReplicaSet::below(4), Seq(1), Seq(0));
        for (replica, through) in [(0, 9), (1, 7), (2, 5), (3, 2), (2, 4)] {
            acks.note(ReplicaId(replica), Seq(through));
        }
        assert_eq!(acks.committed_through(), Seq(5));
        assert_eq!(acks.held_by_all(ReplicaSet::below(5)), Seq(0));
        assert_eq!(acks.held_by_members(), Seq(2));
        assert_eq!(acks.of(ReplicaId(2)), Seq(5));
    }

    #[test]
    fn the_voters_before_must_ack_the_beginning_and_no_more() {
        let set = |ids: &[u8]| ids.iter().copied().map(ReplicaId).collect();
        let quorum = Quorum { voters: set(&[2, 3, 4]), before: set(&[0, 1, 2]) };
        let mut acks = Acks::new(quorum, set(&[1, 2, 3, 4]), Seq(1), Seq(1));
        for (replica, through, committed) in [(2, 5, 1), (3, 4, 1), (1, 2, 4), (1, 9, 4), (4, 7, 5)]
        {
            acks.note(ReplicaId(replica), Seq(through));
            assert_eq!(acks.committed_through(), Seq(committed), "after r{replica} acks {through}");
        }
    }
}
