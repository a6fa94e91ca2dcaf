//! `ftqueue cluster`: a whole cluster on this machine, one process for each replica.

mod directory;
mod events;
mod introduction;
mod layout;
mod log;
mod process;

use std::future::pending;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use clap::Args;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use self::directory::Directory;
use self::events::{HEALTH_INTERVAL, HEALTH_TIMEOUT};
use self::introduction::introduction;
use self::layout::Layout;
use self::log::Log;
use self::process::{Process, Starter};
use super::complain;
use super::exit::Exit;
use super::health::serving;
use super::memory::{self, SystemLimits};
use super::secure::folder::Folder;
use super::serve::logs;
use super::serve::secret::new_key;
use super::stop::signals::{Signals, ignores_hangup};
use crate::core::config::Config;
use crate::model::types::ReplicaId;
use crate::net::tasks::erased;
use crate::server::runtime::Address;

/// The arguments of `cluster`.
#[derive(Args, Debug)]
#[command(after_help = "\
For trying things out and for tests. All replicas listen on 127.0.0.1: replica i on TCP port base + 1 + i for clients, and on \
UDP port base + 101 + i for the others. Its web console and JSON API are on port base + 81 + i, and its SQS API on port \
base + 91 + i. If one of these two is taken, a free port is used. Each run has a new cluster key, unless --secure keeps one.

A replica that ends is reported and started again after a second, unless it cannot run (exit codes 2 to 6). Calls go on \
meanwhile. Ctrl-C stops all replicas, and deletes their data unless --data is given. A second Ctrl-C kills them. The exit code \
is 1 if a replica failed by itself; stopping or killing one does not count.

To run a restored cluster, restore to DIR/replica-0, DIR/replica-1 and so on. Then start `ftqueue cluster --data DIR` with \
FTQUEUE_CLUSTER_NAME set to the new name.

Examples:
  ftqueue cluster
  ftqueue cluster --secure
  ftqueue cluster --replicas 5 --base-port 8000 --data ./data")]
pub(crate) struct ClusterArguments {
    /// How many replicas: an odd number
    #[arg(long, env = "FTQUEUE_REPLICAS", value_name = "N", default_value = "3", value_parser = replicas)]
    replicas: u8,

    /// The base port: the cluster uses ports above it
    #[arg(long, env = "FTQUEUE_BASE_PORT", value_name = "PORT", default_value = "7000")]
    base_port: u16,

    /// Where to keep data and logs [default: a temporary directory, deleted at the end]
    #[arg(long, env = "FTQUEUE_DATA", value_name = "DIR")]
    data: Option<PathBuf>,

    /// The memory of each replica, such as 512MiB [default: that of `ftqueue serve`, divided among the replicas]
    #[arg(long, env = "FTQUEUE_MEMORY", value_name = "SIZE", value_parser = memory::size)]
    memory: Option<u64>,

    /// Require TLS and a token. The files are in DIR/certs; missing ones are written as by `ftqueue certs`
    #[arg(long, env = "FTQUEUE_SECURE")]
    secure: bool,

    /// Start without --secure although --data was served with it before
    #[arg(long, env = "FTQUEUE_WITHOUT_CALLERS", conflicts_with = "secure")]
    without_callers: bool,

    /// Serve the metrics of replica 0 at this address, at /metrics (HTTPS with --secure); each other replica uses the next port
    #[arg(long, env = "FTQUEUE_METRICS", value_name = "HOST:PORT")]
    metrics: Option<Address>,

    /// Show what the replicas log: error, warn, info, debug, trace, or by module, as in `serve` [default: warnings and
    /// errors]
    #[arg(long, env = "FTQUEUE_LOG", value_name = "FILTER", value_parser = logs::filter)]
    log: Option<String>,
}

fn replicas(text: &str) -> Result<u8, String> {
    let count: u8 = text.parse().map_err(|error| format!("{error}"))?;
    Config::new(ReplicaId(0), count.into()).map(|_| count)
}

