//! A server in front of a real replica, which behaves as release 0.2.0 does or spoils receives.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::queues_server::{Queues, QueuesServer};
use ftqueue::testing::proto::*;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{Channel, Server};
use tonic::{Code, Request, Response, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use crate::cluster::Cluster;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Mode {
    Faithful,
    /// It lacks the later methods, and ignores the later fields.
    Older,
    /// It ignores `max_age` and `max_idle`, as if it passed that call alone to release 0.3.0.
    IgnoresAges,
    /// It loses the answer to the first receive with acks.
    LosesAnswer,
    /// It loses the first answer of one of the later methods.
    LosesFirst(&'static str),
    /// It loses all answers of that method.
    LosesAll(&'static str),
    /// It never answers a receive with acks, or passes it on.
    HoldsReceives,
    /// It tells `held` of the first `ChangeItems`, and passes that on once the test tells `answers`.
    HoldsChanges,
    /// After the first retry in the queue `q`, 100 items die before the caller gets its answer.
    KillsFirstRetried,
    /// It refuses a delay of over 12 h with this code and reason, and does not tell a queue's limit of attempts.
    Before0_5(Code, &'static str),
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
        let server = Server::builder().add_service(QueuesServer::new(proxy.clone()));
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

    async fn spoil(&self, mut request: ReceiveRequest) -> Answer<ReceiveResponse> {
        let mut replica = self.to("riding");
        match self.mode {
            Mode::Older => request.acks.clear(),
            Mode::HoldsReceives => std::future::pending().await,
            _ => {}
        }
        let mut answer = replica.receive(request).await?;
        answer.get_mut().acks_done &= self.mode != Mode::Older;
        if self.mode == Mode::LosesAnswer && self.count("riding") == 1 {
            return Err(Status::unavailable("the answer is lost"));
        }
        Ok(answer)
    }
}

type Answer<T> = Result<Response<T>, Status>;

fn refusal(code: Code, reason: &str, message: &str) -> Status {
    let outcome = [("outcome".to_owned(), "not_executed".to_owned())];
    let details = ErrorDetails::with_error_info(reason, "ftqueue.v1", outcome);
    Status::with_error_details(code, message, details)
}

macro_rules! service {
    (same: [$($same:ident $request:ident $response:ident,)*] later: [$($later:ident $asked:ident $answered:ident,)*]) => {
        #[tonic::async_trait]
        impl Queues for Proxy {
            $(async fn $same(&self, request: Request<$request>) -> Answer<$response> {
                self.to(stringify!($same)).$same(request.into_inner()).await
            })*

            $(async fn $later(&self, request: Request<$asked>) -> Answer<$answered> {
                let mut replica = self.to(stringify!($later));
                if self.mode == Mode::Older {
                    return Err(refusal(Code::Unimplemented, "METHOD_UNKNOWN", "no such method"));
                }
                if self.mode == Mode::HoldsChanges && stringify!($later) == "change_items" && self.count("change_items") == 1 {
                    self.held.notify_one();
                    self.answers.notified().await;
                }
                let answer = replica.$later(request.into_inner()).await;
                if self.mode == Mode::LosesAll(stringify!($later))
                    || self.mode == Mode::LosesFirst(stringify!($later)) && self.count(stringify!($later)) == 1
                {
                    return Err(Status::unavailable("the answer is lost"));
                }
                answer
            })*

            async fn push(&self, request: Request<PushRequest>) -> Answer<PushResponse> {
                let mut request = request.into_inner();
                for item in request.items.iter_mut().filter(|_| self.mode == Mode::Older) {
                    let (body, headers) = (item.body.clone(), item.headers.clone());
                    *item = NewItem { body, headers, ..NewItem::default() };
                }
                self.to("push").push(request).await
            }

            async fn set_queue(&self, request: Request<SetQueueRequest>) -> Answer<SetQueueResponse> {
                let mut request = request.into_inner();
                request.policy.take_if(|_| self.mode == Mode::Older);
                let forget = |policy: Option<&mut Policy>| {
                    if let Some(policy) = policy.filter(|_| self.mode == Mode::IgnoresAges) {
                        (policy.max_age, policy.max_idle) = (None, None);
                    }
                };
                forget(request.policy.as_mut());
                let mut answer = self.to("set_queue").set_queue(request).await?;
                forget(answer.get_mut().queue.as_mut().and_then(|queue| queue.policy.as_mut()));
                Ok(answer)
            }

            async fn release(&self, request: Request<ReleaseRequest>) -> Answer<ReleaseResponse> {
                let is_long = request.get_ref().delay.is_some_and(|delay| delay.seconds > 12 * 3_600);
                match self.mode {
                    Mode::Before0_5(code, reason) if is_long => Err(refusal(code, reason, "too long")),
                    _ => self.to("release").release(request.into_inner()).await,
                }
            }

            async fn retry_items(&self, request: Request<RetryItemsRequest>) -> Answer<RetryItemsResponse> {
                let mut replica = self.to("retry_items");
                let answer = replica.retry_items(request.into_inner()).await?;
                if self.mode == Mode::KillsFirstRetried && self.count("retry_items") == 1 {
                    let receive = ReceiveRequest { queues: vec!["q".into()], max_items: 100, ..Default::default() };
                    let items = replica.receive(receive).await?.into_inner().items;
                    let leases = items.iter().map(|item| item.lease).collect();
                    replica.release(ReleaseRequest { leases, dead: true, ..Default::default() }).await?;
                }
                Ok(answer)
            }

            async fn receive(&self, request: Request<ReceiveRequest>) -> Answer<ReceiveResponse> {
                let request = request.into_inner();
                if request.acks.is_empty() {
                    let mut answer = self.to("receive").receive(request).await?;
                    self.answers.notify_one();
                    if matches!(self.mode, Mode::Before0_5(..)) {
                        answer.get_mut().items.iter_mut().for_each(|item| item.max_attempts = None);
                    }
                    return Ok(answer);
                }
                self.spoil(request).await
            }
        }
    };
}

service! {
    same: [
        ack AckRequest AckResponse,
        renew RenewRequest RenewResponse,
        delete_queue DeleteQueueRequest DeleteQueueResponse,
        list_queues ListQueuesRequest ListQueuesResponse,
        list_items ListItemsRequest ListItemsResponse,
        remove_items RemoveItemsRequest RemoveItemsResponse,
    ]
    later: [
        commit CommitRequest CommitResponse,
        get_item GetItemRequest GetItemResponse,
        set_schedule SetScheduleRequest SetScheduleResponse,
        delete_schedule DeleteScheduleRequest DeleteScheduleResponse,
        list_schedules ListSchedulesRequest ListSchedulesResponse,
        check_leases CheckLeasesRequest CheckLeasesResponse,
        check_release CheckReleaseRequest CheckReleaseResponse,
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
        add_tracebacks AddTracebacksRequest AddTracebacksResponse,
        free_key FreeKeyRequest FreeKeyResponse,
        publish PublishRequest PublishResponse,
        subscribe SubscribeRequest SubscribeResponse,
        unsubscribe UnsubscribeRequest UnsubscribeResponse,
        list_subscriptions ListSubscriptionsRequest ListSubscriptionsResponse,
    ]
}
