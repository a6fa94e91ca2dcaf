//! The gRPC service `Queues`: its requests become operations, and what comes of those becomes responses.

mod bodies;
mod memory;
mod request;
mod response;

use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use self::memory::Reservation;
pub(super) use self::memory::bounded;
use self::request::{Check, wait_of};
use super::bounds::capacity::Capacity;
use super::bounds::long_answers::LongAnswers;
use super::errors::Failure;
use super::executor::{Call, Executor};
use crate::operation::work::{Done, Work};
use crate::operation::{Executed, Reply};
use crate::proto::queues_server::Queues;
use crate::proto::{
    AckRequest, AckResponse, DeleteQueueRequest, DeleteQueueResponse, ListItemsRequest,
    ListItemsResponse, ListQueuesRequest, ListQueuesResponse, PushRequest, PushResponse,
    ReceiveRequest, ReceiveResponse, ReleaseRequest, ReleaseResponse, RemoveItemsRequest,
    RemoveItemsResponse, RenewRequest, RenewResponse, RetryItemsRequest, RetryItemsResponse,
    SetQueueRequest, SetQueueResponse,
};
use crate::runtime::{Refusal, Wait, WaitsSince};

/// The service of one replica.
pub(super) struct QueuesService {
    executor: Executor,
    /// Places of those who wait for items: however many there are, `Push` and `Ack` have room.
    receives: Semaphore,
    max_receives: usize,
    answers: LongAnswers,
}

/// What came of a call.
struct Answered {
    done: Done,
    sequence: u64,
    duplicate: bool,
}

impl QueuesService {
    /// A service that has its operations executed by `executor`.
    pub(super) fn new(executor: Executor, capacity: &Capacity) -> Self {
        let (max_receives, answers) = (capacity.receives(), LongAnswers::new(capacity));
        Self { executor, receives: Semaphore::new(max_receives), max_receives, answers }
    }

    async fn execute(&self, call: Call, check: Check, work: Work) -> Result<Answered, Status> {
        check.finish().map_err(Failure::Invalid)?;
        let executed = self.executor.execute(call, work.into()).await?;
        let Executed { sequence, duplicate, result } = executed;
        match result {
            Ok(Reply::Done(done)) => Ok(Answered { done, sequence, duplicate }),
            Ok(reply) => panic!("a call of Queues was answered {reply:?}"),
            Err(rejection) => Err(Failure::Rejected { rejection, sequence, duplicate }.into()),
        }
    }
}

#[tonic::async_trait]
impl Queues for QueuesService {
    async fn push(&self, request: Request<PushRequest>) -> Result<Response<PushResponse>, Status> {
        let mut call = Call::of(&request);
        let mut check = Check::default();
        let PushRequest { queue, items, request } = request.into_inner();
        call.request = check.request(request);
        let queue = check.queue("queue", queue);
        let items = check.items(items);
        let count = items.len() as u64;
        let answered = self.execute(call, check, Work::Push { queue, items }).await?;
        let Answered { done: Done::Pushed { first }, sequence, duplicate } = answered else {
            unanswerable(&answered.done)
        };
        let ids = (first..first + count).collect();
        Ok(Response::new(PushResponse { ids, sequence, duplicate }))
    }

    async fn receive(
        &self,
        request: Request<ReceiveRequest>,
    ) -> Result<Response<ReceiveResponse>, Status> {
        let Ok(_place) = self.receives.try_acquire() else {
            return Err(Failure::Refused(Refusal::Overloaded { limit: self.max_receives }).into());
        };
        let mut check = Check::default();
        let wait = check.wait(request.get_ref().wait.as_ref());
        let (patience, most) = wait_of(&request, wait);
        let since = request.extensions().get::<WaitsSince>().cloned().unwrap_or_default();
        let mut call = Call::of(&request);
        (call.patience, call.wait) = (patience, Some(Wait { most, since }));
        let mut room = Reservation::of(&request, call.patience, &self.answers);
        let ReceiveRequest { queues, max_items, lease_duration, wait: _ } = request.into_inner();
        let queues = check.queues(queues);
        let most = check.most_items(max_items);
        let lease = check.lease(lease_duration);
        let answered = self.execute(call, check, Work::Receive { queues, most, lease }).await?;
        let Answered { done: Done::Received(mut items), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        room.for_received(&mut items, &self.executor).await?;
        let items = items.into_iter().map(response::item).collect();
        Ok(room.respond(ReceiveResponse { items, sequence }))
    }

    async fn ack(&self, request: Request<AckRequest>) -> Result<Response<AckResponse>, Status> {
        let mut call = Call::of(&request);
        let mut check = Check::default();
        let AckRequest { leases, request } = request.into_inner();
        call.request = check.request(request);
        check.ids("leases", &leases);
        let answered = self.execute(call, check, Work::Ack { leases: leases.clone() }).await?;
        let lost = lost(&leases, &answered.done);
        let Answered { sequence, duplicate, .. } = answered;
        Ok(Response::new(AckResponse { lost, sequence, duplicate }))
    }

    async fn renew(
        &self,
        request: Request<RenewRequest>,
    ) -> Result<Response<RenewResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let RenewRequest { leases, lease_duration } = request.into_inner();
        check.ids("leases", &leases);
        let lease = check.lease(lease_duration);
        let work = Work::Renew { leases: leases.clone(), lease };
        let answered = self.execute(call, check, work).await?;
        let lost = lost(&leases, &answered.done);
        Ok(Response::new(RenewResponse { lost, sequence: answered.sequence }))
    }