/// How long all replicas together may take to serve. It is a matter of milliseconds when nothing is wrong.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long replicas may take to stop before they are killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay before a replica is restarted, so that a crash loop does not keep the machine busy.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// How often the replicas' logs are looked at.
const LOG_INTERVAL: Duration = Duration::from_millis(200);

const DID_NOT_START: &str = "the cluster did not start";

/// Runs a cluster until it is told to stop.
///
/// # Errors
/// When the operating system refuses something that a cluster needs.
pub(crate) async fn run(arguments: ClusterArguments) -> io::Result<Exit> {
    let ClusterArguments {
        replicas,
        base_port,
        data,
        memory,
        secure,
        without_callers,
        metrics,
        log,
    } = arguments;
    let mut layout = match Layout::new(replicas, base_port, metrics.as_ref()) {
        Ok(layout) => layout,
        Err(why) => return Ok(refuse(Exit::Usage, &why)),
    };
    if let Err(why) = layout.check_ports() {
        return Ok(refuse(Exit::Unreachable, &why));
    }
    layout.replace_taken_ports()?;
    let directory = Directory::prepare(data)?;
    directory.init_once()?;
    let mut signals = StopSignals::new()?;
    let memory = memory.unwrap_or_else(|| SystemLimits::read().share(replicas.into()).bytes);
    let mut cluster =
        Cluster::start(layout, memory, log, directory.path(), secure, without_callers)?;
    let served = cluster.serve(&mut signals, &directory).await;
    let stopped = cluster.stop(&mut signals).await?;
    if !stopped || cluster.starter.log.is_some() {
        // Otherwise the logs would show only that the last replicas to stop missed the first ones.
        cluster.show_logs();
    }
    let exit = match served? {
        Exit::Ok if !stopped => Exit::Refused,
        exit => exit,
    };
    let path = directory.path().display().to_string();
    let outcome = match exit {
        Exit::Ok if directory.is_temporary() => format!("removed {path}"),
        _ => format!("data and logs are in {path}"),
    };
    if exit == Exit::Ok {
        directory.remove_if_temporary()?;
    }
    say(&format!("stopped all replicas; {outcome}"));
    Ok(exit)
}

/// Prints an event. A closed terminal is not an error.
fn say(line: &str) {
    drop(writeln!(io::stdout(), "{line}"));
}

fn refuse(exit: Exit, why: &str) -> Exit {
    complain(why);
    exit
}

/// The signals that tell a cluster to stop.
struct StopSignals {
    signals: Signals,
    /// SIGHUP, when the terminal is closed; unless `nohup` says to go on then.
    hangup: Option<Signal>,
    /// How often Ctrl-C or SIGTERM came.
    told: u32,
}

impl StopSignals {
    fn new() -> io::Result<Self> {
        let hangup = if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) };
        Ok(Self { signals: Signals::new()?, hangup, told: 0 })
    }

    /// Waits for Ctrl-C, SIGTERM, or the end of the terminal.
    async fn next(&mut self) {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => drop(hangup.recv().await),
                None => pending().await,
            }
        };
        tokio::select! {
            _ = self.signals.next() => self.told += 1,
            () = hangup => {}
        }
    }

    /// Waits for the second Ctrl-C or SIGTERM. SIGHUP does not count: the shell and the kernel each send one when a terminal
    /// is closed, and systemd sends one with SIGTERM.
    async fn second(&mut self) {
        while self.told < 2 {
            self.signals.next().await;
            self.told += 1;
        }
    }
}

/// A cluster's processes.
struct Cluster {
    starter: Starter,
    processes: Vec<Process>,
    logs: Vec<Log>,
    /// Says that some process ended; not which.
    ended: Signal,
    /// The replicas to restart: when, which, and when they ended.
    restarts: Vec<(Instant, u8, Instant)>,
    /// Tasks that each take a moment to produce a line for people.
    news: JoinSet<String>,
    /// The tasks that wait for restarted replicas to serve, by id.
    returns: Vec<Option<AbortHandle>>,
}

