//! What is durably known of each replica's incarnations: the last view that named it, and the incarnation below which its
//! promises no longer count.
//!
//! A view names only replicas that promised it. So if any log has a view that names a replica, and that replica has promised
//! less, it has lost what was on its disk.

use crate::core::messages::entry::{
    Body, Entry, decode_member, decode_view_number, encode_member, encode_view_number,
};
use crate::core::messages::wire::MAX_NUMBER;
use crate::core::replica::ids::by_id;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::{Incarnation, MAX_SLOTS, Member, ReplicaId, ReplicaSet, ViewNumber};

/// What is known of one replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct KnownIncarnation {
    /// Promises of earlier incarnations do not count. This is the highest incarnation that a view named, or that asked to
    /// recover a lost disk.
    pub(crate) fence: Incarnation,
    /// The last view that named it, and in which incarnation; `NONE` if none did.
    pub(crate) view: ViewNumber,
    pub(crate) named: Incarnation,
}

/// By replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Incarnations([KnownIncarnation; MAX_SLOTS]);

impl Default for Incarnations {
    fn default() -> Self {
        let (none, view) = (Incarnation(0), ViewNumber::NONE);
        Self([KnownIncarnation { fence: none, view, named: none }; MAX_SLOTS])
    }
}

impl Incarnations {
    /// What is known of a replica.
    pub(crate) fn of(&self, id: ReplicaId) -> KnownIncarnation {
        self.0[id.index()]
    }

    /// Promises of a replica's earlier incarnations do not count any more. Says whether that is new.
    pub(crate) fn raise_fence(&mut self, Member { id, incarnation }: Member) -> bool {
        let fence = &mut self.0[id.index()].fence;
        let new = incarnation > *fence;
        *fence = incarnation.max(*fence);
        new
    }

    /// Notes the members that an entry names, if it begins a view.
    pub(crate) fn note(&mut self, entry: &Entry) {
        let Body::View(members, _) = &entry.body else {
            return;
        };
        for member in members {
            self.raise_fence(*member);
            let it = &mut self.0[member.id.index()];
            if entry.view > it.view {
                (it.view, it.named) = (entry.view, member.incarnation);
            }
        }
    }

    /// Adds what `other` knows.
    pub(super) fn merge(&mut self, other: &Self) {
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            own.fence = own.fence.max(other.fence);
            if other.view > own.view {
                (own.view, own.named) = (other.view, other.named);
            }
        }
    }

    /// Whether it has a number that no replica can send while ids are below `replicas`.
    pub(super) fn exceed(&self, replicas: usize) -> bool {
        self.each().any(|(id, it)| {
            let known = it.fence > Incarnation(0) || it.view != ViewNumber::NONE;
            known && id.index() >= replicas
                || it.fence.0 > MAX_NUMBER
                || it.named.0 > MAX_NUMBER
                || it.view.round > MAX_NUMBER
        })
    }

    /// The replicas of which anything is known.
    pub(crate) fn ids(&self) -> ReplicaSet {
        ReplicaSet::ANY.filter(|id| self.of(id).fence > Incarnation(0))
    }

    /// The members of the last view that is known; none before the first.
    pub(crate) fn last_members(&self) -> ReplicaSet {
        let last = self.0.iter().map(|it| it.view).max().filter(|it| *it != ViewNumber::NONE);
        ReplicaSet::ANY.filter(|id| Some(self.of(id).view) == last)
    }

    /// The fences that there are, in id order.
    pub(crate) fn fences(&self) -> Vec<Member> {
        let all = self.each().map(|(id, it)| Member { id, incarnation: it.fence });
        all.filter(|fence| fence.incarnation > Incarnation(0)).collect()
    }

    fn each(&self) -> impl Iterator<Item = (ReplicaId, KnownIncarnation)> {
        by_id(self.0)
    }

    /// Appends its bytes: for each replica of which something is known, its id, fence, view and
    /// its incarnation in that.
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        let known = || self.each().filter(|(_, it)| it.fence > Incarnation(0));
        writer.count(known().count());
        for (id, it) in known() {
            encode_member(Member { id, incarnation: it.fence }, writer);
            encode_view_number(it.view, writer);
            writer.varint(it.named.0);
        }
    }

    /// Reads its bytes.
    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut incarnations = Self::default();
        for _ in 0..reader.count(MAX_SLOTS)? {
            let Member { id, incarnation } = decode_member(reader)?;
            let view = decode_view_number(reader)?;
            let named = Incarnation(reader.varint()?);
            incarnations.0[id.index()] = KnownIncarnation { fence: incarnation, view, named };
        }
        Ok(incarnations)
    }
}
