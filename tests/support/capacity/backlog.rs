//! The step `fill`: one queue of one kind takes all the memory that it can get.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::{Policy, Queue, SetQueueRequest};

use super::super::backlog::jobs::Jobs;
use super::super::backlog::ledger::Fate;
use super::super::backlog::site::Site;
use super::kinds::Kind;
use super::plan::{BODY, Plan};
use super::report::{Report, peaks, per_second};

/// Delays outlast a fill that pushes its target at this rate, in jobs a second.
const SLOW_FILL: f64 = 12_500.0;
/// No job takes less memory than this, in bytes.
const LEAST_JOB: u64 = 32;

pub(super) struct Backlog {
    pub(super) site: Site,
    pub(super) jobs: Jobs,
    pub(super) kind: Kind,
    /// How many jobs it has.
    pub(super) held: usize,
    /// From then on its jobs become due without a gap.
    pub(super) due: Instant,
}

impl Backlog {
    pub(super) async fn fill(plan: &Plan, kind: Kind, report: &mut Report) -> Self {
        let mut site = plan.start(&plan.binary, plan.memory).await;
        let target = plan.jobs.unwrap_or_else(|| plan.scaled(kind.target()));
        let delay = Duration::from_secs_f64(target as f64 / SLOW_FILL + 1.0);
        let mut jobs = Jobs::new(site.calls(), "backlog", BODY);
        jobs.options = Arc::new(move |job| kind.options(job, delay));
        set_attempts(&jobs, plan.attempts).await;

        let begun = Instant::now();
        let held = push_all(plan, &jobs).await;
        let (rate, delayed) = (per_second(held, begun), jobs.counts().await.delayed);
        println!(
            "{kind} fill: {held} jobs (target {target}: {}), {delayed} delayed, {rate:.0} jobs/s, {}",
            report.count(held >= target),
            peaks(&mut site),
        );
        let due = if kind.has_delay() { Instant::now() + delay } else { begun };
        Self { site, jobs, kind, held, due }
    }
}

/// Retries come after a second, however many attempts a job has.
async fn set_attempts(jobs: &Jobs, attempts: u32) {
    let max_retry_delay = Duration::from_secs(1).try_into().ok();
    let request = &SetQueueRequest {
        queue: jobs.queue.to_owned(),
        max_attempts: Some(attempts),
        policy: Some(Policy { max_retry_delay, ..Policy::default() }),
        ..SetQueueRequest::default()
    };
    jobs.calls.make(|mut it| async move { it.set_queue(request.clone()).await }).await.unwrap();
}

/// Pushes the plan's number of jobs, or until the memory is full. Returns how many wait then.
pub(super) async fn push_all(plan: &Plan, jobs: &Jobs) -> usize {
    let most = plan.jobs.unwrap_or((plan.memory / LEAST_JOB) as usize);
    match jobs.push(most).await {
        Ok(()) => assert!(plan.jobs.is_some(), "no push of {most} jobs was refused"),
        Err(it) => assert_eq!(it.reason, "ITEMS_FULL", "not the memory is full: {}", it.message),
    }
    waiting(jobs).await
}

/// How many jobs wait. Fails unless that agrees with the answers to the pushes.
pub(super) async fn waiting(jobs: &Jobs) -> usize {
    let Queue { ready, delayed, leased, dead, .. } = jobs.counts().await;
    assert_eq!([leased, dead], [0, 0], "jobs are leased or dead");
    let [sure, unsure] = [Fate::Queued, Fate::Unknown].map(|fate| jobs.ledger().with(fate).len());
    let held = (ready + delayed) as usize;
    assert!((sure..=sure + unsure).contains(&held), "{sure} jobs should wait, but {held} do");
    held
}
