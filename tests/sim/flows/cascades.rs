//! Whether a cancel or a retry is on its way through a flow. Probes count the faults that meet one.

use ftqueue::testing::work::{Item, JobOp, JobReply, State};
use ftqueue::testing::{Operation, Queues, Reply};

use super::QUEUES;

/// The first of these probes if a cancel is in progress, and the second for a retry.
pub(crate) fn cascades(
    state: &Queues,
    probes: [&'static str; 2],
) -> impl Iterator<Item = &'static str> + use<> {
    let mut state = state.fork();
    let jobs = Vec::from_iter(QUEUES.into_iter().flat_map(|queue| list(&mut state, queue)));
    let waits_for_children = |it: &Item| {
        let children = it.flow.as_ref().and_then(|it| it.saved.as_ref()?.children);
        it.state == State::Dead && children.is_some_and(|it| it.live > 0)
    };
    let found = [jobs.iter().any(waits_for_children), jobs.iter().any(awaits_return)];
    probes.into_iter().zip(found).filter_map(|(probe, is_found)| is_found.then_some(probe))
}

/// Whether a job was retried, and has not returned yet.
pub(crate) fn awaits_return(job: &Item) -> bool {
    let says = |text| job.last_error.as_ref().is_some_and(|it| it.starts_with(text));
    match job.flow.as_ref().and_then(|it| it.life.as_ref()) {
        Some(life) => life.retry.is_some(),
        None => says("waits for a failure handler") || says("waits for its cancelled attempt"),
    }
}

/// The first 1,000 jobs of a queue. It counts as a call.
pub(crate) fn list(state: &mut Queues, queue: &str) -> Vec<Item> {
    let list = JobOp::ListItems { queue: queue.into(), state: None, after: 0, most: 1_000 };
    match state.apply(&Operation::new(list, None)).result {
        Ok(Reply::Job(JobReply::Items(items, _))) => items,
        _ => Vec::new(),
    }
}
