//! Recorded logs give the answers, snapshots, sizes and digests that the released programs gave.
//!
//! If a hash differs, a replica would replay a stored log into another state. Never change a hash: change the code back.
#![allow(clippy::disallowed_methods, reason = "these tests read the logs and the source")]

mod comparisons;
mod flips;
mod replay;

use std::collections::BTreeSet;
use std::fs;

use self::comparisons::Comparison;
use self::flips::Case;
use self::replay::Log;

/// Parts of the lines whose comparisons only matter with their later level, and why they do not with the earlier one.
const ONE_SIDED: [(&str, &str); 2] = [
    ("GROUP_RATE if", "it only refuses a damaged snapshot"),
    ("Topics came with", "it only refuses a damaged snapshot"),
];

/// A log, and the lines that a released program gave for it.
struct Recorded {
    log: Log,
    hashes: Vec<String>,
}

impl Recorded {
    fn all() -> Vec<Self> {
        ["level-4", "level-5"].into_iter().flat_map(Self::read).collect()
    }

    fn read(file: &str) -> Vec<Self> {
        let path = format!("{}/tests/released/logs/{file}", env!("CARGO_MANIFEST_DIR"));
        let hashes = fs::read_to_string(format!("{path}.hashes")).unwrap();
        let with_hashes = |log: Log| {
            let its = hashes.lines().filter(|line| line.split(' ').next() == Some(&log.name));
            Self { hashes: its.map(String::from).collect(), log }
        };
        let logs = replay::read(&fs::read(format!("{path}.gz")).unwrap());
        let all = Vec::from_iter(logs.into_iter().map(with_hashes));
        assert_eq!(all.iter().map(|it| it.hashes.len()).sum::<usize>(), hashes.lines().count());
        all
    }

    /// The first line that differs: as it is, and as it was recorded. The replay ends there.
    fn first_difference(&self) -> Option<(Option<String>, Option<&String>)> {
        let (mut found, mut recorded) = (self.log.replay(), self.hashes.iter());
        let pairs = std::iter::repeat_with(|| (found.next(), recorded.next()));
        let mut pairs = pairs.take(self.hashes.len() + 1);
        pairs.find(|(found, recorded)| found.as_ref() != *recorded)
    }

    /// Replays it as it is, which must give its hashes.
    fn cases(&self) -> BTreeSet<Case> {
        let columns = "log, entry, answers, snapshot, sizes, digest";
        flips::reached_by(|| assert_eq!(self.first_difference(), None, "{columns}"))
    }
}

#[test]
fn each_log_gives_its_recorded_hashes() {
    Recorded::all().iter().for_each(|it| drop(it.cases()));
}

/// Each comparison is flipped twice: for the last level with the earlier rule, and for the first level with the later one.
#[test]
fn flipping_any_comparison_of_levels_changes_a_hash() {
    let comparisons = comparisons::all();
    let mut left = BTreeSet::from_iter(comparisons.iter().flat_map(|it| it.cases));
    for (part, _) in ONE_SIDED {
        let found = Vec::from_iter(comparisons.iter().filter(|it| it.text.contains(part)));
        assert_eq!(found.len(), 1, "one comparison must have `{part}`");
        left.remove(&found[0].cases[0]);
    }
    // The short logs come first, and each is made for a few comparisons.
    let mut all = Recorded::all();
    all.sort_by_key(|it| it.log.length());
    for recorded in &all {
        if left.is_empty() {
            return;
        }
        let reached = recorded.cases();
        let differs = |case| flips::fails_with(case, || recorded.first_difference().is_none());
        left.retain(|case| !(reached.contains(case) && differs(*case)));
    }
    let unpinned = |it: &Comparison| {
        let Case { file, line, level } = it.cases.into_iter().find(|case| left.contains(case))?;
        Some(format!("\n{file}:{line}, at level {level}: {}", it.text))
    };
    let unpinned: String = comparisons.iter().filter_map(unpinned).collect();
    assert!(left.is_empty(), "no recorded log depends on these comparisons:{unpinned}");
}
