//! The gRPC service `Queues`: turns requests into operations, and their results into responses.

mod bodies;
mod memory;
mod new_items;
mod request;
mod response;
mod settings;
mod times;

use std::sync::Arc;

use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};

use self::memory::Reservation;
pub(super) use self::memory::bounded;
use self::request::{Check, wait_of};
use super::bounds::capacity::Capacity;
use super::bounds::long_answers::LongAnswers;
use super::errors::Failure;
use super::executor::{Call, Executor};
use crate::operation::work::{JobOp, JobReply};
use crate::operation::{Command, Executed, Rejection, Reply};
use crate::proto::queues_server::Queues;
use crate::proto::{
    AckRequest, AckResponse, CommitRequest, CommitResponse, DeleteQueueRequest,
    DeleteQueueResponse, DeleteScheduleRequest, DeleteScheduleResponse, GetItemRequest,
    GetItemResponse, ListItemsRequest, ListItemsResponse, ListQueuesRequest, ListQueuesResponse,
    ListSchedulesRequest, ListSchedulesResponse, PushRequest, PushResponse, ReceiveRequest,
    ReceiveResponse, ReleaseRequest, ReleaseResponse, RemoveItemsRequest, RemoveItemsResponse,
    RenewRequest, RenewResponse, RetryItemsRequest, RetryItemsResponse, SetQueueRequest,
    SetQueueResponse, SetScheduleRequest, SetScheduleResponse,
};
use crate::runtime::{Refusal, Wait, WaitsSince};

/// The service of one replica.
pub(super) struct QueuesService {
    executor: Executor,
    /// Permits for receives. However many workers wait for items, `Push` and `Ack` are still admitted.
    receives: Semaphore,
    max_receives: usize,
    answers: LongAnswers,
}

/// The result of a call.
struct Answered {
    work: Arc<JobOp>,
    done: JobReply,
    sequence: u64,
    duplicate: bool,
}

impl QueuesService {
    /// A service that has its operations executed by `executor`.
    pub(super) fn new(executor: Executor, capacity: &Capacity) -> Self {
        let (max_receives, answers) = (capacity.receives(), LongAnswers::new(capacity));
        Self { executor, receives: Semaphore::new(max_receives), max_receives, answers }
    }

    async fn execute(&self, call: Call, check: Check, work: JobOp) -> Result<Answered, Status> {
        check.finish().map_err(Failure::Invalid)?;
        let work = Arc::new(work);
        let executed = self.executor.execute(call, Command::Job(Arc::clone(&work))).await?;
        let Executed { sequence, duplicate, result } = executed;
        match result {
            Ok(Reply::Job(done)) => Ok(Answered { work, done, sequence, duplicate }),
            Ok(reply) => panic!("a call of Queues was answered {reply:?}"),
            Err(rejection) => {
                let subject = subject(&work, rejection);
                Err(Failure::Rejected { rejection, sequence, duplicate }.about(subject))
            }
        }
    }
}

impl Answered {
    /// The ids of the items of a push or a commit.
    fn ids(&self) -> Vec<u64> {
        let lengths: Vec<_> = self.work.batches().map(|(_, items)| items.len()).collect();
        self.done.ids(&lengths).unwrap_or_else(|| unanswerable(&self.done))
    }

    /// The leases of the call that do not count any more.
    fn lost(&self) -> Vec<u64> {
        let (JobReply::Lost(lost) | JobReply::Exchanged(lost, _)) = self.done else {
            return Vec::new();
        };
        let leases = self.work.leases().iter().enumerate();
        leases.filter(|(index, _)| lost & 1 << index != 0).map(|(_, lease)| *lease).collect()
    }
}

#[tonic::async_trait]
impl Queues for QueuesService {
    async fn push(&self, request: Request<PushRequest>) -> Result<Response<PushResponse>, Status> {
        let mut call = Call::of(&request);
        let mut check = Check::default();
        let PushRequest { queue, items, request } = request.into_inner();
        call.request = check.request(request);
        let queue = check.name("queue", queue);
        let contents = check.items("items", &items);
        drop(items);
        let answered = self.execute(call, check, JobOp::Push { queue, items: contents }).await?;
        let Answered { sequence, duplicate, .. } = answered;
        Ok(Response::new(PushResponse { ids: answered.ids(), sequence, duplicate }))
    }

    async fn commit(
        &self,
        request: Request<CommitRequest>,
    ) -> Result<Response<CommitResponse>, Status> {
        let mut call = Call::of(&request);
        let mut check = Check::default();
        let CommitRequest { acks, pushes, request } = request.into_inner();
        call.request = check.request(request);
        let work = check.commit(acks, pushes);
        let answered = self.execute(call, check, work).await?;
        let (ids, Answered { sequence, duplicate, .. }) = (answered.ids(), answered);
        let skipped = ids.iter().map(|id| u32::from(*id == 0)).sum();
        Ok(Response::new(CommitResponse { skipped, duplicate, sequence, ids }))
    }

