//! A cluster of `ftqueue serve` processes, which a test starts and ends one by one.

mod ports;
mod program;
mod replica;

use std::net::SocketAddr;
use std::time::Instant;

use ftqueue::testing::proto::ft_queue_client::FtQueueClient;
use rustix::process::Signal;
use tempfile::TempDir;
use tonic::transport::Channel;
use tonic_health::pb::health_check_response::ServingStatus;

pub(crate) use self::ports::free_ports;
pub(crate) use self::program::{bare_command, ftqueue};
use self::replica::POLL;
pub(crate) use self::replica::{LIMIT, Replica};

/// The exit code of a replica that finds its address in use.
const CANNOT_START: i32 = 3;
/// The exit code of a replica whose storage failed.
pub(crate) const STORAGE_FAILED: i32 = 4;

/// For a ring that is not on loopback, and for replicas with callers.
pub(crate) const KEY: (&str, &str) =
    ("FTQUEUE_CLUSTER_KEY", "7777777777777777777777777777777777777777777777777777777777777777");
/// For tests that start a majority without the rest, and are not about that wait.
pub(crate) const SHORT_START_WAIT: (&str, &str) = ("FTQ_START_WAIT", "500ms");

/// A cluster's processes; they end with it.
pub(crate) struct Cluster {
    pub(crate) replicas: Vec<Replica>,
    _directory: TempDir,
}

impl Cluster {
    /// A cluster of `size` replicas that all answer calls.
    pub(crate) async fn start(size: usize) -> Self {
        Self::start_with(size, &[]).await
    }

    /// The same, with settings by environment variables.
    pub(crate) async fn start_with(size: usize, settings: &[(&str, &str)]) -> Self {
        Self::start_by(size, &mut |cluster| cluster.start_all_with(settings)).await
    }

    /// The same, where `variable` gives each replica a further address to listen on. Returns those too.
    pub(crate) async fn start_listening(
        size: usize,
        variable: &str,
        settings: &[(&str, &str)],
    ) -> (Self, Vec<String>) {
        let mut addresses = Vec::new();
        let mut start = |cluster: &mut Self| {
            addresses = free_ports(size).iter().map(|port| format!("127.0.0.1:{port}")).collect();
            for (replica, address) in cluster.replicas.iter_mut().zip(&addresses) {
                replica.start_with(&[&[(variable, address.as_str())], settings].concat());
            }
        };
        let cluster = Self::start_by(size, &mut start).await;
        (cluster, addresses)
    }

    /// A cluster that serves, whose replicas `start` has started. It can be called again, with a new cluster.
    pub(crate) async fn start_by(size: usize, start: &mut (dyn FnMut(&mut Self) + Send)) -> Self {
        // Between the choice of a port and its use another program may take it.
        for _ in 0..5 {
            let mut cluster = Self::start_some(size, &[]);
            start(&mut cluster);
            if cluster.all_serve().await {
                return cluster;
            }
        }
        panic!("ports were taken again and again");
    }

    /// A cluster of which only some replicas were started. They are not waited for.
    pub(crate) fn start_some(size: usize, started: &[usize]) -> Self {
        Self::start_listed(size, started, |_| "127.0.0.1".to_owned())
    }

    /// The same, with the hosts that stand for the replicas' rings in the list.
    pub(crate) fn start_listed(
        size: usize,
        started: &[usize],
        host: impl Fn(usize) -> String,
    ) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let ports: Vec<_> = free_ports(size).into_iter().zip(free_ports(size)).collect();
        let members: Vec<_> = ports
            .iter()
            .enumerate()
            .map(|(id, (ring, _))| format!("{id}={}:{ring}", host(id)))
            .collect();
        let replica = |(id, ports)| Replica::new(id, members.join(","), ports, directory.path());
        let mut replicas: Vec<_> = ports.into_iter().enumerate().map(replica).collect();
        for &id in started {
            replicas[id].start();
        }
        Self { replicas, _directory: directory }
    }

    /// Waits until all replicas serve; false where one could not have its ports.
    pub(crate) async fn all_serve(&mut self) -> bool {
        let started = Instant::now();
        for replica in &mut self.replicas {
            while replica.health("").await != Some(ServingStatus::Serving) {
                match replica.ended() {
                    Some(status) if status.code() == Some(CANNOT_START) => return false,
                    Some(status) => panic!("r{} ended: {status}", replica.id),
                    None => assert!(started.elapsed() < LIMIT, "r{} does not serve", replica.id),
                }
                tokio::time::sleep(POLL).await;
            }
        }
        true
    }

    /// The ids of all replicas.
    pub(crate) fn all(&self) -> Vec<usize> {
        (0..self.replicas.len()).collect()
    }

    /// Ends all processes as a power cut does: none has time to do anything about another's end.
    pub(crate) async fn kill_all(&mut self) {
        self.replicas.iter().for_each(|replica| replica.signal(Signal::KILL));
        for replica in &mut self.replicas {
            assert_eq!(replica.exit_code().await, None, "it was killed");
        }
    }

    /// Ends all processes at once by SIGTERM, and checks that they exit cleanly.
    pub(crate) async fn stop_all(&mut self) {
        self.replicas.iter().for_each(|replica| replica.signal(Signal::TERM));
        for replica in &mut self.replicas {
            assert_eq!(replica.exit_code().await, Some(0));
        }
    }

    /// Starts all processes.
    pub(crate) fn start_all(&mut self) {
        self.start_all_with(&[]);
    }

    /// The same, with settings by environment variables.
    pub(crate) fn start_all_with(&mut self, settings: &[(&str, &str)]) {
        self.replicas.iter_mut().for_each(|replica| replica.start_with(settings));
    }

    /// How many views were proposed so far, except for a slow member's turns. A busy replica may lose those, but not its place.
    pub(crate) fn upsets(&self) -> usize {
        let is_upset =
            |line: &&str| line.contains("proposing a view") && !line.contains("slow members");
        let count = self.replicas.iter().map(|it| it.log().lines().filter(is_upset).count()).sum();
        assert!(count > 0, "the log has the first view");
        count
    }

    /// Where the replicas' rings listen.
    pub(crate) fn ring_addresses(&self) -> Vec<SocketAddr> {
        self.replicas.iter().map(Replica::ring).collect()
    }

    /// A client of one replica.
    pub(crate) async fn client(&self, id: usize) -> FtQueueClient<Channel> {
        FtQueueClient::new(self.replicas[id].channel().await)
    }

    /// A client of each replica.
    pub(crate) async fn clients(&self) -> Vec<FtQueueClient<Channel>> {
        let mut clients = Vec::new();
        for id in 0..self.replicas.len() {
            clients.push(self.client(id).await);
        }
        clients
    }
}
