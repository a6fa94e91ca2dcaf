//! For how long idempotency keys are remembered, as `status` and the metrics show it.

use std::time::Instant;

use ftqueue::testing::proto::{QCreateRequest, RequestName};
use tokio::task::JoinSet;

use super::metrics::{ask, value};
use crate::cluster::Cluster;
use crate::tool::{endpoints, run, status, until_settled, until_status};

#[tokio::test]
async fn a_short_window_is_shown_once_keys_are_forgotten() {
    let started = Instant::now();
    let (cluster, metrics) =
        Cluster::start_listening(1, "FTQUEUE_METRICS", &[("FTQUEUE_MEMORY", "64MiB")]).await;
    until_settled(&cluster);
    assert!(status(&cluster).1["replicas"][0]["usage"]["idempotency_window_ms"].is_null());

    // 4 MiB hold 13,107 keys.
    let mut callers = JoinSet::new();
    for caller in 0..20 {
        let mut client = cluster.client(0).await;
        callers.spawn(async move {
            for key in 0..700 {
                let request = Some(RequestName { client: format!("{caller}-{key}"), number: 1 });
                client.q_create(QCreateRequest { label: 1, request }).await.unwrap();
            }
        });
    }
    callers.join_all().await;

    let window = |all: &serde_json::Value| all[0]["usage"]["idempotency_window_ms"].as_u64();
    let (exit, all) = until_status(&cluster, "a window", |all| window(all).is_some());
    assert_eq!(exit, 0);
    assert!(u128::from(window(&all["replicas"]).unwrap()) <= started.elapsed().as_millis());
    let told = run(&["status", "--endpoints", &endpoints(&cluster)]).out;
    assert!(told.contains("\nidempotency keys are remembered for"), "{told}");
    // A busy machine can take so long that the window is not short.
    let warns = told.contains("Idempotency keys are remembered for only");
    assert!(warns || started.elapsed().as_secs() >= 120, "{told}");
    let seconds = value(&ask(&metrics[0], "GET /metrics").1, "ftqueue_idempotency_window_seconds");
    assert!(seconds <= started.elapsed().as_secs_f64());
}
