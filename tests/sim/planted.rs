//! Each planted bug is caught by a story or within a stated number of seeds. A bug that is not caught means that the
//! checks have a hole, and "no failures" means little.
//!
//! `planted.txt` names the run that caught each bug last, which is tried first. `UPDATE=1` writes that file again.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::path::Path;
use std::sync::Mutex;

use ftqueue::testing::PlantedBug;

use crate::hunt::{JOBS, PUNCTUAL, TOPICS, from_environment, run_script};
use crate::options::{Options, seed_with_changes};
use crate::story::{changes_list, play_with, quick_stories};
use crate::threads::{each_on_all_cores, panic_of};
use crate::world::{SCRIPTS, World, run_bulk};

/// Within how many seeds each bug is caught at the latest. The tests without bugs run all of these, too.
const SEEDS: u64 = 2_000;
/// The same as [`SEEDS`] for rolling upgrades.
const UPGRADES: u64 = 10;
/// And for lists that change.
const CHANGES: u64 = 300;

#[derive(Debug)]
enum Run {
    Story(String),
    Upgrade(u64),
    Backlog(u64),
    Links(&'static str),
    Bulk,
    Seed(u64),
    Changes(u64),
    Jobs(u64),
    Punctual(u64),
    Topics(u64),
    Signals(u64),
}

impl Run {
    /// What a check says, if one catches the bug in this run.
    fn catches(&self, bug: PlantedBug) -> Option<String> {
        let world = |options| World::new(options, Some(bug));
        let run = || match self {
            Self::Story(name) => play_with(name, bug),
            Self::Upgrade(seed) => drop(world(Options::before_upgrade(*seed)).run_upgrade()),
            Self::Backlog(seed) => drop(run_script(*seed, Some(bug))),
            Self::Links(name) => crate::links::run(name, Some(bug)),
            Self::Signals(seed) => crate::oracle::signals::run_with(*seed, bug),
            Self::Bulk => drop(run_bulk(3, Some(bug))),
            Self::Changes(number) => {
                drop(world(Options::of_seed(seed_with_changes(*number))).run())
            }
            Self::Jobs(seed) => drop(world(Options::of_seed(*seed).with_jobs()).run()),
            Self::Punctual(seed) => drop(world(Options::punctual(*seed)).run()),
            Self::Topics(number) => drop(world(Options::of_topics(*number)).run()),
            Self::Seed(seed) => drop(world(Options::of_seed(*seed)).run()),
        };
        panic_of(run).err()
    }
}

#[test]
fn every_planted_bug_is_caught() {
    // `FTQ_BUGS=NoNacks,NumberTwice` tries some.
    let only = std::env::var("FTQ_BUGS").ok();
    // And `FTQ_RUNS=20000` looks further.
    let seeds = from_environment("FTQ_RUNS").unwrap_or(SEEDS);
    let mut runs: Vec<_> = quick_stories().into_iter().map(Run::Story).collect();
    runs.extend(crate::links::CASES.map(|(name, _)| Run::Links(name)));
    runs.push(Run::Bulk);
    runs.extend((1..=2 * SCRIPTS.len() as u64).map(Run::Backlog));
    runs.extend((1..=UPGRADES).map(Run::Upgrade).chain((1..=CHANGES).map(Run::Changes)));
    runs.extend((1..=PUNCTUAL).map(Run::Punctual).chain((1..=JOBS).map(Run::Jobs)));
    runs.extend((1..=TOPICS).map(Run::Topics).chain((0..20).map(Run::Signals)));
    runs.extend((1..=seeds).map(Run::Seed));
    // And `FTQ_BACKLOG=1` searches only where there is a backlog, `FTQ_JOBS=1` only where jobs have options.
    if from_environment("FTQ_BACKLOG") == Some(1) {
        runs.retain(|run| match run {
            Run::Seed(seed) => Options::of_seed(*seed).backlog.is_some(),
            other => matches!(other, Run::Backlog(_)),
        });
        // Seeds are quicker.
        runs.sort_by_key(|run| matches!(run, Run::Backlog(_)));
    }

    // `FTQ_CHANGES=1` searches only where the list changes.
    if from_environment("FTQ_CHANGES") == Some(1) {
        runs.retain(|run| match run {
            Run::Story(name) => changes_list(name),
            other => matches!(other, Run::Changes(_)),
        });
    }
    if from_environment("FTQ_JOBS") == Some(1) {
        runs.retain(|run| matches!(run, Run::Punctual(_) | Run::Jobs(_)));
    }

    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sim/planted.txt");
    let known = std::fs::read_to_string(&path).expect("the runs that caught bugs");
    let known: BTreeMap<_, _> = known.lines().filter_map(|line| line.split_once(' ')).collect();
    let caught = Mutex::new(BTreeMap::new());
    each_on_all_cores(PlantedBug::ALL.len() as u64, |number| {
        let bug = PlantedBug::ALL[number as usize];
        let name = format!("{bug:?}");
        if only.as_ref().is_some_and(|only| !only.contains(&name)) {
            return true;
        }
        let last = runs.iter().find(|run| known.get(&*name) == Some(&&*format!("{run:?}")));
        // A change of the protocol moves the seeds. Another run of the same kind is then the quickest way.
        let is_alike =
            |run: &&Run| last.is_some_and(|last| discriminant(last) == discriminant(run));
        let (alike, others): (Vec<_>, Vec<_>) = runs.iter().partition(is_alike);
        let by = last.into_iter().chain(alike).chain(others).find_map(|run| {
            println!("{name}: caught by {run:?}: {:.100}", run.catches(bug)?);
            Some(format!("{run:?}"))
        });
        caught.lock().expect("nobody panics").insert(name, by);
        true
    });

    let caught = caught.into_inner().expect("nobody panics");
    if std::env::var_os("UPDATE").is_some() {
        let mut all = known;
        all.extend(caught.iter().filter_map(|(bug, by)| Some((bug.as_str(), by.as_deref()?))));
        let lines: Vec<_> = all.iter().map(|(bug, by)| format!("{bug} {by}\n")).collect();
        std::fs::write(&path, lines.concat()).expect("a file to update");
    }
    let missed: Vec<_> = caught.iter().filter(|(_, by)| by.is_none()).map(|(bug, _)| bug).collect();
    assert!(missed.is_empty(), "not caught within {seeds} seeds: {missed:?}");
}
