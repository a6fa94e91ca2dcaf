//! One queue, and why its items died.

use std::time::Instant;

use super::history::{History, wall_clock};
use super::viewer::Viewer;
use super::watch::Watch;
use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::net::proto::GetQueueReportResponse;
use crate::server::callers::Right;
use crate::server::runtime::Refusal;

impl Watch {
    /// None if there is no such queue.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn report(
        &mut self,
        viewer: &Viewer,
        queue: &Name,
    ) -> Result<Option<GetQueueReportResponse>, Refusal> {
        let name = queue.clone();
        let read = move |queues: &Queues| Some((queues.facts(&name)?, queues.available(&name)));
        let Some((facts, available)) = self.replica.read(read).await? else {
            return Ok(None);
        };
        let mut status = self.status(viewer, &facts, Instant::now());
        self.complete(std::slice::from_mut(&mut status)).await?;
        let (errors, dead_examined) = match viewer.has(Right::Read, queue) {
            true => self.deaths.of(&self.replica, queue, status.dead).await?,
            false => Default::default(),
        };
        let none = History::default();
        let history = self.tracks.get(queue).map_or(&none, |track| &track.history);
        Ok(Some(GetQueueReportResponse {
            time_ms: wall_clock(),
            serving: self.serves_since.is_some(),
            queue: Some(status),
            history: Some(history.message(self.step())),
            errors,
            dead_examined,
            available,
            events: self.events.about(|name| name == queue),
        }))
    }
}
