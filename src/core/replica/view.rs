//! A view: the replicas that take part, and whose turn an entry number is.

use std::fmt;

use crate::core::messages::entry::{Body, Entry};
use crate::core::messages::wire::Chunk;
use crate::model::types::{
    Boundary, Incarnation, LocalSeq, Member, MessageName, Quorum, ReplicaId, ReplicaSet, Seq,
    ViewNumber,
};

/// A view: its number, its members in id order, and the entry number at which it starts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct View {
    /// Its number.
    pub number: ViewNumber,
    /// Its members, in id order, at least one.
    pub members: Vec<Member>,
    /// The number of its first entry, which holds its members. The chosen log ends just before it.
    pub start: Seq,
    /// Whose acks count in it. That never changes while it lasts.
    pub quorum: Quorum,
    /// The members that take no turns, because they are slow. The others are a majority. Only NEWVIEW says this, not the log.
    pub passive: ReplicaSet,
}

impl View {
    /// The member that gives out `seq`: number `seq mod m` of the m that take turns, and no other
    /// (docs/internals/protocol.md, R2).
    pub fn sequencer_of(&self, seq: Seq) -> ReplicaId {
        let active = self.active();
        let index = usize::try_from(seq.0 % active.len() as u64).ok();
        index.and_then(|index| active.iter().nth(index)).expect("below the number of members")
    }

    /// The members that take turns.
    pub(super) fn active(&self) -> ReplicaSet {
        self.set() - self.passive
    }

    /// The incarnation in which a replica takes part, if it does.
    pub fn incarnation_of(&self, id: ReplicaId) -> Option<Incarnation> {
        self.members.iter().find(|member| member.id == id).map(|member| member.incarnation)
    }

    /// Whether a replica takes part in this very incarnation.
    pub fn contains(&self, id: ReplicaId, incarnation: Incarnation) -> bool {
        self.incarnation_of(id) == Some(incarnation)
    }

    /// The members' ids.
    pub(super) fn set(&self) -> ReplicaSet {
        self.members.iter().map(|member| member.id).collect()
    }

    /// The name of a member's message.
    ///
    /// # Panics
    /// If `origin` is no member.
    pub(super) fn name(&self, origin: ReplicaId, local: LocalSeq) -> MessageName {
        let incarnation = self.incarnation_of(origin).expect("the origin is a member");
        MessageName { origin, incarnation, local }
    }
}

impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of", self.number)?;
        self.members.iter().try_for_each(|member| write!(f, " {}", member.id))?;
        write!(f, " from {}", self.start)?;
        self.passive.iter().try_for_each(|id| write!(f, ", {id} passive"))
    }
}

/// The content of NEWVIEW: a view, and the log that it continues.
#[derive(Clone, Debug)]
pub(super) struct NewView {
    pub(super) view: View,
    /// The replica whose log was chosen, and that log's boundaries.
    pub(super) source: ReplicaId,
    pub(super) boundaries: Vec<Boundary>,
    /// Whether NEWVIEW and the view's entry name the voters. They do not before the list first changes.
    pub(super) names_voters: bool,
}

impl NewView {
    /// The view's first entry.
    pub(super) fn entry(&self) -> Entry {
        let View { number, members, start, quorum, .. } = self.view.clone();
        Entry {
            seq: start,
            view: number,
            body: Body::View(members, self.names_voters.then_some(quorum)),
        }
    }
}

/// The chunk that announces a view.
pub(super) fn new_view_chunk(new_view: &NewView) -> Chunk {
    let NewView { view, source, boundaries, names_voters } = new_view.clone();
    let View { number, members, start, quorum, passive } = view;
    Chunk::NewView {
        number,
        members,
        start,
        source,
        boundaries,
        quorum: names_voters.then_some(quorum),
        passive,
    }
}
