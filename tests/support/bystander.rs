//! A caller that goes on while something happens to the cluster. None of its calls may fail.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use ftqueue::Client;
use ftqueue::testing::proto::QIdRequest;
use tokio::task::JoinHandle;
use tonic::Request;

use super::cluster::Cluster;
use super::tool::until;

/// How long a reader waits for each answer.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Progress {
    answers: AtomicU64,
    must_stop: AtomicBool,
}

pub(crate) struct Bystander(Arc<Progress>, JoinHandle<()>);

impl Bystander {
    /// Reads at one replica, on its own connection and without retries. It has been answered once when this returns.
    pub(crate) async fn start(cluster: &Cluster, id: usize) -> Self {
        let (mut client, progress) = (cluster.client(id).await, Arc::<Progress>::default());
        client.q_id(QIdRequest { label: 1 }).await.unwrap();
        let shared = progress.clone();
        let calls = async move {
            while !shared.must_stop.load(SeqCst) {
                let mut request = Request::new(QIdRequest { label: 1 });
                request.set_timeout(TIMEOUT);
                client.q_id(request).await.expect("other callers are answered all the while");
                shared.answers.fetch_add(1, SeqCst);
            }
        };
        Self(progress, tokio::spawn(calls))
    }

    /// Pushes to the new queue with this label. Each push must count once.
    pub(crate) async fn pushing(client: Client, label: i64) -> Self {
        let progress = Arc::<Progress>::default();
        let (queue, shared) = (client.create(label).await.unwrap().answer, progress.clone());
        let calls = async move {
            while !shared.must_stop.load(SeqCst) {
                client.push(queue, 0).await.unwrap();
                shared.answers.fetch_add(1, SeqCst);
            }
            assert_eq!(client.size(queue).await.unwrap().answer, shared.answers.load(SeqCst));
        };
        Self(progress, tokio::spawn(calls))
    }

    /// Waits until further calls are answered.
    pub(crate) async fn goes_on(&self) {
        let Self(progress, task) = self;
        let goal = progress.answers.load(SeqCst) + 10;
        until("answers", || progress.answers.load(SeqCst) >= goal || task.is_finished()).await;
        assert!(!task.is_finished(), "a call failed");
    }

    /// Ends it, and returns how many calls were answered.
    pub(crate) async fn stop(self) -> u64 {
        let Self(progress, task) = self;
        progress.must_stop.store(true, SeqCst);
        task.await.unwrap();
        let answers = progress.answers.load(SeqCst);
        assert!(answers > 0, "the bystander was never answered");
        answers
    }

    /// Ends it after further calls.
    pub(crate) async fn finish(self) {
        self.goes_on().await;
        self.stop().await;
    }
}
