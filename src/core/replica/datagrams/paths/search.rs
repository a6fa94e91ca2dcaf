//! One search for what passes on a path: first the size, then whether offload works at that size.
//!
//! A missing echo proves nothing, because any datagram can be lost. So the search gives up a size, or offload, only if probes
//! without it arrive while those with it do not. A path that is cut, or merely lossy, changes nothing.

use std::iter::once;
use std::time::Duration;

use crate::core::messages::wire::{MAX_DATAGRAM, MAX_RUN, MIN_PATH, ProbeId};
use crate::model::types::Instant;

/// The sizes that are tried below `max_datagram`, in bytes. Most are a common MTU less the 48 bytes of IPv6 and UDP.
const SIZES: [usize; 8] = [8_952, 1_452, 1_400, 1_352, 1_232, 1_152, 952, MIN_PATH];
/// A size is chosen once it has this many echoes, and no larger one has any.
const ENOUGH_ECHOES: usize = 6;
/// How many probes of each size a round has, and after how many rounds the search gives up.
const PROBES_OF_SIZE: usize = 2;
const SIZE_ROUNDS: u32 = 16;
const OFFLOAD_ROUNDS: u32 = 3;

/// The slots of the test of offload. Those below stand for `max_datagram` and the sizes.
const WITH_OFFLOAD: u8 = SIZES.len() as u8 + 1;
const WITHOUT_OFFLOAD: u8 = WITH_OFFLOAD + 1;

/// How datagrams are sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Mode {
    /// The largest one, in bytes.
    pub(super) size: usize,
    /// Whether several can leave in one system call.
    pub(super) offload: bool,
}

/// Equal probes that are sent one after the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Probes {
    pub(super) id: ProbeId,
    pub(super) mode: Mode,
    pub(super) count: usize,
}

/// A search in progress.
#[derive(Debug)]
pub(super) struct Search {
    number: u64,
    /// The largest first.
    sizes: Vec<usize>,
    has_size: bool,
    tests_offload: bool,
    /// By slot.
    echoes: [usize; WITHOUT_OFFLOAD as usize + 1],
    /// How many rounds of the present test were sent, and when the echoes of the last one are overdue.
    rounds: u32,
    due: Instant,
}

impl Search {
    /// A search up to `largest` bytes. Its `number` tells its echoes from those of earlier ones.
    pub(super) fn new(number: u64, largest: usize, tests_offload: bool) -> Self {
        Self {
            number,
            sizes: once(largest).chain(SIZES.into_iter().filter(|size| *size < largest)).collect(),
            has_size: false,
            tests_offload,
            echoes: Default::default(),
            rounds: 0,
            due: Instant(0),
        }
    }

    pub(super) fn on_echo(&mut self, id: ProbeId) {
        if id.number == self.number
            && let Some(echoes) = self.echoes.get_mut(usize::from(id.slot))
        {
            *echoes += 1;
        }
    }

    /// Writes what was found into `mode`. Returns the probes to send now, or `None` once the search has ended.
    pub(super) fn poll(
        &mut self,
        now: Instant,
        round_trip: Duration,
        mode: &mut Mode,
    ) -> Option<Vec<Probes>> {
        let passed = self.echoes[..self.sizes.len()].iter().position(|echoes| *echoes > 0);
        if !self.has_size
            && let Some(slot) = passed
            && (slot == 0 || self.echoes[slot] >= ENOUGH_ECHOES)
        {
            mode.size = self.sizes[slot];
            (self.has_size, self.rounds, self.due) = (true, 0, now);
        }
        if self.has_size && !self.tests_offload {
            return None;
        }
        if now < self.due {
            return Some(Vec::new());
        }
        let probes = if self.has_size { self.test_offload(mode) } else { self.test_sizes(passed) };
        (self.rounds, self.due) = (self.rounds + 1, now + round_trip);
        probes
    }

    /// The next round tries the sizes down to the largest that has `passed`. The first one tries only the largest of all, which
    /// is enough on an ordinary path.
    fn test_sizes(&self, passed: Option<usize>) -> Option<Vec<Probes>> {
        let last = if self.rounds == 0 { 0 } else { passed.unwrap_or(self.sizes.len() - 1) };
        let probes = (0..).zip(&self.sizes[..=last]).map(|(slot, size)| {
            self.probes(slot, Mode { size: *size, offload: false }, PROBES_OF_SIZE)
        });
        (self.rounds < SIZE_ROUNDS).then(|| probes.collect())
    }

    /// Each round sends the longest run there is, and then as many datagrams one by one. Some devices lose only long runs,
    /// or only their ends. The run goes first, so a short queue on the way is not held against it.
    fn test_offload(&self, mode: &mut Mode) -> Option<Vec<Probes>> {
        let run = MAX_RUN.min(MAX_DATAGRAM / mode.size);
        let [with, without] =
            [WITH_OFFLOAD, WITHOUT_OFFLOAD].map(|slot| self.echoes[usize::from(slot)]);
        let works = with * 2 > without;
        // Only a change needs many echoes. A congested path gives few, and must not get further rounds for that.
        let has_evidence = with.max(without) >= run || works && mode.offload;
        if has_evidence && (works || self.rounds == OFFLOAD_ROUNDS) {
            mode.offload = works;
            return None;
        }
        let round = [(WITH_OFFLOAD, true), (WITHOUT_OFFLOAD, false)]
            .map(|(slot, offload)| self.probes(slot, Mode { offload, ..*mode }, run));
        (self.rounds < OFFLOAD_ROUNDS).then(|| round.to_vec())
    }

    fn probes(&self, slot: u8, mode: Mode, count: usize) -> Probes {
        Probes { id: ProbeId { slot, number: self.number }, mode, count }
    }
}
