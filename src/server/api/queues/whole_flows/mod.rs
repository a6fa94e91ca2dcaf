//! `ChangeFlow`: the replica finds a job by its id or key, and orders its change. The state machine takes its descendants along.

mod cursor;
mod held;

use std::collections::BTreeMap;

use tokio::time::Instant;
use tonic::Status;

use self::cursor::{Cursor, LONGEST, Pass};
use super::QueuesService;
use super::request::Check;
use super::retries::{Changes, chosen};
use super::scopes::is_of_task;
use crate::core::jobs::queue::{Named, Queues, RetryAsked, Slice, Walk};
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{ItemAction, Link, Selection, State, Way};
use crate::model::operation::{Name, Rejection};
use crate::net::proto::change_flow_request::{self, Action};
use crate::net::proto::{ChangeFlowRequest, ChangeFlowResponse, get_item_request};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::callers::Right;

/// How many slices of 1,000 descendants a call counts. The change waits for that.
const MOST_COUNTED: usize = 100;

/// One call's changes.
struct Changer<'a> {
    changes: Changes<'a>,
    queue: Name,
    way: Way,
    counts: ChangeFlowResponse,
}

impl QueuesService {
    pub(super) async fn change_whole_flow(
        &self,
        mut call: Call,
        request: ChangeFlowRequest,
    ) -> Result<ChangeFlowResponse, Status> {
        let (action, mut check) = (request.action(), Check::default());
        let ChangeFlowRequest {
            queue,
            by,
            action: _,
            page_token,
            key_scope,
            task,
            topics,
            dry_run,
        } = request;
        let by = by.map(|by| match by {
            change_flow_request::By::Id(id) => get_item_request::By::Id(id),
            change_flow_request::By::Key(key) => get_item_request::By::Key(key),
        });
        let (queue, by) = (Name::from(&*check.name("queue", queue)), check.by(by, key_scope));
        if action == Action::Unspecified {
            check.wrong("action", "is not set, or unknown");
        }
        let cursor = Cursor::of_token(&page_token);
        if cursor.is_none() && !page_token.is_empty() {
            check.wrong("page_token", "is not the next_page_token of a call before");
        }
        let heard = check.heard(by.clone(), topics);
        check.finish().map_err(Failure::Invalid)?;
        call.method.get_or_insert("ChangeFlow");
        let mut changes = Changes::new(self, call);
        if changes.is_held() && action != Action::Resume && !dry_run {
            return self.change_held_flow(changes.call, (queue, by), action, cursor).await;
        }
        let way = match action {
            Action::Resume => Way::Resume,
            Action::Restart => Way::Restart,
            _ => Way::ByTask,
        };
        if dry_run {
            changes.look_at(&queue).await?
        } else {
            changes.probe(&queue).await?
        }
        let (name, viewer, is_cancel) =
            (queue.clone(), changes.call.viewer(), action == Action::Cancel);
        let find = move |it: &Queues| {
            let mut jobs = it.named_jobs(&name, &heard, is_cancel);
            let is_meant =
                |it: &Named| task.is_empty() || by.key().is_some() || is_of_task(&it.item, &task);
            jobs.retain(|it| is_meant(it) && viewer.has(Right::Manage, &it.item.queue));
            jobs
        };
        let jobs = changes.read(find).await?;
        let mut changer = Changer { changes, queue, way, counts: ChangeFlowResponse::default() };
        match (cursor.filter(|it| it.pass == Pass::Retry && !is_cancel && !dry_run), jobs.first()) {
            (Some(cursor), _) => changer.retry_below(cursor).await?,
            (None, None) => {
                let (rejection, sequence) = (Rejection::ItemNotFound, changer.changes.sequence);
                return Err(Failure::Rejected { rejection, sequence, duplicate: false }.into());
            }
            (None, Some(_)) if dry_run => {
                let known_as = |Named { item, .. }: &Named| {
                    let source = item.past.as_ref().and_then(|it| it.source.as_ref());
                    source.filter(|_| item.queue != changer.queue).map_or(item.id, |it| it.id)
                };
                changer.counts.ids = jobs
                    .iter()
                    .take(if is_cancel { MAX_TOUCHED } else { 1 })
                    .map(known_as)
                    .collect();
            }
            (None, Some(_)) if is_cancel => changer.cancel(jobs).await?,
            (None, Some(newest)) => changer.retry(newest).await?,
        }
        let Changer { mut changes, counts, .. } = changer;
        let (sequence, (skipped, left_dead)) = (changes.sequence, changes.left_dead());
        Ok(ChangeFlowResponse { sequence, skipped: skipped.into(), left_dead, ..counts })
    }
}

