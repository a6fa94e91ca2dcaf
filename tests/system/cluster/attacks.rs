//! Attacks on the gRPC port: each is answered with an error or cut off, memory stays flat, and other callers are
//! answered all the while.

use std::time::Instant;

use ftqueue::testing::proto::QIdRequest;
use http_body_util::Full;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tonic::body::Body;
use tonic::codegen::http::{self, Method};
use tonic::transport::Channel;
use tonic::{Code, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus::Serving;
use tonic_health::pb::health_client::HealthClient;
use tonic_types::StatusExt as _;
use tower::ServiceExt as _;

use super::raw::{self, begin_call, cancel, empty_call, frame, message};
use super::victim::{answers_a_newcomer, assert_flat, resident, target};
use crate::cluster::{Cluster, LIMIT};
use crate::support::bystander::Bystander;

/// This memory allows 15,018 calls at a time. By default their limit would follow from the machine.
const FOR_15_018_CALLS: (&str, &str) = ("FTQUEUE_MEMORY", "4GiB");

/// A call of `QId`, but for what is said otherwise.
struct Hostile {
    method: Method,
    headers: Vec<(String, String)>,
    body: Vec<u8>,
}

impl Hostile {
    fn body(body: Vec<u8>) -> Self {
        Self { method: Method::POST, headers: Vec::new(), body }
    }

    fn header(name: &str, value: &str) -> Self {
        let headers = vec![(name.to_owned(), value.to_owned())];
        Self { headers, ..Self::body(message(0, 0, &[])) }
    }

    fn request(&self) -> http::Request<Body> {
        let body = Full::new(bytes::Bytes::from(self.body.clone()));
        let mut request = http::Request::new(Body::new(body));
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = "/ftqueue.v1.FTQueue/QId".parse().unwrap();
        let headers = request.headers_mut();
        headers.insert("content-type", "application/grpc".parse().unwrap());
        for (name, value) in &self.headers {
            let name: http::HeaderName = name.parse().unwrap();
            headers.insert(name, value.parse().unwrap());
        }
        request
    }
}

/// The answer's HTTP status, and its gRPC status where it has one.
async fn answer(channel: &mut Channel, hostile: &Hostile) -> (http::StatusCode, Option<Status>) {
    let ready = channel.ready().await.unwrap();
    let response = tower::Service::call(ready, hostile.request());
    let response = tokio::time::timeout(LIMIT, response).await.expect("no answer").unwrap();
    (response.status(), Status::from_header_map(response.headers()))
}

#[tokio::test]
async fn what_is_no_call_gets_a_reason() {
    let cluster = Cluster::start(1).await;
    let mut channel = cluster.replicas[0].channel().await;
    let malformed = (Code::InvalidArgument, "REQUEST_MALFORMED");
    let compressed =
        Hostile { body: message(1, 4, b"zzzz"), ..Hostile::header("grpc-encoding", "gzip") };
    for (what, hostile, (code, reason)) in [
        ("no message", Hostile::body(Vec::new()), malformed),
        ("half a prefix", Hostile::body(vec![0, 0, 0]), malformed),
        ("half a message", Hostile::body(message(0, 10, b"abc")), malformed),
        ("a flag that is not there", Hostile::body(message(7, 0, &[])), malformed),
        ("compressed, by nothing", Hostile::body(message(1, 4, b"zzzz")), malformed),
        (
            "the claim of 4 GiB",
            Hostile::body(message(0, u32::MAX, &[0; 100])),
            (Code::InvalidArgument, "REQUEST_TOO_LARGE"),
        ),
        ("compressed", compressed, (Code::Unimplemented, "COMPRESSION_UNSUPPORTED")),
        ("GET", Hostile { method: Method::GET, ..Hostile::body(Vec::new()) }, malformed),
    ] {
        let (http, status) = answer(&mut channel, &hostile).await;
        assert_eq!(http, http::StatusCode::OK, "{what}");
        let status = status.unwrap_or_else(|| panic!("{what}: no gRPC status"));
        assert_eq!(status.code(), code, "{what}: {status:?}");
        let info = status.get_details_error_info().unwrap_or_else(|| panic!("{what}: {status:?}"));
        assert_eq!(info.reason, reason, "{what}");
        assert_eq!(info.metadata["outcome"], "not_executed", "{what}");
    }
}

#[tokio::test]
async fn headers_beyond_the_limit_are_refused() {
    let cluster = Cluster::start(1).await;
    let mut channel = cluster.replicas[0].channel().await;
    let many = Hostile {
        headers: (0..500).map(|number| (format!("x-{number}"), "a".repeat(10))).collect(),
        ..Hostile::body(message(0, 0, &[]))
    };
    for hostile in [Hostile::header("x-large", &"a".repeat(17 << 10)), many] {
        let (http, _) = answer(&mut channel, &hostile).await;
        assert_eq!(http, http::StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE);
    }
    answers_a_newcomer(&cluster).await;
}

#[tokio::test]
async fn thousands_of_hostile_requests_leave_memory_flat() {
    let cluster = Cluster::start(1).await;
    let bystander = Bystander::start(&cluster, 0).await;
    let mut channel = cluster.replicas[0].channel().await;
    let kinds = [
        Hostile::body(vec![0xff; 60 << 10]),
        Hostile::body(message(0, 200 << 10, &vec![0; 200 << 10])),
        Hostile::body(message(0, u32::MAX, &[0; 100])),
        Hostile::body(message(0, 60 << 10, &vec![0x12; 60 << 10])),
        Hostile::header("x-large", &"a".repeat(15 << 10)),
        Hostile::header("x-large", &"a".repeat(17 << 10)),
        Hostile::header("grpc-encoding", "gzip"),
        Hostile::header("grpc-timeout", "99999999H"),
    ];
    let mut before = 0;
    for turn in 0..400 {
        if turn == 40 {
            before = resident(&cluster, 0);
        }
        for hostile in &kinds {
            let ready = channel.ready().await.unwrap();
            // Some are cut off before all of them is sent.
            let response = tower::Service::call(ready, hostile.request());
            drop(tokio::time::timeout(LIMIT, response).await.expect("no answer"));
        }
    }
    assert_flat(&cluster, before);
    bystander.stop().await;
}

/// The calls of `raw` are good ones: what is refused below is refused for what is said there.
#[tokio::test]
async fn a_call_by_hand_is_answered() {
    let cluster = Cluster::start(1).await;
    let mut stream = raw::begin(target(&cluster), None).await;
    stream.write_all(&empty_call(0)).await.unwrap();
    raw::read_until(&mut stream, |kind, _| kind == raw::DATA).await;
}

/// HEADERS and nothing more, over and over: the streams beyond the limit are refused, and then the connection is closed.
#[tokio::test]
async fn streams_that_never_end_are_bounded() {
    let cluster = Cluster::start(1).await;
    let bystander = Bystander::start(&cluster, 0).await;
    let before = resident(&cluster, 0);
    for _ in 0..5 {
        let stream = raw::begin(target(&cluster), None).await;
        raw::until_closed(stream, |turn| {
            (turn * 100..turn * 100 + 100).flat_map(begin_call).collect()
        })
        .await;
    }
    assert_flat(&cluster, before);
    bystander.stop().await;
}

/// As many calls as many connections may begin, none of which is ever finished: those beyond the limit on all of them
/// are refused, as is every other call from that address then; what they cost is bounded, and given back.
#[tokio::test]
async fn calls_that_never_end_are_bounded_on_all_connections() {
    /// 16 KiB for each call that fits. All 40,000 would take twice as much.
    const MOST: u64 = 15_018 * (16 << 10);
    let cluster = Cluster::start_with(1, &[FOR_15_018_CALLS]).await;
    let mut client = cluster.client(0).await;
    client.q_id(QIdRequest { label: 1 }).await.unwrap();
    let before = resident(&cluster, 0);
    let mut attackers = Vec::new();
    for number in 1..=40 {
        if number == 40 {
            // A replica reads its connections in any order, so the last one could otherwise get places before the others.
            for earlier in &mut attackers {
                raw::ping(earlier).await;
            }
        }
        let mut stream = raw::begin(target(&cluster), None).await;
        let bytes: Vec<u8> = (0..1_000).flat_map(begin_call).collect();
        stream.write_all(&bytes).await.unwrap();
        attackers.push(stream);
    }
    // The last of them is refused: all places are taken by the others.
    raw::read_until(attackers.last_mut().unwrap(), |kind, _| kind == raw::HEADERS).await;
    let refused = client.q_id(QIdRequest { label: 1 }).await.unwrap_err();
    assert_eq!(refused.get_details_error_info().unwrap().reason, "OVERLOADED", "{refused:?}");
    let grown = resident(&cluster, 0).saturating_sub(before);
    println!("{} MiB for unfinished calls", grown >> 20);
    assert!(grown < MOST, "{grown} bytes for unfinished calls");
    drop(attackers);
    let started = Instant::now();
    while let Err(status) = client.q_id(QIdRequest { label: 1 }).await {
        assert!(started.elapsed() < LIMIT, "no room is given back: {status:?}");
    }
}

/// Health is watched on more streams than may be open: those beyond are refused, calls and health checks go on, and a
/// stream that ends makes room for another.
#[tokio::test]
async fn streams_of_answers_are_bounded() {
    const STREAMS: usize = 4_096;
    let cluster = Cluster::start_with(1, &[("FTQUEUE_MEMORY", "1536MiB")]).await;
    let bystander = Bystander::start(&cluster, 0).await;
    let before = resident(&cluster, 0);
    let watched = || HealthCheckRequest { service: String::new() };
    let (mut watchers, mut streams, mut refused) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..5 {
        let mut watcher = HealthClient::new(cluster.replicas[0].channel().await);
        for _ in 0..1_000 {
            match watcher.watch(watched()).await {
                Ok(stream) => streams.push(stream),
                Err(status) => refused.push(status),
            }
        }
        watchers.push(watcher);
    }
    assert_eq!((streams.len(), refused.len()), (STREAMS, 5_000 - STREAMS));
    for status in refused {
        let info = status.get_details_error_info().unwrap();
        let said = (status.code(), info.reason.as_str(), info.metadata["limit"].as_str());
        assert_eq!(said, (Code::ResourceExhausted, "OVERLOADED", "4096"));
    }
    assert_flat(&cluster, before);
    let watcher = &mut watchers[0];
    assert_eq!(watcher.check(watched()).await.unwrap().into_inner().status(), Serving);
    drop(streams);
    let started = Instant::now();
    while let Err(status) = watcher.watch(watched()).await {
        assert!(started.elapsed() < LIMIT, "no room is given back: {status:?}");
    }
    bystander.stop().await;
}

/// Calls that are cancelled at once, by the thousand (CVE-2023-44487). The connection stays open, since callers also cancel calls
/// whose deadlines passed. But the flood takes no memory, and other callers are answered while it lasts.
#[tokio::test]
async fn rapid_resets_hold_up_nobody() {
    const CALLS: u32 = 200_000;
    let calls: Vec<u8> =
        (0..CALLS).flat_map(|number| [begin_call(number), cancel(number)].concat()).collect();
    // A pool runs tasks in another order than the replication thread. A pool of one has no idle thread that takes some over.
    for threads in ["0", "1", "2"] {
        let cluster = Cluster::start_with(1, &[("FTQUEUE_API_THREADS", threads)]).await;
        let bystander = Bystander::start(&cluster, 0).await;
        let before = resident(&cluster, 0);
        let mut stream = raw::begin(target(&cluster), None).await;
        stream.write_all(&calls).await.unwrap();
        raw::ping(&mut stream).await;
        assert_flat(&cluster, before);
        assert!(bystander.stop().await > 3, "with {threads} threads, others wait for the flood");
    }
}

/// A header list that never ends (CVE-2024-27316).
#[tokio::test]
async fn endless_headers_are_cut_off() {
    let cluster = Cluster::start(1).await;
    let bystander = Bystander::start(&cluster, 0).await;
    let before = resident(&cluster, 0);
    // No field; `accept-encoding: gzip, deflate`, a byte by HPACK's static table; many that are as long as one byte can say.
    let long = [&b"\x00\x01x\x7e"[..], &[b'a'; 126]].concat();
    for fields in [Vec::new(), vec![0x90], long.repeat(16_000 / long.len())] {
        let stream = raw::begin(target(&cluster), None).await;
        raw::until_closed(stream, |turn| match turn {
            0 => frame(raw::HEADERS, 0, 1, &raw::call_headers()),
            _ => frame(raw::CONTINUATION, 0, 1, &fields),
        })
        .await;
    }
    assert_flat(&cluster, before);
    bystander.stop().await;
}

/// Callers who take all places and read no answer are cut off, sooner than for their silence; then others have the places.
#[tokio::test]
async fn a_caller_that_reads_no_answer_is_cut_off() {
    let cluster = Cluster::start_with(1, &[FOR_15_018_CALLS]).await;
    let calls: Vec<u8> = (0..1_024).flat_map(empty_call).collect();
    let mut greedy = Vec::new();
    let mut client = cluster.client(0).await;
    // 16 connections can take all places. But a busy replica refuses some calls, which do not come again: others take their places.
    while greedy.len() < 16 || client.q_id(QIdRequest { label: 1 }).await.is_ok() {
        assert!(greedy.len() < 200, "there are places left");
        let mut stream = raw::begin(target(&cluster), Some(0)).await;
        stream.write_all(&calls).await.unwrap();
        raw::ping(&mut stream).await;
        greedy.push(stream);
    }
    drop(greedy.pop());
    // How the replica is can be seen all the same.
    assert_eq!(cluster.replicas[0].health("").await, Some(Serving));
    for mut stream in greedy {
        let closed = tokio::time::timeout(2 * LIMIT, stream.read_to_end(&mut Vec::new())).await;
        assert!(closed.is_ok(), "it may go on");
    }
    answers_a_newcomer(&cluster).await;
}

/// Calls whose answers nobody reads, and pings likewise: what the server keeps for the caller is bounded.
#[tokio::test]
async fn answers_that_nobody_reads_are_bounded() {
    let cluster = Cluster::start(1).await;
    let bystander = Bystander::start(&cluster, 0).await;
    let before = resident(&cluster, 0);
    let mut attackers = Vec::new();
    for window in [None, Some(0)] {
        for _ in 0..4 {
            let mut stream = raw::begin(target(&cluster), window).await;
            let call = |number| [empty_call(number), frame(raw::PING, 0, 0, &[0; 8])].concat();
            let bytes: Vec<u8> = (0..20_000).flat_map(call).collect();
            attackers.push(tokio::spawn(async move {
                // It is cut off, or waits until the server reads on, which it may never do.
                drop(tokio::time::timeout(LIMIT / 10, stream.write_all(&bytes)).await);
                stream
            }));
        }
    }
    let mut open = Vec::new();
    for attacker in attackers {
        open.push(attacker.await.unwrap());
    }
    assert_flat(&cluster, before);
    bystander.stop().await;
}

/// Twice as many connections as the replica can have open files. It closes the surplus at once, answers probes meanwhile,
/// and serves newcomers afterwards.
#[tokio::test]
async fn connections_beyond_the_limit_are_closed() {
    const DESCRIPTORS: usize = 200;
    /// It keeps so many of them for its own files and sockets.
    const OTHERS: usize = 64;
    let mut cluster = Cluster::start_some(1, &[]);
    cluster.replicas[0].start_with_descriptors(DESCRIPTORS);
    cluster.replicas[0].until(Serving).await;
    let bystander = Bystander::start(&cluster, 0).await;
    let before = resident(&cluster, 0);
    for _ in 0..5 {
        let mut open = JoinSet::new();
        for _ in 0..2 * DESCRIPTORS {
            let mut stream = raw::begin(target(&cluster), None).await;
            open.spawn(async move { drop(stream.read_to_end(&mut Vec::new()).await) });
        }
        while open.len() > DESCRIPTORS - OTHERS {
            let closed = tokio::time::timeout(LIMIT, open.join_next()).await;
            assert!(closed.is_ok(), "{} connections stay open", open.len());
        }
        assert_eq!(cluster.replicas[0].health("").await, Some(Serving));
        open.shutdown().await;
    }
    let (started, mut newcomer) = (Instant::now(), cluster.client(0).await);
    while let Err(status) = newcomer.q_id(QIdRequest { label: 1 }).await {
        assert!(started.elapsed() < LIMIT, "newcomers are not served after the flood: {status:?}");
    }
    assert!(!cluster.replicas[0].log().contains("cannot accept a connection"));
    assert_flat(&cluster, before);
    bystander.stop().await;
}

/// One that begins to say something, and does not go on.
#[tokio::test]
async fn a_connection_that_does_not_begin_is_cut_off() {
    let cluster = Cluster::start(1).await;
    let mut attackers = Vec::new();
    for beginning in [&b""[..], b"P", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"] {
        let mut stream = TcpStream::connect(target(&cluster)).await.unwrap();
        stream.write_all(beginning).await.unwrap();
        attackers.push(stream);
    }
    for mut stream in attackers {
        let mut said = Vec::new();
        let closed = tokio::time::timeout(LIMIT, stream.read_to_end(&mut said)).await;
        assert!(closed.is_ok(), "a connection that never began stays open");
    }
    answers_a_newcomer(&cluster).await;
}
