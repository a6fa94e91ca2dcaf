//! A cluster under measurement, and its callers.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::{AckRequest, Item, NewItem, PushRequest, ReceiveRequest};
use tokio::task::{JoinSet, LocalSet};
use tokio::time::sleep;
use tonic::transport::Channel;

use crate::sqs::SqsCaller;
use crate::support::backlog::calls::{Calls, seconds};
use crate::support::cluster::{Cluster, bare_command, free_ports};

/// The most items of a call.
pub(crate) const BATCH: usize = 100;
/// How many connections the callers share: four to each replica, as in `ftqueue bench`.
const CONNECTIONS: usize = 12;
/// Only a limit. It holds two million items with options.
const MEMORY: &str = "16GiB";

/// Three replicas, and connections to them.
pub(crate) struct Rig {
    pub(crate) cluster: Cluster,
    connections: Vec<Calls>,
    sqs_ports: Vec<SocketAddr>,
    callers: AtomicUsize,
}

impl Rig {
    /// Replicas of this program, or of this tree's.
    pub(crate) async fn start(program: Option<&Path>) -> Self {
        Self::start_with(program, &[]).await
    }

    /// The same with more flags.
    pub(crate) async fn start_with(program: Option<&Path>, flags: &[&str]) -> Self {
        let mut cluster = Cluster::start_some(3, &[]);
        let loopback = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let sqs_ports = Vec::from_iter(free_ports(3).into_iter().map(loopback));
        for (replica, sqs_port) in cluster.replicas.iter_mut().zip(&sqs_ports) {
            let own = replica.command();
            let mut command =
                bare_command(program.map_or_else(|| own.get_program(), Path::as_os_str));
            command.args(own.get_args()).args(["--memory", MEMORY]).args(flags);
            // An earlier release would refuse the flag.
            command.env("FTQUEUE_SQS", sqs_port.to_string());
            replica.spawn(command);
        }
        assert!(cluster.all_serve().await, "a port was taken");
        let replicas = cluster.replicas.iter().cycle().take(CONNECTIONS);
        let connections = replicas.map(|replica| Calls::at([replica])).collect();
        Self { cluster, connections, sqs_ports, callers: AtomicUsize::new(0) }
    }

    /// A new caller, on the next connection.
    pub(crate) fn caller(&self) -> Caller {
        let number = self.callers.fetch_add(1, Ordering::Relaxed);
        let calls = self.connections[number % CONNECTIONS].clone();
        Caller { calls, name: format!("bench-{number}"), queue: 0, pushes: 0 }
    }

    /// A new caller of the next replica's SQS port.
    pub(crate) async fn sqs_caller(&self, queue: &'static str) -> SqsCaller {
        let number = self.callers.fetch_add(1, Ordering::Relaxed);
        SqsCaller::open(self.sqs_ports[number % self.sqs_ports.len()], queue).await
    }

    /// Pushes so many items, rounded up to batches. `item` makes each from its number.
    pub(crate) async fn fill(&self, items: usize, item: fn(usize) -> NewItem) {
        self.share(CONNECTIONS, 0..items.div_ceil(BATCH), async move |caller, step| {
            caller.push((step * BATCH..).take(BATCH).map(item).collect()).await;
        })
        .await;
    }

    /// Receives so many items, rounded up to batches, and acks them or keeps them.
    pub(crate) async fn take(&self, items: usize, acks: bool) {
        self.share(CONNECTIONS, 0..items.div_ceil(BATCH), async move |caller, _| {
            let leases = caller.lease_batch().await;
            if acks {
                caller.ack(leases).await;
            }
        })
        .await;
    }

    /// Shares out the steps among so many callers. Returns what the steps returned.
    pub(crate) async fn share<T: 'static>(
        &self,
        callers: usize,
        steps: Range<usize>,
        step: impl AsyncFn(&mut Caller, usize) -> T + Clone + 'static,
    ) -> Vec<T> {
        let (local, mut running) = (LocalSet::new(), JoinSet::new());
        for place in 0..callers {
            let (mut caller, step) = (self.caller(), step.clone());
            let own = steps.clone().skip(place).step_by(callers);
            let work = async move {
                let mut results = Vec::new();
                for number in own {
                    results.push(step(&mut caller, number).await);
                }
                results
            };
            running.spawn_local_on(work, &local);
        }
        local.run_until(running.join_all()).await.into_iter().flatten().collect()
    }

    /// A new connection to replica 0, without retries.
    pub(crate) async fn service(&self) -> QueuesClient<Channel> {
        QueuesClient::new(self.cluster.replicas[0].channel().await)
    }

    /// The resident memory of the median replica, in MB. A snapshot takes more for a while, so this is its least in 3 s.
    pub(crate) async fn memory(&self) -> f64 {
        let mut least = [u64::MAX; 3];
        for _ in 0..30 {
            sleep(Duration::from_millis(100)).await;
            for (least, replica) in least.iter_mut().zip(&self.cluster.replicas) {
                *least = replica.memory("VmRSS").min(*least);
            }
        }
        least.sort_unstable();
        least[1] as f64 / 1e6
    }
}

/// Makes one call at a time. Its pushes and acks have request names, like those of the Rust client.
pub(crate) struct Caller {
    calls: Calls,
    pub(crate) name: String,
    /// The number of the queue that it uses.
    pub(crate) queue: usize,
    pub(crate) pushes: u64,
}

impl Caller {
    pub(crate) async fn push(&mut self, items: Vec<NewItem>) {
        self.pushes += 1;
        let push = self.calls.make_once(|mut it, request| {
            let (queue, items) = (name_of(self.queue), items.clone());
            async move { it.push(PushRequest { queue, items, request, ..Default::default() }).await }
        });
        assert!(!push.await.unwrap().ids.contains(&0), "an item was skipped");
    }

    /// Receives a whole batch, which must be ready.
    pub(crate) async fn lease_batch(&mut self) -> Vec<u64> {
        let items = self.receive(BATCH, Vec::new()).await;
        assert_eq!(items.len(), BATCH);
        leases(&items)
    }

    /// Waits for items, and leases them for an hour.
    pub(crate) async fn receive(&mut self, most: usize, acks: Vec<u64>) -> Vec<Item> {
        let has_acks = !acks.is_empty();
        let receive = &ReceiveRequest {
            queues: vec![name_of(self.queue)],
            max_items: most.try_into().unwrap(),
            lease_duration: seconds(3_600),
            acks,
            ..ReceiveRequest::default()
        };
        let call = self.calls.make(|mut it| async move { it.receive(receive.clone()).await });
        let received = call.await.unwrap();
        assert!(received.lost.is_empty() && (received.acks_done || !has_acks));
        assert!(!received.items.is_empty(), "no item came");
        received.items
    }

    pub(crate) async fn ack(&mut self, leases: Vec<u64>) {
        let ack = self.calls.make_once(|mut it, request| {
            let ack = AckRequest { leases: leases.clone(), request, ..Default::default() };
            async move { it.ack(ack).await }
        });
        assert!(ack.await.unwrap().lost.is_empty());
    }
}

pub(crate) fn leases(items: &[Item]) -> Vec<u64> {
    items.iter().map(|item| item.lease).collect()
}

/// An item of 100 bytes, without options.
pub(crate) fn plain_item() -> NewItem {
    NewItem { body: vec![b'x'; 100].into(), ..NewItem::default() }
}

pub(crate) fn name_of(queue: usize) -> String {
    format!("jobs-{queue}")
}
