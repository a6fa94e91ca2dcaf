//! The steps `quick` and `journal`: the rate of jobs that are done as soon as they are pushed.

use std::sync::Arc;
use std::time::Instant;

use super::super::backlog::jobs::{Jobs, NONE_FAILS};
use super::super::backlog::site::Site;
use super::kinds::quick_options;
use super::plan::{BODY, Plan};
use super::report::{Report, per_second};

const ROUNDS: usize = 5;
/// The least rate of jobs with options, as a part of that of plain ones.
const WITH_OPTIONS: f64 = 0.8;
/// "No slower" than the release before, with an allowance for noise.
const AGAINST_OLD: f64 = 0.95;
const NO_JOURNAL: (&str, &str) = ("FTQUEUE_JOURNAL_KEEP", "0s");

/// How jobs travel.
struct Travel {
    name: &'static str,
    batch: usize,
    /// How many producers there are, and how many workers.
    clients: usize,
    /// How many jobs a round has.
    round: usize,
    /// The least rate with a journal, as a part of that without one.
    with_journal: f64,
}

const LOADS: [Travel; 2] = [
    Travel { name: "single", batch: 1, clients: 32, round: 10_000, with_journal: 0.95 },
    Travel { name: "batches", batch: 100, clients: 6, round: 100_000, with_journal: 0.85 },
];

impl Travel {
    fn jobs(&self, site: &Site, queue: &'static str) -> Jobs {
        let mut jobs = Jobs::new(site.calls(), queue, BODY);
        (jobs.batch, jobs.clients) = (self.batch, self.clients);
        jobs
    }
}

pub(super) async fn run(plan: &Plan, report: &mut Report) {
    let mut site = plan.start(&plan.binary, plan.memory).await;
    for load in &LOADS {
        let (plain, mut rich) = (load.jobs(&site, "plain"), load.jobs(&site, "options"));
        rich.options = Arc::new(quick_options);
        let figures =
            compare([&rich, &plain], plan.jobs.unwrap_or(load.round), Some(WITH_OPTIONS), report);
        println!("quick {}, options against plain: {}", load.name, figures.await);
    }
    site.kill_all().await;
    let Some(old) = &plan.old else { return };
    // The old release has no journal, so only the comparison without one is judged.
    for (what, settings, target) in [
        ("new without a journal against old", &[NO_JOURNAL][..], Some(AGAINST_OLD)),
        ("new with its journal against old", &[], None),
    ] {
        let new = plan.start_with(&plan.binary, plan.memory, settings).await;
        let sites = [new, plan.start(old, plan.memory).await];
        compare_sites(plan, sites, ["quick", what], |_| target, report).await;
    }
}

/// What the journal costs.
pub(super) async fn journal(plan: &Plan, report: &mut Report) {
    let on = plan.start(&plan.binary, plan.memory).await;
    let sites = [on, plan.start_with(&plan.binary, plan.memory, &[NO_JOURNAL]).await];
    let target = |load: &Travel| Some(load.with_journal);
    compare_sites(plan, sites, ["journal", "on against off"], target, report).await;
}

/// Compares plain jobs under each load. Both clusters must be new, so that their snapshots come equally often.
async fn compare_sites(
    plan: &Plan,
    sites: [Site; 2],
    [step, what]: [&str; 2],
    target: impl Fn(&Travel) -> Option<f64>,
    report: &mut Report,
) {
    for load in &LOADS {
        let sides = sites.each_ref().map(|site| load.jobs(site, "plain"));
        let figures =
            compare(sides.each_ref(), plan.jobs.unwrap_or(load.round), target(load), report);
        println!("{step} {}, {what}: {}", load.name, figures.await);
    }
    for mut site in sites {
        site.kill_all().await;
    }
}

/// Two sides take turns with so many jobs each. Judges the median ratio of their rates if it has a target, and returns the figures.
async fn compare(
    sides: [&Jobs; 2],
    count: usize,
    target: Option<f64>,
    report: &mut Report,
) -> String {
    let mut rounds = [[0.0; 2]; 1 + ROUNDS];
    for (round, rates) in rounds.iter_mut().enumerate() {
        for side in [round % 2, 1 - round % 2] {
            let begun = Instant::now();
            sides[side].pass(count).await.expect("a quick job was refused");
            rates[side] = per_second(count, begun);
        }
    }
    for side in sides {
        side.drain(NONE_FAILS).await;
    }
    // The first round only warms up.
    let (rounds, ratio) = (&mut rounds[1..], |[one, other]: [f64; 2]| one / other);
    rounds.sort_by(|one, other| ratio(*one).total_cmp(&ratio(*other)));
    let [least, median, most] = [0, ROUNDS / 2, ROUNDS - 1].map(|index| ratio(rounds[index]));
    let [one, other] = rounds[ROUNDS / 2];
    let verdict = target.map_or_else(
        || "not judged".to_owned(),
        |target| format!("target {target}: {}", report.time(median >= target)),
    );
    format!(
        "{one:.0} and {other:.0} jobs/s, ratio {median:.2} ({least:.2} to {most:.2}; {verdict})"
    )
}
