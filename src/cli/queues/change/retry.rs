//! `ftqueue retry` and `cancel`: jobs get another attempt, or none.

use std::io;

use clap::Args;

use super::retry_failed;
use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::interruptible;
use crate::cli::queues::common::output::{jobs, tell};
use crate::cli::queues::flags::filter::{FILTER, FilterArguments, Simple};
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::subscriptions::hint_at_events;
use crate::cli::queues::select::bulk::{Bulk, ConsentArguments, jobs_in};
use crate::cli::queues::select::flows;
use crate::cli::queues::select::letters::{self, Places};
use crate::client::{CallError, Cause, Change, Client, Filter, FlowAction, ItemState, Selection};
use crate::core::jobs::queue::NOT_KEPT;
use crate::model::operation::work::limits::MAX_IDS;

/// The arguments of `retry`.
#[derive(Args, Debug)]
#[command(after_help = "\
A dead job gets the queue's full number of attempts again. One that dies again while this runs stays dead. `ftqueue peek NAME \
--state dead` shows why they failed. With --keep-keys, a job stays dead if another one has used its key since. A retried job \
waits until its failure handler has ended. A dead handler is then outdated, and stays dead.

--failed retries what has failed, wherever it lies: dead jobs, dead letters, and the failed descendants of those jobs in any queue. It \
revives no job that was cancelled or has expired. Ids or a filter narrow it down.

Without --failed, ids or a filter, it takes all dead jobs, also cancelled and expired ones. It moves dead letters back: those of NAME, \
and those in NAME. They get new ids. If --key finds jobs of several tasks, it asks first, unless you add --task.

With --now, jobs that wait for their retry or their due time become ready too, and so do flows that sleep. Without ids or a filter, it asks \
first, and also if a filter other than --key finds such a flow; a script must pass --yes.

--with-children and --from-start take ids, or --key and perhaps --task for the newest such job. With any other filter, --with-children \
retries the flows of the dead parents that it finds, and no other job.

Examples:
  ftqueue retry mail --failed
  ftqueue retry mail 17 18
  ftqueue retry exports 7 --with-children
  ftqueue retry orders --key order-17 --from-start
  ftqueue retry hooks --failed --error 'HTTP 503' --since 3h
  ftqueue retry hooks --now --group customer-42")]
pub(crate) struct RetryArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The ids of the jobs; without any, all dead jobs that match the filter
    #[arg(value_name = "ID", conflicts_with_all = [FILTER, "dry_run"])]
    ids: Vec<u64>,

    /// Retry what has failed, with dead letters and parts of flows, and no cancelled or expired job
    #[arg(long, conflicts_with_all = ["cause", "state", "now", "with_children", "from_start"])]
    failed: bool,

    /// Also make delayed jobs ready at once
    #[arg(long)]
    now: bool,

    /// First retry the dead children of these jobs, at any depth and in any queue
    #[arg(long, conflicts_with_all = ["dry_run", "now"])]
    with_children: bool,

    /// Remove the children, checkpoints, signals and results of these dead jobs, so that all their steps run again
    #[arg(long, conflicts_with_all = ["dry_run", "now"])]
    from_start: bool,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `retry`.
pub(crate) async fn retry(arguments: RetryArguments) -> io::Result<Exit> {
    let bulk =
        Bulk::new(&arguments.queue, if arguments.now { Change::RetryNow } else { Change::Retry });
    let (caller, queue) = (bulk.caller.clone(), bulk.queue);
    hint_at_events(&caller, queue, &arguments.filter).await;
    let dead = arguments.filter.for_items(&[ItemState::Dead]);
    if !dead.0.error.is_empty()
        && !NOT_KEPT.contains(&dead.0.error)
        && let Ok(count @ 1..) = count_failed(&bulk, dead.error(NOT_KEPT)).await
    {
        tell(&format!(
            "this leaves out {} whose error was dropped for lack of memory: --error 'not kept' finds those",
            jobs(count)
        ));
    }
    let exit = retry_chosen(bulk, &arguments).await;
    tell_of_skipped(&caller.client);
    if matches!(exit, Ok(Exit::Ok)) && !arguments.consent.dry_run {
        flows::hint_at_handlers(&caller, queue).await;
    }
    exit
}

