//! Makes the bodies of jobs, and accounts for each job until a worker has it.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Instant;

use crate::cli::bench::mix::Random;

/// A body begins with its job's number.
pub(super) const NUMBER_BYTES: usize = size_of::<u64>();
/// Producers pause while the workers are this many jobs or bytes behind. That bounds the ledger, and the cluster's backlog.
const MAX_JOBS: usize = 1_000_000;
const MAX_BYTES: u64 = 256 << 20;

pub(super) struct Ledger {
    /// What follows the number in each body.
    filler: Vec<u8>,
    /// The jobs that can still come, by number.
    open: HashMap<u64, Open>,
    issued: u64,
    /// How many jobs have not come, although their push was answered.
    pub awaited: u64,
    /// How many jobs have come.
    pub arrived: u64,
    /// How often a job came again, as after a lease that ended.
    pub repeated: u64,
    /// How many bodies came that were never pushed.
    pub changed: u64,
}

struct Open {
    due: Instant,
    is_answered: bool,
}

impl Ledger {
    /// For bodies of `size` bytes, at least [`NUMBER_BYTES`].
    pub(super) fn new(size: usize) -> Self {
        let mut random = Random::new(0);
        let filler = (NUMBER_BYTES..size).map(|_| random.below(256) as u8).collect();
        let open = HashMap::new();
        Self { filler, open, issued: 0, awaited: 0, arrived: 0, repeated: 0, changed: 0 }
    }

    /// Whether producers must pause.
    pub(super) fn is_full(&self) -> bool {
        self.open.len() >= MAX_JOBS || self.awaited * self.filler.len() as u64 >= MAX_BYTES
    }

    /// The numbers of new jobs, whose push is due at this time.
    pub(super) fn issue(&mut self, count: u32, due: Instant) -> Range<u64> {
        let numbers = self.issued..self.issued + u64::from(count);
        self.issued = numbers.end;
        self.open.extend(numbers.clone().map(|number| (number, Open { due, is_answered: false })));
        numbers
    }

    pub(super) fn body(&self, number: u64) -> Vec<u8> {
        [&number.to_le_bytes()[..], &self.filler].concat()
    }

    /// Their push was answered, so these jobs must come.
    pub(super) fn answered(&mut self, numbers: Range<u64>) {
        // A worker can be faster than the answer.
        for number in numbers {
            if let Some(open) = self.open.get_mut(&number) {
                open.is_answered = true;
                self.awaited += 1;
            }
        }
    }

    /// Their push was refused, so these jobs cannot come.
    pub(super) fn refused(&mut self, numbers: Range<u64>) {
        for number in numbers {
            self.open.remove(&number);
        }
    }

    /// A worker has this body. Gives when its push was due, if the body is right and has not come before.
    pub(super) fn arrive(&mut self, body: &[u8]) -> Option<Instant> {
        let parts = body.split_first_chunk().filter(|(_, rest)| *rest == self.filler);
        let number = parts.map(|(number, _)| u64::from_le_bytes(*number));
        let Some(number) = number.filter(|number| *number < self.issued) else {
            self.changed += 1;
            return None;
        };
        let Some(Open { due, is_answered }) = self.open.remove(&number) else {
            self.repeated += 1;
            return None;
        };
        self.arrived += 1;
        self.awaited -= u64::from(is_answered);
        Some(due)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_answered_jobs_are_awaited_and_each_counts_once() {
        let (mut ledger, due) = (Ledger::new(20), Instant::now());
        let [answered, _unknown, refused] = [3, 2, 2].map(|count| ledger.issue(count, due));
        assert_eq!(ledger.arrive(&ledger.body(0)), Some(due), "before the answer");
        ledger.answered(answered);
        ledger.refused(refused);
        assert_eq!((ledger.awaited, ledger.open.len()), (2, 4));

        let mut damaged = ledger.body(2);
        damaged[19] ^= 1;
        for wrong in [damaged, ledger.body(7), Vec::new()] {
            assert_eq!(ledger.arrive(&wrong), None);
        }
        let came = [1, 1, 3].map(|number| ledger.arrive(&ledger.body(number)));
        assert_eq!(came, [Some(due), None, Some(due)]);
        let Ledger { awaited, arrived, repeated, changed, .. } = ledger;
        assert_eq!((awaited, arrived, repeated, changed), (1, 3, 1, 3));
    }

    #[test]
    fn producers_pause_while_workers_are_far_behind() {
        let mut ledger = Ledger::new(NUMBER_BYTES + (1 << 20));
        let numbers = ledger.issue(256, Instant::now());
        ledger.answered(numbers);
        assert!(ledger.is_full());
        ledger.arrive(&ledger.body(0));
        assert!(!ledger.is_full());
    }
}
