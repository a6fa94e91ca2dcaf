//! Real processes on networks that lose some kinds of datagram for good, and say nothing.

mod doors;
mod namespace;
mod narrow;
mod nat;
mod offload;

use std::fs;
use std::process::{Command, Stdio};

use crate::cluster::Cluster;
use crate::tool::{endpoints, wait_for};

/// Runs a command, which must succeed, and returns what it printed.
fn output(command: &mut Command) -> String {
    let output = command.stdout(Stdio::piped()).stderr(Stdio::piped()).output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The commands of a user who can reach a cluster.
struct User<F> {
    /// Makes a command that runs `ftqueue`.
    ftqueue: F,
    endpoints: Vec<String>,
}

impl<F: Fn() -> Command> User<F> {
    fn of(cluster: &Cluster, ftqueue: F) -> Self {
        Self { ftqueue, endpoints: endpoints(cluster).split(',').map(str::to_owned).collect() }
    }

    /// A command that calls one replica.
    fn call(&self, id: usize, arguments: &[&str]) -> Command {
        let mut command = (self.ftqueue)();
        command.args(arguments).args(["--endpoints", &self.endpoints[id], "--timeout", "30s"]);
        command
    }

    /// Sends a job of so many bytes at one replica.
    fn send(&self, id: usize, length: usize) {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, body(length)).unwrap();
        output(self.call(id, &["send", "jobs"]).stdin(file.reopen().unwrap()));
    }

    /// Takes the oldest job at one replica and finishes it. It must have so many bytes.
    fn finish(&self, id: usize, length: usize) {
        let received = output(&mut self.call(id, &["receive", "jobs"]));
        let (lease, job) = received.split_once('\n').expect("a job");
        assert!(job == body(length), "another job than that of {length} bytes");
        output(&mut self.call(id, &["ack", lease]));
    }

    /// What `status` prints, on one line.
    fn status(&self, flags: &[&str]) -> String {
        let mut command = (self.ftqueue)();
        command.args(["status", "--endpoints", &self.endpoints.join(",")]).args(flags);
        let printed = command.stdout(Stdio::piped()).output().unwrap().stdout;
        String::from_utf8(printed).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn until_status(&self, what: &str, is_wanted: impl Fn(&str) -> bool) {
        wait_for(what, || {
            let status = self.status(&[]);
            if is_wanted(&status) { Ok(()) } else { Err(status) }
        });
    }

    fn until_all_serve(&self) {
        self.until_status("all serving", |status| status.contains("All 3 replicas serve"));
    }
}

/// Text that differs from place to place, so that pieces in the wrong order show.
fn body(length: usize) -> String {
    (0..)
        .flat_map(|number: u32| format!("{number}.").into_bytes())
        .map(char::from)
        .take(length)
        .collect()
}
