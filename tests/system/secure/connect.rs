//! Connect's calls on the gRPC port, over both versions of HTTP, with and without TLS.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::client::conn::{http1, http2};
use hyper::http::request::Builder;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustix::process::Signal;
use rustls::version::TLS13;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::line::{Line, STATUS, Tls, connect, tls, tls_with};
use super::pki::{Authority, named};
use super::site::Site;
use crate::cluster::{Cluster, LIMIT};

/// By their names in ALPN.
const VERSIONS: [&str; 2] = ["http/1.1", "h2"];
const PUSH: &str = r#"{"queue":"mail","items":[{"text":"hi"}]}"#;

/// Makes each request on a new connection.
#[derive(Clone)]
struct Caller {
    address: SocketAddr,
    version: &'static str,
    tls: Tls,
}

fn request(method: &str, path: &str) -> Builder {
    Request::builder()
        .method(method)
        .uri(format!("http://any.test/{path}"))
        .header("host", "any.test")
}

fn post(call: &str) -> Builder {
    request("POST", &format!("ftqueue.v1.{call}")).header("content-type", "application/json")
}

impl Caller {
    fn of(cluster: &Cluster, version: &'static str, mut tls: Tls) -> Self {
        if let Some(tls) = &mut tls {
            Arc::make_mut(tls).alpn_protocols = vec![version.into()];
        }
        Self { address: cluster.replicas[0].grpc, version, tls }
    }

