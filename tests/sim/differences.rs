//! One replica gets another state than the others. A run ends only once that is found and repaired.

use ftqueue::testing::MAX_TRANSFER;

use crate::hunt::run_all;
use crate::options::{Fault, Options, SECOND};
use crate::world::World;

#[test]
fn a_difference_is_repaired_beside_other_faults() {
    let total = run_all(100, |seed| {
        let mut options = Options::of_seed(seed);
        options.differs = Some(seed as usize / 2 % options.replicas);
        options.max_message.get_or_insert(MAX_TRANSFER);
        // A log that is written again would bring the difference to the disk, where the checks do not expect it.
        options.faults.retain(|(_, _, fault)| !matches!(fault, Fault::LoseDisk { .. }));
        options.broken.clear();
        (options.replicas > 1 && options.changes_from.is_none())
            .then(|| World::new(options, None).run())
    });
    total.assert_taken(&["entries_kept_in_repair", "alarm_needed_an_operator"]);
}

#[test]
fn a_state_that_takes_minutes_to_hash_is_compared() {
    let (hashing, differs) = (Some(125 * SECOND), Some(1));
    World::new(Options { hashing, differs, operations: 200, ..Options::lossy(3, 0) }, None).run();
}
