//! One queue, and why its items died.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use super::history::{History, wall_clock};
use super::viewer::Viewer;
use super::watch::Watch;
use crate::callers::Right;
use crate::operation::Name;
use crate::operation::work::limits::MAX_IDS;
use crate::proto::{ErrorGroup, GetQueueReportResponse};
use crate::runtime::Refusal;

/// How many dead items are grouped: in one turn of the event loop, and in all.
const DEAD: (usize, usize) = (500, 10_000);
/// How many groups an answer has.
const GROUPS: usize = 50;

impl Watch {
    /// None if there is no such queue.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn report(
        &self,
        viewer: &Viewer,
        queue: &Name,
    ) -> Result<Option<GetQueueReportResponse>, Refusal> {
        let name = queue.clone();
        let Some(facts) = self.replica.read(move |queues| queues.facts(&name)).await? else {
            return Ok(None);
        };
        let mut status = self.status(viewer, &facts, Instant::now());
        self.complete(std::slice::from_mut(&mut status)).await?;
        let mut errors =
            if viewer.has(Right::Read, queue) { self.errors(queue).await? } else { Vec::new() };
        let dead_examined = errors.iter().map(|(_, group)| group.count).sum();
        errors.truncate(GROUPS);
        let none = History::default();
        let history = self.tracks.get(queue).map_or(&none, |track| &track.history);
        let named =
            |(error, group): (Arc<str>, _)| ErrorGroup { error: error.to_string(), ..group };
        Ok(Some(GetQueueReportResponse {
            time_ms: wall_clock(),
            serving: self.serves_since.is_some(),
            queue: Some(status),
            history: Some(history.message(self.step())),
            errors: errors.into_iter().map(named).collect(),
            dead_examined,
            events: self.events.about(|name| name == queue),
        }))
    }

    /// The first dead items by their errors, the largest group first.
    async fn errors(&self, queue: &Name) -> Result<Vec<(Arc<str>, ErrorGroup)>, Refusal> {
        let (mut groups, mut after) = (BTreeMap::<_, ErrorGroup>::new(), 0);
        for _ in 0..DEAD.1 / DEAD.0 {
            let name = queue.clone();
            let dead = self.replica.read(move |it| it.dead_after(&name, after, DEAD.0)).await?;
            let is_last = dead.len() < DEAD.0;
            for (id, error) in dead {
                let group = groups.entry(error).or_default();
                group.count += 1;
                group.ids.extend((group.ids.len() < MAX_IDS).then_some(id));
                after = id;
            }
            if is_last {
                break;
            }
        }
        let mut groups = Vec::from_iter(groups);
        groups.sort_by_key(|(_, group)| Reverse(group.count));
        Ok(groups)
    }
}
