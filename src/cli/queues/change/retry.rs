//! `ftqueue retry` and `cancel`: jobs get another attempt, or none.

use std::io;

use clap::Args;

use crate::cli::exit::Exit;
use crate::cli::queues::common::output::tell;
use crate::cli::queues::flags::filter::{FILTER, FilterArguments, Simple};
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::select::bulk::{Bulk, ConsentArguments, jobs_in};
use crate::cli::queues::select::flows::counted;
use crate::client::ItemState::{Dead, Delayed, Leased, Ready};
use crate::client::{CallError, Cause, Filter};
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::{ChangeJobsRequest, RetryMode};

/// The arguments of `retry`.
#[derive(Args, Debug)]
#[command(after_help = "\
It takes the jobs that have failed, also as dead letters: those of NAME, and those in NAME. Letters move back, and get new ids. A \
cancelled or expired job returns only by its id, by --key, or by --cause. If --key finds jobs of several tasks, it asks first, unless \
you add --task. `ftqueue peek NAME --state dead` shows why jobs died.

Each job returns with its whole flow, in all queues, and gets the full number of attempts again. It is delayed until the flow's \
workers have stopped, its failure handlers have ended, and no other job with its key runs. One that dies again while this runs stays dead.

A job resumes after its saved steps. Once its failure handler has begun, its task's `undoes` decides: see `ftqueue set`. If that is not \
set, the flow stays dead until you choose --resume or --from-start. Before a new start, retry or cancel a handler that has failed. A job also stays dead if a later one with \
its key has run. The command then says why, and exits with 1.

With --now, jobs that wait for their retry or their due time become ready too, and so do flows that sleep. Without ids or a filter, it asks \
first, and also if a filter other than --key finds such a flow; a script must pass --yes.

Examples:
  ftqueue retry mail
  ftqueue retry mail 17 18
  ftqueue retry hooks --error 'HTTP 503' --since 3h
  ftqueue retry mail --cause expired
  ftqueue retry orders --task order --resume
  ftqueue retry orders --key order-17 --from-start
  ftqueue retry exports 7 --with-children
  ftqueue retry hooks --now --group customer-42")]
pub(crate) struct RetryArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The ids of the jobs; without any, all failed jobs that match the filter
    #[arg(value_name = "ID", conflicts_with_all = [FILTER, "dry_run"])]
    ids: Vec<u64>,

    /// Leave out cancelled and expired jobs, even if ids or --key name them
    #[arg(long, conflicts_with_all = ["cause", "state", "now"])]
    failed: bool,

    /// Also make delayed jobs ready at once
    #[arg(long)]
    now: bool,

    /// Go on after the saved steps where a task's `undoes` cannot decide
    #[arg(long, conflicts_with_all = ["now", "from_start"])]
    resume: bool,

    /// Remove the children, checkpoints, signals and results of the jobs, so that all their steps run again
    #[arg(long, conflicts_with = "now")]
    from_start: bool,

    /// If ids or --key name a job that is not dead, retry its failed descendants
    #[arg(long, conflicts_with = "now")]
    with_children: bool,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `retry`.
pub(crate) async fn retry(arguments: RetryArguments) -> io::Result<Exit> {
    let RetryArguments {
        queue,
        ids,
        failed,
        now,
        resume,
        from_start,
        with_children,
        consent,
        filter,
    } = arguments;
    let (change, states) =
        if now { (Change::RetryNow, &[Dead, Delayed][..]) } else { (Change::Retry, &[Dead][..]) };
    if filter.state().is_some_and(|state| !states.contains(&state)) {
        tell("only dead jobs can be retried, and delayed ones with --now");
        return Ok(Exit::Usage);
    }
    let is_named = !ids.is_empty() || filter.naming_key().is_some();
    let states = if with_children && is_named { &[] } else { states };
    let mut bulk = Bulk::new(queue.caller(), (&queue.name, change), &filter, states);
    (bulk.request.failed_only, bulk.request.with_descendants) =
        (failed, with_children || from_start && is_named);
    bulk.request.set_mode(match (resume, from_start) {
        (true, _) => RetryMode::Resume,
        (_, true) => RetryMode::Restart,
        _ => RetryMode::Unspecified,
    });
    if !ids.is_empty() {
        return bulk.by_ids(&ids).await;
    }
    if !now && (failed || filter.key().is_none() && !filter.has_cause()) {
        " failed ".clone_into(&mut bulk.kind);
    }
    let is_all = filter.is_at_most_state();
    bulk.by_filter(consent, |jobs, dry| match () {
        () if dry.found == 0 => None,
        // A sleep is part of its job's work, and nothing undoes its end.
        () if now && !is_named && (is_all || dry.sleeping > 0) => {
            Some(format!("Run {jobs} now, even those that sleep or are due much later?"))
        }
        // A script's empty variable must not discard the saved work of all jobs.
        () => (from_start && is_all)
            .then(|| format!("Start {jobs} again, without their saved steps?")),
    })
    .await
}

