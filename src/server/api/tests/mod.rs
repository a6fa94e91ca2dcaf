//! Tests of the API against a fake replica, which does on demand what a real one rarely does.

mod any_request;
mod by_hand;

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_types::StatusExt as _;

use super::executor::{Call, Executor};
use super::services::integers::Service;
use crate::core::jobs::queue::{Limits, Queues};
use crate::model::operation::work::JobOp;
use crate::model::operation::{Answer, Executed, Reply};
use crate::model::types::ReplicaId;
use crate::net::proto::ft_queue_admin_client::FtQueueAdminClient;
use crate::net::proto::ft_queue_client::FtQueueClient;
use crate::net::proto::ft_queue_server::FtQueue as _;
use crate::net::proto::{
    BackupRequest, QCreateRequest, QDestroyRequest, QPopRequest, QPushRequest, QSizeRequest,
    RequestName,
};
use crate::server::monitor::Monitor;
use crate::server::runtime::{
    Backups, Durability, Handle, Readiness, Reason, Refusal, Submission, Unavailable,
};

/// Far beyond what anything here takes.
pub(super) const LONG: Duration = Duration::from_secs(30);
/// How many calls may wait for the fake replica.
const MAX_WAITING: usize = 2;

pub(super) struct Edge {
    address: SocketAddr,
    pub(super) submissions: mpsc::Receiver<Submission>,
    readiness: watch::Sender<Readiness>,
    stop: watch::Sender<bool>,
    served: tokio::task::JoinHandle<()>,
    /// Empty, as of a replica that has executed nothing.
    _data: TempDir,
}

impl Edge {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (submit, submissions) = mpsc::channel(MAX_WAITING);
        let not_ready = Readiness::NotReady(Reason::Starting, "starting".to_owned());
        let (readiness, watched) = watch::channel(not_ready);
        let (stop, mut stopping) = watch::channel(false);
        let handle = Handle::new(submit, mpsc::channel(1).0, watched);
        let data = tempfile::tempdir().unwrap();
        let backups = Backups::impatient(data.path(), "edge".to_owned(), ReplicaId(0));
        let served = tokio::spawn(async move {
            let stop = async move { drop(stopping.wait_for(|stop| *stop).await) };
            let calls = super::CallStats::new();
            let monitor = Monitor::new(handle.clone(), calls.slowest.clone(), String::new(), 10);
            super::serve(
                super::Ports { grpc: listener, has_connect: true, http: None, sqs: None },
                super::Observers {
                    calls,
                    monitor,
                    last_backup: Default::default(),
                    shares: super::Shares::of_replica(u64::MAX),
                },
                handle,
                backups,
                super::Settings {
                    test_start: None,
                    durability: Durability::Fsync,
                    memory: u64::MAX,
                    replication: tokio::runtime::Handle::current(),
                },
                Default::default(),
                stop,
            )
            .await
            .unwrap();
        });
        Self { address, submissions, readiness, stop, served, _data: data }
    }

    pub(super) async fn channel(&self) -> Channel {
        let endpoint = format!("http://{}", self.address);
        Channel::from_shared(endpoint).unwrap().connect().await.unwrap()
    }

    async fn client(&self) -> FtQueueClient<Channel> {
        FtQueueClient::new(self.channel().await)
    }
}

fn size(timeout: Option<Duration>) -> Request<QSizeRequest> {
    let mut request = Request::new(QSizeRequest { queue_id: 1 });
    if let Some(timeout) = timeout {
        request.set_timeout(timeout);
    }
    request
}

/// The reason and the outcome that a status carries.
pub(super) fn reason_and_outcome(status: &Status) -> (String, String) {
    let info =
        status.get_details_error_info().unwrap_or_else(|| panic!("no ErrorInfo: {status:?}"));
    (info.reason, info.metadata["outcome"].clone())
}

/// Refuses every call at its deadline, as a real replica does when it has no majority.
async fn refuse_at_the_deadline(mut submissions: mpsc::Receiver<Submission>) {
    while let Some(Submission { timeout, answer, .. }) = submissions.recv().await {
        tokio::spawn(async move {
            tokio::time::sleep(timeout).await;
            let refusal = Refusal::DeadlineExceeded {
                sent: true,
                waited: timeout,
                waiting_for: "a majority".to_owned(),
            };
            answer.send(Err(refusal.into())).ok();
        });
    }
}

