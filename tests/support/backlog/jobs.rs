//! The producers and workers of one queue. They panic if a job is lost, doubled or changed.

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use ftqueue::testing::proto::item::State;
use ftqueue::testing::proto::{
    AckRequest, Item, ListItemsRequest, ListQueuesRequest, NewItem, PushRequest, Queue,
    ReceiveRequest, ReleaseRequest,
};
use prost_types::Duration;
use tokio::task::JoinSet;

use super::super::cluster::LIMIT;
use super::calls::{Calls, Refusal};
use super::ledger::{Fate, Ledger};

/// So long that no job comes again because its worker was slow.
pub(crate) const LEASE: Duration = Duration { seconds: 3_600, nanos: 0 };
pub(crate) const WAIT: Duration = Duration { seconds: 1, nanos: 0 };

/// Says by its number whether a job fails. A job that fails becomes dead, with the longest error.
pub(crate) type Fails = fn(usize) -> bool;
pub(crate) const NONE_FAILS: Fails = |_| false;

#[derive(Clone)]
pub(crate) struct Jobs {
    pub(crate) queue: &'static str,
    pub(crate) calls: Calls,
    /// Gives a job's options by its number.
    pub(crate) options: Arc<dyn Fn(usize) -> NewItem + Send + Sync>,
    /// How many producers, or how many workers, are busy at a time.
    pub(crate) clients: usize,
    /// The most jobs of a call.
    pub(crate) batch: usize,
    ledger: Arc<Mutex<Ledger>>,
}

impl Jobs {
    pub(crate) fn new(calls: Calls, queue: &'static str, size: usize) -> Self {
        Self {
            queue,
            calls,
            options: Arc::new(|_| NewItem::default()),
            clients: 6,
            batch: (1_000_000 / size).min(100),
            ledger: Arc::new(Mutex::new(Ledger::new(size))),
        }
    }

    /// The same jobs, reached at other replicas.
    pub(crate) fn through(&self, calls: Calls) -> Self {
        Self { calls, ..self.clone() }
    }

