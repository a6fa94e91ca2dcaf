//! The service `Monitor`: checks requests and rights, and asks the replica's monitor.

use std::sync::Arc;

use tokio::time::timeout;
use tonic::{Request, Response, Status};

use super::search::Search;
use super::{actions, events};
use crate::model::operation::Name;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_NAME, MAX_TRACEBACK};
use crate::net::proto::{
    GetOverviewRequest, GetOverviewResponse, GetQueueReportRequest, GetQueueReportResponse,
    ListActionsRequest, ListActionsResponse, ListEventsRequest, ListEventsResponse,
    ListQueueStatusesRequest, ListQueueStatusesResponse, ListResourcesRequest,
    ListResourcesResponse, ListTasksRequest, ListTasksResponse, ListWorkersRequest,
    ListWorkersResponse, SearchQueuesRequest, SearchQueuesResponse, monitor_server,
};
use crate::server::api::access::audit;
use crate::server::api::access::denial::Denial;
use crate::server::api::access::gate::{self, Pass};
use crate::server::api::access::security::Security;
use crate::server::api::bounds::capacity::Capacity;
use crate::server::api::bounds::long_answers::LongAnswers;
use crate::server::api::deadline::timeout_of;
use crate::server::api::errors::Failure;
use crate::server::api::request::Violation;
use crate::server::api::shares::Shares;
use crate::server::api::transport::origin::Origin;
use crate::server::callers::{Missing, Right};
use crate::server::monitor::{LARGEST, Monitor, Viewer, list_resources, list_tasks};
use crate::server::runtime::{Handle, Refusal};

/// The most queues in an answer.
const MOST: u32 = 1_000;
/// About how many bytes an answer can have: for each queue, for the rest of an overview or a report, and for all workers.
const PER_QUEUE: usize = 512;
const REPORT: usize = 128 << 10;
const WORKERS: usize = 1 << 20;
/// The same for the findings of a queue in a list.
const FINDINGS: usize = 512;
/// The same for all tasks.
const TASKS: usize = 1 << 20;
/// The same for the errors of dead letters, in up to five queues.
const DEAD_LETTERS: usize = 5 * REPORT;
/// The same for the longest event, and for the gaps of a journal.
const PER_EVENT: usize = 6 << 10;
const GAPS: usize = 12 << 10;

pub(in crate::server::api) struct Service {
    monitor: Monitor,
    replica: Handle,
    security: Security,
    shares: Shares,
    answers: LongAnswers,
}

impl Service {
    pub(in crate::server::api) fn new(
        monitor: Monitor,
        replica: Handle,
        security: Security,
        shares: Shares,
        capacity: &Capacity,
    ) -> Self {
        Self { monitor, replica, security, shares, answers: LongAnswers::new(capacity) }
    }

    /// Reserves memory for an answer of this size, and then waits for the answer, until the call's deadline.
    async fn answer<R, A>(
        &self,
        request: &Request<R>,
        bytes: usize,
        answer: impl Future<Output = Result<A, Refusal>>,
    ) -> Result<Response<A>, Status> {
        let origin: &Arc<Origin> = request.extensions().get().expect("each connection has one");
        let account = gate::account(request.extensions());
        let answered = async {
            let budget =
                self.answers.take(bytes, [&origin.share, &account.reports], &origin.unread).await;
            let mut response = Response::new(answer.await?);
            response.extensions_mut().insert(budget);
            Ok(response)
        };
        let waited = timeout_of(request);
        let late = |_| {
            let waiting_for = "other reads of the monitor".to_owned();
            Err(Refusal::DeadlineExceeded { sent: false, waited, waiting_for })
        };
        Ok(timeout(waited, answered).await.unwrap_or_else(late).map_err(Failure::Refused)?)
    }

