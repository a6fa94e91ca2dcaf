//! The gRPC service `Queues`: turns requests into operations, and their results into responses.

mod answered;
mod bodies;
mod bulk;
mod commit;
mod declare;
mod filter;
mod find;
mod flows;
mod job;
mod joins;
mod kept;
mod left_dead;
mod memory;
mod misfits;
mod moves;
mod new_items;
pub(crate) mod offline;
mod receive;
mod release;
mod request;
mod response;
mod retries;
mod saves;
pub(super) mod scopes;
mod settings;
mod signals;
pub(super) mod testing;
pub(super) mod times;
mod topics;
mod tracebacks;
mod whole_flows;

use std::convert::identity;
use std::sync::Arc;

use tonic::{Request, Response, Status};

use self::answered::{Answered, subject, unanswerable};
use self::find::{Found, MOST_IDS, Search};
use self::flows::Parents;
use self::memory::Reservation;
pub(super) use self::memory::bounded;
pub(super) use self::request::Check;
use super::access::gate::viewer;
use super::bounds::capacity::Capacity;
use super::bounds::long_answers::LongAnswers;
use super::errors::Failure;
use super::executor::{Call, Executor};
use crate::core::jobs::queue::Queues as State;
use crate::model::operation::work::{Copies, JobOp, JobReply, Report};
use crate::model::operation::{Command, Executed, Name, Rejection, Reply};
use crate::net::proto::queues_server::Queues;
use crate::net::proto::{
    AckRequest, AckResponse, AddTracebacksRequest, AddTracebacksResponse, ChangeFlowRequest,
    ChangeFlowResponse, ChangeItemsRequest, ChangeItemsResponse, ChangeJobsRequest,
    ChangeJobsResponse, CheckLeasesRequest, CheckLeasesResponse, CheckReleaseRequest,
    CheckReleaseResponse, CommitRequest, CommitResponse, DeclareRequest, DeclareResponse,
    DeleteQueueRequest, DeleteQueueResponse, DeleteScheduleRequest, DeleteScheduleResponse,
    FindItemsRequest, FindItemsResponse, FreeKeyRequest, FreeKeyResponse, GetItemRequest,
    GetItemResponse, GetJobRequest, GetJobResponse, GetKeyRequest, GetKeyResponse, GetQueueRequest,
    GetQueueResponse, ListItemsRequest, ListItemsResponse, ListQueuesRequest, ListQueuesResponse,
    ListResultsRequest, ListResultsResponse, ListSchedulesRequest, ListSchedulesResponse,
    ListSubscriptionsRequest, ListSubscriptionsResponse, MoveItemsByIdRequest,
    MoveItemsByIdResponse, MoveItemsRequest, MoveItemsResponse, PublishRequest, PublishResponse,
    PushRequest, PushResponse, Queue, ReadArchiveRequest, ReadArchiveResponse, ReceiveRequest,
    ReceiveResponse, ReleaseRequest, ReleaseResponse, RemoveItemsRequest, RemoveItemsResponse,
    RenewRequest, RenewResponse, RetryItemsRequest, RetryItemsResponse, SaveRequest, SaveResponse,
    SendSignalRequest, SendSignalResponse, SetQueueRequest, SetQueueResponse, SetScheduleRequest,
    SetScheduleResponse, SubscribeRequest, SubscribeResponse, UnsubscribeRequest,
    UnsubscribeResponse,
};
use crate::server::callers::Right;
use crate::server::monitor::Grace;

/// The service of one replica.
pub(super) struct QueuesService {
    executor: Executor,
    grace: Grace,
    answers: LongAnswers,
    tracebacks: tracebacks::Allowance,
    pace: misfits::Pace,
}

impl QueuesService {
    /// A service that has its operations executed by `executor`.
    pub(super) fn new(executor: Executor, grace: Grace, capacity: &Capacity) -> Self {
        Self {
            executor,
            grace,
            answers: LongAnswers::new(capacity),
            tracebacks: Default::default(),
            pace: Default::default(),
        }
    }