    async fn release(
        &self,
        request: Request<ReleaseRequest>,
    ) -> Result<Response<ReleaseResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let ReleaseRequest { leases, error, delay, untried, dead } = request.into_inner();
        check.ids("leases", &leases);
        let as_what = check.released(delay, untried, dead);
        let error = request::cut(error);
        let work = Work::Release { leases: leases.clone(), as_what, error };
        let answered = self.execute(call, check, work).await?;
        let lost = lost(&leases, &answered.done);
        Ok(Response::new(ReleaseResponse { lost, sequence: answered.sequence }))
    }

    async fn set_queue(
        &self,
        request: Request<SetQueueRequest>,
    ) -> Result<Response<SetQueueResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let work = check.set(request.into_inner());
        let answered = self.execute(call, check, work).await?;
        let Answered { done: Done::Settings(queue), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        let queue = Some(response::queue(&queue));
        Ok(Response::new(SetQueueResponse { queue, sequence }))
    }

    async fn delete_queue(
        &self,
        request: Request<DeleteQueueRequest>,
    ) -> Result<Response<DeleteQueueResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let queue = check.queue("queue", request.into_inner().queue);
        let answered = self.execute(call, check, Work::Delete { queue }).await?;
        Ok(Response::new(DeleteQueueResponse { sequence: answered.sequence }))
    }

    async fn list_queues(
        &self,
        request: Request<ListQueuesRequest>,
    ) -> Result<Response<ListQueuesResponse>, Status> {
        let mut call = Call::of(&request);
        let mut room = Reservation::of(&request, call.patience, &self.answers);
        let mut check = Check::default();
        let ListQueuesRequest { prefix, page_size, page_token } = request.into_inner();
        let prefix = check.prefix(prefix);
        let most = check.page_size(page_size);
        let after = check.name_token(page_token);
        call.patience = room.for_queues(most).await?;
        let work = Work::ListQueues { prefix, after, most };
        let answered = self.execute(call, check, work).await?;
        let Answered { done: Done::Queues(queues, next), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        let queues = queues.iter().map(response::queue).collect();
        let next_page_token = next.map(|name| name.to_string()).unwrap_or_default();
        Ok(room.respond(ListQueuesResponse { queues, next_page_token, sequence }))
    }

    async fn list_items(
        &self,
        request: Request<ListItemsRequest>,
    ) -> Result<Response<ListItemsResponse>, Status> {
        let mut call = Call::of(&request);
        let mut room = Reservation::of(&request, call.patience, &self.answers);
        let mut check = Check::default();
        let ListItemsRequest { queue, state, page_size, page_token } = request.into_inner();
        let queue = check.queue("queue", queue);
        let state = check.state(state);
        let most = check.page_size(page_size);
        let after = check.id_token(&page_token);
        call.patience = room.for_items(most).await?;
        let work = Work::ListItems { queue, state, after, most };
        let answered = self.execute(call, check, work).await?;
        let Answered { done: Done::Items(mut items, next), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        bodies::complete_page(self.executor.replica(), &mut items, room.left()).await?;
        Ok(room.respond(response::page(items, next, sequence)))
    }

    async fn remove_items(
        &self,
        request: Request<RemoveItemsRequest>,
    ) -> Result<Response<RemoveItemsResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let RemoveItemsRequest { queue, ids, state } = request.into_inner();
        let queue = check.queue("queue", queue);
        let which = check.which(ids, state);
        let answered = self.execute(call, check, Work::Remove { queue, which }).await?;
        let Answered { done: Done::Changed(removed), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        Ok(Response::new(RemoveItemsResponse { removed, sequence }))
    }

    async fn retry_items(
        &self,
        request: Request<RetryItemsRequest>,
    ) -> Result<Response<RetryItemsResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let RetryItemsRequest { queue, ids } = request.into_inner();
        let queue = check.queue("queue", queue);
        if !ids.is_empty() {
            check.ids("ids", &ids);
        }
        let answered = self.execute(call, check, Work::Retry { queue, ids }).await?;
        let Answered { done: Done::Changed(retried), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        Ok(Response::new(RetryItemsResponse { retried, sequence }))
    }
}

/// The leases that do not count any more, out of those that were asked for.
fn lost(leases: &[u64], done: &Done) -> Vec<u64> {
    let Done::Lost(lost) = done else { unanswerable(done) };
    let places = leases.iter().enumerate();
    places.filter(|(place, _)| lost & 1 << place != 0).map(|(_, lease)| *lease).collect()
}

/// The state machine answers each call with its own kind of answer.
fn unanswerable(done: &Done) -> ! {
    panic!("a call was answered {done:?}")
}
