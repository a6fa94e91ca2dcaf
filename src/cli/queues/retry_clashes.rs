//! Which failure handlers `retry --failed` leaves out, because they would undo the work of another job.

use std::collections::HashSet;

use super::bulk::Bulk;
use crate::client::{CallError, Client, Filter, ItemState, Job, QueueInfo, Selection};

/// Finds the jobs that have died in `queue`, and lie in `place`.
fn dead_of(queue: &str, place: &str) -> Filter {
    match place == queue {
        true => Filter::default().state(ItemState::Dead),
        false => Filter::default().source(queue),
    }
}

/// Leaves out the jobs and letters that handle the death of another chosen one, and counts them. They would undo that job's work.
pub(super) async fn leave_out_handlers(
    bulk: &mut Bulk<'_>,
    info: &QueueInfo,
    jobs: &mut Selection,
) -> Result<u64, CallError> {
    let (client, queue, mut count) = (&bulk.caller.client, bulk.queue, 0);
    for task in info.on_failure() {
        // The ids that the chosen ones have or had in this queue.
        let mut chosen: HashSet<u64> = jobs.ids().iter().copied().collect();
        for (place, letters) in &bulk.letters {
            let filter = Filter::default().source(queue).task(task);
            let note = |job: &Job| chosen.extend(job.source().map(|source| source.id));
            visit(client, (place, letters), &filter, note).await?;
        }
        let letters = bulk.letters.iter_mut().map(|(place, letters)| (place.as_str(), letters));
        for (place, selected) in letters.chain([(queue, &mut *jobs)]) {
            let filter = dead_of(queue, place).task(format!("{task}.on_failure"));
            let mut clashing = Vec::new();
            let note = |job: &Job| {
                if job.failure().is_some_and(|death| chosen.contains(&death.id)) {
                    clashing.push(job.id);
                }
            };
            visit(client, (place, selected), &filter, note).await?;
            count += clashing.len() as u64;
            selected.leave_out(&clashing.into_iter().collect());
        }
    }
    Ok(count)
}

/// Shows `note` each selected job of a queue that matches the filter.
async fn visit(
    client: &Client,
    (queue, selected): (&str, &Selection),
    filter: &Filter,
    mut note: impl FnMut(&Job),
) -> Result<(), CallError> {
    let mut after = None;
    loop {
        let page = client.find_jobs(queue, filter, 1_000, after.as_deref()).await?.answer;
        let is_selected = |job: &&Job| selected.ids().binary_search(&job.id).is_ok();
        page.entries.iter().filter(is_selected).for_each(&mut note);
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}