/// The arguments of `cancel`.
#[derive(Args, Debug)]
#[command(after_help = "\
The jobs become dead, with the error `cancelled`, and so do their descendants in all queues. Their failure handlers run once their \
workers have stopped, those of children first. `ftqueue retry` can run a job again by its id. `ftqueue work` and the libraries' \
workers notice within about 2 seconds. Other workers notice when they next renew the lease.

An id can be that of a running, waiting or failed job, also of a dead letter. A filter finds running jobs, unless it has --state or --waiting. It asks first; a script \
must pass --yes. `ftqueue workers` shows which jobs run longest. A filter leaves out failure handlers, unless --task names them.

--with-children implies --waiting. With --key and perhaps --task, it also takes failed jobs, and asks only if they are of several tasks.

Examples:
  ftqueue cancel reports 17
  ftqueue cancel orders --key order-17 --with-children
  ftqueue cancel hooks --group customer-42 --waiting --yes")]
pub(crate) struct CancelArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The ids of the jobs; without any, all running jobs that match the filter
    #[arg(value_name = "ID", conflicts_with_all = [FILTER, "dry_run"])]
    ids: Vec<u64>,

    /// Also cancel the ready and delayed jobs that match
    #[arg(long, conflicts_with_all = ["ids", "state"])]
    waiting: bool,

    /// Count the descendants too. They end with their parents also without this
    #[arg(long)]
    with_children: bool,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `cancel`.
pub(crate) async fn cancel(arguments: CancelArguments) -> io::Result<Exit> {
    let CancelArguments { queue, ids, waiting, with_children, consent, filter } = arguments;
    let is_named = with_children && filter.naming_key().is_some();
    let states = match waiting || with_children {
        _ if is_named => &[][..],
        true => &[Leased, Ready, Delayed][..],
        false => &[Leased][..],
    };
    let mut bulk = Bulk::new(queue.caller(), (&queue.name, Change::Cancel), &filter, states);
    bulk.request.with_descendants = with_children;
    if !ids.is_empty() {
        return bulk.by_ids(&ids).await;
    }
    if !is_named
        && filter.state().is_none()
        && filter.contradiction().is_none()
        && !bulk.caller.json
    {
        // If this fails, so does the cancel, which then says why.
        drop(tell_of_other_states(&bulk, &filter, waiting || with_children).await);
    }
    bulk.by_filter(consent, |jobs, dry| {
        (!is_named && dry.found > 0).then(|| format!("Cancel {jobs}?"))
    })
    .await
}

/// Tells a person what other flags would cancel too.
async fn tell_of_other_states(
    bulk: &Bulk<'_>,
    filter: &FilterArguments,
    takes_waiting: bool,
) -> Result<(), CallError> {
    let (client, is_all) = (&bulk.caller.client, filter.simple() == Some(Simple::All));
    let count = async |Filter(filter)| {
        let request =
            ChangeJobsRequest { filter: Some(filter), dry_run: true, ..bulk.request.clone() };
        Ok::<_, CallError>(client.change_in_bulk(request, |_| {}).await?.found)
    };
    let waiting = match is_all {
        _ if takes_waiting => 0,
        // A search of a backlog would delay the stop of the jobs that run.
        true => {
            client.describe_queue(&bulk.request.queue).await?.map_or(0, |it| it.ready + it.delayed)
        }
        false => count(filter.for_items(&[Ready, Delayed])).await?,
    };
    if waiting > 0 {
        tell(&format!(
            "this leaves out {}: add --waiting to cancel all that match",
            jobs_in(waiting, &[Ready, Delayed])
        ));
    }
    if !is_all && let failed @ 1.. = count(filter.for_items(&[Dead]).cause(Cause::Failed)).await? {
        let jobs = counted(failed, "failed job", "failed jobs");
        tell(&format!(
            "this leaves out {jobs}, which a retry would run: to cancel those, use --state dead"
        ));
    }
    Ok(())
}