/// Says how many dead jobs the replicas have left out for their keys, if any. A script learns of that too.
pub(super) fn tell_of_skipped(client: &Client) {
    if let count @ 1.. = client.skipped_retries() {
        tell(&format!(
            "left out {} whose key another job has used since: a retry would do that work twice\n\
             if it is a child, its parents stay dead too: `ftqueue retry QUEUE ID` revives one that can do without it\n\
             to run one anyway, free its key with `ftqueue key QUEUE KEY --free`, and let other jobs with that key end or purge them",
            jobs(count)
        ));
    }
}

async fn retry_chosen(mut bulk: Bulk<'_>, arguments: &RetryArguments) -> io::Result<Exit> {
    use ItemState::{Dead, Delayed};
    let RetryArguments { failed, now, with_children, from_start, consent, ref filter, .. } =
        *arguments;
    let states = if now { &[Dead, Delayed][..] } else { &[Dead][..] };
    if filter.state().is_some_and(|state| !states.contains(&state)) {
        tell("only dead jobs can be retried, and delayed ones with --now");
        return Ok(Exit::Usage);
    }
    let named = Selection::from_iter(arguments.ids.iter().copied());
    // A key names a flow in any state.
    let taken = if with_children || from_start { &[] } else { states };
    if let Some(exit) = bulk.refused_for_key((filter, taken), consent).await? {
        return Ok(exit);
    }
    if failed {
        if let Some(why) = filter.contradiction() {
            tell(why);
            return Ok(Exit::Usage);
        }
        return retry_failed::run(bulk, (filter.for_items(states), named.ids()), consent.dry_run)
            .await;
    }
    if with_children || from_start {
        let action = if from_start { FlowAction::Restart } else { FlowAction::Retry };
        return flows::change_chosen(&bulk, (action, states), (named.ids(), filter), consent).await;
    }
    let is_all = matches!(filter.simple(), Some(Simple::All | Simple::State(_)));
    // This changes nothing, so a signal may end the process.
    let prepared = async {
        if filter.state() == Some(Delayed) || filter.contradiction().is_some() {
            return Ok(Vec::new());
        }
        let (mut places, wanted) =
            (Places::of(&bulk.caller, bulk.queue).await?, filter.for_items(&[Dead]));
        if places.may_read
            && named.ids().is_empty()
            && !filter.is_about_death()
            && !bulk.caller.json
        {
            warn_of_revivals(&bulk, &wanted).await?;
        }
        places.select(&bulk.caller, &wanted, named.ids()).await
    };
    bulk.letters = match prepared.await {
        Ok(letters) => letters,
        Err(error) => return bulk.failed(0, &error).await,
    };
    match named.ids() {
        [] if filter.state() == Some(Delayed) || filter.contradiction().is_some() => {}
        [] => flows::hint_at_parents(&bulk, filter.for_items(&[Dead])).await,
        ids => flows::hint_at_children(&bulk, ids).await,
    }
    if !now && is_all && !consent.dry_run {
        return interruptible(retry_dead(&bulk, named.ids())).await;
    }
    if !named.ids().is_empty() {
        return bulk
            .run(
                &named,
                named.ids().len() as u64,
                "a job stays as it is if it is ready, leased or finished, or waits for another job",
            )
            .await;
    }
    // A sleep is part of its job's work, and nothing undoes its end.
    let is_broad = now && !is_all && filter.naming_key().is_none();
    let sleeps = match is_broad && !consent.yes && filter.contradiction().is_none() {
        true => flows::any_sleeps(&bulk, &filter.for_items(&[Delayed])).await,
        false => Ok(false),
    };
    let asks = match sleeps {
        Ok(sleeps) => sleeps || now && is_all,
        Err(error) => return bulk.failed(0, &error).await,
    };
    let question: fn(&str) -> String =
        |items| format!("Run {items} now, even those that sleep or are due much later?");
    bulk.by_filter((filter, states), consent, asks.then_some(question)).await
}

