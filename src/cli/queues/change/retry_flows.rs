//! The parts of flows that `retry --failed` leaves out, because of another job of their flow.

use std::collections::{BTreeSet, HashMap};

use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::select::bulk::Bulk;
use crate::cli::queues::select::flows::counted;
use crate::cli::queues::select::visits::visit;
use crate::client::{CallError, Client, Filter, ItemState, Job, QueueInfo, Selection};

/// A job's queue and id.
type Place = (String, u64);

#[derive(Default)]
struct Node {
    parent: Option<Place>,
    is_dead: bool,
    is_cancelled: bool,
}

/// The jobs that were looked up so far. Siblings share their ancestors.
#[derive(Default)]
struct Lineage(HashMap<Place, Node>);

fn parent_of(job: &Job) -> Option<Place> {
    job.parent().map(|it| (it.queue.clone(), it.id))
}

impl Lineage {
    /// Whether `is_wanted` holds for this job or one above it. It sees all of them that the caller may read.
    async fn any_from(
        &mut self,
        client: &Client,
        first: Place,
        mut is_wanted: impl FnMut(&Place, &Node) -> bool,
    ) -> Result<bool, CallError> {
        let (mut next, mut has_found) = (Some(first), false);
        while let Some(place) = next {
            if !self.0.contains_key(&place) {
                self.0.insert(place.clone(), look_up(client, &place).await?);
            }
            let node = &self.0[&place];
            has_found |= is_wanted(&place, node);
            next = node.parent.clone();
        }
        Ok(has_found)
    }
}

async fn look_up(client: &Client, (queue, id): &Place) -> Result<Node, CallError> {
    let job = match client.get_job(queue, *id).await {
        Err(error) if ["ITEM_NOT_FOUND", "QUEUE_NOT_FOUND"].contains(&error.reason()) => {
            return Ok(Node::default());
        }
        found => found?.answer,
    };
    let is_dead = job.state == ItemState::Dead;
    let is_cancelled =
        is_dead && job.last_error.split("; last error: ").next() == Some("cancelled");
    Ok(Node { parent: parent_of(&job), is_dead, is_cancelled })
}

/// Leaves out the children below a cancelled job. Nothing would use their work, or undo it. Tells of other flows that stay dead.
pub(super) async fn leave_out_cancelled(
    bulk: &Bulk<'_>,
    (info, filter): (&QueueInfo, &Filter),
    chosen: &mut Selection,
) -> Result<(), CallError> {
    let (client, mut children) = (&bulk.caller.client, Vec::new());
    if info.children() > 0 {
        let note = |job: &Job| children.extend(parent_of(job).map(|parent| (job.id, parent)));
        visit(client, (bulk.queue, chosen), filter, note).await?;
    }
    let (mut lineage, mut left_out) = (Lineage::default(), Vec::new());
    let mut tops = BTreeSet::new();
    for (id, parent) in children {
        let mut top = None;
        let is_cancelled = |place: &Place, it: &Node| {
            if it.is_dead {
                top = Some(place.clone());
            }
            it.is_cancelled
        };
        match lineage.any_from(client, parent, is_cancelled).await? {
            true => left_out.push(id),
            false => tops.extend(top),
        }
    }
    tops.retain(|(queue, id)| queue != bulk.queue || chosen.ids().binary_search(id).is_err());
    if let Some((queue, id)) = tops.first() {
        let (flows, queue) = (counted(tops.len() as u64, "flow", "flows"), named(queue));
        bulk.caller.hint(&format!(
            "this leaves {flows} dead: retry the parents too, with `ftqueue retry {queue} --failed` or `ftqueue retry {queue} {id} --with-children`"
        ));
    }
    if !left_out.is_empty() {
        let count = jobs(left_out.len() as u64);
        tell(&format!(
            "this leaves out {count} of cancelled flows: to revive a flow, retry its top job with --with-children"
        ));
    }
    chosen.leave_out(&left_out.into_iter().collect());
    Ok(())
}
