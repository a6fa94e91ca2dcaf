//! The cluster that a page's examples use, on ports that are free.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// The program.
pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_ftqueue");
/// What pages call the replicas by.
const DOCUMENTED: [&str; 3] = ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"];
/// What pages call the process of the first replica by.
const DOCUMENTED_PROCESS: &str = "12345";

/// A running `ftqueue cluster`; stopped when dropped.
pub(crate) struct Cluster {
    process: Child,
    base_port: u16,
    first_replica: String,
}

impl Cluster {
    /// Starts it, with its data in `folder`.
    pub(crate) fn start(folder: &Path) -> Self {
        // Below the ports that the system gives out, and elsewhere for each process.
        let first = 28_100 + u16::try_from(std::process::id() % 36).unwrap() * 120;
        (0..20)
            .find_map(|attempt| Self::start_at(first + attempt * 4, folder))
            .expect("no ports are free")
    }

    fn start_at(base_port: u16, folder: &Path) -> Option<Self> {
        let mut process = without_settings(&mut Command::new(PROGRAM))
            .args(["cluster", "--base-port", &base_port.to_string(), "--data"])
            .arg(folder.join("cluster"))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        // It prints something once it serves.
        let mut said = String::new();
        let output = process.stdout.take().unwrap();
        if BufReader::new(output).read_line(&mut said).unwrap() == 0 {
            assert_eq!(process.wait().unwrap().code(), Some(3), "only taken ports stop it");
            return None;
        }
        let children = format!("/proc/{0}/task/{0}/children", process.id());
        let children = std::fs::read_to_string(children).unwrap();
        let first_replica = children.split_whitespace().next().unwrap().to_owned();
        Some(Self { process, base_port, first_replica })
    }

    fn endpoints(&self) -> [String; 3] {
        [1, 2, 3].map(|replica| format!("127.0.0.1:{}", self.base_port + replica))
    }

    /// For the variable `FTQUEUE_ENDPOINTS`.
    pub(crate) fn all_endpoints(&self) -> String {
        self.endpoints().join(",")
    }

    /// A command as this cluster needs it.
    pub(crate) fn to_real(&self, command: &str) -> String {
        let command = command.replace(DOCUMENTED_PROCESS, &self.first_replica);
        DOCUMENTED
            .iter()
            .zip(self.endpoints())
            .fold(command, |command, (documented, real)| command.replace(documented, &real))
    }

    /// Its output as pages have it.
    pub(crate) fn to_documented(&self, output: &str) -> String {
        let output = output.to_owned();
        DOCUMENTED
            .iter()
            .zip(self.endpoints())
            .fold(output, |output, (documented, real)| output.replace(&real, documented))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        kill_process(Pid::from_child(&self.process), Signal::TERM).ok();
        self.process.wait().ok();
    }
}

/// The environment of the tests may have settings for the program.
pub(crate) fn without_settings(command: &mut Command) -> &mut Command {
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("FTQUEUE_") {
            command.env_remove(name);
        }
    }
    command
}