/// Says how many of the dead jobs that match have not failed.
async fn warn_of_revivals(bulk: &Bulk<'_>, filter: &Filter) -> Result<(), CallError> {
    let mut kinds = Vec::new();
    for (cause, word) in [(Cause::Cancelled, "cancelled"), (Cause::Expired, "expired")] {
        let filter = filter.clone().cause(cause);
        let count = bulk.caller.client.select_jobs(bulk.queue, &filter).await?.ids().len();
        kinds.extend((count > 0).then(|| format!("{count} {word}")));
    }
    if !kinds.is_empty() {
        tell(&format!(
            "warning: this includes jobs that did not fail ({}); --failed leaves them out",
            kinds.join(", ")
        ));
    }
    Ok(())
}

/// Retries these dead jobs, or all. That works without the permission `read`.
async fn retry_dead(bulk: &Bulk<'_>, ids: &[u64]) -> io::Result<Exit> {
    let (client, queue, mut retried) = (&bulk.caller.client, bulk.queue, 0);
    let mut is_any_delayed = false;
    let calls = async {
        if ids.is_empty() {
            let counts = client.describe_queue(queue).await?;
            is_any_delayed = counts.as_ref().is_some_and(|it| it.delayed > 0);
            let bar = bulk.bar(counts.map_or(0, |it| it.dead));
            let show = bar.setter();
            let note = |so_far| {
                retried = so_far;
                show(so_far);
            };
            client.retry_all(queue, note).await?;
        }
        for ids in ids.chunks(MAX_IDS) {
            retried += u64::from(client.retry_some(queue, ids).await?);
        }
        letters::retry(&bulk.caller, &bulk.letters, |more| retried += more).await
    };
    let error = calls.await.err();
    let exit = bulk.end(retried, error).await?;
    let dead = retried + client.skipped_retries();
    let is_less = dead < ids.len() as u64 || dead == 0 && is_any_delayed;
    if exit == Exit::Ok && is_less && !bulk.caller.json {
        tell(
            "only dead jobs are retried, and no outdated failure handler; --now also runs those that are delayed",
        );
    }
    Ok(exit)
}

/// The arguments of `cancel`.
#[derive(Args, Debug)]
#[command(after_help = "\
The jobs become dead, with the error `cancelled`, so `ftqueue retry` can run them again. `ftqueue work` and the libraries' \
workers notice within about 2 seconds. Other workers notice when they next renew the lease.

An id can be that of a running, waiting or failed job, also of a dead letter. A filter finds running jobs, unless it has --state or --waiting. It asks first; a script \
must pass --yes. `ftqueue workers` shows which jobs run longest. A filter leaves out failure handlers, unless --task names them.

--with-children takes ids, or --key and perhaps --task for all such jobs. It then asks only if they are of several tasks. With any other filter, it cancels the \
running and waiting jobs that it finds, with their descendants.

Examples:
  ftqueue cancel reports 17
  ftqueue cancel exports 7 --with-children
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

    /// Also cancel the children of these jobs, at any depth and in any queue
    #[arg(long, conflicts_with = "dry_run")]
    with_children: bool,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `cancel`.
