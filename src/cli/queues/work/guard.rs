//! `ftqueue guard`: the process between a worker and a job. It runs one job at a time.
//!
//! It is a process of its own because it must outlive the worker: to stop the job if the worker is killed, and to pass on what a
//! finished job's children write. It also adopts the job's orphans, which shows whose they are, and has no terminal.

use std::io;
use std::os::fd::AsFd as _;
use std::time::Duration;

use rustix::process::{Pid, WaitStatus, setsid};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::descendants::{self, Descendants, reap};
use super::errors::{Errors, how};
use super::messages::{Channel, End, Job, Order, Report};
use super::output::{BACKLOG, Log};
use super::progress::Progress;
use super::stopping::StopSignals;
use super::{missing, program, snooze};
use crate::cli::exit::Exit;

/// How long standard error is read after a job has failed, if its children hold it open. One of them may be a filter, as in
/// `2> >(tee log >&2)`.
const AFTER_FAILURE: Duration = Duration::from_secs(1);
/// The same after a success, when no last error is needed.
const AFTER_SUCCESS: Duration = Duration::from_millis(50);

struct Guard {
    worker: Channel,
    signals: StopSignals,
    child_ended: Signal,
    log: Log,
}

/// Why the wait for a job is over.
enum Event {
    Exited(WaitStatus),
    TimeLimit(Duration),
    Order(Option<Order>),
}

/// Runs jobs until the worker is gone, or a job leaves processes behind.
///
/// # Errors
/// When the system refuses something that a guard needs.
pub(crate) async fn run() -> io::Result<Exit> {
    // Ctrl-C is for the worker. And without a terminal, a job that opens /dev/tty fails, where it would be suspended for ever.
    setsid()?;
    descendants::adopt_orphans();
    let mut guard = Guard {
        worker: Channel::new(io::stdin().as_fd().try_clone_to_owned()?.into())?,
        signals: StopSignals::new()?,
        child_ended: signal(SignalKind::child())?,
        log: Log::start()?,
    };
    guard.worker.tell(&Report::Ready).await;
    let mut left_behind = None;
    while left_behind.is_none()
        && let Some((job, body)) = guard.next_job().await
    {
        let end = match program::start(&job, body) {
            Ok((process, pipe, output)) => {
                let mut errors = Errors::new(pipe, guard.log.clone());
                let mut end = guard.see_through(&job, process, &mut errors).await;
                if let Some(output) = output {
                    let said = errors.tail();
                    end = errors.pass_on_during(output.finish(end, said)).await;
                }
                // What is left must not be taken for a part of the next job.
                left_behind = (reap(|_, _| ()) || errors.is_open()).then_some(errors);
                guard.wait_for_log(&end, left_behind.is_some()).await;
                end
            }
            Err(end) => end,
        };
        guard.worker.tell(&Report::Ended { end, free: left_behind.is_none() }).await;
    }
    guard.linger(left_behind).await;
    Ok(Exit::Ok)
}

impl Guard {
    async fn next_job(&mut self) -> Option<(Job, Vec<u8>)> {
        loop {
            let order = tokio::select! {
                biased;
                order = self.worker.next() => order?,
                _ = self.signals.next() => return None,
            };
            // Any other order came too late for the last job.
            if let Order::Run(job) = order {
                let body = self.worker.body(job.body_bytes).await?;
                return Some((job, body));
            }
        }
    }