    /// The queue of this name, if the caller has the right on it.
    fn allowed<R>(
        &self,
        request: &Request<R>,
        call: &str,
        right: Right,
        name: &str,
    ) -> Result<Name, Failure> {
        if !(1..=MAX_NAME).contains(&name.len()) {
            let field = if right == Right::Any { "name" } else { "queue" };
            return Err(out_of_range(field, format!("must have 1 to {MAX_NAME} bytes")));
        }
        let queue = Name::from(name);
        if let Some(Pass { caller: Some(caller), address }) = request.extensions().get()
            && !caller.has(right, name)
        {
            let (caller, missing) = (caller.name().to_owned(), Missing::on(name, right));
            let denial = Denial::RightMissing { caller, missing };
            self.security.gate.audit.refused(*address, call, &denial);
            return Err(Failure::Denied(denial));
        }
        Ok(queue)
    }
}

fn viewer<R>(request: &Request<R>) -> Viewer {
    gate::viewer(request.extensions().get())
}

fn out_of_range(field: &str, allowed: String) -> Failure {
    Failure::Invalid(vec![Violation::OutOfRange { field: field.to_owned(), allowed }])
}

fn size(field: &str, asked: u32, default: usize) -> Result<usize, Failure> {
    match asked {
        0 => Ok(default),
        1..=MOST => Ok(asked as usize),
        _ => Err(out_of_range(field, format!("is more than {MOST}"))),
    }
}

#[tonic::async_trait]
impl monitor_server::Monitor for Service {
    async fn get_overview(
        &self,
        request: Request<GetOverviewRequest>,
    ) -> Result<Response<GetOverviewResponse>, Status> {
        let (GetOverviewRequest { prefix, limit }, viewer) = (request.get_ref(), viewer(&request));
        let limit = size("limit", *limit, 50)?;
        let answer = async {
            let of_callers = self.shares.report(LARGEST, None);
            let losses = actions::losses(&self.replica, &viewer, "", prefix).await?;
            let overview = self
                .monitor
                .look()
                .await?
                .overview(&viewer, prefix, limit, of_callers, &losses)
                .await?;
            let security = self.security.report();
            let warnings = [security.warnings, security.file_errors].concat();
            Ok(GetOverviewResponse { warnings, ..overview })
        };
        self.answer(&request, REPORT + limit * (PER_QUEUE + FINDINGS), answer).await
    }

    async fn list_resources(
        &self,
        request: Request<ListResourcesRequest>,
    ) -> Result<Response<ListResourcesResponse>, Status> {
        let (most, viewer) = (size("limit", request.get_ref().limit, 20)?, viewer(&request));
        let answer = async {
            list_resources(&self.replica, self.shares.report(most, viewer.name()), &viewer, most)
                .await
        };
        self.answer(&request, MAX_ANSWER, answer).await
    }

    async fn list_queue_statuses(
        &self,
        request: Request<ListQueueStatusesRequest>,
    ) -> Result<Response<ListQueueStatusesResponse>, Status> {
        let ListQueueStatusesRequest { prefix, page_size, after } = request.get_ref();
        let (most, viewer) = (size("page_size", *page_size, 100)?, viewer(&request));
        let after = Some(after.clone()).filter(|after| !after.is_empty());
        let answer = async {
            let losses = match after {
                None => actions::losses(&self.replica, &viewer, "", prefix).await?,
                Some(_) => Vec::new(),
            };
            self.monitor.look().await?.statuses(&viewer, prefix, after, most, &losses).await
        };
        self.answer(&request, most * (PER_QUEUE + FINDINGS), answer).await
    }

    async fn get_queue_report(
        &self,
        request: Request<GetQueueReportRequest>,
    ) -> Result<Response<GetQueueReportResponse>, Status> {
        let queue =
            self.allowed(&request, "GetQueueReport", Right::Any, &request.get_ref().name)?;
        let viewer = viewer(&request);
        let answer = async {
            let losses =
                actions::losses(&self.replica, &viewer, &request.get_ref().name, "").await?;
            self.monitor.look().await?.report(&viewer, &queue, losses.first()).await
        };
        let (metadata, report, extensions) =
            self.answer(&request, REPORT + DEAD_LETTERS, answer).await?.into_parts();
        Ok(Response::from_parts(metadata, report.ok_or(Failure::QueueNotHere)?, extensions))
    }

