//! The commands as a user meets them: real processes on loopback, their output and their exit codes.

mod arguments;
mod bench;
mod cluster;
mod integers;
mod memory;
mod progress;
mod signals;

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read as _};
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

const PROGRAM: &str = env!("CARGO_BIN_EXE_ftqueue");

/// How long anything may take here; a matter of milliseconds when nothing is wrong.
const PATIENCE: Duration = Duration::from_secs(30);

/// The program, without what the environment of the tests says to it.
fn ftqueue(arguments: &[&str]) -> Command {
    let mut command = Command::new(PROGRAM);
    let ours = std::env::vars_os().map(|(name, _)| name);
    for name in ours.filter(|name| name.to_string_lossy().starts_with("FTQUEUE_")) {
        command.env_remove(name);
    }
    command.args(arguments).stdin(Stdio::null());
    command
}

/// A command as the argument of another one, such as `nohup`.
fn under(before: &[&str], command: &Command) -> Command {
    let mut words = before.iter().map(OsStr::new).chain([command.get_program()]);
    let mut under = Command::new(words.next().unwrap());
    under.args(words).args(command.get_args()).stdin(Stdio::null());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => under.env(name, value),
            None => under.env_remove(name),
        };
    }
    under
}

fn run(arguments: &[&str]) -> (i32, String, String) {
    outcome(&ftqueue(arguments).output().unwrap())
}

fn outcome(output: &Output) -> (i32, String, String) {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    (output.status.code().unwrap_or(-1), text(&output.stdout), text(&output.stderr))
}

fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).unwrap();
}

/// Waits for something that happens soon.
fn wait_for<T>(what: &str, mut happened: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(value) = happened() {
            return value;
        }
        assert!(Instant::now() < deadline, "{what} did not happen");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A running `ftqueue cluster`; stopped when dropped.
struct Cluster {
    process: Child,
    output: BufReader<ChildStdout>,
    base_port: u16,
    /// What it printed when it served.
    introduction: String,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // It may have ended already. Where it has not, it takes its directory with it when it is told to stop.
        if let Ok(None) = self.process.try_wait() {
            signal(&self.process, Signal::TERM);
            drop(self.process.wait());
        }
    }
}

impl Cluster {
    /// Starts a cluster on ports that nobody uses.
    fn start(replicas: u16, further: &[&str]) -> Self {
        Self::start_with(replicas, further, &[])
    }

    /// The same, with variables in its environment.
    fn start_with(replicas: u16, further: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::start_by(&[], replicas, further, variables)
    }

    /// The same, as the argument of another command that becomes it.
    fn start_by(
        before: &[&str],
        replicas: u16,
        further: &[&str],
        variables: &[(&str, &str)],
    ) -> Self {
        // Below the ports that the system gives out, and elsewhere for each process and each try, so that no two tests
        // find the same ports free at the same time.
        static TRIES: AtomicU32 = AtomicU32::new(0);
        (0..20)
            .find_map(|_| {
                let this = TRIES.fetch_add(1, Ordering::Relaxed);
                let spread = (std::process::id() % 37 * 307 + this * 509) % 4_800;
                let base_port = 22_000 + u16::try_from(spread).unwrap();
                let (base, replicas) = (base_port.to_string(), replicas.to_string());
                let words = ["cluster", "--base-port", &base, "--replicas", &replicas];
                let mut command = under(before, ftqueue(&words).args(further));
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
        Some(Self { process, output, base_port, introduction })
    }

    fn endpoint(&self, id: u16) -> String {
        format!("127.0.0.1:{}", self.base_port + 1 + id)
    }

    fn endpoints(&self, replicas: u16) -> String {
        (0..replicas).map(|id| self.endpoint(id)).collect::<Vec<_>>().join(",")
    }

    fn directory(&self) -> PathBuf {
        self.introduction.trim_end().lines().last().unwrap().trim().into()
    }

    /// The processes of its replicas.
    fn replicas(&self) -> Vec<Pid> {
        children(self.process.id())
    }

    /// Waits until it tells of something, and gives that line.
    fn until_told(&mut self, what: &str) -> String {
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
    fn end(mut self, with: Signal) -> (i32, String, String) {
        signal(&self.process, with);
        self.end_of_output()
    }

    /// The same, without a signal.
    fn end_of_output(&mut self) -> (i32, String, String) {
        let status = self.process.wait().unwrap();
        let mut complaints = String::new();
        self.process.stderr.take().unwrap().read_to_string(&mut complaints).unwrap();
        let mut told = String::new();
        self.output.read_to_string(&mut told).unwrap();
        (status.code().unwrap_or(-1), told, complaints)
    }
}

/// The processes that a process has started.
fn children(id: u32) -> Vec<Pid> {
    let children = std::fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    children.split_whitespace().map(|pid| Pid::from_raw(pid.parse().unwrap()).unwrap()).collect()
}

fn runs(pid: Pid) -> bool {
    // A zombie has ended; somebody else's business is to notice.
    std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()))
        .is_ok_and(|stat| !stat.rsplit_once(") ").unwrap().1.starts_with('Z'))
}
