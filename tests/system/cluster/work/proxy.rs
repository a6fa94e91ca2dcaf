//! A server in front of a real replica, which spoils some calls.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::queues_server::{Queues, QueuesServer};
use ftqueue::testing::proto::*;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::body::Body;
use tonic::codegen::{BoxFuture, http};
use tonic::server::NamedService;
use tonic::transport::{Channel, Server};
use tonic::{Code, Request, Response, Status};
use tonic_types::{ErrorDetails, StatusExt as _};
use tower::{Service, ServiceExt as _};

use crate::cluster::Cluster;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Mode {
    Faithful,
    /// It refuses so many checks of the release with this code and reason.
    Unupgraded(usize, Code, &'static str),
    /// It loses the answer to the first receive with acks.
    LosesAnswer,
    /// It loses the first answer of this method.
    LosesFirst(&'static str),
    /// It loses all answers of that method.
    LosesAll(&'static str),
    /// It never answers a receive with acks, or passes it on.
    HoldsReceives,
    /// It tells `held` of the first `ChangeItems`, and passes that on once the test tells `answers`.
    HoldsChanges,
    /// After the first `ChangeJobs` that retries jobs of the queue `q`, 100 of them die again, and its answer is lost.
    KillsFirstRetried,
}

#[derive(Clone)]
pub(crate) struct Proxy {
    pub(crate) address: SocketAddr,
    /// Told before the answer to a receive without acks is passed on.
    pub(crate) answers: Arc<Notify>,
    pub(crate) held: Arc<Notify>,
    mode: Mode,
    replica: QueuesClient<Channel>,
    calls: Arc<Mutex<Vec<&'static str>>>,
}

impl Proxy {
    /// It serves until the test's runtime ends.
    pub(crate) async fn start(cluster: &Cluster, mode: Mode) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let replica = QueuesClient::new(cluster.replicas[0].channel().await);
        let proxy = Self {
            address,
            answers: Arc::default(),
            held: Arc::default(),
            mode,
            replica,
            calls: Arc::default(),
        };
        let monitor = Monitor(cluster.replicas[0].channel().await);
        let server =
            Server::builder().add_service(QueuesServer::new(proxy.clone())).add_service(monitor);
        tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        proxy
    }

    /// How often a method was called. Receives with acks count as `riding`.
    pub(crate) fn count(&self, method: &str) -> usize {
        self.calls.lock().unwrap().iter().filter(|called| **called == method).count()
    }

    fn to(&self, method: &'static str) -> QueuesClient<Channel> {
        self.calls.lock().unwrap().push(method);
        self.replica.clone()
    }

    async fn spoil(&self, request: ReceiveRequest) -> Answer<ReceiveResponse> {
        let mut replica = self.to("riding");
        if self.mode == Mode::HoldsReceives {
            std::future::pending::<()>().await;
        }
        let answer = replica.receive(request).await?;
        if self.mode == Mode::LosesAnswer && self.count("riding") == 1 {
            return Err(Status::unavailable("the answer is lost"));
        }
        Ok(answer)
    }
}

/// Passes on the calls of that service as they are.
#[derive(Clone)]
struct Monitor(Channel);

impl NamedService for Monitor {
    const NAME: &str = "ftqueue.v1.Monitor";
}

impl Service<http::Request<Body>> for Monitor {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let answer = self.0.clone().oneshot(request);
        Box::pin(async { Ok(answer.await.unwrap()) })
    }
}

type Answer<T> = Result<Response<T>, Status>;

fn refusal(code: Code, reason: &str, message: &str) -> Status {
    let outcome = [("outcome".to_owned(), "not_executed".to_owned())];
    let details = ErrorDetails::with_error_info(reason, "ftqueue.v1", outcome);
    Status::with_error_details(code, message, details)
}

/// It does nothing while no job is ready, or once the queue has delivered more than 2,150.
async fn kill_hundred(mut replica: QueuesClient<Channel>) -> Result<bool, Status> {
    let queue = replica.get_queue(GetQueueRequest { queue: "q".into() }).await?.into_inner().queue;
    if queue.is_none_or(|it| it.ready == 0) {
        return Ok(false);
    }
    let receive = ReceiveRequest { queues: vec!["q".into()], max_items: 100, ..Default::default() };
    let leases =
        replica.receive(receive).await?.get_ref().items.iter().map(|it| it.lease).collect();
    replica.release(ReleaseRequest { leases, dead: true, ..Default::default() }).await.map(|_| true)
}

macro_rules! service {
    ($($method:ident $asked:ident $answered:ident,)*) => {
        #[tonic::async_trait]
        impl Queues for Proxy {
            $(async fn $method(&self, request: Request<$asked>) -> Answer<$answered> {
                let mut replica = self.to(stringify!($method));
                let is_first_change = stringify!($method) == "change_items" && self.count("change_items") == 1;
                if self.mode == Mode::HoldsChanges && is_first_change {
                    self.held.notify_one();
                    self.answers.notified().await;
                }
                let answer = replica.$method(request.into_inner()).await;
                if self.mode == Mode::KillsFirstRetried && stringify!($method) == "change_jobs" && self.count("killed") == 0 && kill_hundred(replica).await? {
                    self.calls.lock().unwrap().push("killed");
                    return Err(Status::unavailable("the answer is lost"));
                }
                if self.mode == Mode::LosesAll(stringify!($method))
                    || self.mode == Mode::LosesFirst(stringify!($method)) && self.count(stringify!($method)) == 1
                {
                    return Err(Status::unavailable("the answer is lost"));
                }
                answer
            })*

            async fn check_release(&self, request: Request<CheckReleaseRequest>) -> Answer<CheckReleaseResponse> {
                let mut replica = self.to("check_release");
                match self.mode {
                    Mode::Unupgraded(times, code, reason) if self.count("check_release") <= times => {
                        Err(refusal(code, reason, "not yet"))
                    }
                    _ => replica.check_release(request.into_inner()).await,
                }
            }

            async fn receive(&self, request: Request<ReceiveRequest>) -> Answer<ReceiveResponse> {
                let request = request.into_inner();
                if request.acks.is_empty() {
                    let answer = self.to("receive").receive(request).await?;
                    self.answers.notify_one();
                    return Ok(answer);
                }
                self.spoil(request).await
            }
        }
    };
}

service! {
    push PushRequest PushResponse,
    set_queue SetQueueRequest SetQueueResponse,
    release ReleaseRequest ReleaseResponse,
    ack AckRequest AckResponse,
    renew RenewRequest RenewResponse,
    delete_queue DeleteQueueRequest DeleteQueueResponse,
    list_queues ListQueuesRequest ListQueuesResponse,
    list_items ListItemsRequest ListItemsResponse,
    remove_items RemoveItemsRequest RemoveItemsResponse,
    retry_items RetryItemsRequest RetryItemsResponse,
    commit CommitRequest CommitResponse,
    get_job GetJobRequest GetJobResponse,
    declare DeclareRequest DeclareResponse,
    get_item GetItemRequest GetItemResponse,
    set_schedule SetScheduleRequest SetScheduleResponse,
    delete_schedule DeleteScheduleRequest DeleteScheduleResponse,
    list_schedules ListSchedulesRequest ListSchedulesResponse,
    check_leases CheckLeasesRequest CheckLeasesResponse,
    find_items FindItemsRequest FindItemsResponse,
    change_items ChangeItemsRequest ChangeItemsResponse,
    get_key GetKeyRequest GetKeyResponse,
    get_queue GetQueueRequest GetQueueResponse,
    move_items MoveItemsRequest MoveItemsResponse,
    move_items_by_id MoveItemsByIdRequest MoveItemsByIdResponse,
    save SaveRequest SaveResponse,
    list_results ListResultsRequest ListResultsResponse,
    send_signal SendSignalRequest SendSignalResponse,
    change_flow ChangeFlowRequest ChangeFlowResponse,
    change_jobs ChangeJobsRequest ChangeJobsResponse,
    read_archive ReadArchiveRequest ReadArchiveResponse,
    add_tracebacks AddTracebacksRequest AddTracebacksResponse,
    free_key FreeKeyRequest FreeKeyResponse,
    publish PublishRequest PublishResponse,
    subscribe SubscribeRequest SubscribeResponse,
    unsubscribe UnsubscribeRequest UnsubscribeResponse,
    list_subscriptions ListSubscriptionsRequest ListSubscriptionsResponse,
}
