//! The gRPC service `Testing`, which only a test server has.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tonic::{Request, Response, Status};

use super::request::Check;
use super::{bodies, response, times};
use crate::core::jobs::queue::{Left, Listed, Queues};
use crate::model::operation::work::limits::MAX_AHEAD;
use crate::net::proto::listed_job::End;
use crate::net::proto::testing_server::{Testing, TestingServer};
use crate::net::proto::{
    AdvanceRequest, AdvanceResponse, JobId, ListJobsRequest, ListJobsResponse, ListedJob,
    TakeRequest, TakeResponse,
};
use crate::server::api::deadline::timeout_of;
use crate::server::api::errors::Failure;
use crate::server::runtime::{Advanced, Handle};

/// How far the clock can move in all, in milliseconds.
const MOST_ADVANCED: u64 = 10 * MAX_AHEAD;
/// The longest request, in bytes: the names of about a thousand queues.
const MAX_REQUEST: usize = 128 << 10;

pub(in crate::server::api) struct TestingService(Handle);

/// The service of a test server whose clock stands at `start`, in milliseconds since 1970. All calls of this process then follow
/// that clock.
pub(in crate::server::api) fn service(
    replica: Handle,
    start: u64,
) -> TestingServer<TestingService> {
    times::TEST_START.get_or_init(|| start);
    TestingServer::new(TestingService(replica)).max_decoding_message_size(MAX_REQUEST)
}

#[tonic::async_trait]
impl Testing for TestingService {
    async fn advance(
        &self,
        request: Request<AdvanceRequest>,
    ) -> Result<Response<AdvanceResponse>, Status> {
        let (AdvanceRequest { by, until_ready }, mut check) =
            (request.into_inner(), Check::default());
        let by = by.map(|by| times::length(by).unwrap_or(u64::MAX));
        if by.is_some_and(|by| by > MOST_ADVANCED.saturating_sub(times::ADVANCED.load(Relaxed))) {
            check.wrong(
                "by",
                "is out of its range: the clock moves forward, up to 3,660 days in all",
            );
        }
        let served = until_ready.into_iter().map(|it| check.name("until_ready", it)).collect();
        check.finish().map_err(Failure::Invalid)?;
        // Once the replica has moved, the API must follow, also if the caller is gone by then.
        let replica = self.0.clone();
        let advance = tokio::spawn(async move {
            replica.advance(by, served).await.inspect(|moved| {
                times::ADVANCED.fetch_add(moved.passed, Relaxed);
            })
        });
        let moved = advance.await.map_err(|error| Status::internal(error.to_string()))?;
        let Advanced { passed, ready, running } = moved.map_err(Failure::Refused)?;
        Ok(Response::new(AdvanceResponse { passed: Some(length(passed)), ready, running }))
    }

    async fn take(&self, request: Request<TakeRequest>) -> Result<Response<TakeResponse>, Status> {
        let timeout = timeout_of(&request);
        let (TakeRequest { queues, job }, mut check) = (request.into_inner(), Check::default());
        if job.is_some() && !queues.is_empty() {
            check.wrong("job", "is set as well as queues: give one of them");
        }
        let queues: Vec<_> = queues.into_iter().map(|it| check.name("queues", it)).collect();
        check.finish().map_err(Failure::Invalid)?;
        let take = move |state: &mut Queues| match job {
            Some(JobId { queue, id }) => state.take_early(&queue, id),
            None => state.take_next(&queues),
        };
        let mut taken = Vec::from_iter(self.0.take(take).await.map_err(Failure::Refused)?);
        bodies::complete_page(&self.0, &mut taken, timeout).await?;
        Ok(Response::new(TakeResponse { item: taken.pop().map(|it| response::item(it, false)) }))
    }

    async fn list_jobs(
        &self,
        request: Request<ListJobsRequest>,
    ) -> Result<Response<ListJobsResponse>, Status> {
        let mut check = Check::default();
        let from = check.id_token(&request.into_inner().page_token);
        let from = usize::try_from(from).unwrap_or(usize::MAX);
        check.finish().map_err(Failure::Invalid)?;
        let page = self.0.read(move |it| it.list_ledger(from)).await.map_err(Failure::Refused)?;
        let (page, is_more) = page.ok_or_else(|| {
            Status::resource_exhausted(
                "a test server lists up to 100,000 jobs with 256 MiB: run such a load on a cluster",
            )
        })?;
        let next_page_token = if is_more { (from + page.len()).to_string() } else { String::new() };
        let jobs = page.into_iter().map(listed).collect();
        Ok(Response::new(ListJobsResponse { jobs, next_page_token }))
    }
}

fn listed(Listed { item, left, delay, ttl }: Listed) -> ListedJob {
    let end = match left {
        None => End::Unspecified,
        Some(Left::Done) => End::Done,
        Some(Left::Moved) => End::Moved,
        Some(Left::Removed) => End::Removed,
        Some(Left::Published) => End::Published,
    };
    let (item, delay) = (Some(response::listed(item, false)), (delay > 0).then(|| length(delay)));
    ListedJob { item, end: end.into(), delay, ttl: ttl.map(length) }
}

fn length(milliseconds: u64) -> prost_types::Duration {
    times::duration(Duration::from_millis(milliseconds))
}
