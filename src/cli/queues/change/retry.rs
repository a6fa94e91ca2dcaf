//! `ftqueue retry` and `cancel`: jobs get another attempt, or none.

use std::io;

use clap::Args;

use crate::cli::exit::Exit;
use crate::cli::output::progress::Progress;
use crate::cli::queues::common::output::{jobs, tell};
use crate::cli::queues::flags::filter::{FILTER, FilterArguments, Simple};
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::subscriptions::hint_at_events;
use crate::cli::queues::select::bulk::{Bulk, ConsentArguments, Question, jobs_in};
use crate::cli::queues::select::flows::{self, counted};
use crate::cli::queues::select::letters::{self, Places};
use crate::client::ItemState::{Dead, Delayed, Leased, Ready};
use crate::client::{CallError, Cause, Change, Filter, ItemState, RetryMode, Selection};
use crate::core::jobs::queue::NOT_KEPT;

/// The arguments of `retry`.
#[derive(Args, Debug)]
#[command(after_help = "\
It takes the jobs that have failed, also as dead letters: those of NAME, and those in NAME. Letters move back, and get new ids. A \
cancelled or expired job returns only by its id, by --key, or by --cause. If --key finds jobs of several tasks, it asks first, unless \
you add --task. `ftqueue peek NAME --state dead` shows why jobs died.

Each job returns with its whole flow, in all queues, and gets the full number of attempts again. It is delayed until the flow's \
workers have stopped, its failure handlers have ended, and no other job with its key runs. One that dies again while this runs stays dead.

A job resumes after its saved steps. Once its failure handler has begun, its task's `undoes` decides: see `ftqueue set`. If that is not \
set, or a handler has failed, the flow stays dead until you choose --resume or --from-start. A job also stays dead if a later one with \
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

impl RetryArguments {
    /// Whether it leaves out cancelled and expired jobs, because nothing asks for them.
    fn is_failed_only(&self) -> bool {
        self.failed
            || self.ids.is_empty() && self.filter.key().is_none() && !self.filter.has_cause()
    }
}

/// Runs `retry`.
pub(crate) async fn retry(arguments: RetryArguments) -> io::Result<Exit> {
    let RetryArguments {
        ref ids, failed, now, from_start, with_children, consent, ref filter, ..
    } = arguments;
    let states = if now { &[Dead, Delayed][..] } else { &[Dead][..] };
    let is_unfit = filter.state().is_some_and(|state| !states.contains(&state));
    let unfit = is_unfit.then_some("only dead jobs can be retried, and delayed ones with --now");
    if let Some(why) = unfit.or_else(|| filter.contradiction()) {
        tell(why);
        return Ok(Exit::Usage);
    }
    let is_named = !ids.is_empty() || filter.naming_key().is_some();
    let mut bulk = Bulk::new(&arguments.queue, if now { Change::RetryNow } else { Change::Retry });
    // Only `ChangeFlow` restarts a job while an upgrade is held.
    bulk.by_flows = with_children || from_start && is_named;
    bulk.mode = arguments
        .resume
        .then_some(RetryMode::Resume)
        .or_else(|| from_start.then_some(RetryMode::Restart));
    hint_at_events(&bulk.caller, bulk.queue, filter).await;
    // A key names a flow in any state.
    let names_flows = bulk.by_flows && is_named && !failed && !consent.dry_run;
    let taken = if names_flows { &[] } else { states };
    if let Some(exit) = bulk.refused_for_key((filter, taken), consent).await? {
        return Ok(exit);
    }
    if !names_flows {
        return retry_found(bulk, &arguments, states).await;
    }
    let why_not = match from_start {
        true => "only a dead job can start again: first cancel it",
        false => "a job stays as it is unless it is dead, or has descendants that have failed",
    };
    match (filter.naming_key(), filter.task()) {
        (None, _) => bulk.by_ids(ids, why_not).await,
        (Some(key), None) => bulk.by_key(key, why_not).await,
        // A task's scope need not be its name, so this takes a search.
        (Some(_), Some(_)) => retry_found(bulk, &arguments, taken).await,
    }
}

