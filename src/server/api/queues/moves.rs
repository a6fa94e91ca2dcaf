//! `MoveItems`: the replica finds a page of ready items in its own state, and orders one move for each target.
//!
//! So each operation names its target, and the caller's rights on that can be checked before it is ordered.

use std::collections::BTreeMap;

use tokio::time::Instant;
use tonic::Code;
use tonic::Status;

use super::QueuesService;
use super::request::Check;
use super::times::now;
use crate::core::jobs::queue::ReadyPage;
use crate::model::operation::Name;
use crate::model::operation::work::JobOp;
use crate::net::proto::{MoveItemsRequest, MoveItemsResponse};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;

impl QueuesService {
    pub(super) async fn move_page(
        &self,
        call: Call,
        MoveItemsRequest { queue, to_queue, page_size, page_token }: MoveItemsRequest,
    ) -> Result<MoveItemsResponse, Status> {
        let (mut check, deadline) = (Check::default(), Instant::now() + call.timeout);
        let (most, after) = (check.page_size(page_size), check.id_token(&page_token));
        let queue = check.name("queue", queue);
        let to = (!to_queue.is_empty()).then(|| check.name("to_queue", to_queue));
        if to.as_ref() == Some(&queue) {
            check.wrong("to_queue", "is the queue itself, but must be another one");
        }
        let step = async |check, to, ids| {
            let timeout = deadline.saturating_duration_since(Instant::now());
            let mut call = call.clone();
            call.timeout = timeout;
            let work = JobOp::Move { queue: queue.clone(), to, ids, time: now() };
            self.execute(call, check, work).await.map(|answered| answered.changed())
        };
        // An empty move comes first. That checks the rights and the queues, and brings this replica up to date.
        let (mut moved, mut sequence) = step(check, to.clone(), Vec::new()).await?;
        let name = Name::from(&*queue);
        let page =
            self.executor.replica().read(move |it| it.ready_page(&name, after, most as usize));
        let ReadyPage { items, next } = page.await.map_err(Failure::Refused)?.unwrap_or_default();
        let (count, mut targets) = (items.len() as u32, BTreeMap::<Box<str>, Vec<u64>>::new());
        for (id, source) in items {
            if let Some(target) = to.as_deref().or(source.as_deref()) {
                targets.entry(target.into()).or_default().push(id);
            }
        }
        let mut refusal = None;
        for (target, ids) in targets {
            match step(Check::default(), Some(target), ids).await {
                Ok((its, at)) => (moved, sequence) = (moved + its, at),
                // The items of a source that was deleted stay.
                Err(status) if status.code() == Code::NotFound && to.is_none() => {}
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
        refusal.map_or(Ok(()), Err)?;
        let next_page_token = next.map(|id| id.to_string()).unwrap_or_default();
        Ok(MoveItemsResponse { moved, sequence, stayed: count - moved, next_page_token })
    }
}