#[tokio::test]
async fn a_deadline_is_answered_before_the_caller_gives_up() {
    let edge = Edge::start().await;
    let mut client = edge.client().await;
    tokio::spawn(refuse_at_the_deadline(edge.submissions));
    // Tokio's timer, which stands for the replica's here, is late by up to a millisecond or two.
    for milliseconds in [300, 800] {
        let limit = Duration::from_millis(milliseconds);
        let started = Instant::now();
        let status = client.q_size(size(Some(limit))).await.unwrap_err();
        assert_eq!(status.code(), Code::DeadlineExceeded, "{status:?}");
        let expected = ("DEADLINE_EXCEEDED".to_owned(), "unknown".to_owned());
        assert_eq!(reason_and_outcome(&status), expected);
        assert!(started.elapsed() >= limit / 2, "{:?}", started.elapsed());
    }
}

#[tokio::test]
async fn a_call_without_time_is_not_executed() {
    let (submit, mut submissions) = mpsc::channel(MAX_WAITING);
    let (_readiness, watched) = watch::channel(Readiness::Ready);
    let service = Service::new(Executor::new(
        Handle::new(submit, mpsc::channel(1).0, watched),
        Default::default(),
    ));
    let status = service.q_size(size(Some(Duration::ZERO))).await.unwrap_err();
    assert_eq!(status.code(), Code::DeadlineExceeded);
    let expected = ("DEADLINE_EXCEEDED".to_owned(), "not_executed".to_owned());
    assert_eq!(reason_and_outcome(&status), expected);
    assert!(submissions.try_recv().is_err(), "it was handed to the replica");
}

#[tokio::test]
async fn a_full_replica_refuses_and_says_so() {
    let edge = Edge::start().await;
    let client = edge.client().await;
    let mut waiting = Vec::new();
    for _ in 0..=MAX_WAITING {
        let mut client = client.clone();
        waiting.push(tokio::spawn(async move { client.q_size(size(None)).await }));
    }
    // One of them finds the queue full. The others keep waiting, because nothing takes them from it.
    let refused = async {
        loop {
            if let Some(at) = waiting.iter().position(|call| call.is_finished()) {
                return waiting.swap_remove(at).await.unwrap().unwrap_err();
            }
            tokio::task::yield_now().await;
        }
    };
    let status = timeout(LONG, refused).await.unwrap();
    assert_eq!(status.code(), Code::ResourceExhausted);
    let expected = ("OVERLOADED".to_owned(), "not_executed".to_owned());
    assert_eq!(reason_and_outcome(&status), expected);
    let limit = &status.get_details_error_info().unwrap().metadata["limit"];
    assert_eq!(limit, &MAX_WAITING.to_string());
}

/// Answers every call like a cluster that has executed nothing else.
pub(super) async fn execute(mut submissions: mpsc::Receiver<Submission>) {
    let mut queues = Queues::new(Limits::DEFAULT);
    while let Some(Submission { operation, answer, .. }) = submissions.recv().await {
        answer.send(Ok(queues.apply(&operation))).ok();
    }
}

#[tokio::test]
async fn a_name_gets_its_first_answer_again_or_a_reason() {
    let edge = Edge::start().await;
    let mut client = edge.client().await;
    tokio::spawn(execute(edge.submissions));
    let name = |number| Some(RequestName { client: "a".to_owned(), number });

    let create = QCreateRequest { label: 1, request: name(1) };
    for duplicate in [false, true] {
        let answer = client.q_create(create.clone()).await.unwrap().into_inner();
        assert_eq!((answer.queue_id, answer.sequence, answer.duplicate), (1, 1, duplicate));
    }
    let push = QPushRequest { queue_id: 1, item: 7, request: name(2) };
    for duplicate in [false, true] {
        let answer = client.q_push(push.clone()).await.unwrap().into_inner();
        assert_eq!((answer.sequence, answer.duplicate), (3, duplicate));
    }
    let pop = QPopRequest { queue_id: 1, request: name(3) };
    for duplicate in [false, true] {
        let answer = client.q_pop(pop.clone()).await.unwrap().into_inner();
        assert_eq!((answer.item, answer.empty), (Some(7), false));
        assert_eq!((answer.sequence, answer.duplicate), (5, duplicate));
    }
    let destroy = QDestroyRequest { queue_id: 1, request: name(4) };
    for duplicate in [false, true] {
        let answer = client.q_destroy(destroy.clone()).await.unwrap().into_inner();
        assert_eq!((answer.sequence, answer.duplicate), (7, duplicate));
    }
    let gone = QPopRequest { queue_id: 1, request: name(5) };
    for duplicate in [None, Some("true")] {
        let status = client.q_pop(gone.clone()).await.unwrap_err();
        assert_eq!(status.code(), Code::NotFound);
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.metadata["sequence"], "9");
        assert_eq!(info.metadata.get("duplicate").map(String::as_str), duplicate);
    }

    let other = QPopRequest { queue_id: 2, request: name(5) };
    let status = client.q_pop(other).await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument);
    let info = status.get_details_error_info().unwrap();
    assert_eq!(
        (info.reason.as_str(), info.metadata["sequence"].as_str()),
        ("REQUEST_REUSED", "11")
    );

    let stranger = Some(RequestName { client: "b".to_owned(), number: 2 });
    let status = client.q_pop(QPopRequest { queue_id: 1, request: stranger }).await.unwrap_err();
    assert_eq!(status.code(), Code::FailedPrecondition);
    let expected = ("REQUEST_FORGOTTEN".to_owned(), "unknown".to_owned());
    assert_eq!(reason_and_outcome(&status), expected);
}