    async fn receive(
        &self,
        request: Request<ReceiveRequest>,
    ) -> Result<Response<ReceiveResponse>, Status> {
        let Ok(_permit) = self.receives.try_acquire() else {
            return Err(Failure::Refused(Refusal::Overloaded { limit: self.max_receives }).into());
        };
        let mut check = Check::default();
        let wait = check.wait(request.get_ref().wait.as_ref());
        let (timeout, most) = wait_of(&request, wait);
        let since = request.extensions().get::<WaitsSince>().cloned().unwrap_or_default();
        let mut call = Call::of(&request);
        (call.timeout, call.wait) = (timeout, Some(Wait { most, since }));
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let ReceiveRequest { queues, max_items, lease_duration, wait: _, acks, worker, as_text } =
            request.into_inner();
        let queues = check.queues(queues);
        let most = check.most_items(max_items);
        let lease = check.lease(lease_duration);
        let extras = check.extras(acks, worker);
        let answered =
            self.execute(call, check, JobOp::Receive { queues, most, lease, extras }).await?;
        let (lost, acks_done) = (answered.lost(), matches!(answered.done, JobReply::Exchanged(..)));
        let Answered {
            done: JobReply::Received(mut items) | JobReply::Exchanged(_, mut items),
            sequence,
            ..
        } = answered
        else {
            unanswerable(&answered.done)
        };
        reservation.for_received(&mut items, &self.executor).await?;
        let items = items.into_iter().map(|item| response::item(item, as_text)).collect();
        Ok(reservation.respond(ReceiveResponse { items, sequence, lost, acks_done }))
    }

    async fn ack(&self, request: Request<AckRequest>) -> Result<Response<AckResponse>, Status> {
        let mut call = Call::of(&request);
        let mut check = Check::default();
        let AckRequest { leases, request } = request.into_inner();
        call.request = check.request(request);
        check.ids("leases", &leases);
        let answered = self.execute(call, check, JobOp::Ack { leases }).await?;
        let lost = answered.lost();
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
        let work = JobOp::Renew { leases, lease };
        let answered = self.execute(call, check, work).await?;
        let lost = answered.lost();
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
        let work = JobOp::Release { leases, as_what, error };
        let answered = self.execute(call, check, work).await?;
        let lost = answered.lost();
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
        let Answered { done: JobReply::Settings(queue), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        let queue = Some(settings::queue(&queue));
        Ok(Response::new(SetQueueResponse { queue, sequence }))
    }

    async fn delete_queue(
        &self,
        request: Request<DeleteQueueRequest>,
    ) -> Result<Response<DeleteQueueResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let queue = check.name("queue", request.into_inner().queue);
        let answered = self.execute(call, check, JobOp::Delete { queue }).await?;
        Ok(Response::new(DeleteQueueResponse { sequence: answered.sequence }))
    }

