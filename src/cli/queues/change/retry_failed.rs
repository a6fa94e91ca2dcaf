//! `ftqueue retry --failed`: what has failed runs again, wherever it lies. What was cancelled or has expired does not.

use std::io;

use serde_json::{Value, json};

use super::retry_flows::leave_out_cancelled;
use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::interruptible;
use crate::cli::queues::common::output::{jobs, named};
use crate::cli::queues::select::bulk::Bulk;
use crate::cli::queues::select::flows;
use crate::cli::queues::select::letters::{self, Places};
use crate::client::{CallError, Cause, Filter, FlowChange, ItemState, Selection};

/// The jobs of the queue itself.
struct Found {
    jobs: Selection,
    parents: Selection,
    /// How many dead letters the caller may not retry.
    barred: u64,
}

fn failed(filter: Filter) -> Filter {
    filter.cause(Cause::Failed)
}

/// Retries the failed jobs that match a filter of dead jobs, such dead letters, and the failed descendants of those jobs.
/// If there are `ids`, which are in order, it takes only those.
pub(super) async fn run(
    mut bulk: Bulk<'_>,
    (filter, ids): (Filter, &[u64]),
    is_dry: bool,
) -> io::Result<Exit> {
    // This changes nothing, so a signal may end the process.
    let mut found = match find(&mut bulk, &failed(filter), ids).await {
        Ok(found) => found,
        Err(error) => return bulk.failed(0, &error).await,
    };
    let (caller, queue) = (&bulk.caller, bulk.queue);
    let count = found.jobs.ids().len() as u64 + letters::count(&bulk.letters);
    let end = |text: &str, mut record: Value| {
        if found.barred == 0 {
            return caller.done(text, &record);
        }
        record["unreached"] = found.barred.into();
        caller.done(text, &record).map(|_| Exit::Refused)
    };
    if is_dry {
        let below =
            if found.parents.ids().is_empty() { "" } else { ", not counting their descendants" };
        let text = format!(
            "found {} of {}{below}",
            flows::counted(count, "failed job", "failed jobs"),
            named(queue)
        );
        return end(&text, json!({ "found": count }));
    }
    interruptible(async {
        // The descendants come first, or their parents would die of them again.
        let (dead, mut so_far) = (failed(Filter::default().state(ItemState::Dead)), 0);
        let note = |counts: FlowChange| so_far = counts.descendants;
        let below = caller.client.retry_descendants(queue, &found.parents, &dead, note).await;
        let (below, doomed) = match below {
            Ok(below) => below,
            Err(error) => return bulk.failed(so_far, &error).await,
        };
        found.jobs.leave_out(&doomed);
        let count = count - doomed.ids().len() as u64;
        let (retried, error) = bulk.apply(&found.jobs, count).await;
        if let Some(error) = error {
            return bulk.failed(retried + below.descendants, &error).await;
        }
        let and = match below.descendants {
            0 => String::new(),
            count => format!(" and {}", flows::counted(count, "descendant", "descendants")),
        };
        let record = json!({ "retried": retried, "descendants": below.descendants });
        let exit = end(&format!("retried {} of {}{and}", jobs(retried), named(queue)), record)?;
        if below.unreached + below.gone > 0 {
            caller.hint("some descendants were cancelled, expired, removed or out of your reach, so their parents can fail again: see --with-children and --from-start");
        }
        if retried + below.descendants + caller.client.skipped_retries() < count {
            caller.hint("the others are failure handlers of retried jobs, had changed since they were found, have lost their source, or are held back by their group");
        }
        Ok(exit)
    })
    .await
}

/// Also gives `bulk` its letters.
async fn find(bulk: &mut Bulk<'_>, filter: &Filter, ids: &[u64]) -> Result<Found, CallError> {
    let mut places = Places::of(&bulk.caller, bulk.queue).await?;
    bulk.letters = places.select(&bulk.caller, filter, ids).await?;
    let mut jobs = bulk.caller.client.select_jobs(bulk.queue, filter).await?;
    if !ids.is_empty() {
        jobs = ids.iter().copied().filter(|id| jobs.ids().binary_search(id).is_ok()).collect();
    }
    let parents = flows::parents(bulk, filter.clone()).await?;
    let queue = bulk.caller.client.get_queue(bulk.queue).await?.answer;
    leave_out_cancelled(bulk, (&queue, filter), &mut jobs).await?;
    let parents = parents.into_iter().filter(|id| jobs.ids().binary_search(id).is_ok()).collect();
    Ok(Found { jobs, parents, barred: places.barred })
}