#[tokio::test]
async fn a_stopping_replica_says_whether_the_call_was_taken() {
    let mut edge = Edge::start().await;
    let mut client = edge.client().await;

    let mut other = client.clone();
    let taken = tokio::spawn(async move { other.q_size(size(None)).await });
    drop(timeout(LONG, edge.submissions.recv()).await.unwrap());
    let status = taken.await.unwrap().unwrap_err();
    assert_eq!(status.code(), Code::Unavailable);
    let expected = ("SHUTTING_DOWN".to_owned(), "unknown".to_owned());
    assert_eq!(reason_and_outcome(&status), expected);

    edge.submissions.close();
    let status = client.q_size(size(None)).await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable);
    let expected = ("SHUTTING_DOWN".to_owned(), "not_executed".to_owned());
    assert_eq!(reason_and_outcome(&status), expected);
}

/// Answers a backup's initial read with this sequence. The empty log's sequence is 0, which no real cluster answers.
fn answer_read(submission: Submission, sequence: u64) {
    let result = Ok(Reply::Integer(Answer::Label(None)));
    submission.answer.send(Ok(Executed { sequence, duplicate: false, result })).unwrap();
}

#[tokio::test]
async fn a_replica_makes_one_backup_at_a_time() {
    let mut edge = Edge::start().await;
    let client = FtQueueAdminClient::new(edge.channel().await);
    let mut first = client.clone();
    let first = tokio::spawn(async move { first.backup(BackupRequest {}).await });
    let read = timeout(LONG, edge.submissions.recv()).await.unwrap().unwrap();

    let status = client.clone().backup(BackupRequest {}).await.unwrap_err();
    assert_eq!(status.code(), Code::ResourceExhausted);
    let expected = ("BACKUP_UNDER_WAY".to_owned(), "not_executed".to_owned());
    assert_eq!(reason_and_outcome(&status), expected);

    answer_read(read, 0);
    let mut pieces = timeout(LONG, first).await.unwrap().unwrap().unwrap().into_inner();
    let mut bytes = 0;
    while let Some(piece) = timeout(LONG, pieces.message()).await.unwrap().unwrap() {
        bytes += piece.piece.len();
    }
    assert!(bytes > 0, "even of nothing there is a backup");
    another_can_be_made(&mut edge, client).await;
}

/// Waits until an earlier backup has released its permit and a new one has submitted its read.
async fn another_can_be_made(edge: &mut Edge, mut client: FtQueueAdminClient<Channel>) {
    let asking = async {
        while let Err(status) = client.backup(BackupRequest {}).await {
            assert_eq!(reason_and_outcome(&status).0, "BACKUP_UNDER_WAY");
        }
    };
    let reading = async { edge.submissions.recv().await.map(|read| answer_read(read, 0)) };
    timeout(LONG, async { tokio::join!(asking, reading) }).await.unwrap();
}

#[tokio::test]
async fn a_caller_that_hangs_up_lets_another_backup_begin() {
    let mut edge = Edge::start().await;
    let client = FtQueueAdminClient::new(edge.channel().await);
    let mut first = client.clone();
    let first = tokio::spawn(async move { first.backup(BackupRequest {}).await });
    let read = timeout(LONG, edge.submissions.recv()).await.unwrap().unwrap();
    first.abort();
    another_can_be_made(&mut edge, client).await;
    drop(read);
}

