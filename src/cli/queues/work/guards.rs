//! A worker's side of its guards. A guard serves job after job, because it takes longer to start than many jobs take.

use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::pin::pin;
use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;
use tokio::time::sleep;

use super::descendants::Descendants;
use super::messages::{Channel, End, Job, Order, Report};
use super::program::is_passing;
use super::stopping::Phase;
use crate::cli::flags::unknown_variables::{HEADER, ITEM};

/// Runs jobs, each under a guard.
pub(super) struct Guards {
    program: PathBuf,
    /// The variables by which a job can call the cluster as this worker does.
    cluster: Vec<(&'static str, OsString)>,
    /// At most as many as jobs have run at a time.
    idle: Mutex<Vec<Channel>>,
}

impl Guards {
    pub(super) fn new(cluster: Vec<(&'static str, OsString)>) -> Self {
        Self { program: this_program(), cluster, idle: Mutex::default() }
    }

    /// Runs a job until it is over. Stops it when the phase says so, or when `unkept` ends.
    pub(super) async fn run(
        &self,
        job: Job,
        body: &[u8],
        phase: &watch::Sender<Phase>,
        unkept: impl Future<Output = ()>,
        progress: impl Fn(u64, u64),
    ) -> End {
        let grace = job.short_grace;
        let mut guard = match self.hand_over(&Order::Run(job), body).await {
            Ok(guard) => guard,
            Err(end) => return end,
        };
        let (mut unkept, mut is_kept, mut group) = (pin!(unkept), true, None);
        let mut phases = phase.subscribe();
        phases.mark_changed();
        loop {
            tokio::select! {
                report = guard.next() => match report {
                    Some(Report::Started(started)) => group = Some(started),
                    Some(Report::Signalled) => phase.send_modify(|now| *now = Phase::Finishes.max(*now)),
                    Some(Report::Progress(done, total)) => {
                        progress(done, total);
                        guard.tell(&Order::Noted).await;
                    }
                    Some(Report::Ended { end, free }) => {
                        // If the system is short of processes, an idle guard uses one that a job needs.
                        if free && is_kept && !matches!(end, End::NotNow(_)) {
                            self.idle().push(guard);
                        }
                        return end;
                    }
                    Some(Report::Ready) | None => break,
                },
                _ = phases.changed() => {
                    let now = *phases.borrow();
                    match now {
                        Phase::Works | Phase::Finishes => {}
                        Phase::Stops => guard.tell(&Order::Stop).await,
                        Phase::Kills => guard.tell(&Order::Kill).await,
                    }
                }
                () = &mut unkept, if is_kept => {
                    is_kept = false;
                    guard.close().await;
                }
            }
        }
        if let Some(group) = group {
            Descendants::of_group(group).stop(sleep(grace)).await;
        }
        End::Failed { how: "its guard process was killed".to_owned(), said: String::new() }
    }

    /// Gives the order to an idle guard that is still alive, or to a new one.
    async fn hand_over(&self, order: &Order, body: &[u8]) -> Result<Channel, End> {
        loop {
            let Some(mut guard) = self.idle().pop() else { break };
            if guard.send(order, body).await.is_ok() {
                return Ok(guard);
            }
        }
        let mut guard = self.start().map_err(|error| match is_passing(&error) {
            true => End::NotNow(error.to_string()),
            false => {
                End::Broken(format!("cannot start {} as a guard: {error}", self.program.display()))
            }
        })?;
        if guard.next::<Report>().await.is_none() || guard.send(order, body).await.is_err() {
            return Err(End::NotNow("its guard process ended early".to_owned()));
        }
        Ok(guard)
    }

    fn start(&self) -> io::Result<Channel> {
        let (ours, theirs) = UnixStream::pair()?;
        let mut command = Command::new(&self.program);
        command.arg0("ftqueue").arg("guard").stdin(OwnedFd::from(theirs));
        for (name, _) in std::env::vars_os() {
            // This worker may be the job of another one.
            let text = name.to_string_lossy();
            if text.starts_with(ITEM) || text.starts_with(HEADER) {
                command.env_remove(&name);
            }
        }
        // The worker reaps all its children in one place.
        drop(command.envs(self.cluster.iter().cloned()).spawn()?);
        Channel::new(ours)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Channel>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn this_program() -> PathBuf {
    // This link still leads to the running version after an upgrade has replaced the file.
    let link = PathBuf::from("/proc/self/exe");
    if cfg!(linux_calls) && link.exists() {
        return link;
    }
    std::env::current_exe()
        .unwrap_or_else(|_| std::env::args_os().next().unwrap_or_default().into())
}
