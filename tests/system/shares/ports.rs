//! What a caller holds at a replica's ports: connections, calls, waits, streams, and memory for requests and responses.

use ftqueue::testing::proto::ListItemsRequest;
use ftqueue::testing::work::limits::MAX_PUSH;
use http_body_util::Full;
use tokio::task::JoinSet;
use tonic::Code;
use tonic::body::Body;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

use super::stage::{LONG_POLL, SHORT, Stage, WAITS, hold, seeds};
use crate::secure::line::{reason, scrape, tls};
use crate::support::connection::{Dialer, framed, push_of};

/// The limits with 64 MiB.
const CONNECTIONS: usize = 128;
const CALLS: usize = 170;
const STREAMS: usize = 128;
const MEDIUM_REQUESTS: usize = 1 << 20;
/// How many connections can be open beyond their limit.
const GUESTS: usize = 64;
/// The lengths of the shop's bodies. Each is more than what the hog leaves of its limit.
const MEDIUM: usize = 60_000;
const LONG: usize = 600_000;

#[tokio::test]
async fn connections_that_leak_after_a_call() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hog, mut leaked) = (stage.dialer("hog"), Vec::new());
        for _ in 0..CONNECTIONS + GUESTS + stage.between(1, 50) {
            // Beyond its share, the hog is refused or closed.
            if let Ok(connection) = hog.open().await {
                connection.push("hog.jobs", 1, SHORT).await.ok();
                leaked.push(connection);
            }
        }
        stage.others_go_on(SHORT).await;
        stage.admin_finds("connections", "hog");
        drop(leaked);
    }
}

/// No call shows whose they are, so they count for their address.
#[tokio::test]
async fn connections_that_leak_without_a_call() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hog, mut silent, mut begun) = (stage.dialer("hog"), Vec::new(), Vec::new());
        // The replica closes silent ones after 10 s. So most begin HTTP/2, and are still there for the admin.
        let share_of_silent = stage.random.between(0, 300);
        for _ in 0..CONNECTIONS + GUESTS + stage.between(1, 50) {
            if stage.random.per_mille(share_of_silent) {
                silent.push(hog.tcp().await.unwrap());
            } else if let Ok(connection) = hog.open().await {
                begun.push(connection);
            }
        }
        stage.others_go_on(SHORT).await;
        stage.admin_finds("connections", &stage.hog_address.to_string());
        drop((silent, begun));
    }
}

#[tokio::test]
async fn idle_long_polls() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hogs, queues) = (stage.hogs().await, stage.between(1, 20));
        let poll = |number: usize| {
            hogs[number % hogs.len()].receive(&format!("hog.{}", number % queues), LONG_POLL)
        };
        let _polls = hold(WAITS + stage.between(1, 100), WAITS, poll).await;
        stage.others_go_on(SHORT).await;
        stage.admin_finds("waits", "hog");
    }
}

#[tokio::test]
async fn stalled_calls() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let hogs = stage.hogs().await;
        let push = framed(&push_of("hog.jobs", 1, stage.between(1, 4_000)));
        let stall = |number: usize| hogs[number % hogs.len()].stall(&push);
        let _calls = hold(CALLS + stage.between(1, 100), CALLS, stall).await;
        stage.others_go_on(SHORT).await;
        stage.admin_finds("calls", "hog");
    }
}

#[tokio::test]
async fn health_watches() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        // A watch has no credentials. So it counts for the address, also on the connection of a known caller.
        stage.hog_address = super::stage::ELSEWHERE;
        let (hogs, culprit) = (stage.hogs().await, stage.hog_address.to_string());
        if stage.random.per_mille(500) {
            for hog in &hogs {
                hog.push("hog.jobs", 1, SHORT).await.unwrap();
            }
        }
        let mut watches = Vec::new();
        let refusal = loop {
            let mut health = HealthClient::new(hogs[stage.random.index(hogs.len())].clone());
            match health.watch(HealthCheckRequest::default()).await {
                Ok(watch) => watches.push(watch),
                Err(refusal) => break refusal,
            }
            assert!(watches.len() <= STREAMS, "no watch is refused");
        };
        assert_eq!((&*reason(&refusal), watches.len()), ("OVERLOADED", STREAMS));
        stage.others_go_on(SHORT).await;
        stage.admin_finds("streams", &culprit);
    }
}

#[tokio::test]
async fn long_requests_that_never_finish() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let (hogs, mut stalled) = (stage.hogs().await, Vec::new());
        for (limit, least, most) in [(MEDIUM_REQUESTS, 10_000, 40_000), (MAX_PUSH, 70_000, 500_000)]
        {
            let push = framed(&push_of("hog.jobs", 1, stage.between(least, most)));
            // The five bytes before a message do not count.
            let fitting = limit / (push.len() - 5);
            let stall = |number: usize| hogs[number % hogs.len()].stall(&push);
            stalled.push(hold(fitting + stage.between(1, 10), fitting, stall).await);
        }
        stage.others_go_on(MEDIUM).await;
        stage.others_go_on(LONG).await;
        stage.admin_finds("calls", "hog");
        drop(stalled);
    }
}

#[tokio::test]
async fn long_responses_that_are_not_read() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let length = stage.between(100_000, 1_000_000);
        stage.connect("hog").await.push("hog.jobs", 1, length).await.unwrap();
        let deaf = Dialer { window: Some(1 << 10), ..stage.dialer("hog") };
        let request = ListItemsRequest { queue: "hog.jobs".into(), ..ListItemsRequest::default() };
        let list = || Body::new(Full::new(framed(&request)));
        let mut unread = Vec::new();
        // Each connection has a limit of its own, so the hog takes new ones.
        let last = loop {
            let hog = deaf.open().await.unwrap();
            match hog.begin("ListItems", "1S", list()).await {
                Ok(response) => unread.push((hog, response)),
                Err(late) if late.message().contains("memory for its answer") => break hog,
                // The machine is busy.
                Err(late) => assert_eq!(late.code(), Code::DeadlineExceeded, "{late}"),
            }
            assert!(unread.len() < 10, "unread responses have no limit");
        };
        // These are in line for the memory before the shop is.
        let _waiting: JoinSet<_> =
            (0..stage.between(10, 50)).map(|_| last.begin("ListItems", "1M", list())).collect();
        stage.others_go_on(LONG).await;
        stage.admin_finds("calls", "hog");
    }
}

/// `ftqueue usage` does not cover this port.
#[tokio::test]
async fn connections_to_the_metrics_port() {
    for seed in seeds() {
        let mut stage = Stage::start(seed).await;
        let hog = Dialer { replica: stage.metrics.parse().unwrap(), ..stage.dialer("hog") };
        let mut silent = Vec::new();
        for _ in 0..stage.between(16, 60) {
            silent.push(hog.tcp().await.unwrap());
        }
        let token = stage.site.token("prometheus");
        let page = scrape(stage.metrics, &tls(&stage.site), Some(token)).await;
        assert!(page.contains("\nftqueue_serving 1"), "{page}");
        stage.others_go_on(SHORT).await;
        drop(silent);
    }
}
