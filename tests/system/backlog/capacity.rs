//! `benches/capacity` with the least memory. Counts are judged, but times are not: other tests share the machine.

use super::{MEMORY, SHORT_SEGMENTS};
use crate::support::capacity::kinds::Kind;
use crate::support::capacity::plan::{Plan, Step};
use crate::support::capacity::run;
use crate::support::cluster::ftqueue;

fn plan(kinds: &[Kind], steps: &[Step]) -> Plan {
    Plan {
        memory: MEMORY,
        binary: ftqueue().get_program().into(),
        old: None,
        kinds: kinds.to_vec(),
        steps: steps.to_vec(),
        jobs: None,
        attempts: 1,
        settings: vec![SHORT_SEGMENTS],
    }
}

async fn must_hold(plan: Plan) {
    assert_eq!(run(&plan).await.missed_counts, 0, "too few jobs fit");
}

#[tokio::test]
async fn full_replicas_are_operated_and_every_job_fails() {
    must_hold(plan(&[Kind::All], &[Step::Operate, Step::Fail])).await;
}

/// For each of the other two targets, the kind that counts most.
#[tokio::test]
async fn as_many_jobs_fit_as_promised() {
    must_hold(plan(&[Kind::Ttl, Kind::Group], &[Step::Fill])).await;
}

#[tokio::test]
async fn jobs_of_tenants_fail_several_times() {
    must_hold(Plan { jobs: Some(2_000), attempts: 3, ..plan(&[Kind::Tenants], &[Step::Fail]) })
        .await;
}

#[tokio::test]
async fn queues_that_fill_the_memory_are_backed_up() {
    must_hold(plan(&[], &[Step::Queues])).await;
}

#[tokio::test]
async fn quick_jobs_are_done_once_each() {
    must_hold(Plan { jobs: Some(300), ..plan(&[], &[Step::Quick]) }).await;
}
