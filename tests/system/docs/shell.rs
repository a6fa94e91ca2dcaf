//! Runs a page's commands against a cluster on free ports, as if it had the ports that pages show.

use std::path::Path;

use tempfile::TempDir;

use crate::support::dev_cluster::DevCluster;
use crate::support::process::{PROGRAM, without_settings};

/// What pages call the replicas by.
const DOCUMENTED: [&str; 3] = ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"];
/// What pages call the process of the first replica by.
const DOCUMENTED_PROCESS: &str = "12345";

/// A reader's shell, in an empty folder, with a cluster of its own.
pub(crate) struct Shell {
    cluster: DevCluster,
    first_replica: String,
    /// Dropped last, because the cluster's data is in it.
    folder: TempDir,
}

impl Shell {
    pub(crate) fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("cluster");
        let mut cluster = DevCluster::start_by(&[], &["--data", data.to_str().unwrap()], &[]);
        cluster.close_output();
        let first_replica = cluster.replicas()[0].as_raw_nonzero().to_string();
        Self { cluster, first_replica, folder }
    }

    /// Returns whether the command succeeded, and its output as pages would show it.
    pub(crate) fn execute(&self, command: &str) -> (bool, String) {
        let endpoints = || (0..).map(|id| self.cluster.endpoint(id)).zip(DOCUMENTED);
        let command = command.replace(DOCUMENTED_PROCESS, &self.first_replica);
        let command = endpoints().fold(command, |text, (real, shown)| text.replace(shown, &real));
        let programs = Path::new(PROGRAM).parent().unwrap().display();
        let path = std::env::var("PATH").unwrap();
        let output = without_settings("sh")
            .args(["-c", &format!("exec 2>&1\n{command}")])
            .env("PATH", format!("{programs}:{path}"))
            .env("FTQUEUE_ENDPOINTS", self.cluster.endpoints(3))
            .current_dir(&self.folder)
            .output()
            .unwrap();
        let seen = String::from_utf8_lossy(&output.stdout).into_owned();
        let seen = endpoints().fold(seen, |text, (real, shown)| text.replace(&real, shown));
        (output.status.success(), seen)
    }
}
