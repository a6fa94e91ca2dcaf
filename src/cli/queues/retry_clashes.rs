//! Which failed jobs `retry --failed` leaves out, because they would double or undo the work of another job.

use std::collections::HashSet;

use super::bulk::Bulk;
use crate::client::{CallError, Client, Filter, ItemState, Job, QueueInfo, Selection};

/// With `keep_keys`, a key stands for work that is done once. A dead job has freed its key, so another one can have done that
/// work. Leaves out such jobs and letters, and all but one of those that share a key. Counts them.
pub(super) async fn leave_out_duplicates(
    bulk: &mut Bulk<'_>,
    info: &QueueInfo,
    jobs: &mut Selection,
) -> Result<u64, CallError> {
    if !info.policy().is_some_and(|it| !it.keep_keys.is_zero() && it.key_window.is_zero()) {
        return Ok(0);
    }
    let (client, queue) = (&bulk.caller.client, bulk.queue);
    let (mut chosen, mut count) = (HashSet::new(), 0);
    let letters = bulk.letters.iter_mut().map(|(place, letters)| (place.as_str(), letters));
    for (place, selected) in letters.chain([(queue, jobs)]) {
        let mut keyed = Vec::new();
        // A dead job with `replace` is the newest version, whichever has taken its key.
        let note = |job: &Job| {
            if let Some(key) = job.key().filter(|_| !job.replaces()) {
                let scope = job.key_scope().unwrap_or_default();
                keyed.push((job.id, (key.to_owned(), scope.to_owned())));
            }
        };
        visit(client, (place, selected), &dead_of(queue, place), note).await?;
        let mut duplicates = Vec::new();
        for (id, key) in keyed.into_iter().rev() {
            let is_taken = client.get_scoped_key(queue, &key.0, &key.1).await?.answer.is_taken;
            if is_taken || !chosen.insert(key) {
                duplicates.push(id);
            }
        }
        count += duplicates.len() as u64;
        selected.leave_out(&duplicates.into_iter().collect());
    }
    Ok(count)
}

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
