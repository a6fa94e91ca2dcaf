//! The fragments of one transfer, until all are there.

use bytes::Bytes;

use crate::core::messages::wire::{MAX_ASKED, Transfer};
use crate::model::types::ReplicaId;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// It must be asked for.
    Missing,
    /// It is in flight, as far as is known.
    Awaited,
    Held,
}

/// A transfer in progress.
#[derive(Debug)]
pub(super) struct Assembly {
    pub(super) transfer: Transfer,
    /// The replica that is asked for it.
    pub(super) holder: ReplicaId,
    fragments: Vec<State>,
    /// How many fragments are not held.
    lacking: usize,
    /// Up to the end of the last fragment that came.
    bytes: Vec<u8>,
}

impl Assembly {
    pub(super) fn new(transfer: Transfer, holder: ReplicaId) -> Self {
        let lacking = transfer.fragments();
        Self {
            transfer,
            holder,
            fragments: vec![State::Missing; lacking],
            lacking,
            bytes: Vec::new(),
        }
    }

    /// Keeps a fragment. Says whether it is new.
    pub(super) fn insert(&mut self, index: usize, bytes: &[u8]) -> bool {
        if std::mem::replace(&mut self.fragments[index], State::Held) == State::Held {
            return false;
        }
        self.lacking = self.lacking.saturating_sub(1);
        let range = self.transfer.range_of(index);
        if range.start < self.bytes.len() {
            self.bytes[range].copy_from_slice(bytes);
        } else {
            self.bytes.reserve_exact(self.transfer.length - self.bytes.len());
            self.bytes.resize(range.start, 0);
            self.bytes.extend_from_slice(bytes);
        }
        true
    }

    /// For a planted bug: counts a fragment that is not new.
    pub(super) fn count_again(&mut self) {
        self.lacking = self.lacking.saturating_sub(1);
    }

    pub(super) fn is_whole(&self) -> bool {
        self.lacking == 0
    }

    pub(super) fn into_bytes(self) -> Bytes {
        self.bytes.into()
    }

    /// The fragments that the next request can ask for.
    pub(super) fn missing(&self) -> impl Iterator<Item = usize> {
        let is_missing = |index: &usize| self.fragments[*index] == State::Missing;
        let from_first = (0..self.fragments.len()).skip_while(move |index| !is_missing(index));
        from_first.take(MAX_ASKED).filter(is_missing)
    }

    /// The first fragment that is not held.
    pub(super) fn first_lacking(&self) -> usize {
        self.fragments.iter().take_while(|state| **state == State::Held).count()
    }

    /// A fragment is in flight.
    pub(super) fn expect(&mut self, index: usize) {
        self.fragments[index] = State::Awaited;
    }

    /// A fragment will not come unless it is asked for again.
    pub(super) fn give_up(&mut self, index: usize) {
        if self.fragments[index] == State::Awaited {
            self.fragments[index] = State::Missing;
        }
    }

    /// From now on, all missing fragments are requested from another replica.
    pub(super) fn turn_to(&mut self, holder: ReplicaId) {
        self.holder = holder;
        (0..self.fragments.len()).for_each(|index| self.give_up(index));
    }
}
