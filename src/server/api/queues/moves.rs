//! `MoveItems` and `MoveItemsById`: the replica finds the items in its own state, and orders one move for each target.
//!
//! So each operation names its target, and the caller's rights on that can be checked before it is ordered.

use std::collections::BTreeMap;

use tonic::Code;
use tonic::Status;

use super::QueuesService;
use super::request::Check;
use super::retries::Changes;
use super::times::now;
use crate::core::jobs::queue::MovePage;
use crate::model::operation::Name;
use crate::model::operation::work::{JobOp, State, Way};
use crate::net::proto::{
    MoveItemsByIdRequest, MoveItemsByIdResponse, MoveItemsRequest, MoveItemsResponse,
};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::callers::Right;

/// One call's moves.
struct Mover<'a> {
    changes: Changes<'a>,
    queue: Name,
    /// None if each item goes back to its source.
    to: Option<Box<str>>,
    way: Way,
}

impl QueuesService {
    pub(super) async fn move_page(
        &self,
        call: Call,
        request: MoveItemsRequest,
    ) -> Result<MoveItemsResponse, Status> {
        let MoveItemsRequest { queue, to_queue, page_size, page_token, with_delayed } = request;
        let mut check = Check::default();
        let (most, after) = (check.page_size(page_size) as usize, check.id_token(&page_token));
        let mover = Mover::begin(self, call, check, [queue, to_queue], Way::ByTask).await?;
        let (name, to_one) = (mover.queue.clone(), mover.to.is_some());
        let states =
            with_delayed.then_some(State::Delayed).into_iter().chain([State::Ready]).collect();
        let page = self
            .executor
            .replica()
            .read(move |it| it.page_to_move(&name, states, (after, most), to_one));
        let MovePage { count, ids, next } =
            page.await.map_err(Failure::Refused)?.unwrap_or_default();
        let MoveItemsByIdResponse { moved, sequence, skipped, left_dead } =
            mover.finish(ids).await?;
        let next_page_token = next.map(|id| id.to_string()).unwrap_or_default();
        let stayed = count as u32 - moved;
        Ok(MoveItemsResponse { moved, sequence, stayed, next_page_token, skipped, left_dead })
    }

    pub(super) async fn move_chosen(
        &self,
        mut call: Call,
        MoveItemsByIdRequest { queue, to_queue, ids, mode }: MoveItemsByIdRequest,
    ) -> Result<MoveItemsByIdResponse, Status> {
        call.method = Some("MoveItemsById");
        let mut check = Check::default();
        let mut ids = Vec::from_iter(check.id_set("ids", ids));
        let way = check.way(mode);
        let mover = Mover::begin(self, call, check, [queue, to_queue], way).await?;
        // A move back is a retry, and any dead job can be retried alone.
        if mover.to.is_some() {
            let name = mover.queue.clone();
            let read = self.executor.replica().read(move |it| it.first_in_groups(&name, &ids));
            ids = read.await.map_err(Failure::Refused)?;
        }
        mover.finish(ids).await
    }
}

impl<'a> Mover<'a> {
    /// An empty move comes first. That checks the rights and the queues, and brings this replica up to date.
    async fn begin(
        service: &'a QueuesService,
        call: Call,
        mut check: Check,
        [queue, to]: [String; 2],
        way: Way,
    ) -> Result<Self, Status> {
        let (queue, to) = (check.name("queue", queue), check.optional_name("to_queue", to));
        if to.as_ref() == Some(&queue) {
            check.wrong("to_queue", "is the queue itself, but must be another one");
        }
        check.finish().map_err(Failure::Invalid)?;
        let is_trusted =
            to.as_deref().is_none_or(|to| call.viewer().has(Right::Work, &Name::from(to)));
        let (mut changes, name) = (Changes::new(service, call), Name::from(&*queue));
        changes
            .order(JobOp::Move {
                queue,
                to: to.clone(),
                ids: Vec::new(),
                time: now(),
                is_trusted,
                way,
            })
            .await?;
        Ok(Self { changes, queue: name, to, way })
    }

    /// Moves the items with these rising ids.
    async fn finish(mut self, ids: Vec<u64>) -> Result<MoveItemsByIdResponse, Status> {
        let targets = match self.to.clone() {
            _ if ids.is_empty() => BTreeMap::new(),
            Some(to) => BTreeMap::from([(to, ids)]),
            None => {
                let name = self.queue.clone();
                self.changes.read(move |it| it.by_source(&name, &ids)).await?
            }
        };
        let (mut moved, mut refusal) = (0, None);
        for (target, ids) in targets {
            match self.changes.move_to([&self.queue, &Name::from(&*target)], ids, self.way).await {
                Ok(count) => moved += count,
                // The items of a source that was deleted stay.
                Err(status) if status.code() == Code::NotFound && self.to.is_none() => {}
                // One that is full or forbidden must not hold up the items of the others.
                Err(status)
                    if matches!(
                        status.code(),
                        Code::ResourceExhausted | Code::PermissionDenied
                    ) =>
                {
                    refusal.get_or_insert(status);
                }
                Err(status) => return Err(status),
            }
        }
        let (sequence, (skipped, left_dead)) = (self.changes.sequence, self.changes.left_dead());
        refusal.map_or(Ok(MoveItemsByIdResponse { moved, sequence, skipped, left_dead }), Err)
    }
}