    async fn list_queues(
        &self,
        request: Request<ListQueuesRequest>,
    ) -> Result<Response<ListQueuesResponse>, Status> {
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = Check::default();
        let ListQueuesRequest { prefix, page_size, page_token } = request.into_inner();
        let prefix = check.prefix(prefix);
        let most = check.page_size(page_size);
        let after = check.name_token(page_token);
        call.timeout = reservation.for_queues(most).await?;
        let work = JobOp::ListQueues { prefix, after, most };
        let answered = self.execute(call, check, work).await?;
        let Answered { done: JobReply::Queues(queues, next), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        let queues = queues.iter().map(settings::queue).collect();
        let next_page_token = next.map(|name| name.to_string()).unwrap_or_default();
        Ok(reservation.respond(ListQueuesResponse { queues, next_page_token, sequence }))
    }

    async fn list_items(
        &self,
        request: Request<ListItemsRequest>,
    ) -> Result<Response<ListItemsResponse>, Status> {
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = Check::default();
        let ListItemsRequest { queue, state, page_size, page_token, as_text } =
            request.into_inner();
        let queue = check.name("queue", queue);
        let state = check.state(state);
        let most = check.page_size(page_size);
        let after = check.id_token(&page_token);
        call.timeout = reservation.for_items(most).await?;
        let work = JobOp::ListItems { queue, state, after, most };
        let answered = self.execute(call, check, work).await?;
        let Answered { done: JobReply::Items(mut items, next), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        bodies::complete_page(self.executor.replica(), &mut items, reservation.left()).await?;
        Ok(reservation.respond(response::page(items, next, sequence, as_text)))
    }

    async fn get_item(
        &self,
        request: Request<GetItemRequest>,
    ) -> Result<Response<GetItemResponse>, Status> {
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = Check::default();
        let GetItemRequest { queue, by, as_text } = request.into_inner();
        let work = JobOp::GetItem { queue: check.name("queue", queue), by: check.by(by) };
        call.timeout = reservation.for_items(1).await?;
        let answered = self.execute(call, check, work).await?;
        let Answered { done: JobReply::Items(mut items, _), sequence, duplicate, .. } = answered
        else {
            unanswerable(&answered.done)
        };
        bodies::complete_page(self.executor.replica(), &mut items, reservation.left()).await?;
        // The item can have been removed while its body was read.
        let gone = Failure::Rejected { rejection: Rejection::ItemNotFound, sequence, duplicate };
        let item = Some(response::item(items.pop().ok_or(gone)?, as_text));
        Ok(reservation.respond(GetItemResponse { item, sequence }))
    }

    async fn remove_items(
        &self,
        request: Request<RemoveItemsRequest>,
    ) -> Result<Response<RemoveItemsResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let RemoveItemsRequest { queue, ids, state, key } = request.into_inner();
        let queue = check.name("queue", queue);
        let which = check.which(ids, state, key);
        let answered = self.execute(call, check, JobOp::Remove { queue, which }).await?;
        let Answered { done: JobReply::Changed(removed), sequence, .. } = answered else {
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
        let queue = check.name("queue", queue);
        check.any_ids("ids", &ids);
        let answered = self.execute(call, check, JobOp::Retry { queue, ids }).await?;
        let Answered { done: JobReply::Changed(retried), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        Ok(Response::new(RetryItemsResponse { retried, sequence }))
    }

    async fn set_schedule(
        &self,
        request: Request<SetScheduleRequest>,
    ) -> Result<Response<SetScheduleResponse>, Status> {
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = Check::default();
        let schedule = request.into_inner().schedule.unwrap_or_default();
        let queue = schedule.queue.clone();
        let as_text = schedule.item.as_ref().is_some_and(|item| !item.text.is_empty());
        let work = check.schedule(schedule);
        call.timeout = reservation.for_schedules(1).await?;
        let answered = self.execute(call, check, work).await?;
        let JobReply::Schedules(set, _) = &answered.done else { unanswerable(&answered.done) };
        let schedule = set.first().map(|schedule| response::schedule(&queue, schedule, as_text));
        Ok(reservation.respond(SetScheduleResponse { schedule, sequence: answered.sequence }))
    }

    async fn delete_schedule(
        &self,
        request: Request<DeleteScheduleRequest>,
    ) -> Result<Response<DeleteScheduleResponse>, Status> {
        let call = Call::of(&request);
        let mut check = Check::default();
        let DeleteScheduleRequest { queue, name } = request.into_inner();
        let work = JobOp::DeleteSchedule {
            queue: check.name("queue", queue),
            name: check.name("name", name),
        };
        let answered = self.execute(call, check, work).await?;
        Ok(Response::new(DeleteScheduleResponse { sequence: answered.sequence }))
    }

    async fn list_schedules(
        &self,
        request: Request<ListSchedulesRequest>,
    ) -> Result<Response<ListSchedulesResponse>, Status> {
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = Check::default();
        let ListSchedulesRequest { queue: name, page_size, page_token, as_text } =
            request.into_inner();
        let queue = check.name("queue", name.clone());
        let most = check.page_size(page_size);
        let after = check.name_token(page_token).unwrap_or_default();
        call.timeout = reservation.for_schedules(most).await?;
        let answered =
            self.execute(call, check, JobOp::ListSchedules { queue, after, most }).await?;
        let Answered { done: JobReply::Schedules(page, is_more), sequence, .. } = answered else {
            unanswerable(&answered.done)
        };
        let last = page.last().filter(|_| is_more);
        let next_page_token = last.map(|last| last.name.to_string()).unwrap_or_default();
        let schedules =
            page.iter().map(|schedule| response::schedule(&name, schedule, as_text)).collect();
        Ok(reservation.respond(ListSchedulesResponse { schedules, next_page_token, sequence }))
    }
}

/// The queue or the lease that a rejection is about. The state machine gives only its index in the call.
fn subject(work: &JobOp, rejection: Rejection) -> Option<(&'static str, String)> {
    match rejection {
        Rejection::QueueAtLimit { batch, .. } => {
            Some(("queue", work.batches().nth(batch.into())?.0.to_owned()))
        }
        Rejection::LeaseLost { place } => {
            Some(("lease", work.leases().get(usize::from(place))?.to_string()))
        }
        _ => None,
    }
}

/// The state machine answers each call with its own kind of answer.
fn unanswerable(done: &JobReply) -> ! {
    panic!("a call was answered {done:?}")
}