pub(crate) async fn cancel(arguments: CancelArguments) -> io::Result<Exit> {
    use ItemState::{Dead, Delayed, Leased, Ready};
    let CancelArguments { queue, ids, waiting, with_children, consent, filter } = arguments;
    let (mut bulk, named) =
        (Bulk::new(&queue, Change::Cancel), Selection::from_iter(ids.iter().copied()));
    let dead = filter.for_items(&[Dead]);
    hint_at_events(&bulk.caller, bulk.queue, &filter).await;
    if with_children && filter.state() == Some(Dead) {
        tell(
            "--state dead cannot be used with --with-children: name the flows by their ids or --key",
        );
        return Ok(Exit::Usage);
    }
    if with_children {
        if filter.naming_key().is_some()
            && let Some(exit) = bulk.refused_for_key((&filter, &[]), consent).await?
        {
            return Ok(exit);
        }
        let how = (FlowAction::Cancel, &[Leased, Ready, Delayed][..]);
        return flows::change_chosen(&bulk, how, (&ids, &filter), consent).await;
    }
    if filter.state() == Some(Dead) && filter.contradiction().is_none() {
        bulk.letters = match letters::of_queue(&bulk.caller, bulk.queue, (&dead, &[])).await {
            Ok(letters) => letters,
            Err(error) => return bulk.failed(0, &error).await,
        };
    }
    if !ids.is_empty() {
        let exit = interruptible(cancel_named(&bulk, &named)).await?;
        if exit == Exit::Ok {
            flows::hint_at_children(&bulk, named.ids()).await;
        }
        return Ok(exit);
    }
    if !waiting && filter.state().is_none() && filter.contradiction().is_none() && !bulk.caller.json
    {
        match count_waiting(&bulk, &filter).await {
            Ok(0) => {}
            Ok(count) => tell(&format!(
                "this leaves out {}: add --waiting to cancel all that match",
                jobs_in(count, &[Ready, Delayed])
            )),
            Err(error) => return bulk.failed(0, &error).await,
        }
    }
    if filter.state().is_none()
        && filter.simple() != Some(Simple::All)
        && !bulk.caller.json
        && let Ok(count @ 1..) = count_failed(&bulk, dead).await
    {
        tell(&format!(
            "this leaves out {}, which a retry would run: to cancel those, use --state dead",
            flows::counted(count, "failed job", "failed jobs")
        ));
    }
    let states = if waiting { &[Leased, Ready, Delayed][..] } else { &[Leased][..] };
    if filter.contradiction().is_none() {
        flows::hint_at_parents(&bulk, filter.for_items(states)).await;
    }
    let question = |items: &str| format!("Cancel {items}?");
    bulk.by_filter((&filter, states), consent, Some(question)).await
}

/// The search for dead letters comes last, so that it neither delays nor prevents the stop of a running job.
async fn cancel_named(bulk: &Bulk<'_>, named: &Selection) -> io::Result<Exit> {
    let (caller, total) = (&bulk.caller, named.ids().len() as u64);
    let (mut count, mut error) = bulk.apply(named, total).await;
    if error.is_none() && count < total {
        let cancel = async {
            let found =
                letters::of_queue(caller, bulk.queue, (&Filter::default(), named.ids())).await?;
            letters::change(caller, Change::Cancel, &found, |more| count += more).await
        };
        error = cancel.await.err();
    }
    let exit = bulk.end(count, error).await?;
    if exit == Exit::Ok && count < total {
        caller.hint("the others never existed, have finished or expired, or were cancelled already, perhaps by a call whose response was lost");
    }
    Ok(exit)
}

/// How many failed jobs and dead letters match a filter of dead jobs.
async fn count_failed(bulk: &Bulk<'_>, filter: Filter) -> Result<u64, CallError> {
    let (client, filter) = (&bulk.caller.client, filter.cause(Cause::Failed));
    let mut count = client.select_jobs(bulk.queue, &filter).await?.ids().len();
    for (place, filter) in Places::beyond(&bulk.caller, bulk.queue, false).await?.searches(&filter)
    {
        count += client.select_jobs(&place.queue, &filter).await?.ids().len();
    }
    Ok(count as u64)
}

async fn count_waiting(bulk: &Bulk<'_>, filter: &FilterArguments) -> Result<u64, CallError> {
    let client = &bulk.caller.client;
    if filter.simple() == Some(Simple::All) {
        return Ok(client.describe_queue(bulk.queue).await?.map_or(0, |it| it.ready + it.delayed));
    }
    let filter = filter.for_items(&[ItemState::Ready, ItemState::Delayed]);
    Ok(client.select_jobs(bulk.queue, &filter).await?.ids().len() as u64)
}