    /// The status, and the body if it is JSON. On a busy machine, it waits until the replica has time to verify a certificate.
    async fn send(&self, request: Builder, body: &str) -> (u16, Value) {
        let request = request.body(Full::new(Bytes::from(body.to_owned()))).unwrap();
        let begun = Instant::now();
        loop {
            let (status, body) = self.send_once(request.clone()).await;
            if status != 429 || !body.to_string().contains("too many certificates") {
                return (status, body);
            }
            assert!(begun.elapsed() < LIMIT, "{body}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn send_once(&self, request: Request<Full<Bytes>>) -> (u16, Value) {
        let stream = TokioIo::new(connect(self.address, &self.tls).await.unwrap());
        let response = if self.version == "h2" {
            let (mut send, connection) =
                http2::handshake(TokioExecutor::new(), stream).await.unwrap();
            tokio::spawn(connection);
            send.send_request(request).await
        } else {
            let (mut send, connection) = http1::handshake(stream).await.unwrap();
            tokio::spawn(connection);
            send.send_request(request).await
        };
        let (head, body) = response.unwrap().into_parts();
        assert!(!head.headers.contains_key("access-control-allow-origin"));
        let body = body.collect().await.unwrap().to_bytes();
        (head.status.as_u16(), serde_json::from_slice(&body).unwrap_or_default())
    }

    /// The status, and the reason if there is one.
    async fn outcome(&self, request: Builder, body: &str) -> String {
        let (status, body) = self.send(request, body).await;
        body["reason"].as_str().map_or_else(|| status.to_string(), |it| format!("{status} {it}"))
    }

    async fn status(&self) -> Value {
        let (code, status) = self.send(post("FTQueueAdmin/Status"), "{}").await;
        assert_eq!(code, 200, "{status}");
        status
    }

    async fn until_open_calls(&self, count: Value) {
        let reached = async { while self.status().await["openCalls"] != count {} };
        timeout(LIMIT, reached).await.expect("a number of open calls");
    }
}

#[tokio::test]
async fn the_longest_job_passes_with_any_host_name() {
    let cluster = Cluster::start(1).await;
    for version in VERSIONS {
        let caller = Caller::of(&cluster, version, None);
        let text = "x".repeat(1 << 20);
        let push = json!({ "queue": "mail", "items": [{ "text": text }] }).to_string();
        assert_eq!(caller.outcome(post("Queues/Push"), &push).await, "200");
        let receive = r#"{"queues":["mail"],"asText":true}"#;
        assert!(caller.send(post("Queues/Receive"), receive).await.1["items"][0]["text"] == text);
        let binary = request("POST", STATUS).header("content-type", "application/proto");
        assert_eq!(caller.send(binary, "").await, (200, Value::Null));
        let long = " ".repeat(129 << 10);
        assert_eq!(caller.outcome(post("Queues/Ack"), &long).await, "400 REQUEST_TOO_LARGE");
    }
}

#[tokio::test]
async fn no_web_page_gets_in() {
    let cluster = Cluster::start(1).await;
    let push = |method| request(method, "ftqueue.v1.Queues/Push");
    for version in VERSIONS {
        let caller = Caller::of(&cluster, version, None);
        for origin in ["http://any.test", "null", ""] {
            for request in [post("Queues/Push"), push("OPTIONS"), request("GET", "health")] {
                let request =
                    request.header("origin", origin).header("sec-fetch-site", "same-origin");
                assert_eq!(caller.outcome(request, PUSH).await, "403 ORIGIN_NOT_ALLOWED");
            }
        }
        for (request, expected) in [
            (push("POST"), "415 CONTENT_TYPE_UNSUPPORTED"),
            (push("POST").header("content-type", "text/plain"), "415 CONTENT_TYPE_UNSUPPORTED"),
            (push("GET"), "405 HTTP_METHOD_UNSUPPORTED"),
            (request("GET", ""), "404 METHOD_UNKNOWN"),
            (request("GET", "status.json"), "404 METHOD_UNKNOWN"),
        ] {
            assert_eq!(caller.outcome(request, PUSH).await, expected, "{version}");
        }
        assert_eq!(caller.status().await["sequence"], Value::Null);
    }
}

#[tokio::test]
async fn tokens_certificates_and_permissions_apply() {
    let (site, authority) = (Site::new(), Authority::new());
    site.write("callers.pem", &authority.pem);
    site.add_caller("web", "certificates = ['web.test']\npush = ['mail']");
    let cluster = site.start(1, &[("FTQUEUE_TLS_CLIENT_CA", &site.path("callers.pem"))]).await;
    let signed_by =
        |it: &Authority| tls_with(&site, it.sign(&named(&["web.test"])).for_rustls(), &TLS13);
    let push = || post("Queues/Push");
    let with_token = || push().header("authorization", format!("Bearer {}", site.token("web")));
    let other = PUSH.replace("mail", "pay");
    for version in VERSIONS {
        for (tls, request, body, expected) in [
            (None, request("GET", "health"), "", "200"),
            (None, with_token(), PUSH, "401 TLS_REQUIRED"),
            (tls(&site), push(), PUSH, "401 CREDENTIALS_MISSING"),
            (tls(&site), with_token(), PUSH, "200"),
            (tls(&site), with_token(), &other, "403 RIGHT_MISSING"),
            (signed_by(&authority), push(), PUSH, "200"),
            (signed_by(&authority), push(), &other, "403 RIGHT_MISSING"),
            (signed_by(&Authority::new()), push(), PUSH, "401 CERTIFICATE_INVALID"),
        ] {
            let outcome = Caller::of(&cluster, version, tls).outcome(request, body).await;
            assert_eq!(outcome, expected, "{version}");
        }
    }
}

#[tokio::test]
#[allow(clippy::async_yields_async, reason = "the receive must go on waiting in its task")]
async fn a_receive_waits_until_its_caller_goes_or_the_replica_stops() {
    for version in VERSIONS {
        let mut cluster = Cluster::start(1).await;
        let caller = Caller::of(&cluster, version, None);
        let wait = async || {
            let (worker, receive) =
                (caller.clone(), post("Queues/Receive").header("connect-timeout-ms", 60_000));
            let waiting =
                tokio::spawn(async move { worker.send(receive, r#"{"queues":["mail"]}"#).await });
            caller.until_open_calls(json!("1")).await;
            waiting
        };
        wait().await.abort();
        caller.until_open_calls(Value::Null).await;
        let waiting = wait().await;
        caller.send(post("Queues/Push"), PUSH).await;
        assert_eq!(waiting.await.unwrap().1["items"][0]["attempts"], 1);
        let waiting = wait().await;
        cluster.replicas[0].signal(Signal::TERM);
        let (status, body) = waiting.await.unwrap();
        // If its operation was still in flight, it gets the empty response.
        assert!(status == 200 || body["reason"] == "SHUTTING_DOWN", "{body}");
        assert_eq!(cluster.replicas[0].exit_code().await, Some(0));
    }
}

#[tokio::test]
async fn the_flag_leaves_grpc_and_the_health_of_both_ports() {
    let off = [("FTQUEUE_NO_CONNECT", "true")];
    let (mut cluster, http) = Cluster::start_listening(3, "FTQUEUE_HTTP", &off).await;
    let mut callers = VERSIONS.map(|version| Caller::of(&cluster, version, None)).to_vec();
    for caller in &callers {
        assert_eq!(caller.outcome(post("Queues/Push"), PUSH).await, "501 CONNECT_DISABLED");
    }
    Line::open(callers[0].address, &None).await.unwrap().call(STATUS, &[]).await.unwrap();
    callers.push(Caller { address: http[0].parse().unwrap(), ..callers[0].clone() });
    let all_say = async |status| {
        for caller in &callers {
            while caller.send(request("GET", "health"), "").await.0 != status {}
        }
    };
    timeout(LIMIT, all_say(200)).await.expect("ready");
    cluster.replicas[1].kill().await;
    cluster.replicas[2].kill().await;
    timeout(LIMIT, all_say(503)).await.expect("not ready without a majority");
}

#[tokio::test]
async fn unread_refusals_are_bounded() {
    // This memory allows 170 calls.
    let cluster = Cluster::start_with(1, &[("FTQUEUE_MEMORY", "64MiB")]).await;
    let caller = Caller::of(&cluster, "h2", None);
    let mut unread = Vec::new();
    for _ in 0..2 {
        let stream = connect(caller.address, &None).await.unwrap();
        let begun = h2::client::Builder::new().initial_window_size(0).handshake::<_, Bytes>(stream);
        let (mut send, connection) = begun.await.unwrap();
        tokio::spawn(connection);
        for _ in 0..100 {
            let (response, _) = send.send_request(post("None").body(()).unwrap(), true).unwrap();
            unread.push(response.await.unwrap());
        }
    }
    assert_eq!(unread.iter().filter(|it| !it.body().is_end_stream()).count(), 170);
    assert_eq!(caller.outcome(post("Queues/Push"), PUSH).await, "200");
    drop(unread);
    let explained =
        async { while caller.outcome(post("None"), "").await != "404 METHOD_UNKNOWN" {} };
    timeout(LIMIT, explained).await.expect("refusals have bodies again");
}
