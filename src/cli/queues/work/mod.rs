//! `ftqueue work`: a command for each item.
//!
//! The client's [`Worker`] keeps the leases. [`jobs`] gives each item to one of the [`guards`]. A [`guard`] is a process that starts
//! the [`program`], passes on its [`errors`], and stops it with all its [`descendants`].

mod arguments;
mod capture;
mod descendants;
mod errors;
pub(super) mod guard;
mod guards;
mod jobs;
mod messages;
mod missing;
mod output;
mod program;
mod progress;
mod snooze;
mod stopping;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};

pub(super) use self::arguments::WorkArguments;
use self::descendants::{AFTER_KILL, keep_reaping};
use self::jobs::Jobs;
use self::output::Log;
use self::stopping::{Phase, StopSignals};
use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::failed;
use crate::cli::queues::lookup::names;
use crate::client::{Flow, Trouble, Worker};
use crate::model::operation::work::limits::MAX_NAMES;
use crate::net::tasks;

/// How often an idle worker checks that its output is open.
const LOOK: Duration = Duration::from_secs(1);
/// The file descriptors that jobs cannot have: without a connection, no lease is renewed.
const RESERVED_FILES: u64 = 32;

/// Runs the command.
///
/// # Errors
/// When signals cannot be waited for, or the log's thread cannot start.
pub(super) async fn run(arguments: WorkArguments) -> io::Result<Exit> {
    let log = Log::start()?;
    let exit = work(arguments, &log).await;
    log.flush().await;
    exit
}

async fn work(arguments: WorkArguments, log: &Log) -> io::Result<Exit> {
    if arguments.queues.len() > MAX_NAMES {
        log.tell(&format!("a worker takes at most {MAX_NAMES} queues"));
        return Ok(Exit::Usage);
    }
    if let Err(why) = program::check(&arguments.command[0]) {
        log.tell(&why);
        return Ok(Exit::Unreachable);
    }
    let signals = StopSignals::new()?;
    // Its children are guards and, if it is process 1, all orphans.
    tasks::spawn(keep_reaping(signal(SignalKind::child())?));
    tell_of_missing_queues(&arguments, log.clone());

    let (client, grace) = (arguments.connection.client(), arguments.grace_period);
    let parallel = affordable(arguments.parallel, log);
    let worker = worker(&arguments, log).parallel(parallel.into());
    let jobs = Arc::new(Jobs::new(arguments, parallel, log.clone()));
    tasks::spawn(watch(signals, jobs.clone(), log.clone()));
    let working = async {
        let job = {
            let (jobs, worker) = (jobs.clone(), worker.clone());
            move |item: Flow| jobs.clone().run(worker.lease_of(&item), item)
        };
        let result = worker.run_flows(job, jobs.reached(Phase::Finishes)).await;
        jobs.over().await;
        result
    };
    let timed_out = async {
        jobs.reached(Phase::Stops).await;
        drop(timeout(grace + AFTER_KILL, jobs.over()).await);
        sleep(client.timeout()).await;
    };
    let result = tokio::select! {
        result = working => result,
        () = timed_out => {
            log.tell("no replica took back what ran: other workers get it when its lease has ended");
            return Ok(Exit::Unknown);
        }
    };
    Ok(match result {
        _ if jobs.is_broken() => Exit::Unreachable,
        Ok(()) => Exit::Ok,
        Err(error) => {
            log.tell(&failed("work", &error, &client));
            let failure = error.failure();
            if failure.is_misconfigured { Exit::Usage } else { Exit::of_failure(failure) }
        }
    })
}

/// The time limit is left to the guards: they keep it while the worker is paused, and the lease is kept during the grace period.
fn worker(arguments: &WorkArguments, log: &Log) -> Worker {
    let (log, same) = (log.clone(), log.clone());
    let unreached = move |why: &str| same.tell(&format!("{why}; trying again"));
    let worker =
        Worker::new(arguments.connection.client().on_unreached(unreached), &arguments.queues)
            .batch_queues(&arguments.batch_queue)
            .max_backoff(arguments.max_backoff)
            .stop_unrenewed(arguments.stop_unrenewed)
            .on_trouble(move |trouble| tell_trouble(trouble, &log));
    let worker = arguments.worker.iter().fold(worker, Worker::name);
    arguments.lease.into_iter().fold(worker, Worker::lease)
}

/// How many jobs can run at a time. Each takes one file descriptor of the worker.
fn affordable(wanted: u16, log: &Log) -> u16 {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let most = u16::try_from(limit.saturating_sub(RESERVED_FILES)).unwrap_or(u16::MAX).max(1);
    if most < wanted {
        log.tell(&format!(
            "warning: the limit of {limit} open files allows only --parallel {most}; raise it with ulimit -n"
        ));
    }
    wanted.min(most)
}

fn tell_of_missing_queues(arguments: &WorkArguments, log: Log) {
    let (client, queues) = (arguments.connection.client(), arguments.queues.clone());
    tasks::spawn(async move {
        for queue in &queues {
            names::tell_if_missing(&client, queue, |text| log.tell(text)).await;
        }
    });
}

/// Watches for what ends a worker from outside.
async fn watch(mut signals: StopSignals, jobs: Arc<Jobs>, log: Log) {
    loop {
        let Ok(phase) = timeout(LOOK, signals.next()).await else {
            jobs.check_output();
            continue;
        };
        jobs.advance(phase);
        match phase {
            Phase::Finishes if jobs.any_runs() => {
                log.tell("finishing what runs; Ctrl-C again stops it")
            }
            Phase::Stops if jobs.any_runs() => {
                log.tell("stopping what runs; Ctrl-C again kills it")
            }
            _ => {}
        }
    }
}

fn tell_trouble(trouble: Trouble<'_>, log: &Log) {
    match trouble {
        // That was already reported during the tries.
        Trouble::Failed(error) if error.reason() == "NOT_CONNECTED" => {}
        Trouble::Unrenewed(_) => log.tell(&format!("{trouble} (see --stop-unrenewed)")),
        Trouble::Slowed(_) => log.tell(&format!("{trouble} (see --max-backoff)")),
        _ => log.tell(&trouble.to_string()),
    }
}