/// Retries the jobs that are found in these states, or in any.
async fn retry_found(
    mut bulk: Bulk<'_>,
    arguments: &RetryArguments,
    states: &[ItemState],
) -> io::Result<Exit> {
    let RetryArguments { ref ids, failed, now, from_start, consent, ref filter, .. } = *arguments;
    let is_all = ids.is_empty() && matches!(filter.simple(), Some(Simple::All | Simple::State(_)));
    let named = Selection::from_iter(ids.iter().copied());
    let is_plain = !(failed || now || consent.dry_run || bulk.by_flows) && bulk.mode.is_none();
    if !bulk.by_flows {
        flows::warn_if_held(&bulk.caller, bulk.queue).await;
    }
    if is_all && is_plain && !flows::may_read(&bulk.caller, bulk.queue).await {
        return bulk.attempt(retry_unseen, 0, "").await;
    }
    // This changes nothing, so a signal may end the process.
    let prepared = async {
        let own = find(&mut bulk, arguments, &named, states).await?;
        // A sleep is part of its job's work, and nothing undoes its end.
        let is_broad = now && ids.is_empty() && filter.naming_key().is_none() && !consent.yes;
        let delayed = filter.for_items(&[Delayed]);
        Ok((
            own,
            is_broad && (is_all || flows::any_sleeps(&bulk.caller, bulk.queue, &delayed).await?),
        ))
    };
    let (own, ends_waits) = match prepared.await {
        Ok(prepared) => prepared,
        Err(error) => return bulk.failed(&error).await,
    };
    if !ids.is_empty() {
        let why_not = match now {
            true => {
                "a job stays as it is if it is ready, leased or finished, or waits for another job"
            }
            false if failed => {
                "only jobs that have failed are retried: without --failed, ids also name cancelled and expired ones"
            }
            false => {
                "only dead jobs are retried: --now also runs delayed ones, and --with-children the failed descendants of others"
            }
        };
        return bulk.run(own, named.ids().len() as u64, why_not).await;
    }
    let question: Option<Question> = match (ends_waits, from_start) {
        (true, _) => {
            Some(|jobs| format!("Run {jobs} now, even those that sleep or are due much later?"))
        }
        // A script's empty variable must not discard the saved work of all jobs.
        (_, true) if is_all => {
            Some(|jobs| format!("Start {jobs} again, without their saved steps?"))
        }
        _ => None,
    };
    let count =
        own.iter().map(|it| it.ids().len() as u64).sum::<u64>() + letters::count(&bulk.letters);
    let found = match arguments.is_failed_only() && !now {
        true => jobs(count).replacen(' ', " failed ", 1),
        false => jobs_in(count, &filter.state().map_or_else(|| states.to_vec(), |it| vec![it])),
    };
    if (!is_all || consent.dry_run || question.is_some())
        && let Some(exit) = bulk.stopped((count, &found), consent, question)?
    {
        return Ok(exit);
    }
    let why_not = match now {
        true => {
            "the others wait for children, a signal or another job, or had changed since they were found"
        }
        false => {
            "the others have returned with their flows, had changed since they were found, or are dead letters that cannot move"
        }
    };
    bulk.run(own, count, why_not).await
}

/// The queue's own jobs that a retry takes. It gives `bulk` its letters, and tells a person what it leaves out.
async fn find(
    bulk: &mut Bulk<'_>,
    arguments: &RetryArguments,
    named: &Selection,
    states: &[ItemState],
) -> Result<Vec<Selection>, CallError> {
    let (RetryArguments { failed, filter, .. }, ids) = (arguments, named.ids());
    let takes = |state| states.contains(&state) && filter.state().is_none_or(|it| it == state);
    let (failed_only, all_dead) = (arguments.is_failed_only(), filter.for_items(&[Dead]));
    // While an upgrade is held, the server ignores `failed_only`.
    let dead = if failed_only { all_dead.clone().cause(Cause::Failed) } else { all_dead.clone() };
    if takes(Dead) || states.is_empty() {
        bulk.find_letters(&dead, ids).await?;
    }
    if !ids.is_empty() && !failed {
        return Ok(vec![named.clone()]);
    }
    let searches = [
        takes(Dead).then_some(dead),
        takes(Delayed).then(|| filter.for_items(&[Delayed])),
        states.is_empty().then(|| filter.for_items(&[])),
    ];
    let mut own = Vec::new();
    for wanted in searches.iter().flatten() {
        let mut found = bulk.caller.client.select_jobs(bulk.queue, wanted).await?;
        if !ids.is_empty() {
            found =
                ids.iter().copied().filter(|id| found.ids().binary_search(id).is_ok()).collect();
        }
        found.failed_only = failed_only;
        own.push(found);
    }
    if takes(Dead) {
        tell_of_others(bulk, all_dead, failed_only && !failed).await?;
    }
    Ok(own)
}