    async fn list_tasks(
        &self,
        request: Request<ListTasksRequest>,
    ) -> Result<Response<ListTasksResponse>, Status> {
        let ListTasksRequest { queue, since_time_ms: since, before_time_ms: before } =
            request.get_ref();
        let name = Some(queue).filter(|name| !name.is_empty());
        let queue = name.map(|name| self.allowed(&request, "ListTasks", Right::Figures, name));
        let (queue, viewer) = (queue.transpose()?, viewer(&request));
        if (1..=*since).contains(before) {
            return Err(
                out_of_range("before_time_ms", "must be after since_time_ms".to_owned()).into()
            );
        }
        let answer = list_tasks((&self.replica, &self.monitor), &viewer, queue, [*since, *before]);
        let (metadata, list, extensions) = self.answer(&request, TASKS, answer).await?.into_parts();
        Ok(Response::from_parts(metadata, list.ok_or(Failure::QueueNotHere)?, extensions))
    }

    async fn list_actions(
        &self,
        request: Request<ListActionsRequest>,
    ) -> Result<Response<ListActionsResponse>, Status> {
        let ListActionsRequest { queue, limit } = request.get_ref();
        if !queue.is_empty() {
            self.allowed(&request, "ListActions", Right::Read, queue)?;
        }
        let (most, viewer) = (size("limit", *limit, 100)?, viewer(&request));
        // It copies the whole timeline, whatever the limit.
        self.answer(&request, MAX_ANSWER, actions::list(&self.replica, &viewer, queue, most)).await
    }

    async fn search_queues(
        &self,
        request: Request<SearchQueuesRequest>,
    ) -> Result<Response<SearchQueuesResponse>, Status> {
        let (search, from) =
            Search::new(&self.replica, viewer(&request), request.get_ref(), timeout_of(&request))?;
        self.answer(&request, MOST as usize * PER_QUEUE, search.page(from)).await
    }

    async fn list_workers(
        &self,
        request: Request<ListWorkersRequest>,
    ) -> Result<Response<ListWorkersResponse>, Status> {
        let name = Some(&request.get_ref().queue).filter(|name| !name.is_empty());
        let queue = name.map(|name| self.allowed(&request, "ListWorkers", Right::Read, name));
        let (queue, viewer) = (queue.transpose()?, viewer(&request));
        let answer = async { self.monitor.look().await?.workers(&viewer, queue.as_ref()).await };
        self.answer(&request, WORKERS, answer).await
    }

    async fn list_events(
        &self,
        request: Request<ListEventsRequest>,
    ) -> Result<Response<ListEventsResponse>, Status> {
        let asked = request.get_ref();
        self.allowed(&request, "ListEvents", Right::Read, &asked.queue)?;
        let search = events::search(asked.clone(), size("page_size", asked.page_size, 100)?)?;
        let per_event = PER_EVENT + if search.with_tracebacks { MAX_TRACEBACK } else { 0 };
        let bytes = MAX_ANSWER.min(search.most * per_event) + GAPS;
        let answer = events::page(&self.replica, viewer(&request), search);
        let (metadata, page, extensions) = self.answer(&request, bytes, answer).await?.into_parts();
        let page = page.ok_or(Failure::QueueNotHere)?;
        let jobs = page.events.iter().filter(|event| event.body_start.is_some()).count();
        let (pass, queue) = (request.extensions().get::<Pass>(), Some(asked.queue.as_str()));
        audit::read(&self.security.gate, pass, "ListEvents", (queue, None), jobs);
        Ok(Response::from_parts(metadata, page, extensions))
    }
}
