//! Runs in which the list of replicas changes. Their `replicas` are all machines, the spare ones too.

use super::{EVERY_SIZE_FROM, Fault, Loss, Options, SECOND};
use crate::random::Random;
use ftqueue::testing::{MAX_SLOTS, MAX_TRANSFER};

/// One in so many seeds of the nightly hunts changes its list.
const ONE_IN: u64 = 4;

/// The seeds that do, counted from 0.
pub(crate) fn seed_with_changes(number: u64) -> u64 {
    EVERY_SIZE_FROM + ONE_IN * number + ONE_IN - 1
}

/// How many replicas the first start has, and how many machines there are, if a seed changes its list.
pub(super) fn machines_of(seed: u64) -> Option<(usize, usize)> {
    let mut random = Random::new(seed ^ 0x6c69_7374_0000_0000);
    let first = random.pick(&[1, 1, 3, 3, 3, 3, 3, 5, 5, 5, 7, 9]);
    let machines = MAX_SLOTS.min(first + random.pick(&[2, 3, 4]));
    (seed >= EVERY_SIZE_FROM && seed % ONE_IN == ONE_IN - 1).then_some((first, machines))
}

impl Options {
    /// How many replicas the first start has.
    pub(crate) fn first_replicas(&self) -> usize {
        self.changes_from.unwrap_or(self.replicas)
    }

    /// The same run with an operator, and with a load that lasts for several changes.
    pub(super) fn with_drawn_changes(mut self) -> Self {
        let Some((first, _)) = machines_of(self.seed) else { return self };
        self.changes_from = Some(first);
        self.max_message.get_or_insert(MAX_TRANSFER);
        (self.clients, self.pipeline, self.short) = (self.clients.min(16), 1, false);
        self.think = 7 * SECOND * self.clients as u64 / self.operations as u64;
        // The operator decides which machines die for good.
        self.broken.clear();
        for (_, _, fault) in &mut self.faults {
            // Only a replica that knows better detects these, and the operator may destroy it.
            if let Fault::LoseDisk { how: how @ (Loss::OldCopy | Loss::Misdirected), .. } = fault {
                *how = Loss::Wiped;
            }
        }
        // A machine whose syncs take seconds longer than those of the voters is never added. So all are slow, or none.
        let slows = |(.., fault): &(u64, usize, Fault)| matches!(fault, Fault::DiskSlows { .. });
        if let Some(&(at, ..)) = self.faults.iter().find(|fault| slows(fault)) {
            self.faults.retain(|fault| !slows(fault));
            let slow = Fault::DiskSlows { least: SECOND / 5, most: SECOND / 3 };
            self.faults.extend((0..self.replicas).map(|node| (at, node, slow)));
        }
        self
    }
}