#[tokio::test]
async fn a_backup_that_would_lack_the_read_is_none() {
    let mut edge = Edge::start().await;
    let mut client = FtQueueAdminClient::new(edge.channel().await);
    let asked = tokio::spawn(async move { client.backup(BackupRequest {}).await });
    answer_read(timeout(LONG, edge.submissions.recv()).await.unwrap().unwrap(), 5);
    let mut pieces = timeout(LONG, asked).await.unwrap().unwrap().unwrap().into_inner();
    let status = timeout(LONG, pieces.message()).await.unwrap().unwrap_err();
    assert_eq!(status.code(), Code::Unavailable);
    assert_eq!(reason_and_outcome(&status).0, "BACKUP_FAILED");
    assert!(status.message().contains("only that 0 of 5 were delivered"), "{status}");
}

#[tokio::test]
async fn a_replica_that_refuses_the_read_makes_no_backup() {
    let mut edge = Edge::start().await;
    let mut client = FtQueueAdminClient::new(edge.channel().await);
    let asked = tokio::spawn(async move { client.backup(BackupRequest {}).await });
    let read = timeout(LONG, edge.submissions.recv()).await.unwrap().unwrap();
    read.answer.send(Err(Refusal::StorageFull.into())).unwrap();
    let status = timeout(LONG, asked).await.unwrap().unwrap().unwrap_err();
    assert_eq!(status.code(), Code::ResourceExhausted);
    assert_eq!(reason_and_outcome(&status).0, "STORAGE_FULL");
}

#[tokio::test]
async fn health_follows_the_replica_to_its_end() {
    let edge = Edge::start().await;
    for service in ["", "ftqueue.v1.FTQueue", "readiness"] {
        let mut client = HealthClient::new(edge.channel().await);
        let request = HealthCheckRequest { service: service.to_owned() };
        let answer = client.check(request.clone()).await.unwrap().into_inner();
        assert_eq!(answer.status(), ServingStatus::NotServing, "'{service}'");

        let mut watch = client.watch(request).await.unwrap().into_inner();
        for (readiness, expected) in [
            (None, ServingStatus::NotServing),
            (Some(Readiness::Ready), ServingStatus::Serving),
            (
                Some(Readiness::NotReady(Reason::NoMajority, "alone".to_owned())),
                ServingStatus::NotServing,
            ),
        ] {
            if let Some(readiness) = readiness {
                edge.readiness.send_replace(readiness);
            }
            let next = timeout(LONG, watch.next()).await.unwrap().unwrap().unwrap();
            assert_eq!(next.status(), expected, "'{service}'");
        }
    }

    // A watcher does not delay the shutdown.
    let mut client = HealthClient::new(edge.channel().await);
    let request = HealthCheckRequest { service: String::new() };
    let mut watch = client.watch(request).await.unwrap().into_inner();
    edge.stop.send_replace(true);
    drop(edge.readiness);
    let ended = async { while watch.next().await.is_some() {} };
    timeout(LONG, ended).await.unwrap();
    timeout(LONG, edge.served).await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_call_that_waits_for_an_upgrade_is_told_so_before_its_deadline() {
    let (submit, mut submissions) = mpsc::channel::<Submission>(1);
    let replica = Handle::new(submit, mpsc::channel(1).0, watch::channel(Readiness::Ready).1);
    tokio::spawn(async move {
        while let Some(submission) = submissions.recv().await {
            let reason =
                Unavailable::UpgradeUnderWay { waiting_for: vec![ReplicaId(2)], is_held: false };
            let refusal = Refusal::Unavailable { reason, sent: false, detail: String::new() };
            submission.answer.send(Err(refusal.into())).ok();
        }
    });
    let executor = Executor::new(replica, Default::default());
    for timeout in [20, 520, 5_000].map(Duration::from_millis) {
        let (mut call, begun) = (Call::of(&Request::new(())), tokio::time::Instant::now());
        call.timeout = timeout;
        let refused = executor.execute(call, JobOp::Ack { leases: vec![1] }.into()).await;
        let info = Status::from(refused.unwrap_err()).get_details_error_info().unwrap();
        assert_eq!(info.reason, "UPGRADE_UNDER_WAY");
        assert!(begun.elapsed() < timeout, "{timeout:?}");
    }
}