/// Says which dead jobs a filter misses although a person may mean them.
async fn tell_of_others(bulk: &Bulk<'_>, dead: Filter, with_causes: bool) -> Result<(), CallError> {
    if !dead.0.error.is_empty()
        && !NOT_KEPT.contains(&dead.0.error)
        && let count @ 1.. = count_dead(bulk, dead.clone().error(NOT_KEPT), Cause::Failed).await?
    {
        tell(&format!(
            "this leaves out {} whose error was dropped for lack of memory: --error 'not kept' finds those",
            jobs(count)
        ));
    }
    for (cause, word) in [(Cause::Cancelled, "cancelled"), (Cause::Expired, "expired")] {
        if with_causes
            && !bulk.caller.json
            && let count @ 1.. = count_dead(bulk, dead.clone(), cause).await?
        {
            let jobs = jobs(count).replacen(' ', &format!(" {word} "), 1);
            tell(&format!("this leaves out {jobs}: to retry those, use --cause {word}"));
        }
    }
    Ok(())
}

/// Retries all failed jobs without the permission `read`.
async fn retry_unseen(bulk: &mut Bulk<'_>, bar: &Progress) -> Result<(), CallError> {
    bulk.find_letters(&Filter::default().cause(Cause::Failed), &[]).await?;
    bulk.caller.client.retry_all(bulk.queue, |so_far| bulk.counts.jobs = so_far).await?;
    bulk.change_letters(bar).await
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

    /// Count the descendants too. They end with their parents without this, unless an upgrade from 0.6.0 is held
    #[arg(long, conflicts_with = "dry_run")]
    with_children: bool,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `cancel`.
pub(crate) async fn cancel(arguments: CancelArguments) -> io::Result<Exit> {
    const GONE: &str = "the others never existed, have finished or expired, or were cancelled already, perhaps by a call whose response was lost";
    let CancelArguments { queue, ids, waiting, with_children, consent, filter } = arguments;
    if let Some(why) = filter.contradiction() {
        tell(why);
        return Ok(Exit::Usage);
    }
    let (mut bulk, dead) = (Bulk::new(&queue, Change::Cancel), filter.for_items(&[Dead]));
    bulk.by_flows = with_children;
    hint_at_events(&bulk.caller, bulk.queue, &filter).await;
    if !with_children {
        flows::warn_if_held(&bulk.caller, bulk.queue).await;
    }
    if !ids.is_empty() {
        return bulk.by_ids(&ids, GONE).await;
    }
    let key = filter.naming_key().filter(|_| with_children);
    if key.is_some()
        && let Some(exit) = bulk.refused_for_key((&filter, &[]), consent).await?
    {
        return Ok(exit);
    }
    if let Some(key) = key.filter(|_| filter.task().is_none()) {
        return bulk.by_key(key, "its jobs have expired, or were cancelled already").await;
    }
    let states = match waiting || with_children {
        _ if key.is_some() => &[][..],
        true => &[Leased, Ready, Delayed][..],
        false => &[Leased][..],
    };
    // This changes nothing, so a signal may end the process.
    let prepared = match key.is_some() || filter.state() == Some(Dead) {
        true => bulk.find_letters(&dead, &[]).await,
        false => tell_of_uncancelled(&bulk, &filter, states).await,
    };
    if let Err(error) = prepared {
        return bulk.failed(&error).await;
    }
    let question: Question = |items| format!("Cancel {items}?");
    bulk.by_filter((&filter, states), consent, key.is_none().then_some(question)).await
}

/// Tells a person of the jobs that match, and are in none of these states.
async fn tell_of_uncancelled(
    bulk: &Bulk<'_>,
    filter: &FilterArguments,
    states: &[ItemState],
) -> Result<(), CallError> {
    if filter.state().is_some() || bulk.caller.json {
        return Ok(());
    }
    if !states.contains(&Ready)
        && let count @ 1.. = count_waiting(bulk, filter).await?
    {
        tell(&format!(
            "this leaves out {}: add --waiting to cancel all that match",
            jobs_in(count, &[Ready, Delayed])
        ));
    }
    if filter.simple() != Some(Simple::All)
        && let Ok(count @ 1..) = count_dead(bulk, filter.for_items(&[Dead]), Cause::Failed).await
    {
        tell(&format!(
            "this leaves out {}, which a retry would run: to cancel those, use --state dead",
            counted(count, "failed job", "failed jobs")
        ));
    }
    Ok(())
}

/// How many dead jobs and dead letters of this cause match a filter of dead jobs.
async fn count_dead(bulk: &Bulk<'_>, filter: Filter, cause: Cause) -> Result<u64, CallError> {
    let (client, filter) = (&bulk.caller.client, filter.cause(cause));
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
    let filter = filter.for_items(&[Ready, Delayed]);
    Ok(client.select_jobs(bulk.queue, &filter).await?.ids().len() as u64)
}