impl Cluster {
    fn start(
        layout: Layout,
        memory: u64,
        log: Option<String>,
        directory: &Path,
        secure: bool,
        without_callers: bool,
    ) -> io::Result<Self> {
        let ended = signal(SignalKind::child())?;
        let program = std::env::current_exe()?;
        let certs = secure.then(|| Folder::complete(&directory.join("certs"), &[])).transpose()?;
        let starter = Starter {
            layout,
            program,
            key: new_key()?,
            certs,
            without_callers,
            directory: directory.into(),
            memory,
            log,
        };
        let (mut processes, mut logs, mut returns) = (Vec::new(), Vec::new(), Vec::new());
        for id in starter.layout.ids() {
            logs.push(Log::follow(&starter.log(id))?);
            processes.push(starter.start(id)?);
            returns.push(None);
        }
        let (restarts, news) = (Vec::new(), JoinSet::new());
        Ok(Self { starter, processes, logs, ended, restarts, news, returns })
    }

    /// Runs until it is told to stop, or until no replica is left that may run; says how it went.
    async fn serve(
        &mut self,
        signals: &mut StopSignals,
        directory: &Directory,
    ) -> io::Result<Exit> {
        let start = tokio::select! {
            start = self.all_serve() => start?,
            () = signals.next() => return Ok(Exit::Ok),
        };
        if start != Exit::Ok {
            self.show_logs();
            return Ok(start);
        }
        say(&introduction(&self.starter, &self.processes, directory));
        let mut exit = Exit::Ok;
        while self.processes.iter().any(Process::runs) || !self.restarts.is_empty() {
            let restart = self.restarts.first().map(|(at, ..)| *at);
            let told_to_stop = tokio::select! {
                () = signals.next() => true,
                _ = self.ended.recv() => false,
                Some(line) = self.news.join_next() => {
                    // The task is aborted if its replica ends again before it serves.
                    if let Ok(line) = line {
                        say(&line);
                    }
                    false
                }
                () = tokio::time::sleep_until(restart.unwrap_or_else(Instant::now)), if restart.is_some() => false,
                () = tokio::time::sleep(LOG_INTERVAL) => false,
            };
            if told_to_stop {
                if io::stdout().is_terminal() {
                    // After the terminal's own ^C.
                    say("");
                }
                return Ok(exit);
            }
            self.show_logs();
            if !self.take_ended()?.into_iter().all(events::was_ended) {
                exit = Exit::Refused;
            }
            self.start_again()?;
        }
        complain("no replica is left");
        Ok(exit)
    }

    /// Restarts the replicas whose delay is over.
    fn start_again(&mut self) -> io::Result<()> {
        let now = Instant::now();
        for (_, id, lost) in self.restarts.extract_if(.., |(at, ..)| *at <= now) {
            let process = self.starter.start(id)?;
            let endpoint = self.starter.layout.endpoint(id);
            let back = events::return_of(id, process.pid, endpoint, lost);
            self.returns[usize::from(id)] = Some(self.news.spawn(erased(back)));
            self.processes[usize::from(id)] = process;
        }
        Ok(())
    }

    /// Shows what the replicas have logged since the last time, as far as it is asked for or matters.
    fn show_logs(&mut self) {
        for (id, log) in self.logs.iter_mut().enumerate() {
            for line in log.news() {
                let shown =
                    if self.starter.log.is_some() { Some(&*line) } else { log::matters(&line) };
                shown.iter().for_each(|line| say(&format!("replica {id}: {line}")));
            }
        }
    }

