//! Many seeds, and what their failures said.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::sync::Mutex;

use crate::oracle::Property;
use crate::plan::Plan;
use crate::story::{self, Path};
use crate::threads::{each_on_all_cores, panic_of};
use crate::world;

/// A long hunt goes on until so many seeds have failed, so that it finds short stories.
const MOST_FAILED: usize = 200;
/// So many seeds reach every rare path, and catch every wrong rule.
pub(crate) const RUNS: u64 = 400;

/// A number of the environment.
pub(crate) fn from_environment(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok()?;
    Some(value.parse().unwrap_or_else(|_| panic!("{name} is a number")))
}

/// Runs these seeds on all cores. Gives how many reached each path.
///
/// # Panics
/// If any fails, with the shortest stories of each kind of failure.
pub(crate) fn all(seeds: Range<u64>) -> BTreeMap<Path, u64> {
    let (reached, failed) = (Mutex::new(BTreeMap::new()), Mutex::new(Vec::new()));
    each_on_all_cores(seeds.end - seeds.start, |number| {
        let seed = seeds.start + number;
        match panic_of(|| world::run(&Plan::of(seed))) {
            Ok(report) => {
                let mut reached = reached.lock().unwrap();
                report.paths.into_iter().for_each(|it| *reached.entry(it).or_default() += 1);
            }
            Err(said) => failed.lock().unwrap().push((story::length(), seed, said)),
        }
        failed.lock().unwrap().len() < MOST_FAILED
    });
    let mut failed = failed.into_inner().unwrap();
    failed.sort();
    let mut kinds = BTreeMap::<String, Vec<_>>::new();
    for failure @ (_, _, said) in &failed {
        let kind = said.lines().next().unwrap_or_default().replace(char::is_numeric, "");
        kinds.entry(kind).or_default().push(failure);
    }
    let mut text = String::new();
    for failures in kinds.values() {
        let (lines, seed, said) = failures[0];
        let others = Vec::from_iter(failures.iter().skip(1).take(5).map(|(_, seed, _)| seed));
        let more = failures.len() - 1;
        writeln!(text, "seed {seed}, {lines} lines, and {more} more {others:?}: {said}").unwrap();
    }
    assert!(
        failed.is_empty(),
        "{text}repeat one with: FTQ_SEED=… cargo test --all-features --test life -- replay"
    );
    reached.into_inner().unwrap()
}

/// Runs plans with wrong rules until the oracle has found each of these properties broken. It takes only seeds that must pass
/// under the right rules, so a finding is no fault of the oracle.
pub(crate) fn until_broken(properties: &[Property], plan: impl Fn(u64) -> Plan) {
    let mut left = properties.to_vec();
    for seed in 1..=RUNS {
        // The first finding ends a run, so it must not be one that is not looked for.
        let plan = Plan { properties: left.clone(), checks_state: false, ..plan(seed) };
        if let Err(said) = panic_of(|| world::run(&plan)) {
            println!("seed {seed}: {said}");
            left.retain(|property| !said.starts_with(&format!("{property:?}: ")));
        }
        if left.is_empty() {
            return;
        }
    }
    panic!("none of {RUNS} seeds broke {left:?}");
}
