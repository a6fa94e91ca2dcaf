//! One `ftqueue serve` process, and its files.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use tonic::transport::{Channel, Endpoint};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use super::super::process::{Owned, memory};
use super::program::{bare_command, ftqueue};

/// The timeout of every wait: far longer than anything takes.
pub(crate) const LIMIT: Duration = Duration::from_secs(30);
/// How often a wait polls.
pub(super) const POLL: Duration = Duration::from_millis(10);

/// Hides the large futures of gRPC, which would otherwise be part of each test's own future.
type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// One replica, running or not.
pub(crate) struct Replica {
    pub(crate) id: usize,
    /// Its `--cluster` list.
    pub(crate) members: String,
    ring: SocketAddr,
    pub(crate) grpc: SocketAddr,
    pub(crate) data: PathBuf,
    /// Where its log is written.
    pub(crate) log_file: PathBuf,
    /// Whether `ftqueue init` comes before its next start, if its directory is empty then.
    pub(crate) inits: bool,
    process: Option<Owned>,
}

impl Replica {
    /// A replica on loopback, with its files in `folder`. It does not run yet.
    pub(super) fn new(id: usize, members: String, (ring, grpc): (u16, u16), folder: &Path) -> Self {
        let loopback = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        Self {
            id,
            members,
            ring: loopback(ring),
            grpc: loopback(grpc),
            data: folder.join(format!("r{id}")),
            log_file: folder.join(format!("r{id}.log")),
            inits: id == 0,
            process: None,
        }
    }

    /// Starts the process; the log goes on.
    pub(crate) fn start(&mut self) {
        self.start_with(&[]);
    }

    /// Starts the process with environment variables.
    pub(crate) fn start_with(&mut self, settings: &[(&str, &str)]) {
        let mut command = self.command();
        command.envs(settings.iter().copied());
        self.spawn(command);
    }

    /// Starts the process with at most so many descriptors.
    pub(crate) fn start_with_descriptors(&mut self, most: usize) {
        let command = self.command();
        let mut shell = bare_command("/bin/sh");
        shell.args(["-c", "ulimit -n \"$0\" && exec \"$@\"", &most.to_string()]);
        shell.arg(command.get_program()).args(command.get_args());
        self.spawn(shell);
    }

    /// Starts the process by this command; the log goes on.
    pub(crate) fn spawn(&mut self, mut command: Command) {
        let log = File::options().create(true).append(true).open(&self.log_file).unwrap();
        command.stderr(log);
        self.run(command);
    }

    /// Starts the process by this command, whose log goes where it says.
    pub(crate) fn run(&mut self, mut command: Command) {
        let is_empty = match self.data.read_dir() {
            Ok(mut files) => files.next().is_none(),
            Err(error) => error.kind() == std::io::ErrorKind::NotFound,
        };
        if std::mem::take(&mut self.inits) && is_empty {
            self.init();
        }
        let process = Owned(command.spawn().unwrap());
        assert!(self.process.replace(process).is_none(), "it was running");
    }

    /// Lets it make a new cluster.
    pub(crate) fn init(&self) {
        let ran = ftqueue().args(["init", "--data"]).arg(&self.data).output().unwrap();
        assert!(ran.status.success(), "{ran:?}");
    }

    /// The command that runs this replica.
    pub(crate) fn command(&self) -> Command {
        let mut command = ftqueue();
        command
            .args(["serve", "--log", "info,ftqueue=debug"])
            .args(["--id", &self.id.to_string()])
            .args(["--cluster", &self.members])
            .args(["--listen", &self.grpc.to_string()])
            .args([Path::new("--data"), &self.data]);
        command
    }

