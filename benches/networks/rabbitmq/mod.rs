//! Three nodes of RabbitMQ, with default settings.

mod queue;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use amqprs::connection::{Connection, OpenConnectionArguments};
use tempfile::TempDir;

use self::queue::QuorumQueue;
use crate::error::Result;
use crate::load::{Load, Mix};
use crate::network::{NODES, Network};
use crate::options::{Options, Pushes};
use crate::process::{Process, output};
use crate::wait::wait_for;

const FIRST_PORT: u16 = 5_672;

pub(crate) struct RabbitMq<'a> {
    pub(crate) version: String,
    pub(crate) nodes: Vec<Process>,
    files: TempDir,
    programs: &'a Path,
    network: Network,
    at_leader: bool,
}

impl<'a> RabbitMq<'a> {
    pub(crate) async fn start(options: &'a Options, network: Network) -> Result<Self> {
        let programs =
            options.rabbitmq.as_ref().ok_or("set FTQ_RABBITMQ: see benches/README.md")?;
        let files = tempfile::tempdir()?;
        let cookie = files.path().join(".erlang.cookie");
        fs::write(&cookie, "bench")?;
        fs::set_permissions(cookie, fs::Permissions::from_mode(0o400))?;
        fs::write(files.path().join("plugins"), "[].")?;
        let at_leader = options.at_leader;
        let mut broker =
            Self { version: String::new(), nodes: Vec::new(), files, programs, network, at_leader };
        (0..NODES).try_for_each(|node| broker.launch(node))?;
        for node in 0..NODES {
            let address = (network.address(node), FIRST_PORT + node as u16);
            wait_for("RabbitMQ to start", 240, async || {
                broker.nodes.iter_mut().try_for_each(Process::check)?;
                Ok(tokio::net::TcpStream::connect(address).await.is_ok())
            })
            .await?;
        }
        broker.connect(0).await?.server_properties().version().clone_into(&mut broker.version);
        broker.check_replication(Mix::new(options, 100, Pushes::Single)).await?;
        Ok(broker)
    }

    async fn connect(&self, node: usize) -> Result<Connection> {
        let (host, port) = (self.network.address(node).to_string(), FIRST_PORT + node as u16);
        Ok(Connection::open(&OpenConnectionArguments::new(&host, port, "guest", "guest")).await?)
    }

    /// A new quorum queue with new connections. A queue's leader is the node at which it was declared.
    async fn declare(&self, leader: usize, mix: Mix) -> Result<QuorumQueue> {
        let mut connections = Vec::new();
        for node in mix.nodes() {
            connections.push(self.connect(if self.at_leader { 0 } else { node }).await?);
        }
        let leader = self.connect(leader).await?;
        let queue = QuorumQueue::declare(&leader, connections).await?;
        leader.close().await?;
        Ok(queue)
    }

    /// A load on a new quorum queue that node 0 leads.
    pub(crate) async fn load(&self, mix: Mix) -> Result<Load<QuorumQueue>> {
        Ok(Load::new(self.declare(0, mix).await?, mix))
    }

    /// The same with this node as the queue's leader.
    pub(crate) async fn load_led_by(&self, node: usize, mix: Mix) -> Result<Load<QuorumQueue>> {
        let queue = self.declare(node, mix).await?;
        let status = self.status(&queue)?;
        if !status.lines().any(|line| line.contains(&self.name(node)) && line.contains("leader")) {
            return Err(format!("node {node} does not lead the quorum queue:\n{status}").into());
        }
        Ok(Load::new(queue, mix))
    }

    /// A table with the role of each node.
    fn status(&self, queue: &QuorumQueue) -> Result<String> {
        output(self.command(0, "rabbitmq-queues")?.args(["quorum_status", &queue.name]))
    }

    /// A node that failed to join would serve alone, and much faster.
    async fn check_replication(&self, mix: Mix) -> Result {
        let mut load = self.load(mix).await?;
        let status = self.status(&load.queue)?;
        if status.matches("follower").count() != NODES - 1 {
            return Err(format!("the quorum queue is not on all nodes:\n{status}").into());
        }
        load.drain().await.map(drop)
    }

    fn name(&self, node: usize) -> String {
        format!("bench{node}@{}", self.network.address(node))
    }

    fn command(&self, node: usize, program: &str) -> Result<Command> {
        let programs = std::path::absolute(self.programs)?;
        let mut command = self.network.command(node, programs.join(program));
        command
            .env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH")?))
            .env("HOME", self.files.path())
            .env("RABBITMQ_USE_LONGNAME", "true")
            .env("RABBITMQ_NODENAME", self.name(node));
        Ok(command)
    }

    fn launch(&mut self, node: usize) -> Result {
        let (files, port) = (self.files.path(), FIRST_PORT + node as u16);
        let mut settings = format!(
            "listeners.tcp.1 = {}:{port}\n\
             loopback_users = none\n\
             cluster_formation.peer_discovery_backend = classic_config\n",
            self.network.address(node)
        );
        for peer in 0..NODES {
            settings +=
                &format!("cluster_formation.classic_config.nodes.{peer} = {}\n", self.name(peer));
        }
        let config = files.join(format!("{node}.conf"));
        fs::write(&config, settings)?;
        let mut server = self.command(node, "rabbitmq-server")?;
        server
            // With this, the script becomes the server instead of its parent.
            .env("RUNNING_UNDER_SYSTEMD", "true")
            .env("RABBITMQ_DIST_PORT", (20_000 + port).to_string())
            .env("RABBITMQ_CONFIG_FILE", &config)
            .env("RABBITMQ_ENABLED_PLUGINS_FILE", files.join("plugins"))
            .env("RABBITMQ_MNESIA_BASE", files)
            .env("RABBITMQ_LOG_BASE", files);
        self.nodes.push(Process::start(&mut server, &config.with_extension("out"))?);
        Ok(())
    }
}