    async fn see_through(&mut self, job: &Job, process: Pid, errors: &mut Errors) -> End {
        self.worker.tell(&Report::Started(process.as_raw_nonzero().get())).await;
        let progress = errors.progress.subscribe();
        let event = errors.pass_on_during(self.wait(job, process, progress)).await;
        let grace = match event {
            // A job that crashed or was killed, as for lack of memory, could not end its children. They would overlap its retry.
            Event::Exited(status) => status.signaled().then_some(job.grace),
            Event::Order(None) => Some(job.short_grace),
            Event::Order(Some(Order::Kill)) => Some(Duration::ZERO),
            Event::Order(_) | Event::TimeLimit(_) => Some(job.grace),
        };
        if let Some(grace) = grace {
            errors.pass_on_during(self.stop(job, process, grace)).await;
        }
        let is_done = matches!(event, Event::Exited(status) if status.exit_status() == Some(0));
        // The job's last output may still be in the pipe while the log is full.
        let rest = errors.pass_on(2 * BACKLOG);
        drop(timeout(if is_done { AFTER_SUCCESS } else { AFTER_FAILURE }, rest).await);
        let said = errors.tail();
        let end = match event {
            Event::Exited(_) if is_done => End::Done { output: String::new() },
            Event::Exited(status) => unsuccessful(job, status, said),
            Event::TimeLimit(limit) => {
                End::Failed { how: format!("stopped at the time limit of {limit:?}"), said }
            }
            Event::Order(_) => End::Stopped { said },
        };
        // What it left behind would overlap its next run.
        if matches!(end, End::Snoozed { .. }) {
            errors.pass_on_during(self.stop(job, process, job.grace)).await;
        }
        end
    }

    async fn stop(&mut self, job: &Job, process: Pid, grace: Duration) {
        let grace = async { drop(timeout(grace, self.hurried(job)).await) };
        Descendants::of_guard(process).stop(grace).await;
    }

    async fn wait(
        &mut self,
        job: &Job,
        process: Pid,
        mut progress: watch::Receiver<Progress>,
    ) -> Event {
        let mut is_noted = true;
        let limit = job.time_limit.unwrap_or(Duration::MAX);
        let mut time = std::pin::pin!(sleep(limit));
        loop {
            let mut event = tokio::select! {
                biased;
                _ = self.signals.next() => {
                    self.worker.tell(&Report::Signalled).await;
                    None
                }
                () = &mut time => Some(Event::TimeLimit(limit)),
                order = self.worker.next() => {
                    is_noted = matches!(order, Some(Order::Noted));
                    (!is_noted).then_some(Event::Order(order))
                }
                _ = self.child_ended.recv() => None,
                Ok(()) = progress.changed(), if is_noted => {
                    let (done, total) = *progress.borrow_and_update();
                    self.worker.tell(&Report::Progress(done, total)).await;
                    is_noted = false;
                    None
                }
            };
            reap(|child, status| {
                if child == process {
                    event = Some(Event::Exited(status));
                }
            });
            if let Some(event) = event {
                return event;
            }
        }
    }

    /// Ends when a grace period must be cut short.
    async fn hurried(&mut self, job: &Job) {
        loop {
            match self.worker.next().await {
                Some(Order::Kill) => return,
                Some(_) => {}
                None => return sleep(job.short_grace).await,
            }
        }
    }

    /// Holds back the next job while the log stalls, so that neither bytes nor guards pile up.
    async fn wait_for_log(&mut self, end: &End, is_last_job: bool) {
        // What the job wrote should come before what the worker says about it.
        self.log.flush().await;
        if !matches!(end, End::Stopped { .. }) {
            tokio::select! {
                () = self.log.drained_to(if is_last_job { 0 } else { BACKLOG }) => {}
                () = async { while let Some(Order::Noted) = self.worker.next().await {} } => {}
            }
        }
    }

    /// Passes on what is still written to standard error. Without a reader, the writers would die of SIGPIPE.
    async fn linger(mut self, errors: Option<Errors>) {
        drop(self.worker);
        let passed_on = async {
            if let Some(mut errors) = errors {
                errors.pass_on(BACKLOG).await;
            }
            self.log.drained_to(0).await;
        };
        tokio::select! {
            () = passed_on => {}
            () = descendants::keep_reaping(self.child_ended) => {}
            _ = self.signals.next() => {}
        }
    }
}

/// The end of a job whose process did not exit with 0.
fn unsuccessful(job: &Job, status: WaitStatus, said: String) -> End {
    let how = how(status);
    match status.exit_status() {
        Some(126 | 127) => missing::never_began(&job.words, &said)
            .map_or(End::LacksProgram { how, said }, End::Broken),
        Some(code) => snooze::asked(code, &said).unwrap_or(End::Failed { how, said }),
        None => End::Failed { how, said },
    }
}
