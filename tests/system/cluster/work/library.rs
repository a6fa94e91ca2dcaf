//! What the Rust `Worker` does that `work` does not rely on.

use std::future::pending;

use ftqueue::{Client, ClientOptions, Job, Worker};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::proxy::{Mode, Proxy};
use super::*;

fn worker(cluster: &Cluster, options: ClientOptions) -> Worker {
    Worker::new(Client::new([cluster.replicas[0].grpc.into()], options), ["q"])
}

#[tokio::test]
async fn the_last_error_names_a_panic_or_the_time_limit() {
    let (cluster, last) = (with_items(2).await, Notify::new());
    let job = |item: Job| {
        if item.id == 2 {
            last.notify_one();
        }
        async move {
            if item.id == 1 {
                // A panic, without the time that a backtrace takes.
                std::panic::resume_unwind(Box::new("no such address"));
            }
            pending().await
        }
    };
    let worker = worker(&cluster, ClientOptions::default()).time_limit(Duration::from_millis(500));
    timeout(LIMIT, worker.run_jobs(job, last.notified())).await.unwrap().unwrap();
    let items = peek(&cluster);
    assert_eq!(items[0]["last_error"], "the job panicked: no such address");
    assert_eq!(items[1]["last_error"], "stopped at the time limit of 500ms");
}

#[tokio::test]
async fn a_worker_with_a_malformed_token_ends() {
    let cluster = with_items(1).await;
    let options = ClientOptions::default().timeout(Duration::from_secs(1)).token("Bearer ftq_x");
    let ended = timeout(LIMIT, worker(&cluster, options).run_jobs(|_| pending(), pending())).await;
    assert!(ended.unwrap().unwrap_err().message().contains("expected one token"));
}

#[tokio::test]
async fn a_job_that_is_on_its_way_at_a_stop_goes_back() {
    let cluster = with_items(1).await;
    let proxy = Proxy::start(&cluster, Mode::Faithful).await;
    let worker = Worker::new(Client::new([proxy.address.into()], ClientOptions::default()), ["q"]);
    timeout(LIMIT, worker.run_jobs(|_| pending(), proxy.answers.notified()))
        .await
        .unwrap()
        .unwrap();
    let job = &peek(&cluster)[0];
    assert!(job["state"] == "ready" && job["attempts"] == 0, "{job}");
}
