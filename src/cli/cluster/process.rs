//! One replica's process: started, watched, stopped.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, ChildStdin, Command};

use super::directory::Directory;
use super::layout::Layout;
use crate::cli::secure::folder::Folder;

/// What the replicas' processes are started with.
pub(super) struct Starter {
    /// The program that has the `serve` command.
    pub program: PathBuf,
    /// The replicas' addresses.
    pub layout: Layout,
    /// The cluster key, 64 hex digits: by the environment, since anyone may list a process's arguments.
    pub key: String,
    /// The files of a secured cluster. Their key is used instead.
    pub certs: Option<Folder>,
    /// Whether directories that had callers are served without them.
    pub without_callers: bool,
    /// Where the replicas' directories and logs are made.
    pub directory: PathBuf,
    /// The memory of each, in bytes.
    pub memory: u64,
    /// What they log, if that is not the default.
    pub log: Option<String>,
}

/// A replica's process.
pub(super) struct Process {
    /// The replica.
    pub id: u8,
    /// The process id. The system can reuse it once the process has ended.
    pub pid: u32,
    child: Child,
    /// How it ended, once it has.
    ended: Option<ExitStatus>,
    /// Held open: `serve --stop-with-stdin` ends with its standard input, so no replica outlives this process, however
    /// this process ends.
    _stdin: Option<ChildStdin>,
}

impl Starter {
    /// Where a replica's output goes.
    pub(super) fn log(&self, id: u8) -> PathBuf {
        Directory::log_of_replica(&self.directory, id)
    }

    /// Starts a replica, for the first time or again.
    ///
    /// # Errors
    /// When its directory, its log or its process cannot be made.
    pub(super) fn start(&self, id: u8) -> io::Result<Process> {
        let (data, log) = (Directory::of_replica(&self.directory, id), self.log(id));
        fs::create_dir_all(&data).map_err(|error| at(&data, &error))?;
        let output = OpenOptions::new().create(true).append(true).open(&log);
        let output = output.map_err(|error| at(&log, &error))?;
        let metrics = self.layout.metrics().get(usize::from(id)).map(ToString::to_string);
        let mut command = Command::new(&self.program);
        command.arg("serve").env("FTQUEUE_CLUSTER_KEY", &self.key);
        if let Some(certs) = &self.certs {
            command.env_remove("FTQUEUE_CLUSTER_KEY");
            for (flag, path) in certs.serve_flags() {
                command.arg(flag).arg(path);
            }
        }
        let mut child = command
            .args(["--id", &id.to_string()])
            .args(["--cluster", &self.layout.cluster()])
            .args(["--listen", &self.layout.grpc(id).to_string()])
            .args(["--http", &self.layout.page(id).to_string()])
            .args(["--sqs", &self.layout.sqs(id).to_string()])
            .arg("--data")
            .arg(&data)
            .args(["--memory", &self.memory.to_string()])
            .arg("--stop-with-stdin")
            .args(self.without_callers.then_some("--without-callers"))
            .args(metrics.iter().flat_map(|address| ["--metrics", address]))
            .args(self.log.iter().flat_map(|filter| ["--log", filter]))
            // Meant for one replica that a person starts; here they would clash.
            .env_remove("FTQUEUE_CLUSTER_KEY_FILE")
            .env_remove("FTQUEUE_SQS_KEY_FILE")
            .env_remove("FTQUEUE_RING_LISTEN")
            .env_remove("FTQUEUE_METRICS")
            // Warnings are found by how their lines begin.
            .env_remove("FTQUEUE_LOG_FORMAT")
            .stdin(Stdio::piped())
            .stdout(output.try_clone()?)
            .stderr(output)
            // A group of its own: Ctrl-C comes to this process alone, which then stops the replicas in order.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()?;
        let stdin = child.stdin.take();
        let pid = child.id().expect("it was not waited for");
        Ok(Process { id, pid, child, ended: None, _stdin: stdin })
    }
}

impl Process {
    /// Checks whether the process has ended. Returns its status only once.
    ///
    /// # Errors
    /// When the operating system cannot say.
    pub(super) fn newly_ended(&mut self) -> io::Result<Option<ExitStatus>> {
        if self.ended.is_some() {
            return Ok(None);
        }
        self.ended = self.child.try_wait()?;
        Ok(self.ended)
    }

    /// Whether it still runs, as far as is known.
    pub(super) fn runs(&self) -> bool {
        self.ended.is_none()
    }

    /// Asks it to stop. It is no error if the process has just ended.
    pub(super) fn ask_to_stop(&self) {
        let pid = self.child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        if let (true, Some(pid)) = (self.runs(), pid) {
            kill_process(pid, Signal::TERM).ok();
        }
    }

    /// Waits for its end.
    ///
    /// # Errors
    /// When the operating system cannot say.
    pub(super) async fn wait(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait().await?;
        self.ended = Some(status);
        Ok(status)
    }

    /// Ends it now.
    ///
    /// # Errors
    /// When the operating system cannot say that it ended.
    pub(super) async fn kill(&mut self) -> io::Result<()> {
        if self.runs() {
            self.child.kill().await?;
            self.wait().await?;
        }
        Ok(())
    }
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