    /// Waits until all replicas serve; complains when they do not.
    async fn all_serve(&mut self) -> io::Result<Exit> {
        let deadline = Instant::now() + START_TIMEOUT;
        for index in 0..self.processes.len() {
            let id = self.processes[index].id;
            let endpoint = self.starter.layout.endpoint(id);
            while let Err(why) = serving(&endpoint, HEALTH_TIMEOUT).await {
                if !self.newly_ended()?.is_empty() {
                    return Ok(refuse(Exit::Unreachable, DID_NOT_START));
                }
                if Instant::now() >= deadline {
                    let log = self.starter.log(id);
                    let message =
                        format!("replica {id} does not serve: {why}; see {}", log.display());
                    return Ok(refuse(Exit::Unreachable, &message));
                }
                tokio::time::sleep(HEALTH_INTERVAL).await;
            }
        }
        // Another process may have taken a port since it was found free, and may be the one that answered.
        let all_run = self.newly_ended()?.is_empty();
        Ok(if all_run { Exit::Ok } else { refuse(Exit::Unreachable, DID_NOT_START) })
    }

    /// The processes that ended since the last time, and how.
    fn newly_ended(&mut self) -> io::Result<Vec<(u8, ExitStatus)>> {
        let mut ended = Vec::new();
        for process in &mut self.processes {
            if let Some(status) = process.newly_ended()? {
                ended.push((process.id, status));
            }
        }
        Ok(ended)
    }

    /// Reports each process that has ended since the last call, and schedules its restart. Returns their exit statuses.
    fn take_ended(&mut self) -> io::Result<Vec<ExitStatus>> {
        let (now, replicas) = (Instant::now(), self.processes.len());
        let ended = self.newly_ended()?;
        for (id, status) in &ended {
            let (id, status) = (*id, *status);
            if let Some(back) = self.returns[usize::from(id)].take() {
                back.abort();
            }
            let left = self.processes.iter().filter(|process| process.runs());
            let left = left.map(|process| self.starter.layout.endpoint(process.id)).collect();
            let what = events::how(id, status);
            // End the wait before the replica is restarted.
            let timeout = RESTART_DELAY - HEALTH_INTERVAL;
            let admin = self.starter.certs.as_ref().map(Folder::admin).unwrap_or_default();
            self.news.spawn(erased(events::after_loss(what, left, admin, replicas, timeout)));
            if may_run_again(status) {
                self.restarts.push((now + RESTART_DELAY, id, now));
            } else {
                let log = self.starter.log(id);
                complain(&format!("replica {id} is not started again: see {}", log.display()));
            }
        }
        Ok(ended.into_iter().map(|(_, status)| status).collect())
    }

    /// Stops all processes: asks them to stop, waits, and kills the rest. A second signal kills them at once. Returns
    /// whether all ended cleanly.
    async fn stop(&mut self, signals: &mut StopSignals) -> io::Result<bool> {
        self.processes.iter().for_each(Process::ask_to_stop);
        let all_ended = async {
            let mut well = true;
            for process in self.processes.iter_mut().filter(|process| process.runs()) {
                let status = process.wait().await?;
                if !status.success() {
                    well = false;
                    complain(&events::how(process.id, status));
                }
            }
            io::Result::Ok(well)
        };
        let why = tokio::select! {
            well = all_ended => return well,
            () = signals.second() => "a second signal",
            () = tokio::time::sleep(STOP_TIMEOUT) => "it did not stop in time",
        };
        for process in &mut self.processes {
            if process.newly_ended()?.is_none() && process.runs() {
                complain(&format!("replica {} is killed: {why}", process.id));
            }
            process.kill().await?;
        }
        Ok(false)
    }
}

/// Whether a restart can help after this exit status. Some codes mean that an operator must look at something first.
fn may_run_again(status: ExitStatus) -> bool {
    let hopeless = Exit::Usage.code()..=Exit::Damaged.code();
    status.code().is_none_or(|code| !hopeless.contains(&u8::try_from(code).unwrap_or(0)))
}
