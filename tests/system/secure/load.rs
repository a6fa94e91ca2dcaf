//! Pushes that go on while something changes. None may fail, and each must count once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use ftqueue::Client;
use tokio::task::JoinHandle;

use crate::tool::until;

pub(crate) struct Load {
    pushed: Arc<AtomicU64>,
    stop: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl Load {
    /// Pushes to the new queue with this label.
    pub(crate) async fn start(client: Client, label: i64) -> Self {
        let (pushed, stop) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicBool::new(false)));
        let (count, stopped) = (pushed.clone(), stop.clone());
        let queue = client.create(label).await.unwrap().answer;
        let task = tokio::spawn(async move {
            while !stopped.load(SeqCst) {
                client.push(queue, 0).await.unwrap();
                count.fetch_add(1, SeqCst);
            }
            assert_eq!(client.size(queue).await.unwrap().answer, count.load(SeqCst));
        });
        Self { pushed, stop, task }
    }

    /// Waits until further pushes are answered.
    pub(crate) async fn goes_on(&self) {
        let goal = self.pushed.load(SeqCst) + 10;
        until("pushes", || self.pushed.load(SeqCst) >= goal || self.task.is_finished()).await;
        assert!(!self.task.is_finished(), "a push failed");
    }

    pub(crate) async fn finish(self) {
        self.goes_on().await;
        self.stop.store(true, SeqCst);
        self.task.await.unwrap();
    }
}
