//! Callers and replicas that disagree about TLS, and many handshakes at once.

use rustls::ClientConnection;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::line::{Line, STATUS, tls};
use super::site::{Site, client};
use crate::cluster::Cluster;
use crate::support::bystander::Bystander;
use crate::support::connection::allow_many_connections;
use crate::tool::{endpoints, run, until};

#[tokio::test]
async fn a_caller_is_told_what_is_wrong_with_its_tls() {
    let site = Site::new();
    let (secured, plain) = (site.start(1, &[]).await, Cluster::start(1).await);
    let (at, token) = (endpoints(&secured), site.path("admin.token"));
    let (both, ca) = (format!("{at},{}", endpoints(&plain)), site.path("ca.pem"));
    let mixed = ["status", "--endpoints", &both, "--tls-ca", &ca, "--token-file", &token];
    for (ran, words) in [
        (site.run(&plain, "admin", &["health"]), "does not speak TLS: leave out --tls-ca"),
        (site.run(&plain, "admin", &["size", "1", "--timeout", "2s"]), "try      check --tls-ca"),
        (site.run(&plain, "admin", &["backup", "-"]), "does not speak TLS"),
        (Site::new().run(&secured, "admin", &["health"]), "not signed by a CA in --tls-ca"),
        (site.run(&secured, "admin", &["health", "--tls-name", "q9"]), "does not name q9"),
        (run(&["id", "7", "--endpoints", &at, "--token-file", &token]), "sent unencrypted"),
        (run(&["status", "--endpoints", &at]), "A replica runs, but refuses"),
        (run(&mixed), "restart it with --tls-cert"),
    ] {
        assert!(ran.exit != 0 && format!("{ran:?}").contains(words), "{ran:?}");
    }
    assert_eq!(run(&["health", "--endpoint", &at]).exit, 0);
    let hints = || plain.replicas[0].log().matches("a caller speaks TLS").count();
    until("a hint", || hints() > 0).await;
    assert_eq!(hints(), 1);
}

#[tokio::test]
async fn a_handshake_that_stalls_holds_up_nobody() {
    let site = Site::new();
    let cluster = site.start(1, &[]).await;
    let address = cluster.replicas[0].grpc;
    let silent = TcpStream::connect(address).await.unwrap();
    let mut stalled = TcpStream::connect(address).await.unwrap();
    stalled.write_all(&[0x16, 3]).await.unwrap();
    let line = Line::open(address, &tls(&site)).await.unwrap();
    line.as_caller(&site, "admin").call(STATUS, &[]).await.unwrap();
    for stream in [silent, stalled] {
        let error = stream.try_read(&mut [0]).expect_err("it has not timed out yet");
        assert_eq!(error.kind(), std::io::ErrorKind::WouldBlock);
    }
}

#[tokio::test]
async fn a_thousand_handshakes_at_once_cost_no_change_of_view() {
    for api_threads in ["0", "2"] {
        flood_with_handshakes(api_threads).await;
    }
}

async fn flood_with_handshakes(api_threads: &str) {
    allow_many_connections();
    let site = Site::new();
    let cluster = site.start(3, &[("FTQUEUE_API_THREADS", api_threads)]).await;
    // A client is slower than the replica. So all connect first, and then send one prepared greeting.
    let mut greeting = Vec::new();
    let session = ClientConnection::new(tls(&site).unwrap(), "ftqueue".try_into().unwrap());
    session.unwrap().write_tls(&mut greeting).unwrap();
    let load = Bystander::pushing(client(&cluster, site.options("admin")), 1).await;
    site.view(&cluster).await;
    let upsets = cluster.upsets();
    // Nothing slow comes after this: the replica closes a connection that has not begun within 10 s.
    let mut streams = Vec::new();
    for _ in 0..1_000 {
        streams.push(TcpStream::connect(cluster.replicas[0].grpc).await.unwrap());
    }
    for stream in &streams {
        assert_eq!(stream.try_write(&greeting).unwrap(), greeting.len());
    }
    for stream in &mut streams {
        assert_eq!(stream.read_u8().await.unwrap(), 0x16, "the replica's side of the handshake");
    }
    load.finish().await;
    assert_eq!(cluster.upsets(), upsets);
}
