//! The long bodies of the items, which the state knows only by their stubs (docs/internals/backlog.md, B2).
//!
//! A live body is *loose* (here, in memory), *stored* (in a file) or *missing*. Which of these it is differs between replicas,
//! and never decides what an operation does.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound::{Excluded, Included};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;

use crate::core::jobs::packed::Table;
use crate::core::jobs::tree::Tree;
use crate::core::planted::{PlantedBug, planted};
use crate::model::codec::Malformed;
use crate::model::operation::Executed;
use crate::model::operation::work::Content;
use crate::model::operation::work::task::TaskHash;
use crate::model::types::Stub;

/// A content of more bytes gets a stub. Below that, stub and catalog would save little.
pub(super) const SHORT: usize = 256;

/// Tells whether a body is in one of this replica's files. The default knows none.
#[derive(Clone, Default)]
pub struct Stored(Option<Arc<dyn Fn(Stub) -> bool + Send + Sync>>);

impl Stored {
    /// Asks `has`, which must not wait for a disk.
    pub fn by(has: impl Fn(Stub) -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(has)))
    }

    pub(crate) fn has(&self, stub: Stub) -> bool {
        self.0.as_ref().is_some_and(|has| has(stub))
    }
}

impl fmt::Debug for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Stored")
    }
}

/// What a replica knows about the long bodies of its state.
#[derive(Debug, Default)]
pub struct Bodies {
    /// The last number that was given out. Only this is a part of the replicated state.
    pub(super) last: u64,
    /// The numbers of the live bodies: a bit for each, in words by number / 64.
    live: Tree<u64, u64>,
    /// For each body of several items, how many there are besides the first. Only publishing makes those.
    sharers: Table<u64, u32>,
    /// The bytes that those would take with bodies of their own.
    pub(super) saved_bytes: u64,
    bytes: u64,
    loose: Tree<u64, (Stub, Content)>,
    loose_bytes: u64,
    missing: BTreeMap<u64, Stub>,
    missing_bytes: u64,
    /// [`Self::drop_stored`] has looked at the numbers through this one.
    sifted: u64,
    pub(super) planted: Option<PlantedBug>,
}

impl Bodies {
    /// A copy that does not know which bodies are missing. After a lost disk, that is a list of all.
    pub(super) fn fork(&self) -> Self {
        let (live, sharers, loose) = (self.live.clone(), self.sharers.clone(), self.loose.clone());
        Self {
            live,
            sharers,
            loose,
            missing: BTreeMap::new(),
            missing_bytes: 0,
            sifted: 0,
            ..*self
        }
    }

    /// What the state keeps of a pushed content: itself, or a stub with this number.
    pub(super) fn reduce(content: &Content, number: u64) -> Content {
        if content.len() <= SHORT {
            return content.clone();
        }
        let task = Some(content.task()).filter(|name| !name.is_empty());
        content.reduced_to(Stub::of(number, content.bytes()), task.map(TaskHash::of))
    }

    /// An item was pushed with this stub for this content.
    pub(super) fn add(&mut self, stub: Stub, content: Content) {
        self.last = self.last.max(stub.number);
        if self.note_live(stub) {
            self.hold(stub, content);
        }
    }

    /// An item has left its queue, with its stub if it had one. Its body lives on while another item has it.
    pub(super) fn leave(&mut self, stub: Option<Stub>) {
        stub.into_iter().for_each(|stub| self.free(stub));
    }

    /// The same for any stub, also that of a checkpoint or a result.
    pub(super) fn free(&mut self, stub: Stub) {
        if let Some(others) = self.others_with(stub.number).checked_sub(1) {
            match others {
                0 => self.sharers.remove(&stub.number),
                _ => self.sharers.insert(&stub.number, &others),
            };
            self.saved_bytes = self.saved_bytes.saturating_sub(stub.length.into());
            if !planted!(in self.planted, FreeSharedBody) {
                return;
            }
        }
        if let Some(word) = self.live.get_mut(&(stub.number / 64)) {
            *word &= !bit(stub.number);
            if *word == 0 {
                self.live.remove(&(stub.number / 64));
            }
        }
        // A snapshot does not prove that the stubs of one number agree.
        self.bytes = self.bytes.saturating_sub(stub.length.into());
        self.drop_loose(stub);
        self.found(stub.number);
    }

    /// One more item has this body. False if it was live before.
    pub(super) fn note_live(&mut self, stub: Stub) -> bool {
        let is_new = set_bit(&mut self.live, stub.number);
        if is_new {
            self.bytes += u64::from(stub.length);
        } else {
            self.sharers.insert(&stub.number, &(self.others_with(stub.number) + 1));
            self.saved_bytes += u64::from(stub.length);
        }
        is_new
    }

