//! What children have returned to the parents in one queue.

use crate::core::jobs::packed::{Pages, Table, packed, split_key};
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::Content;
use crate::model::types::Stub;

/// Parents are ranked in steps of so many bytes, from the first full one on.
const STEP: u64 = 16 << 10;

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Results {
    /// Contents or their stubs, by the parent's id and their number.
    rows: Pages,
    size: Size,
    /// The memory that the rows of each parent take.
    held: Table<u64, u64>,
    /// The parents that hold the most come first. Only people read it.
    ranking: Table<(u64, u64)>,
    /// The parents that have left, and still have rows.
    abandoned: Table<u64>,
}

impl Results {
    pub(in crate::core::jobs::queue) fn is_empty(&self) -> bool {
        self.rows.len() == 0
    }

    pub(super) fn size(&self) -> Size {
        self.size + Size::of_parents(self.held.len())
    }

    /// Whether a parent has any.
    pub(in crate::core::jobs::queue) fn has(&self, id: u64) -> bool {
        self.held.get(&id).is_some()
    }

    /// All from this parent's id and this number on.
    pub(in crate::core::jobs::queue) fn iter_from(
        &self,
        first: (u64, u64),
    ) -> impl Iterator<Item = ((u64, u64), Content)> {
        self.rows
            .iter_from(&packed(&first))
            .map(split_key)
            .map(|(key, row)| (key, Content::own(row)))
    }

    /// Those of one parent with numbers above `after`.
    pub(in crate::core::jobs::queue) fn of(
        &self,
        id: u64,
        after: u64,
    ) -> impl Iterator<Item = (u64, Content)> {
        let rest = self.iter_from((id, after.saturating_add(1)));
        rest.map_while(move |((parent, number), row)| (parent == id).then_some((number, row)))
    }

    /// Adds results of one parent with their numbers. False if one of those was taken.
    pub(in crate::core::jobs::queue) fn add<'a>(
        &mut self,
        id: u64,
        results: impl IntoIterator<Item = (u64, &'a Content)>,
    ) -> bool {
        let (before, mut are_new) = (self.size, true);
        for (number, result) in results {
            are_new &= self.rows.insert(&packed(&(id, number)), result.bytes());
            self.size += Size::of_result(result);
        }
        self.note_change(id, before);
        are_new
    }

    /// Removes up to so many of a parent's first results, and gives how many. The stubs of the long ones go to `freed`.
    pub(super) fn remove_first(&mut self, id: u64, most: usize, freed: &mut Vec<Stub>) -> usize {
        let (before, first) = (self.size, Vec::from_iter(self.of(id, 0).take(most)));
        for (number, result) in &first {
            self.rows.remove(&packed(&(id, *number)));
            self.size -= Size::of_result(result);
            freed.extend(result.stub());
        }
        self.note_change(id, before);
        first.len()
    }

    /// A parent has left.
    pub(in crate::core::jobs::queue) fn abandon(&mut self, id: u64) {
        if self.has(id) {
            self.abandoned.insert(&id, &());
        }
    }

    pub(in crate::core::jobs::queue) fn first_abandoned(&self) -> Option<u64> {
        self.abandoned.first().map(|(id, ())| id)
    }

    /// The id of the parent whose results take the most memory, and those bytes. None while that one is being swept.
    pub(in crate::core::jobs::queue) fn largest(&self) -> Option<(u64, u64)> {
        let ((_, id), ()) = self.ranking.first()?;
        self.abandoned.get(&id).is_none().then_some((id, self.held.get(&id)?))
    }

    pub(super) fn stubs(&self) -> impl Iterator<Item = Stub> {
        self.rows
            .iter_from(&packed(&()))
            .filter_map(|it| Content::stub_in(split_key::<(u64, u64)>(it).1))
    }

    pub(super) fn add_to(&self, digest: &mut Digest) {
        for ((id, number), result) in self.iter_from((0, 0)) {
            digest.add(id);
            digest.add(number);
            digest.add_bytes(result.bytes());
        }
    }

    /// Only this parent's rows have changed since all had the size `before`.
    fn note_change(&mut self, id: u64, before: Size) {
        let old = self.held.get(&id).unwrap_or(0);
        let new = old + self.size.lean - before.lean;
        let ranks = [old, new].map(|bytes| (bytes >= STEP).then_some((!(bytes / STEP), id)));
        super::indexes::shift_entry(&mut self.ranking, ranks, &());
        if new > 0 {
            self.held.insert(&id, &new);
        } else {
            self.held.remove(&id);
            self.abandoned.remove(&id);
        }
    }
}
