//! Machines that a cluster can grow into, and the command that changes its list.

use std::fs;
use std::time::Instant;

use serde_json::Value;
use tonic_health::pb::health_check_response::ServingStatus;

use super::cluster::{Cluster, LIMIT};
use super::tool::{Ran, run};

/// Each machine has its own ports and directory. Its replica id is its number, unless a test gives it another.
pub(crate) struct Pool {
    pub(crate) cluster: Cluster,
    pub(crate) settings: Vec<(&'static str, &'static str)>,
}

impl Pool {
    /// So many machines, none of which runs.
    pub(crate) fn of(machines: usize) -> Self {
        let settings = vec![("FTQUEUE_MEMORY", "512MiB")];
        Self { cluster: Cluster::start_some(machines, &[]), settings }
    }

    /// Starts a cluster on the first machines, and waits until they serve.
    pub(crate) async fn begin(mut self, replicas: usize) -> Self {
        let first = Vec::from_iter(0..replicas);
        self.start(&first, &first, false);
        self.until_serving(&first).await;
        self
    }

    /// These machines as `--cluster` takes them.
    pub(crate) fn list(&self, machines: &[usize]) -> String {
        let replicas = machines.iter().map(|machine| &self.cluster.replicas[*machine]);
        Vec::from_iter(replicas.map(|replica| format!("{}={}", replica.id, replica.ring())))
            .join(",")
    }

    /// These machines as `--endpoints` takes them.
    pub(crate) fn endpoints(&self, machines: &[usize]) -> String {
        let replicas = machines.iter().map(|machine| &self.cluster.replicas[*machine]);
        Vec::from_iter(replicas.map(|replica| replica.grpc.to_string())).join(",")
    }

    /// Starts machines with this list. Unless they join, `ftqueue init` comes first.
    pub(crate) fn start(&mut self, machines: &[usize], list: &[usize], joins: bool) {
        for &machine in machines {
            self.cluster.replicas[machine].members = self.list(list);
            self.cluster.replicas[machine].inits = !joins;
            self.cluster.replicas[machine].start_with(&self.settings);
        }
    }

    /// Kills a machine and empties its disk.
    pub(crate) async fn destroy(&mut self, machine: usize) {
        let replica = &mut self.cluster.replicas[machine];
        if replica.ended().is_none() {
            replica.signal(rustix::process::Signal::KILL);
        }
        replica.exit_code().await;
        fs::remove_dir_all(&replica.data).unwrap();
    }

    pub(crate) async fn until_serving(&self, machines: &[usize]) {
        for &machine in machines {
            self.cluster.replicas[machine].until(ServingStatus::Serving).await;
        }
    }

    /// Runs a command at these machines, while other tasks go on.
    pub(crate) async fn run(&self, at: &[usize], words: &[&str]) -> Ran {
        let mut words = Vec::from_iter(words.iter().map(ToString::to_string));
        words.extend(["--endpoints".to_owned(), self.endpoints(at)]);
        let command = move || run(&Vec::from_iter(words.iter().map(String::as_str)));
        tokio::task::spawn_blocking(command).await.unwrap()
    }

    /// Sets the list, asking at some machines, and returns once it is in force.
    pub(crate) async fn set(&self, at: &[usize], list: &[usize]) -> Ran {
        let ran = self.run(at, &["replicas", "set", &self.list(list), "--timeout", "30s"]).await;
        assert!(ran.exit == 0 && ran.out.ends_with(" is in force\n"), "{ran:?}");
        ran
    }

    /// The list that these machines know, once it is as wanted.
    pub(crate) async fn until_listed(
        &self,
        at: &[usize],
        wanted: impl Fn(&Value) -> bool,
    ) -> Value {
        let begun = Instant::now();
        loop {
            let ran = self.run(at, &["replicas", "list", "--json"]).await;
            if ran.exit == 0 && wanted(&ran.object()) {
                return ran.object();
            }
            assert!(begun.elapsed() < LIMIT, "the list is not as wanted: {ran:?}");
        }
    }
}