    /// Each of these stubs once.
    pub(super) fn each_once(&self, all: impl Iterator<Item = Stub>) -> impl Iterator<Item = Stub> {
        let mut seen = Tree::default();
        all.filter(move |it| self.others_with(it.number) == 0 || set_bit(&mut seen, it.number))
    }

    /// These bodies are missing, and no others.
    pub(super) fn set_missing(&mut self, missing: BTreeMap<u64, Stub>) {
        self.missing_bytes = missing.values().map(|stub| u64::from(stub.length)).sum();
        self.missing = missing;
    }

    /// All items of a snapshot have these stubs. With `can_share`, several can have the same one.
    pub(super) fn count(
        &mut self,
        stubs: impl Iterator<Item = Stub>,
        can_share: bool,
    ) -> Result<(), Malformed> {
        for stub in stubs {
            let is_other = self.loose.get(&stub.number).is_some_and(|(its, _)| *its != stub);
            if stub.number > self.last || !(self.note_live(stub) || can_share) || is_other {
                return Err(Malformed("an item's stub contradicts the rest of the state"));
            }
        }
        // A deleted queue frees its items late.
        let loose = self.all_loose().map(|(stub, _)| stub);
        let left: Vec<Stub> = loose.filter(|stub| !self.is_live(stub.number)).collect();
        left.into_iter().for_each(|stub| self.drop_loose(stub));
        Ok(())
    }

    /// The invariants, if the items, checkpoints and results have these stubs.
    pub(super) fn check_invariants(&self, stubs: impl Iterator<Item = Stub>) {
        let mut fresh = Self::default();
        for stub in stubs {
            assert!(stub.number <= self.last, "a body's number was given out");
            fresh.note_live(stub);
        }
        assert!(self.live == fresh.live, "a body is live while a stub names it, and no longer");
        assert!(self.sharers == fresh.sharers, "a shared body counts its stubs");
        let bytes = |it: &Self| [it.bytes, it.saved_bytes];
        assert_eq!(bytes(self), bytes(&fresh), "the bytes of the bodies are counted");
        let loose: u64 = self.all_loose().map(|(stub, _)| u64::from(stub.length)).sum();
        assert_eq!(self.loose_bytes, loose, "the bytes of the loose bodies are counted");
    }

    /// How many items have a body besides the first.
    fn others_with(&self, number: u64) -> u32 {
        if self.sharers.is_empty() { 0 } else { self.sharers.get(&number).unwrap_or(0) }
    }

    /// Keeps a body in memory.
    pub(super) fn hold(&mut self, stub: Stub, content: Content) {
        self.loose_bytes += u64::from(stub.length);
        if let Some((before, _)) = self.loose.insert(stub.number, (stub, content)) {
            self.loose_bytes -= u64::from(before.length);
        }
    }

    /// The last number that was given out; 0 before the first.
    pub fn last(&self) -> u64 {
        self.last
    }

    /// Whether an item has the body with this number.
    pub fn is_live(&self, number: u64) -> bool {
        self.live.get(&(number / 64)).is_some_and(|word| word & bit(number) != 0)
    }

    /// Whether the item of this number has left for good. A higher number can be of a push that this state has yet to reach.
    pub fn is_garbage(&self, number: u64) -> bool {
        number <= self.last && !self.is_live(number)
    }

    /// All runs of numbers from `from` on that are garbage, in order.
    pub(crate) fn garbage_from(&self, from: u64) -> impl Iterator<Item = RangeInclusive<u64>> {
        let words = self.live.iter_from(Included(&(from / 64)));
        let live = words.flat_map(|(index, word)| runs_in(*index, *word));
        let (end, mut next) = (self.last + 1, from);
        live.chain(std::iter::once(end..end)).filter_map(move |live| {
            let first = next;
            next = next.max(live.end);
            (first < live.start).then(|| first..=live.start - 1)
        })
    }

    /// The bytes of all live bodies.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The bytes of the loose ones.
    pub fn loose_bytes(&self) -> u64 {
        self.loose_bytes
    }

    /// The bytes of the missing ones.
    pub fn missing_bytes(&self) -> u64 {
        self.missing_bytes
    }

    /// The missing ones, by number.
    pub fn missing(&self) -> &BTreeMap<u64, Stub> {
        &self.missing
    }

    /// A body, if it is loose.
    pub fn loose(&self, stub: Stub) -> Option<&Content> {
        self.loose.get(&stub.number).filter(|(its, _)| *its == stub).map(|(_, content)| content)
    }

    /// All loose bodies, oldest first.
    pub fn all_loose(&self) -> impl Iterator<Item = (Stub, &Content)> {
        self.loose.values().map(|(stub, content)| (*stub, content))
    }

