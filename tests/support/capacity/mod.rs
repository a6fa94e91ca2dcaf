//! How many jobs fit into capped replicas, and what still works then. `benches/README.md` describes the steps.
//!
//! A step panics if a check fails. A missed target only goes into the report, so the later steps still run.

mod backlog;
mod fail;
pub(crate) mod kinds;
mod operate;
pub(crate) mod plan;
mod queues;
mod quick;
pub(crate) mod report;
mod search;
mod small_queues;
pub(crate) mod snapshots;
mod upgrade;

use self::backlog::Backlog;
use self::plan::{Plan, Step};
use self::report::Report;

pub(crate) async fn run(plan: &Plan) -> Report {
    let mut report = Report::default();
    let has = |step| plan.steps.contains(&step);
    if has(Step::Fill) || has(Step::Operate) || has(Step::Fail) {
        for &kind in &plan.kinds {
            let mut backlog = Backlog::fill(plan, kind, &mut report).await;
            if has(Step::Operate) {
                operate::run(plan, &mut backlog, &mut report).await;
            }
            if has(Step::Fail) {
                fail::run(plan, &mut backlog).await;
            }
            backlog.site.kill_all().await;
        }
    }
    if has(Step::Queues) {
        queues::run(plan).await;
    }
    if has(Step::Quick) {
        quick::run(plan, &mut report).await;
    }
    if has(Step::Journal) {
        quick::journal(plan, &mut report).await;
    }
    if has(Step::Search) {
        search::run(plan, &mut report).await;
    }
    if has(Step::Upgrade) {
        match &plan.old {
            Some(old) => upgrade::run(plan, old).await,
            None => println!("upgrade: skipped without --old"),
        }
    }
    report
}
