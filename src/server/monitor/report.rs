//! One queue, and why its items died.

use std::time::Instant;

use super::diagnosis::queues::{gravest_first, removal};
use super::history::{History, wall_clock};
use super::letters::DEPTH;
use super::viewer::Viewer;
use super::watch::Watch;
use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::net::proto::{DeadLetters, GetQueueReportResponse, QueueAction};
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
        last_loss: Option<&QueueAction>,
    ) -> Result<Option<GetQueueReportResponse>, Refusal> {
        let name = queue.clone();
        let read = move |queues: &Queues| Some((queues.facts(&name)?, queues.available(&name)));
        let Some((facts, available)) = self.replica.read(read).await? else {
            return Ok(None);
        };
        let mut status = self.status(viewer, &facts, Instant::now());
        self.complete(std::slice::from_mut(&mut status)).await?;
        let (errors, dead_examined) = match viewer.has(Right::Read, queue) {
            true => self.deaths.of(&self.replica, (queue.clone(), None), status.dead).await?,
            false => Default::default(),
        };
        self.add_letters(viewer, std::slice::from_mut(&mut status)).await?;
        let dead_letters = self.dead_letters(viewer, queue).await?;
        let blocked = self.blocked_schedules(viewer, std::slice::from_ref(&facts)).await?;
        let mut findings = self.findings(&facts, &status, &blocked);
        findings.extend(last_loss.map(|it| removal(it, wall_clock())));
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
            dead_letters,
            findings: gravest_first(findings),
            events: self.events.about(|name| name == queue),
        }))
    }

    /// The dead letters in a queue, and those that have left it.
    async fn dead_letters(
        &mut self,
        viewer: &Viewer,
        queue: &Name,
    ) -> Result<Vec<DeadLetters>, Refusal> {
        let (mut all, mut seen, mut next) = (Vec::new(), Vec::new(), Some(queue.clone()));
        while let Some(name) = next
            .filter(|it| seen.len() <= DEPTH && !seen.contains(it) && viewer.has(Right::Read, it))
        {
            let (text, is_own) = (name.to_string(), name == *queue);
            let Some(summary) = self.replica.read(move |it| it.summary(&text)).await? else {
                break;
            };
            let source_queue = if is_own { String::new() } else { queue.to_string() };
            let (subject, [ready, ..]) =
                ((name.clone(), Some(source_queue.as_str().into())), summary.counts);
            let (errors, count) = self.deaths.of(&self.replica, subject, ready).await?;
            let may_retry = viewer.has(Right::Manage, &name)
                && viewer.has(Right::Work, &name)
                && (is_own || viewer.has(Right::Push, queue));
            if count > 0 || !is_own {
                all.push(DeadLetters {
                    queue: name.to_string(),
                    source_queue,
                    count,
                    errors,
                    may_retry,
                });
            }
            next = summary.texts.and_then(|it| it.dead_queue.as_deref().map(Name::from));
            seen.push(name);
        }
        Ok(all)
    }
}
