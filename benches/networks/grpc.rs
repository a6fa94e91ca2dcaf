//! FTQueue's producers and workers. They use plain gRPC, because the Rust client hides the refusals that it retries.

use std::cell::Cell;
use std::ops::Range;
use std::time::Duration;

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{
    AckRequest, DeleteQueueRequest, NewItem, PushRequest, ReceiveRequest, RequestName,
    SetQueueRequest,
};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use tonic_types::StatusExt;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::ledger::Ledger;
use crate::load::{BATCH, CONNECTIONS, Load, Mix, Queue, unique_name};
use crate::support::backlog::calls::is_transient;

/// Long enough that a slow cluster shows as a low rate, and not as retries.
const PUSH_DEADLINE: Duration = Duration::from_secs(30);
/// Short enough that a job whose answer was lost comes back while the load drains.
const LEASE: prost_types::Duration = prost_types::Duration { seconds: 15, nanos: 0 };

pub(crate) struct FtQueue {
    name: String,
    /// Those of the producers, then those of the workers.
    connections: Vec<QueuesClient<Channel>>,
    /// How often a call was retried after `OVERLOADED`.
    pub(crate) overloaded: Cell<usize>,
    /// How often a call was retried for another reason.
    pub(crate) other_retries: Cell<usize>,
}

/// A client that makes one named request at a time.
pub(crate) struct Caller {
    connection: usize,
    last: RequestName,
}

impl Caller {
    fn next_name(&mut self) -> Option<RequestName> {
        self.last.number += 1;
        Some(self.last.clone())
    }
}

impl FtQueue {
    /// A load on a new queue.
    pub(crate) async fn load(cluster: &Cluster<'_>, mix: Mix) -> Result<Load<Self>> {
        let queue = Self::at(unique_name(), mix.nodes().map(|id| cluster.connect(id)));
        // This opens the connections before the clock runs.
        for connection in 0..queue.connections.len() {
            queue.count_jobs(connection).await?;
        }
        queue.other_retries.set(0);
        Ok(Load::new(queue, mix))
    }

    /// The same queue, reached at only one replica.
    pub(crate) fn only_at(&self, cluster: &Cluster<'_>, id: usize) -> Self {
        Self::at(self.name.clone(), self.connections.iter().map(|_| cluster.connect(id)))
    }

    fn at(name: String, connections: impl Iterator<Item = Channel>) -> Self {
        let connections = connections.map(QueuesClient::new).collect();
        Self { name, connections, overloaded: Cell::new(0), other_retries: Cell::new(0) }
    }

    pub(crate) fn push_request(&self, jobs: Range<usize>, ledger: &Ledger) -> PushRequest {
        let items = jobs.map(|job| NewItem { body: ledger.body(job).into(), ..NewItem::default() });
        PushRequest { queue: self.name.clone(), items: items.collect(), ..PushRequest::default() }
    }

    /// Repeats a call, each time at the next replica, until it succeeds or cannot succeed.
    async fn retry<T>(
        &self,
        mut connection: usize,
        call: impl AsyncFn(QueuesClient<Channel>) -> tonic::Result<Response<T>>,
    ) -> Result<T> {
        let mut pause = Duration::from_millis(2);
        loop {
            let counter = match call(self.connections[connection].clone()).await {
                Ok(answer) => return Ok(answer.into_inner()),
                Err(status) if is_overloaded(&status) => &self.overloaded,
                Err(status) if is_transient(&status) => &self.other_retries,
                Err(status) => return Err(status.into()),
            };
            counter.update(|count| count + 1);
            connection = (connection + 1) % self.connections.len();
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(Duration::from_millis(200));
        }
    }

    /// Creates the queue if it is missing.
    async fn count_jobs(&self, connection: usize) -> Result<usize> {
        let request = SetQueueRequest { queue: self.name.clone(), ..Default::default() };
        let answer = self.retry(connection, async |mut it| it.set_queue(request.clone()).await);
        let answer =
            tokio::time::timeout(PUSH_DEADLINE, answer).await.map_err(|_| "no replica answers")?;
        let queue = answer?.queue.ok_or("SetQueue returned no queue")?;
        Ok((queue.ready + queue.leased + queue.delayed + queue.dead) as usize)
    }

    /// Returns the lease and the job of each item.
    async fn receive(&self, connection: usize, ledger: &Ledger) -> Result<Vec<(u64, usize)>> {
        let request = || ReceiveRequest {
            queues: vec![self.name.clone()],
            max_items: BATCH as u32,
            lease_duration: Some(LEASE),
            ..Default::default()
        };
        let answer = self.retry(connection, async |mut it| it.receive(request()).await).await?;
        answer.items.iter().map(|item| Ok((item.lease, ledger.identify(&item.body)?))).collect()
    }

    async fn ack(&self, caller: &mut Caller, held: Vec<(u64, usize)>, ledger: &Ledger) -> Result {
        if held.is_empty() {
            return Ok(());
        }
        let request = AckRequest {
            leases: held.iter().map(|it| it.0).collect(),
            request: caller.next_name(),
            ..Default::default()
        };
        let answer =
            self.retry(caller.connection, async |mut it| it.ack(request.clone()).await).await?;
        let mut acked = held.into_iter().filter(|(lease, _)| !answer.lost.contains(lease));
        acked.try_for_each(|(_, job)| ledger.finish(job))
    }
}

impl Queue for FtQueue {
    type Producer = Caller;

    fn producer(&self, number: usize) -> Caller {
        Caller {
            connection: number % CONNECTIONS,
            last: RequestName { client: unique_name(), number: 0 },
        }
    }

    async fn push(&self, caller: &mut Caller, jobs: Range<usize>, ledger: &Ledger) -> Result {
        let name = caller.next_name();
        let pushing = self.retry(caller.connection, async |mut service| {
            let push =
                PushRequest { request: name.clone(), ..self.push_request(jobs.clone(), ledger) };
            let mut request = Request::new(push);
            request.set_timeout(PUSH_DEADLINE);
            service.push(request).await
        });
        pushing.await.map(drop)
    }

    async fn work(&self, worker: usize, ledger: &Ledger) -> Result {
        let connection = CONNECTIONS + worker;
        let (mut caller, mut held) = (Caller { connection, ..self.producer(0) }, Vec::new());
        loop {
            // Like a prefetch of two batches: the next jobs come while the last ones are acked.
            ((), held) = tokio::try_join!(
                self.ack(&mut caller, held, ledger),
                self.receive(connection, ledger)
            )?;
        }
    }

    async fn delete(&self) -> Result<usize> {
        let left = self.count_jobs(0).await?;
        let request = DeleteQueueRequest { queue: self.name.clone() };
        self.retry(0, async |mut it| it.delete_queue(request.clone()).await).await?;
        Ok(left)
    }
}

pub(crate) fn is_overloaded(status: &Status) -> bool {
    status.get_details_error_info().is_some_and(|info| info.reason == "OVERLOADED")
}