    pub(crate) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap()
    }

    /// Pushes so many jobs. Each producer stops at its first refusal.
    pub(crate) async fn push(&self, count: usize) -> Result<(), Refusal> {
        let push = |jobs: Self, count| async move { jobs.push_batch(count).await };
        self.in_batches(self.clients, count, push).await
    }

    /// Receives and finishes so many jobs. Each worker stops at its first refusal.
    pub(crate) async fn work(&self, count: usize, fails: Fails) -> Result<(), Refusal> {
        let work = move |jobs: Self, count| async move { jobs.work_batch(count, fails).await };
        self.in_batches(self.clients, count, work).await
    }

    /// Pushes and finishes so many jobs at the same time. The queue never has more than one batch of each client.
    pub(crate) async fn pass(&self, count: usize) -> Result<(), Refusal> {
        let pass = |jobs: Self, count| async move {
            jobs.push_batch(count).await?;
            jobs.work_batch(count, NONE_FAILS).await
        };
        self.in_batches(2 * self.clients, count, pass).await
    }

    /// Finishes all jobs that are ready, and checks that no others are missing or left.
    pub(crate) async fn drain(&self, fails: Fails) {
        self.work(self.counts().await.ready as usize, fails).await.unwrap();
        let lost = self.ledger().with(Fate::Queued);
        assert!(lost.is_empty(), "{} jobs were lost, the first is {}", lost.len(), lost[0]);
        let Queue { ready, leased, delayed, dead, .. } = self.counts().await;
        let failed = self.ledger().with(Fate::Dead).len() as u64;
        assert_eq!([ready, leased, delayed, dead], [0, 0, 0, failed], "jobs are left");
    }

    pub(crate) async fn counts(&self) -> Queue {
        let list = self.calls.make(|mut service| async move {
            service.list_queues(ListQueuesRequest::default()).await
        });
        let mut queues = list.await.unwrap().queues.into_iter();
        queues.find(|queue| queue.name == self.queue).expect("the queue was lost")
    }

    pub(crate) async fn dead_items(&self) -> Vec<Item> {
        let (queue, state) = (self.queue.to_owned(), State::Dead.into());
        let mut request = ListItemsRequest { queue, state, ..Default::default() };
        let mut items = Vec::new();
        loop {
            let request_now = &request;
            let list = self
                .calls
                .make(|mut service| async move { service.list_items(request_now.clone()).await });
            let page = list.await.unwrap();
            items.extend(page.items);
            if page.next_page_token.is_empty() {
                return items;
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Checks that the dead items are the jobs that failed, with their bodies.
    pub(crate) async fn compare_dead(&self) {
        let items = self.dead_items().await;
        let mut dead: Vec<_> = items.iter().map(|it| self.ledger().identify(&it.body)).collect();
        dead.sort_unstable();
        assert_eq!(dead, self.ledger().with(Fate::Dead), "other jobs are dead than failed");
    }

    /// Shares out so many jobs among clients, in batches that fit into a call.
    async fn in_batches<F: Future<Output = Result<(), Refusal>> + Send>(
        &self,
        clients: usize,
        count: usize,
        each: impl Fn(Self, usize) -> F + Copy + Send + 'static,
    ) -> Result<(), Refusal> {
        let batch = self.batch;
        let (taken, mut tasks) = (Arc::new(AtomicUsize::new(0)), JoinSet::new());
        for _ in 0..clients {
            let (jobs, taken) = (self.clone(), taken.clone());
            tasks.spawn(async move {
                loop {
                    match count.saturating_sub(taken.fetch_add(batch, Ordering::Relaxed)) {
                        0 => return Ok(()),
                        left => each(jobs.clone(), left.min(batch)).await?,
                    }
                }
            });
        }
        let mut all = Ok(());
        while let Some(ended) = tasks.join_next().await {
            let ended = ended.unwrap_or_else(|error| resume_unwind(error.into_panic()));
            all = all.and(ended);
        }
        all
    }

    async fn push_batch(&self, count: usize) -> Result<(), Refusal> {
        let jobs = self.ledger().issue(count);
        let push = self.calls.make_once(|mut service, request| {
            let item =
                |job| NewItem { body: self.ledger().body(job).into(), ..(self.options)(job) };
            let (queue, items) = (self.queue.to_owned(), jobs.clone().map(item).collect());
            async move {
                service.push(PushRequest { queue, items, request, ..Default::default() }).await
            }
        });
        let answer = push.await;
        let fate = match &answer {
            Ok(_) => Fate::Queued,
            Err(refusal) if refusal.is_in_doubt => Fate::Unknown,
            Err(_) => Fate::Refused,
        };
        self.ledger().pushed(jobs, fate);
        answer.map(drop)
    }

    async fn work_batch(&self, mut count: usize, fails: Fails) -> Result<(), Refusal> {
        let mut last_job = Instant::now();
        while count > 0 {
            let request = &ReceiveRequest {
                queues: vec![self.queue.to_owned()],
                max_items: count as u32,
                lease_duration: Some(LEASE),
                wait: Some(WAIT),
                ..Default::default()
            };
            let receive = self
                .calls
                .make(|mut service| async move { service.receive(request.clone()).await });
            let items = receive.await?.items;
            if items.is_empty() {
                let waited = last_job.elapsed();
                assert!(waited < LIMIT, "jobs do not come: {:?}", self.counts().await);
                continue;
            }
            count -= items.len();
            let held = items.into_iter().map(|it| (self.ledger().received(&it.body), it.lease));
            let (failed, done): (Vec<_>, Vec<_>) = held.partition(|(job, _)| fails(*job));
            self.finish(&done, Fate::Acked).await;
            self.finish(&failed, Fate::Dead).await;
            last_job = Instant::now();
        }
        Ok(())
    }

    /// Acks jobs, or releases them as dead. `held` has each job and its lease.
    async fn finish(&self, held: &[(usize, u64)], fate: Fate) {
        if held.is_empty() {
            return;
        }
        let leases = || held.iter().map(|(_, lease)| *lease).collect();
        if fate == Fate::Acked {
            let ack = self.calls.make_once(|mut service, request| async move {
                service.ack(AckRequest { leases: leases(), request, ..Default::default() }).await
            });
            assert_eq!(ack.await.unwrap().lost, [0; 0], "leases were lost");
        } else {
            let release = self.calls.make(|mut service| async move {
                let (leases, error) = (leases(), "x".repeat(1_000));
                service
                    .release(ReleaseRequest { leases, error, dead: true, ..Default::default() })
                    .await
            });
            release.await.unwrap();
        }
        held.iter().for_each(|(job, _)| self.ledger().set(*job, fate));
    }
}
