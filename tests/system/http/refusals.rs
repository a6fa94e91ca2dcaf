//! What the HTTP port refuses before anything is executed.

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};

use super::port::{JSON, Port, Said, start};
use crate::tool::wait_for;

const PUSH: &str = r#"{"queue":"q","items":[{}]}"#;

fn assert_nothing_was_executed(port: &Port) {
    assert_eq!(port.call("FTQueueAdmin/Status", json!({}))["sequence"], Value::Null);
}

#[tokio::test]
async fn other_sites_cannot_use_a_browser() {
    let (_cluster, ports) = start(1, &[("FTQUEUE_HTTP_HOST", "q0.test,q1.test")]).await;
    let port = &ports[0];
    for form in
        ["", "Content-Type: text/plain\r\n", "Content-Type: text/plain; application/json\r\n"]
    {
        let said = Said::read(port.begin_post("Queues/Push", form, PUSH));
        assert_eq!(said.refusal(), "415 CONTENT_TYPE_UNSUPPORTED");
    }
    let foreign = port.with("Origin: http://other.test");
    assert_eq!(foreign.post("Queues/Push", PUSH).refusal(), "403 ORIGIN_NOT_ALLOWED");
    let preflight = Said::read(foreign.begin("OPTIONS /ftqueue.v1.Queues/Push", "", ""));
    assert!(preflight.status == 403 && !preflight.head.contains("access-control"), "{preflight:?}");
    let page_of = |host| Port {
        headers: format!("Host: {host}\r\nOrigin: http://{host}\r\n"),
        ..port.clone()
    };
    assert_eq!(page_of("other.test").post("Queues/Push", PUSH).refusal(), "403 HOST_NOT_ALLOWED");
    assert_eq!(page_of("other.test").get("/").refusal(), "403 HOST_NOT_ALLOWED");
    assert_eq!(port.get("/ftqueue.v1.Queues/Push").refusal(), "405 HTTP_METHOD_UNSUPPORTED");
    assert_nothing_was_executed(port);

    page_of("q1.test:80").post("Queues/Push", PUSH).ok();
    let page = port.get("/");
    assert!(page.head.contains("content-security-policy: default-src 'none';"), "{page:?}");
    assert!(page.head.contains("text/html") && page.body.contains("<title>"), "{page:?}");
}

#[tokio::test]
async fn behind_a_proxy_that_replaces_the_host_only_the_own_page_can_call() {
    let (_cluster, ports) = start(1, &[("FTQUEUE_HTTP_HOST", "q0.test")]).await;
    for (origin, site, is_own) in [
        ("https://ops.test", "same-origin", true),
        ("http://127.0.0.1:8080", "same-origin", true),
        ("http://q0.test", "same-origin", true),
        ("http://rebound.test", "same-origin", false),
        ("null", "same-origin", false),
        ("https://other.test", "cross-site", false),
        ("http://localhost:8080", "same-site", false),
        ("https://q0.test", "", false),
    ] {
        let site = if site.is_empty() { "Accept: */*" } else { &format!("Sec-Fetch-Site: {site}") };
        // A script can set this header, so it must not count.
        let forwarded = format!("X-Forwarded-Host: {}", origin.rsplit('/').next().unwrap());
        let page = ports[0].with(&format!("Origin: {origin}")).with(site).with(&forwarded);
        assert_eq!(page.get("/assets/app.js").status, 200, "{origin}");
        let expected = if is_own { "200 " } else { "403 ORIGIN_NOT_ALLOWED" };
        assert_eq!(page.post("Queues/Push", PUSH).refusal(), expected, "{origin}");
        assert_eq!(page.get("/status.json").refusal(), expected, "{origin}");
    }
}

#[tokio::test]
async fn malformed_and_oversized_requests_are_told_why() {
    let (_cluster, ports) = start(1, &[]).await;
    let port = &ports[0];
    let many = format!(r#"{{"queue":"q","items":[{}{{}}]}}"#, "{},".repeat(100_000));
    let long_name = format!(r#"{{"{}":1}}"#, "n".repeat(100_000));
    for body in
        ["{", "[1]", "{} x", r#"{"qeue":"q"}"#, r#"{"items":[{"body":"!"}]}"#, &many, &long_name]
    {
        let said = port.post("Queues/Push", body);
        assert_eq!(said.refusal(), "400 REQUEST_MALFORMED");
        assert!(said.body.len() < 1_000, "{said:?}");
    }
    let large = format!(r#"{{"queue":"q","items":[{{"body":"{}"}}]}}"#, "AAAA".repeat(400_000));
    assert_eq!(port.post("Queues/Push", &large).refusal(), "400 REQUEST_TOO_LARGE");
    assert_eq!(port.post("Queues/Push", &" ".repeat(8 << 20)).refusal(), "400 REQUEST_TOO_LARGE");
    // Without waiting for the body, or for its end.
    let announced = format!("{JSON}Content-Length: 1000000000\r\n");
    let chunked = format!("{JSON}Transfer-Encoding: chunked\r\n");
    for (headers, body) in
        [(announced, String::new()), (chunked, format!("fffff\r\n{}", " ".repeat(140_000)))]
    {
        let said = Said::read(port.begin("POST /ftqueue.v1.Queues/Ack", &headers, &body));
        assert_eq!(said.refusal(), "400 REQUEST_TOO_LARGE");
    }
    for (header, refusal) in [
        ("Content-Encoding: br", "501 COMPRESSION_UNSUPPORTED"),
        ("Content-Encoding: gzip", "400 REQUEST_MALFORMED"),
        ("Connect-Timeout-Ms: soon", "400 REQUEST_MALFORMED"),
        ("Connect-Protocol-Version: 2", "400 REQUEST_MALFORMED"),
    ] {
        assert_eq!(port.with(header).post("Queues/Push", PUSH).refusal(), refusal);
    }
    assert_eq!(port.with(&format!("X: {}", "x".repeat(40_000))).get("/").status, 431);
    assert_eq!(port.post("FTQueueAdmin/Backup", "{}").refusal(), "404 METHOD_UNKNOWN");
    assert_eq!(port.get("/assets/../../Cargo.toml").refusal(), "404 METHOD_UNKNOWN");
    assert_nothing_was_executed(port);
}

/// Whether a new connection is answered. If so, it stays open.
fn answered(port: &Port) -> Option<TcpStream> {
    let mut stream = TcpStream::connect(&port.address).unwrap();
    stream.write_all(b"HEAD /assets/index.html HTTP/1.1\r\nHost: localhost\r\n\r\n").ok()?;
    stream.read_exact(&mut [0]).ok().map(|()| stream)
}

/// Reads what has arrived, and says whether more can come.
fn is_open(mut stream: &TcpStream) -> bool {
    stream.set_nonblocking(true).unwrap();
    stream.read_to_end(&mut Vec::new()).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

#[tokio::test]
async fn connections_are_bounded() {
    let (cluster, mut ports) = start(1, &[("FTQUEUE_MEMORY", "64MiB")]).await;
    ports.push(Port { address: cluster.replicas[0].grpc.to_string(), ..ports[0].clone() });
    let open: Vec<_> = ports.iter().cycle().take(220).map_while(answered).collect();
    assert_eq!(open.len(), 220, "each new connection is answered");
    // Both ports together have 128 seats and 64 guests. Each further connection closes an older guest.
    wait_for("the surplus is closed", || match open.iter().filter(|it| is_open(it)).count() {
        184..=192 => Ok(()),
        count => Err(count),
    });
    assert!(open[..120].iter().all(is_open), "a connection has lost its seat");
}
