//! The command `ftqueue cluster`, which starts and restarts its replicas by itself.

use std::io::{self, BufRead, BufReader, Read as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use rustix::process::{Pid, Signal};

use super::process::{children, ftqueue, outcome, signal, under};

/// A running `ftqueue cluster`; stopped when dropped.
pub(crate) struct DevCluster {
    pub(crate) process: Child,
    output: Box<dyn BufRead>,
    pub(crate) base_port: u16,
    /// What it printed when it served.
    pub(crate) introduction: String,
}

impl Drop for DevCluster {
    fn drop(&mut self) {
        // It may have ended already. Where it has not, it takes its directory with it when it is told to stop.
        if let Ok(None) = self.process.try_wait() {
            signal(&self.process, Signal::TERM);
            drop(self.process.wait());
        }
    }
}

impl DevCluster {
    /// Starts a cluster on ports that nobody uses.
    pub(crate) fn start(replicas: u16, further: &[&str]) -> Self {
        Self::start_with(replicas, further, &[])
    }

    /// The same, with variables in its environment.
    pub(crate) fn start_with(replicas: u16, further: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::start_by(&[], &[&["--replicas", &replicas.to_string()], further].concat(), variables)
    }

    /// Starts it with these flags, as the argument of the command `before`, which must exec it.
    pub(crate) fn start_by(before: &[&str], flags: &[&str], variables: &[(&str, &str)]) -> Self {
        // Below the ports that the system gives out, and elsewhere for each process and each try, so that no two tests
        // find the same ports free at the same time.
        static TRIES: AtomicU32 = AtomicU32::new(0);
        (0..20)
            .find_map(|_| {
                let this = TRIES.fetch_add(1, Ordering::Relaxed);
                let spread = (std::process::id() % 37 * 307 + this * 509) % 4_800;
                let base_port = 22_000 + u16::try_from(spread).unwrap();
                let words = ["cluster", "--base-port", &base_port.to_string()];
                let mut command = under(before, ftqueue(&words).args(flags));
                Self::start_at(base_port, command.envs(variables.iter().copied()))
            })
            .expect("no ports are free")
    }

    fn start_at(base_port: u16, command: &mut Command) -> Option<Self> {
        let command = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let mut output = BufReader::new(process.stdout.take().unwrap());
        let mut introduction = String::new();
        while !introduction.contains("\nData and logs") || !introduction.ends_with("\n\n") {
            if output.read_line(&mut introduction).unwrap() == 0 {
                let (exit, _, why) = outcome(&process.wait_with_output().unwrap());
                assert_eq!(exit, 3, "{why}");
                assert!(why.contains("Is a cluster running already?"), "{why}");
                return None;
            }
        }
        Some(Self { process, output: Box::new(output), base_port, introduction })
    }

    pub(crate) fn endpoint(&self, id: u16) -> String {
        format!("127.0.0.1:{}", self.base_port + 1 + id)
    }

    pub(crate) fn endpoints(&self, replicas: u16) -> String {
        (0..replicas).map(|id| self.endpoint(id)).collect::<Vec<_>>().join(",")
    }

    pub(crate) fn directory(&self) -> PathBuf {
        self.introduction.trim_end().lines().last().unwrap().trim().into()
    }

    /// The processes of its replicas.
    pub(crate) fn replicas(&self) -> Vec<Pid> {
        children(self.process.id())
    }

    /// Closes the pipe of its standard output, which it must survive.
    pub(crate) fn close_output(&mut self) {
        self.output = Box::new(io::empty());
    }

    /// Waits until it tells of something, and gives that line.
    pub(crate) fn until_told(&mut self, what: &str) -> String {
        loop {
            let mut line = String::new();
            assert_ne!(
                self.output.read_line(&mut line).unwrap(),
                0,
                "it ended before it told: {what}"
            );
            if line.contains(what) {
                return line;
            }
        }
    }

    /// Sends a signal, waits for the end, and gives the exit code, what was told and what was complained of.
    pub(crate) fn end(mut self, with: Signal) -> (i32, String, String) {
        signal(&self.process, with);
        self.end_of_output()
    }

    /// The same, without a signal.
    pub(crate) fn end_of_output(&mut self) -> (i32, String, String) {
        let status = self.process.wait().unwrap();
        let mut complaints = String::new();
        self.process.stderr.take().unwrap().read_to_string(&mut complaints).unwrap();
        let mut told = String::new();
        self.output.read_to_string(&mut told).unwrap();
        (status.code().unwrap_or(-1), told, complaints)
    }
}