    /// Its address for gRPC, without TLS.
    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint::from_shared(format!("http://{}", self.grpc)).unwrap()
    }

    /// A connection to it, once it listens.
    pub(crate) fn channel(&self) -> Boxed<'_, Channel> {
        Box::pin(async {
            let started = Instant::now();
            loop {
                match self.endpoint().connect().await {
                    Ok(channel) => return channel,
                    Err(why) => assert!(started.elapsed() < LIMIT, "r{}: {why}", self.id),
                }
                tokio::time::sleep(POLL).await;
            }
        })
    }

    /// What its health service says of a service; none where it does not listen.
    pub(crate) fn health(&self, service: &str) -> Boxed<'static, Option<ServingStatus>> {
        let (endpoint, request) = (self.endpoint(), HealthCheckRequest { service: service.into() });
        Box::pin(async move {
            let mut client = HealthClient::new(endpoint.connect().await.ok()?);
            Some(client.check(request).await.ok()?.into_inner().status())
        })
    }

    /// Waits until its health service says `expected`.
    pub(crate) async fn until(&self, expected: ServingStatus) {
        let started = Instant::now();
        while self.health("").await != Some(expected) {
            assert!(started.elapsed() < LIMIT, "r{} is not {expected:?}", self.id);
            tokio::time::sleep(POLL).await;
        }
    }

    /// Where its ring listens.
    pub(crate) fn ring(&self) -> SocketAddr {
        self.ring
    }

    /// The process.
    pub(crate) fn process_id(&self) -> u32 {
        self.process.as_ref().expect("it runs").id()
    }

    /// Its memory in bytes: `VmRSS` is what it has now, `VmHWM` the most that it had.
    pub(crate) fn memory(&self, kind: &str) -> u64 {
        memory(self.process_id(), kind).expect("it runs")
    }

    /// The processor time that its present threads have used.
    pub(crate) fn processor_time(&self) -> Duration {
        let threads = format!("/proc/{}/task", self.process_id());
        let nanoseconds = fs::read_dir(threads).unwrap().filter_map(|thread| {
            let counts = fs::read_to_string(thread.ok()?.path().join("schedstat")).ok()?;
            counts.split(' ').next()?.parse::<u64>().ok()
        });
        Duration::from_nanos(nanoseconds.sum())
    }

    /// Sends the process a signal.
    pub(crate) fn signal(&self, signal: Signal) {
        let process = self.process.as_ref().expect("it runs");
        kill_process(Pid::from_child(process), signal).unwrap();
    }

    /// Ends the process as `kill -9` does.
    pub(crate) async fn kill(&mut self) {
        self.signal(Signal::KILL);
        assert_eq!(self.exit_code().await, None, "it was killed");
    }

    /// Ends the process by SIGTERM, and checks that it exits cleanly.
    pub(crate) async fn stop(&mut self) {
        self.signal(Signal::TERM);
        assert_eq!(self.exit_code().await, Some(0), "r{} did not stop cleanly", self.id);
    }

    /// Its exit status, if it has ended.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.process.as_mut().expect("it was started").try_wait().unwrap()
    }

    /// Waits for its end and gives its exit code; none where a signal ended it.
    pub(crate) async fn exit_code(&mut self) -> Option<i32> {
        let started = Instant::now();
        loop {
            if let Some(status) = self.ended() {
                self.process = None;
                return status.code();
            }
            assert!(started.elapsed() < LIMIT, "r{} does not end", self.id);
            tokio::time::sleep(POLL).await;
        }
    }

    /// What it has logged.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log_file).unwrap_or_default()
    }

    /// Waits until its log has this text, and gives the log. Another thread writes that, so a line can come after its event.
    #[track_caller]
    pub(crate) fn until_logged(&self, text: &str) -> String {
        let started = Instant::now();
        loop {
            let log = self.log();
            if log.contains(text) {
                return log;
            }
            assert!(started.elapsed() < LIMIT, "r{} did not log {text:?}", self.id);
            std::thread::sleep(POLL);
        }
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.process = None;
        if std::thread::panicking() {
            eprintln!("--- log of r{}\n{}", self.id, self.log());
        }
    }
}