    /// The check of a request that brings jobs.
    fn check_of_jobs<T>(&self, request: &Request<T>) -> Check {
        let has_own_rule = request.extensions().get::<scopes::OwnKeyRule>().is_some();
        Check::of_jobs(!has_own_rule && !self.executor.replica().follows_previous_release())
    }

    async fn execute(&self, call: Call, check: Check, work: JobOp) -> Result<Answered, Status> {
        self.execute_as(call, check, work, identity).await
    }

    /// `shown` says what the caller learns of a rejection.
    async fn execute_as(
        &self,
        call: Call,
        check: Check,
        work: JobOp,
        shown: impl FnOnce(Rejection) -> Rejection,
    ) -> Result<Answered, Status> {
        check.finish().map_err(Failure::Invalid)?;
        let (work, viewer) = (Arc::new(work), call.viewer());
        let executed = self.executor.execute(call, Command::Job(Arc::clone(&work))).await?;
        let Executed { sequence, duplicate, result } = executed;
        match result.map_err(shown) {
            Ok(Reply::Job(done)) => Ok(Answered { work, done, sequence, duplicate }),
            Ok(reply) => panic!("a call of Queues was answered {reply:?}"),
            Err(rejection) => {
                let subject = subject(&work, rejection);
                let full = match (&subject, rejection) {
                    (Some(("topic", topic)), Rejection::QueueAtLimit { of_bytes, limit, .. }) => {
                        let topic = topic.clone();
                        let read = move |it: &State| it.full_subscriber(&topic, of_bytes, limit);
                        Box::pin(self.executor.replica().read(read)).await.ok().flatten()
                    }
                    _ => None,
                };
                // A publisher needs no permission on the queues, and must not learn their names without one.
                let full = full.filter(|name| viewer.has(Right::Any, name));
                Err(Failure::Rejected { rejection, sequence, duplicate }.about(subject, full))
            }
        }
    }

    /// Executes a call that is answered with one queue. Gives that, and the call's sequence.
    async fn one_queue(
        &self,
        (call, check, work): (Call, Check, JobOp),
        reservation: &mut Reservation<'_>,
    ) -> Result<(Option<Queue>, u64), Status> {
        let Answered { done, sequence, .. } = self.execute(call, check, work).await?;
        let JobReply::Settings(queue) = done else { unanswerable(&done) };
        reservation.for_annotations(&queue).await?;
        Ok((Some(settings::whole_queue(&queue)), sequence))
    }
}

#[tonic::async_trait]
impl Queues for QueuesService {
    async fn push(&self, request: Request<PushRequest>) -> Result<Response<PushResponse>, Status> {
        let mut call = Call::of(&request);
        let mut check = self.check_of_jobs(&request);
        let PushRequest { queue, items, request, must_exist, one_time_name } = request.into_inner();
        call.request = check.request(request);
        call.must_exist(must_exist);
        if let Some(name) = check.one_time_name(one_time_name, call.request.is_some()) {
            call.name_once(&name);
        }
        let work = check.push(queue, &items);
        drop(items);
        let answered = self.execute(call, check, work).await?;
        let Answered { sequence, duplicate, .. } = answered;
        Ok(Response::new(PushResponse { ids: answered.ids(), sequence, duplicate }))
    }

    async fn publish(
        &self,
        request: Request<PublishRequest>,
    ) -> Result<Response<PublishResponse>, Status> {
        let (mut call, mut check) = (Call::of(&request), self.check_of_jobs(&request));
        let PublishRequest { topic, items, request } = request.into_inner();
        (call.request, call.method) = (check.request(request), Some("Publish"));
        let work = check.publish(topic, &items);
        drop(items);
        let answered = self.execute(call, check, work).await?;
        let (Copies { stored, dropped }, Answered { sequence, duplicate, .. }) =
            (answered.copies(), answered);
        Ok(Response::new(PublishResponse { stored, sequence, duplicate, dropped }))
    }

    async fn commit(
        &self,
        request: Request<CommitRequest>,
    ) -> Result<Response<CommitResponse>, Status> {
        self.commit_with_results(request).await.map(Response::new)
    }

    async fn receive(
        &self,
        request: Request<ReceiveRequest>,
    ) -> Result<Response<ReceiveResponse>, Status> {
        self.receive_or_wait(request).await
    }

