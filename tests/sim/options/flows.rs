//! Runs whose workers run flows. They are short and small, so that many can run.

use super::{CALLS_FROM, Fault, MILLISECOND, Options, SHORT_SLICES_FROM};

/// How many flows a run sends.
const FLOWS: usize = 3;

impl Options {
    /// Takes the faults and body files of a seed that has a backlog, and loses a process or a disk while flows run.
    pub(crate) fn of_flows(number: u64) -> Self {
        // Larger clusters and changes of the list take several times as long.
        let (replicas, changes) = match number % 50 {
            0 => (5, true),
            1..4 => (5, false),
            4 | 5 => (1, false),
            _ => (3, false),
        };
        let busy = CALLS_FROM + 100 * MILLISECOND..CALLS_FROM + 700 * MILLISECOND;
        let hits = |(at, _, fault): &(u64, usize, Fault)| {
            busy.contains(at) && matches!(fault, Fault::Crash { .. } | Fault::LoseDisk { .. })
        };
        let fits = |it: &Self| {
            (it.replicas, it.changes_from.is_some()) == (replicas, changes)
                && it.backlog.is_some()
                && it.faults.iter().any(hits)
                && it.faults_until() > busy.end
                // With slow disks, most steps would only ask for acks.
                && (it.longest_sync() <= 5 * MILLISECOND || number.is_multiple_of(7))
                // While a replica is permanently broken, the level of flows may never be reached.
                && it.broken.is_empty()
        };
        let found = (SHORT_SLICES_FROM + 10_000 * number..).map(Self::of_seed).find(fits);
        Self {
            flows: true,
            handlers: !number.is_multiple_of(3),
            pushes: FLOWS,
            clients: 0,
            operations: 0,
            topics: false,
            sqs: false,
            ..found.expect("the seeds do not end")
        }
        .with_drawn_life_cycle()
    }
}
