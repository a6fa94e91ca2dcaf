//! Child processes, and what they use.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::error::Result;
use crate::support::process::{Owned, memory};
use crate::wait::wait_for;

/// A process that is killed when it is dropped.
pub(crate) struct Process {
    child: Owned,
    log: PathBuf,
}

impl Process {
    /// Starts a command, and appends its output to `log`.
    pub(crate) fn start(command: &mut Command, log: &Path) -> Result<Self> {
        let file = File::options().create(true).append(true).open(log)?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn();
        let child = child.map_err(|error| format!("{:?}: {error}", command.get_program()))?;
        Ok(Self { child: Owned(child), log: log.to_owned() })
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Fails with the end of the log if the process has exited.
    pub(crate) fn check(&mut self) -> Result {
        let Some(status) = self.child.try_wait()? else { return Ok(()) };
        let log = fs::read_to_string(&self.log)?;
        let lines: Vec<_> = log.lines().collect();
        let end = lines[lines.len().saturating_sub(15)..].join("\n");
        Err(format!("a process ended with {status}:\n{end}").into())
    }

    /// Sends a signal, and expects a clean exit.
    pub(crate) async fn stop(mut self, signal: Signal) -> Result {
        self.check()?;
        self.signal(signal)?;
        wait_for("a process to stop", 30, async || Ok(self.child.try_wait()?.is_some())).await?;
        if self.child.wait()?.success() { Ok(()) } else { self.check() }
    }
}

/// Runs a command to its end, and returns what it printed.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let [out, errors] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    if output.status.success() {
        Ok(out.into())
    } else {
        Err(format!("{command:?}: {out}{errors}").into())
    }
}

/// What a process or thread has used since it started.
pub(crate) struct Usage {
    pub(crate) user_seconds: f64,
    pub(crate) system_seconds: f64,
    pub(crate) page_faults: f64,
}

impl Usage {
    /// `task` is a directory under `/proc`: `ID` or `ID/task/THREAD`.
    pub(crate) fn of(task: impl std::fmt::Display) -> Result<Self> {
        const TICKS_A_SECOND: f64 = 100.0;
        let stat = fs::read_to_string(format!("/proc/{task}/stat"))?;
        // The fields are numbered as in proc(5). The second is a name that can contain spaces.
        let fields: Vec<_> =
            stat.rsplit_once(") ").ok_or("no name in stat")?.1.split(' ').collect();
        let field = |number: usize| fields[number - 3].parse::<f64>();
        Ok(Self {
            user_seconds: field(14)? / TICKS_A_SECOND,
            system_seconds: field(15)? / TICKS_A_SECOND,
            page_faults: field(10)?,
        })
    }

    pub(crate) fn seconds(&self) -> f64 {
        self.user_seconds + self.system_seconds
    }
}

/// The most memory that a process has had, in MB.
pub(crate) fn peak_memory(id: u32) -> Result<u64> {
    Ok(memory(id, "VmHWM").ok_or("a process has ended")? / 1_000_000)
}