    /// The oldest loose bodies with numbers up to `through`, until they have so many bytes.
    pub(crate) fn oldest_loose(&self, through: u64, bytes: u64) -> Vec<(Stub, Bytes)> {
        let mut taken = 0;
        let oldest = self.all_loose().take_while(|(stub, _)| {
            let has_capacity = taken < bytes;
            taken += u64::from(stub.length);
            has_capacity && stub.number <= through
        });
        oldest.map(|(stub, content)| (stub, content.shared())).collect()
    }

    /// Frees the memory of a body.
    pub(crate) fn drop_loose(&mut self, stub: Stub) {
        if self.loose(stub).is_some() {
            self.loose.remove(&stub.number);
            self.loose_bytes -= u64::from(stub.length);
        }
    }

    /// Frees the bodies that came since the last call and are in files already. So reading a log takes no more memory than
    /// writing it did.
    pub(crate) fn drop_stored(&mut self, stored: &Stored) {
        loop {
            let next = self.loose.iter_from(Excluded(&self.sifted)).next();
            let Some((&number, &(stub, _))) = next else { return };
            self.sifted = number;
            if stored.has(stub) {
                self.drop_loose(stub);
            }
        }
    }

    /// Frees the oldest bodies until the others have at most so many bytes.
    pub(crate) fn drop_loose_beyond(&mut self, bytes: u64) {
        while self.loose_bytes > bytes
            && let Some((_, (stub, _))) = self.loose.pop_first()
        {
            self.loose_bytes -= u64::from(stub.length);
        }
    }

    /// A body is in no file. It is missing, unless it is loose or its item has left.
    pub(crate) fn miss(&mut self, stub: Stub) {
        if self.is_live(stub.number) && !self.loose.contains_key(&stub.number) {
            self.found(stub.number);
            self.missing.insert(stub.number, stub);
            self.missing_bytes += u64::from(stub.length);
        }
    }

    /// A body is missing no longer.
    pub(crate) fn found(&mut self, number: u64) {
        if let Some(stub) = self.missing.remove(&number) {
            self.missing_bytes -= u64::from(stub.length);
        }
    }

    /// Keeps a body that another replica sent, and says whether it was missing. None if the bytes are not that body.
    pub(crate) fn supply_fetched(&mut self, stub: Stub, body: Bytes) -> Option<bool> {
        let content = stub.matches(&body).then(|| Content::share(body).ok()).flatten()?;
        Some(self.supply(stub, &content))
    }

    /// Keeps a body if it is missing, and says whether it was.
    fn supply(&mut self, stub: Stub, content: &Content) -> bool {
        let is_missing = self.missing.get(&stub.number) == Some(&stub);
        if is_missing {
            self.found(stub.number);
            self.hold(stub, content.clone());
        }
        is_missing
    }

    /// Moves the loose bodies that `other` misses there, and frees the rest.
    pub(crate) fn hand_over(&mut self, other: &mut Self) {
        self.loose_bytes = 0;
        for (stub, content) in std::mem::take(&mut self.loose).values() {
            other.supply(*stub, content);
        }
    }

    /// Puts loose bodies in the place of an answer's stubs.
    pub(crate) fn complete(&self, answer: &mut Executed) {
        for kept in answer.contents_mut() {
            if let Some(content) = kept.stub().and_then(|stub| self.loose(stub)) {
                *kept = content.clone();
            }
        }
    }
}

fn bit(number: u64) -> u64 {
    1 << (number % 64)
}

/// False if it was set before.
fn set_bit(words: &mut Tree<u64, u64>, number: u64) -> bool {
    let word = words.get_or_default(&(number / 64));
    std::mem::replace(word, *word | bit(number)) != *word
}

/// The runs of numbers whose bits are set in a word.
fn runs_in(index: u64, mut word: u64) -> impl Iterator<Item = Range<u64>> {
    std::iter::from_fn(move || {
        let first = word.trailing_zeros();
        let end = first + word.checked_shr(first)?.trailing_ones();
        word &= u64::MAX.checked_shl(end).unwrap_or(0);
        Some(index * 64 + u64::from(first)..index * 64 + u64::from(end))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn the_runs_of_garbage_have_all_garbage_and_nothing_else() {
        let mut random = Random::new(1);
        for round in 0..200 {
            let mut bodies = Bodies { last: 300, ..Bodies::default() };
            // Long runs of both kinds, and short ones.
            let (mut is_live, change) = (round % 2 == 0, [2, 20, 200][round % 3]);
            for number in 1..=bodies.last {
                is_live ^= random.below(change) == 0;
                if is_live {
                    bodies.note_live(Stub { number, length: 1, check: 0 });
                }
            }
            let from = 1 + random.below(320);
            let expected = (from..400).filter(|number| bodies.is_garbage(*number));
            assert!(bodies.garbage_from(from).flatten().eq(expected), "round {round}");
        }
    }
}