    async fn ack(&self, request: Request<AckRequest>) -> Result<Response<AckResponse>, Status> {
        let mut call = Call::of(&request);
        let mut check = Check::default();
        let AckRequest { leases, request, queue, ids } = request.into_inner();
        call.request = check.request(request);
        let work = check.report(leases, (queue, ids), Report::Ack);
        let answered = self.execute(call, check, work).await?;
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
        let RenewRequest { leases, lease_duration, queue, ids } = request.into_inner();
        let report = Report::Renew(check.lease(lease_duration));
        let work = check.report(leases, (queue, ids), report);
        let answered = self.execute(call, check, work).await?;
        let lost = answered.lost();
        Ok(Response::new(RenewResponse { lost, sequence: answered.sequence }))
    }

    async fn check_leases(
        &self,
        request: Request<CheckLeasesRequest>,
    ) -> Result<Response<CheckLeasesResponse>, Status> {
        let (viewer, mut check) = (viewer(request.extensions().get()), Check::default());
        let CheckLeasesRequest { leases } = request.into_inner();
        check.ids("leases", &leases);
        check.finish().map_err(Failure::Invalid)?;
        let checked = find::check_leases(self.executor.replica(), viewer, leases).await;
        Ok(Response::new(checked.map_err(Failure::Refused)?))
    }

    async fn check_release(
        &self,
        request: Request<CheckReleaseRequest>,
    ) -> Result<Response<CheckReleaseResponse>, Status> {
        let timeout = Call::of(&request).timeout;
        release::check(self.executor.replica(), &request.into_inner().release, timeout).await?;
        Ok(Response::new(CheckReleaseResponse {}))
    }

    async fn declare(
        &self,
        request: Request<DeclareRequest>,
    ) -> Result<Response<DeclareResponse>, Status> {
        let call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let implies_scopes = self.check_of_jobs(&request).implies_scopes;
        let response =
            self.declare_app(call, request.into_inner(), implies_scopes, &mut reservation).await?;
        Ok(reservation.respond(response))
    }