impl Changer<'_> {
    async fn cancel(&mut self, jobs: Vec<Named>) -> Result<(), Status> {
        let (mut by_queue, mut slices) = (BTreeMap::<_, Vec<u64>>::new(), MOST_COUNTED);
        for Named { link, item } in jobs {
            if item.flow.is_some_and(|it| it.saved.is_some_and(|it| it.children.is_some())) {
                let [live, _] = self.count(link, |state| state != State::Dead, &mut slices).await?;
                self.counts.descendants += live;
            }
            by_queue.entry(item.queue).or_default().push(item.id);
        }
        for (queue, ids) in by_queue {
            for ids in ids.chunks(MAX_TOUCHED) {
                let cancelled =
                    self.changes.change(&queue, ItemAction::Cancel, chosen(ids.to_vec()));
                self.counts.jobs += u64::from(cancelled.await?);
            }
        }
        Ok(())
    }

    async fn retry(&mut self, Named { link, item }: &Named) -> Result<(), Status> {
        let is_dead = item.state == State::Dead;
        if item.queue != self.queue {
            // Only a live letter can move.
            if is_dead {
                self.changes.change(&item.queue, ItemAction::Retry, chosen(vec![item.id])).await?;
            }
            let moved = self.changes.move_to([&item.queue, &self.queue], vec![item.id], self.way);
            self.counts.jobs = moved.await?.into();
        } else if is_dead {
            let restarts = self.way == Way::Restart;
            let wanted: fn(State) -> bool =
                if restarts { |_| true } else { |it| it == State::Dead };
            let [dead, gone] = self.count(*link, wanted, &mut { MOST_COUNTED }).await?;
            let asked = RetryAsked { way: self.way, failed_only: false };
            self.counts.jobs =
                self.changes.retry(&self.queue, chosen(vec![item.id]), asked).await?.into();
            self.counts.descendants = self.counts.jobs * dead;
            self.counts.gone = if restarts { 0 } else { gone };
        } else if self.way != Way::Restart {
            let before_lease = self.changes.read(Queues::next_lease).await?;
            self.retry_below(Cursor { pass: Pass::Retry, walk: Walk::of(*link), before_lease })
                .await?;
        }
        Ok(())
    }

    /// Retries the failed descendants of a live job, for as long as one call can take.
    async fn retry_below(&mut self, mut cursor: Cursor) -> Result<(), Status> {
        let (begun, longest) = (Instant::now(), LONGEST.min(self.changes.time_left() / 4));
        let asked = RetryAsked { way: self.way, failed_only: true };
        loop {
            let (viewer, Cursor { walk, before_lease, .. }) = (self.changes.call.viewer(), cursor);
            let is_dead = |state| state == State::Dead;
            let read = move |it: &Queues| {
                it.walk(walk, (is_dead, false), &|queue| viewer.has(Right::Manage, queue))
            };
            let Slice { jobs, unreached, removed, next } = self.changes.read(read).await?;
            self.counts.unreached += unreached;
            self.counts.gone += removed;
            let mut by_queue = BTreeMap::<_, Vec<u64>>::new();
            jobs.into_iter().for_each(|(_, queue, id)| by_queue.entry(queue).or_default().push(id));
            for (queue, ids) in by_queue {
                let retried =
                    self.changes.retry(&queue, Selection { before_lease, ..chosen(ids) }, asked);
                self.counts.descendants += u64::from(retried.await?);
            }
            let Some(walk) = next else { return Ok(()) };
            cursor.walk = walk;
            if begun.elapsed() > longest {
                self.counts.next_page_token = cursor.token();
                return Ok(());
            }
        }
    }

    /// How many descendants are in the wanted states, and how many were removed. It takes each slice from `slices`.
    async fn count(
        &self,
        job: Link,
        wanted: fn(State) -> bool,
        slices: &mut usize,
    ) -> Result<[u64; 2], Failure> {
        let ([mut found, mut gone], mut next) = ([0, 0], Some(Walk::of(job)));
        let until = self.changes.time_left() * 3 / 4;
        while let Some(walk) = next.filter(|_| *slices > 0 && self.changes.time_left() >= until) {
            let slice =
                self.changes.read(move |it| it.walk(walk, (wanted, false), &|_| true)).await?;
            (found, gone) = (found + slice.jobs.len() as u64, gone + slice.removed);
            (next, *slices) = (slice.next, *slices - 1);
        }
        Ok([found, gone])
    }
}
