//! Paths that silently drop long datagrams, and segmentation offload that loses them. Unlike the other faults of the network,
//! these never heal: the replicas must get around them.
//!
//! Only these runs have replicas that probe. Probes would shift every draw of the seeds in `seeds.txt` and `planted.txt`.

use ftqueue::testing::{MAX_TRANSFER, MIN_PATH};

use crate::carrier::{Change, Paths};
use crate::hunt::run_all;
use crate::options::{CALLS_FROM, MILLISECOND, Options, SECOND};
use crate::random::Random;
use crate::threads::panic_of;
use crate::world::World;

impl Options {
    /// The same with paths that change up to three times while the faults last: all, those of one replica, or any.
    fn with_paths(mut self) -> Self {
        let mut random = Random::new(self.seed ^ 0x7061_7468_7300_0000);
        let replicas = self.replicas as u64;
        let mut changes = Vec::new();
        for _ in 0..random.between(1, 3) {
            let since = random.pick(&[0, 1, 1]) * random.below(self.faults_until().min(2 * SECOND));
            let size = random.pick(&[usize::MAX, 1_472, 1_252, 1_252, 1_172, MIN_PATH]);
            let run = random.pick(&[usize::MAX, usize::MAX, 1, 4]);
            let (one, reach) = (random.below(replicas) as usize, random.below(4));
            for (from, to) in
                (0..self.replicas).flat_map(|a| (0..self.replicas).map(move |b| (a, b)))
            {
                if [true, from == one, to == one, random.per_mille(500)][reach as usize] {
                    changes.push(Change { since, from, to, size, run });
                }
            }
        }
        changes.sort_by_key(|change| change.since);
        self.paths = Paths { are_probed: true, changes };
        self
    }

    /// A local network under load with long messages, all of whose paths change once, after the first calls.
    fn with_one_change(size: usize, run: usize) -> Self {
        let since = CALLS_FROM + 5 * MILLISECOND;
        let changes = (0..9).map(|link| Change { since, from: link / 3, to: link % 3, size, run });
        Self {
            operations: 1_000,
            max_message: Some(MAX_TRANSFER),
            ballast: 50,
            paths: Paths { are_probed: true, changes: changes.collect() },
            ..Self::lossy(3, 0)
        }
    }
}

/// Beside all other faults. `FTQ_FIRST_SEED=… FTQ_RUNS=1` repeats a seed.
#[test]
fn narrow_paths_and_broken_offload() {
    const RUNS: u64 = 100;
    let total =
        run_all(RUNS, |seed| Some(World::new(Options::of_seed(seed).with_paths(), None).run()));
    assert_eq!(total.reached.forbidden(), [""; 0], "what never is to happen");
    total.assert_taken(&["datagrams_split", "offload_lost", "path_too_narrow"]);
}

/// In the first seed, offload cut the parts of one long entry short every time, while the other entries passed. In the others, it
/// lost a short datagram that had the length of the heartbeat before it.
#[test]
fn paths_that_once_failed() {
    for seed in [100_000_000_000_129, 202_612_262_000_239, 202_612_262_000_279] {
        World::new(Options::of_seed(seed).with_paths(), None).run();
    }
}

/// These runs are calm, so no view may change and no call may take a second.
#[test]
fn a_path_that_changes_under_load_costs_no_view() {
    for (size, run, loss) in [
        (1_252, usize::MAX, "path_too_narrow"),
        (usize::MAX, 1, "offload_lost"),
        (548, 1, "offload_lost"),
    ] {
        let report = World::new(Options::with_one_change(size, run), None).run();
        assert!(report.probes.of(loss) > 0, "{loss} did not happen");
    }
}

#[test]
fn replicas_that_do_not_probe_are_caught() {
    let mut options = Options::with_one_change(1_252, usize::MAX);
    options.paths.are_probed = false;
    let said = panic_of(|| World::new(options, None).run()).err().expect("the ring stops");
    assert!(said.contains("after the faults have gone"), "{said}");
}
