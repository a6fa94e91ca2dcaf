//! `Monitor.ListActions`: the timeline, as far as a caller may see it.
//!
//! Rights go by name. A replica cannot know whether a deleted queue's name has a new owner, so the right on that name does
//! not open its past.

use std::collections::HashSet;

use crate::core::jobs::queue::Queues;
use crate::model::operation::{Name, QueueId, is_internal};
use crate::net::proto::{ListActionsResponse, QueueAction};
use crate::server::callers::Right;
use crate::server::journal::Rank;
use crate::server::monitor::diagnosis::queues::removal;
use crate::server::monitor::{Viewer, wall_clock};
use crate::server::runtime::{Handle, Refusal};

/// How many losses an answer has.
const LOSSES: usize = 20;

/// Up to `most` actions of the queues with this name, or of all if it is empty.
pub(super) async fn list(
    replica: &Handle,
    viewer: &Viewer,
    queue: &str,
    most: usize,
) -> Result<ListActionsResponse, Refusal> {
    let Some(mut actions) = visible(replica, viewer, queue).await? else {
        return Ok(ListActionsResponse::default());
    };
    let losses = actions.iter().filter(|it| it.loss).take(LOSSES).cloned().collect();
    let more = actions.len() > most;
    let deletion = actions.first().filter(|it| it.queue == queue && it.kind == "deleted");
    let deletion = deletion.map(|it| removal(it, wall_clock()));
    actions.truncate(most);
    Ok(ListActionsResponse { actions, losses, more, enabled: true, deletion })
}

/// The last purge or deletion of jobs in each queue, newest first, for the findings. `queue` is as in [`list`].
pub(super) async fn losses(
    replica: &Handle,
    viewer: &Viewer,
    queue: &str,
    prefix: &str,
) -> Result<Vec<QueueAction>, Refusal> {
    let (mut all, mut seen) =
        (visible(replica, viewer, queue).await?.unwrap_or_default(), HashSet::new());
    all.retain(|it| it.loss && it.queue.starts_with(prefix) && seen.insert(it.queue.clone()));
    all.truncate(LOSSES);
    Ok(all)
}

/// Whether a viewer may see the deleted queue that had this name and this id.
pub(super) async fn shows(
    replica: &Handle,
    viewer: &Viewer,
    queue: &str,
    id: QueueId,
) -> Result<bool, Refusal> {
    // This replica can have the events, though it has missed the deletion.
    if viewer.limited(Right::Read).is_none() {
        return Ok(true);
    }
    let actions = visible(replica, viewer, queue).await?.unwrap_or_default();
    Ok(actions.iter().any(|it| it.queue_id == id && it.kind == "deleted"))
}

/// Newest first. None without a journal.
async fn visible(
    replica: &Handle,
    viewer: &Viewer,
    queue: &str,
) -> Result<Option<Vec<QueueAction>>, Refusal> {
    // A turn answers its calls before it gives their actions to the journal. This waits for its end.
    replica.read(|_| ()).await?;
    let is_of_all = queue.is_empty();
    let (reader, queue) = (viewer.clone(), queue.to_owned());
    let wanted = move |name: &str| {
        (name == queue || queue.is_empty() && !is_internal(name))
            && reader.has(Right::Read, &Name::from(name))
    };
    let Some(mut lines) = replica.journal.timeline(wanted).await else { return Ok(None) };
    // Temporary queues come and go all the time.
    lines.retain(|it| !(is_of_all && it.rank == Rank::Routine && it.action.count == 0));
    if let Some(caller) = viewer.limited(Right::Read) {
        let deletions = lines.iter().map(|it| &it.action).filter(|it| it.kind == "deleted");
        let own: HashSet<_> =
            deletions.filter(|it| caller.is(&it.caller)).map(|it| it.queue_id).collect();
        let keep = move |queues: &Queues| {
            lines.retain(|line| {
                let QueueAction { queue, queue_id, .. } = &line.action;
                own.contains(queue_id) || queues.find(queue) == Some(*queue_id)
            });
            lines
        };
        lines = replica.read(keep).await?;
    }
    Ok(Some(lines.into_iter().map(|it| it.action).collect()))
}