    async fn release(
        &self,
        request: Request<ReleaseRequest>,
    ) -> Result<Response<ReleaseResponse>, Status> {
        self.release_jobs(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn add_tracebacks(
        &self,
        request: Request<AddTracebacksRequest>,
    ) -> Result<Response<AddTracebacksResponse>, Status> {
        self.order_tracebacks(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn set_queue(
        &self,
        request: Request<SetQueueRequest>,
    ) -> Result<Response<SetQueueResponse>, Status> {
        let (mut call, mut check) = (Call::of(&request), Check::default());
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut work;
        let overrides_declared = request.get_ref().override_declared;
        (work, call.terms.condition) = check.set(request.into_inner(), &call.viewer());
        if overrides_declared {
            check.so_far()?;
            work = Box::pin(self.override_declared(&mut call, work)).await?;
        }
        let (queue, sequence) = self.one_queue((call, check, work), &mut reservation).await?;
        Ok(reservation.respond(SetQueueResponse { queue, sequence }))
    }

    async fn get_queue(
        &self,
        request: Request<GetQueueRequest>,
    ) -> Result<Response<GetQueueResponse>, Status> {
        let (call, mut check) = (Call::of(&request), Check::default());
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let work = JobOp::GetQueue { queue: check.name("queue", request.into_inner().queue) };
        let (queue, sequence) = self.one_queue((call, check, work), &mut reservation).await?;
        Ok(reservation.respond(GetQueueResponse { queue, sequence }))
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
        let viewer = viewer(request.extensions().get());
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
        let parents = Parents::of(&items, self.executor.replica(), viewer).await?;
        let mut page = response::page(items, next, sequence, as_text);
        parents.add_to(&mut page.items);
        find::add_blockers(self.executor.replica(), &mut page.items).await;
        Ok(reservation.respond(page))
    }

    async fn find_items(
        &self,
        request: Request<FindItemsRequest>,
    ) -> Result<Response<FindItemsResponse>, Status> {
        let viewer = viewer(request.extensions().get());
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = Check::default();
        let FindItemsRequest {
            queue,
            filter,
            page_size,
            page_token,
            as_text,
            ids_only,
            with_places,
        } = request.into_inner();
        let (queue, most) = (check.name("queue", queue), check.page_size(page_size));
        let search = Search {
            queue: Name::from(&*queue),
            filter: Arc::new(check.filter(filter.unwrap_or_default())),
            after: check.id_token(&page_token),
            most_items: (!ids_only).then_some(most as usize),
        };
        call.timeout = match ids_only && !search.filter.is_about_content() {
            true => reservation.for_ids(MOST_IDS).await?,
            false => reservation.for_items(most).await?,
        };
        // An empty page goes through the order first. That checks the right, and brings this replica up to date.
        call.method = Some("FindItems");
        let nothing = |queue| JobOp::ListItems { queue, state: None, after: u64::MAX, most: 1 };
        if let Some((queue, _)) = &search.filter.parent {
            check.so_far()?;
            self.executor.require(&call, nothing(queue.clone()).into())?;
        }
        let Answered { sequence, .. } =
            self.execute(call.clone(), check, nothing(queue.clone())).await?;
        let replica = self.executor.replica();
        let Found { items, ids, next, next_lease } =
            search.run(replica, reservation.left()).await?;
        self.executor.note_read(&call, &queue, items.len());
        let parents = Parents::of(&items, replica, viewer).await?;
        let ListItemsResponse { mut items, next_page_token, .. } =
            response::page(items, next, sequence, as_text);
        parents.add_to(&mut items);
        find::add_blockers(replica, &mut items).await;
        let places = if with_places { find::places(replica, &items).await? } else { Vec::new() };
        let ids = if ids_only { ids } else { Vec::new() };
        Ok(reservation.respond(FindItemsResponse {
            items,
            next_page_token,
            sequence,
            ids,
            next_lease,
            places,
        }))
    }

    async fn change_jobs(
        &self,
        request: Request<ChangeJobsRequest>,
    ) -> Result<Response<ChangeJobsResponse>, Status> {
        self.change_in_bulk(request).await.map(Response::new)
    }

    async fn change_items(
        &self,
        request: Request<ChangeItemsRequest>,
    ) -> Result<Response<ChangeItemsResponse>, Status> {
        self.change_chosen(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn get_key(
        &self,
        request: Request<GetKeyRequest>,
    ) -> Result<Response<GetKeyResponse>, Status> {
        let (call, mut check) = (Call::of(&request), Check::default());
        let GetKeyRequest { queue, key, key_scope } = request.into_inner();
        let (queue, key) = (check.name("queue", queue), check.name("key", key));
        let work = JobOp::GetKey { queue, key, scope: check.scope(key_scope) };
        let Answered { done, sequence, .. } = self.execute(call, check, work).await?;
        let JobReply::Key(status) = done else { unanswerable(&done) };
        Ok(Response::new(response::key(status, sequence)))
    }

    async fn save(&self, request: Request<SaveRequest>) -> Result<Response<SaveResponse>, Status> {
        self.save_job(request).await.map(Response::new)
    }

    async fn read_archive(
        &self,
        request: Request<ReadArchiveRequest>,
    ) -> Result<Response<ReadArchiveResponse>, Status> {
        self.archive_of_job(request).await
    }

    async fn send_signal(
        &self,
        request: Request<SendSignalRequest>,
    ) -> Result<Response<SendSignalResponse>, Status> {
        self.signal(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn change_flow(
        &self,
        request: Request<ChangeFlowRequest>,
    ) -> Result<Response<ChangeFlowResponse>, Status> {
        self.change_whole_flow(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn list_results(
        &self,
        request: Request<ListResultsRequest>,
    ) -> Result<Response<ListResultsResponse>, Status> {
        self.results_of_children(request).await
    }

    async fn free_key(
        &self,
        request: Request<FreeKeyRequest>,
    ) -> Result<Response<FreeKeyResponse>, Status> {
        let (call, mut check) = (Call::of(&request), Check::default());
        let work = check.free_key(request.into_inner());
        let (count, sequence) = self.execute(call, check, work).await?.changed();
        Ok(Response::new(FreeKeyResponse { freed: count > 0, sequence, count }))
    }

    async fn get_job(
        &self,
        request: Request<GetJobRequest>,
    ) -> Result<Response<GetJobResponse>, Status> {
        self.job_or_wait(request).await
    }

    async fn get_item(
        &self,
        request: Request<GetItemRequest>,
    ) -> Result<Response<GetItemResponse>, Status> {
        let viewer = viewer(request.extensions().get());
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = Check::default();
        let GetItemRequest { queue, by, as_text, key_scope } = request.into_inner();
        let work =
            JobOp::GetItem { queue: check.name("queue", queue), by: check.by(by, key_scope) };
        call.timeout = reservation.for_items(1).await?;
        let answered = self.execute(call, check, work).await?;
        let Answered { done: JobReply::Items(mut items, _), sequence, duplicate, .. } = answered
        else {
            unanswerable(&answered.done)
        };
        bodies::complete_page(self.executor.replica(), &mut items, reservation.left()).await?;
        // The item can have been removed while its body was read.
        let gone = Failure::Rejected { rejection: Rejection::ItemNotFound, sequence, duplicate };
        let parents = Parents::of(&items, self.executor.replica(), viewer).await?;
        let mut item = Some(response::listed(items.pop().ok_or(gone)?, as_text));
        parents.add_to(item.as_mut_slice());
        find::add_blockers(self.executor.replica(), item.as_mut_slice()).await;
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
        let (removed, sequence) =
            self.execute(call, check, JobOp::Remove { queue, which }).await?.changed();
        Ok(Response::new(RemoveItemsResponse { removed, sequence }))
    }

    async fn retry_items(
        &self,
        request: Request<RetryItemsRequest>,
    ) -> Result<Response<RetryItemsResponse>, Status> {
        self.retry_dead(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn move_items(
        &self,
        request: Request<MoveItemsRequest>,
    ) -> Result<Response<MoveItemsResponse>, Status> {
        self.move_page(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn move_items_by_id(
        &self,
        request: Request<MoveItemsByIdRequest>,
    ) -> Result<Response<MoveItemsByIdResponse>, Status> {
        self.move_chosen(Call::of(&request), request.into_inner()).await.map(Response::new)
    }

    async fn set_schedule(
        &self,
        request: Request<SetScheduleRequest>,
    ) -> Result<Response<SetScheduleResponse>, Status> {
        let mut call = Call::of(&request);
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let mut check = self.check_of_jobs(&request);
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

    async fn subscribe(
        &self,
        request: Request<SubscribeRequest>,
    ) -> Result<Response<SubscribeResponse>, Status> {
        let (call, mut check) = (Call::of(&request), Check::default());
        let work = check.subscribe(request.into_inner());
        let warning = match &work {
            JobOp::Subscribe { pattern, .. } => pattern.warning().unwrap_or_default(),
            _ => String::new(),
        };
        let (created, sequence) = self.execute(call, check, work).await?.changed();
        Ok(Response::new(SubscribeResponse { created: created > 0, sequence, warning }))
    }

    async fn unsubscribe(
        &self,
        request: Request<UnsubscribeRequest>,
    ) -> Result<Response<UnsubscribeResponse>, Status> {
        let (call, mut check) = (Call::of(&request), Check::default());
        let work = check.unsubscribe(request.into_inner());
        let (removed, sequence) = self.execute(call, check, work).await?.changed();
        Ok(Response::new(UnsubscribeResponse { removed: removed > 0, sequence }))
    }

    async fn list_subscriptions(
        &self,
        request: Request<ListSubscriptionsRequest>,
    ) -> Result<Response<ListSubscriptionsResponse>, Status> {
        let (mut call, mut check) = (Call::of(&request), Check::default());
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let most = check.page_size(request.get_ref().page_size);
        let work = check.list_subscriptions(request.into_inner(), most);
        call.timeout = reservation.for_queues(most).await?;
        let Answered { done, sequence, .. } = self.execute(call, check, work).await?;
        let JobReply::Subscriptions(page, is_more) = done else { unanswerable(&done) };
        Ok(reservation.respond(topics::page(&page, is_more, sequence)))
    }
}
