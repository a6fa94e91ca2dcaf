//! Three replicas of any version of FTQueue, with default settings.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Instant;

use ftqueue::testing::proto::ft_queue_admin_client::FtQueueAdminClient;
use ftqueue::testing::proto::{StatusRequest, StatusResponse};
use rustix::process::Signal;
use tempfile::TempDir;
use tonic::transport::{Channel, Endpoint};

use crate::error::Result;
use crate::network::{NODES, Network};
use crate::options::Options;
use crate::process::{Process, output, peak_memory};
use crate::wait::wait_for;

pub(crate) struct Cluster<'a> {
    replicas: [Option<Process>; NODES],
    pub(crate) files: TempDir,
    options: &'a Options,
    /// What replicas are started from.
    pub(crate) program: &'a Path,
    network: Network,
    first_port: u16,
}

impl<'a> Cluster<'a> {
    pub(crate) async fn start(
        options: &'a Options,
        program: &'a Path,
        network: Network,
    ) -> Result<Self> {
        static NEXT_PORT: AtomicU16 = AtomicU16::new(7_000);
        let first_port = NEXT_PORT.fetch_add(NODES as u16, Ordering::Relaxed);
        let (replicas, files) = (Default::default(), tempfile::tempdir()?);
        let mut cluster = Self { replicas, files, options, program, network, first_port };
        // An earlier release lacks the command, and does not need it.
        network.command(0, program).args(["init", "--data"]).arg(cluster.data(0)).output()?;
        cluster.restart_on(network).await?;
        Ok(cluster)
    }

    /// Stops all replicas, and starts them with their data on a network.
    pub(crate) async fn restart_on(&mut self, network: Network) -> Result {
        for id in 0..NODES {
            self.stop(id).await?;
        }
        self.network = network;
        (0..NODES).try_for_each(|id| self.launch(id))?;
        self.all_serve(30).await
    }

    /// A replica's address, for gRPC over TCP and for the ring over UDP.
    pub(crate) fn address(&self, id: usize) -> String {
        format!("{}:{}", self.network.address(id), self.first_port + id as u16)
    }

    fn data(&self, id: usize) -> PathBuf {
        self.files.path().join(format!("r{id}"))
    }

    pub(crate) fn launch(&mut self, id: usize) -> Result {
        let all: Vec<_> = (0..NODES).map(|id| format!("{id}={}", self.address(id))).collect();
        let mut serve = self.network.command(id, self.program);
        serve.args(["serve", "--id", &id.to_string(), "--cluster", &all.join(",")]);
        serve.args(["--listen", &self.address(id), "--data"]).arg(self.data(id));
        serve.env("FTQUEUE_CLUSTER_KEY", "7".repeat(64)).env("FTQUEUE_TRUSTED_NETWORK", "true");
        // A namespace cannot have its own net.core.rmem_max. Versions without this setting ignore it.
        serve.env("FTQUEUE_RECEIVE_BUFFER", self.options.receive_buffer.to_string());
        let log = self.options.log.clone().unwrap_or_else(|| self.data(id).with_extension("log"));
        self.replicas[id] = Some(Process::start(&mut serve, &log)?);
        Ok(())
    }

    pub(crate) async fn stop(&mut self, id: usize) -> Result {
        let Some(replica) = self.replicas[id].take() else { return Ok(()) };
        replica.stop(Signal::TERM).await
    }

    pub(crate) fn process(&self, id: usize) -> &Process {
        self.replicas[id].as_ref().expect("the replica runs")
    }

    /// Hands over a replica that is meant to fail.
    pub(crate) fn take(&mut self, id: usize) -> Process {
        self.replicas[id].take().expect("the replica runs")
    }

    /// Gives a replica an empty disk. Returns the seconds from its start until it is a member.
    pub(crate) async fn replace_disk(&mut self, id: usize) -> Result<f64> {
        self.stop(id).await?;
        let data = self.data(id);
        tokio::task::spawn_blocking(|| std::fs::remove_dir_all(data)).await??;
        let begun = Instant::now();
        self.launch(id)?;
        self.all_serve(90).await?;
        Ok(begun.elapsed().as_secs_f64())
    }

    /// A new connection. It opens with its first call, and again after a failure.
    pub(crate) fn connect(&self, id: usize) -> Channel {
        let endpoint = Endpoint::from_shared(format!("http://{}", self.address(id)));
        endpoint.expect("a valid address").connect_lazy()
    }

    /// Waits up to so many seconds until all replicas serve in a view of all.
    pub(crate) async fn all_serve(&mut self, seconds: u64) -> Result {
        let connections: Vec<_> = (0..NODES).map(|id| self.connect(id)).collect();
        let mut why_not = String::new();
        let waited = wait_for("all replicas to serve", seconds, async || {
            self.replicas.iter_mut().flatten().try_for_each(Process::check)?;
            for (id, connection) in connections.iter().enumerate().rev() {
                let status = status(connection.clone()).await.unwrap_or_default();
                if !status.serving || status.view.is_none_or(|view| view.members.len() < NODES) {
                    why_not = format!("\nreplica {id}: {} {}", status.status, status.why_not);
                    return Ok(false);
                }
            }
            Ok(true)
        });
        waited.await.map_err(|error| format!("{error}{why_not}").into())
    }

    /// The round of the newest view. It rises by at least one with each change of view.
    pub(crate) async fn view(&self) -> Result<u64> {
        let mut newest = 0;
        for id in 0..NODES {
            let view = status(self.connect(id)).await?.view.unwrap_or_default();
            if let Some((round, _proposer)) = view.number.split_once('.') {
                newest = newest.max(round.parse()?);
            }
        }
        Ok(newest)
    }

    /// The most memory that any replica has had, in MB.
    pub(crate) fn peak_memory(&self) -> Result<u64> {
        (0..NODES).try_fold(0, |most, id| Ok(peak_memory(self.process(id).id())?.max(most)))
    }

    /// The receive buffer that the kernel granted, in bytes. Linux reports twice that.
    pub(crate) fn receive_buffer(&self) -> Result<u64> {
        Ok(self.socket_figure(0, "rb")? / 2)
    }

    /// How many packets found a receive buffer full.
    pub(crate) fn overflows(&self) -> Result<u64> {
        (0..NODES).map(|id| self.socket_figure(id, "d")).sum()
    }

    fn socket_figure(&self, id: usize, name: &str) -> Result<u64> {
        let text =
            output(self.network.command(id, "ss").args(["-Hulnm", "src", &self.address(id)]))?;
        let figure = text.split([',', ')']).find_map(|it| it.strip_prefix(name)?.parse().ok());
        Ok(figure.ok_or("ss does not show the ring's socket")?)
    }
}

impl Drop for Cluster<'_> {
    /// Clients retry elsewhere, so their errors do not say why a replica died.
    fn drop(&mut self) {
        for error in self.replicas.iter_mut().flatten().filter_map(|it| it.check().err()) {
            eprintln!("{error}");
        }
    }
}

async fn status(connection: Channel) -> Result<StatusResponse> {
    Ok(FtQueueAdminClient::new(connection).status(StatusRequest::default()).await?.into_inner())
}
