//! `ftqueue retry` and `cancel`: items get another attempt, or none.

use std::io;

use clap::Args;

use super::bulk::{Bulk, ConsentArguments};
use super::filter::{FILTER, FilterArguments, Simple};
use super::manage::QueueArguments;
use super::{interruptible, tell};
use crate::cli::exit::Exit;
use crate::client::{Change, ItemState, Selection};
use crate::model::operation::work::limits::MAX_IDS;

/// The arguments of `retry`.
#[derive(Args, Debug)]
#[command(after_help = "\
A dead item gets the queue's full number of attempts again. One that dies again while this runs stays dead. `ftqueue peek NAME \
--state dead` shows why they failed.

With --now, items that wait for their retry or their due time become ready too. Unless ids or a filter narrow that down, it asks \
first; a script must pass --yes.

Examples:
  ftqueue retry mail
  ftqueue retry mail 17 18
  ftqueue retry hooks --error 'HTTP 503' --since 3h
  ftqueue retry hooks --now --group customer-42")]
pub(crate) struct RetryArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The ids of the items; without any, all dead items that match the filter
    #[arg(value_name = "ID", conflicts_with_all = [FILTER, "dry_run"])]
    ids: Vec<u64>,

    /// Also make delayed items ready at once
    #[arg(long)]
    now: bool,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `retry`.
pub(super) async fn retry(arguments: RetryArguments) -> io::Result<Exit> {
    use ItemState::{Dead, Delayed};
    let RetryArguments { queue, ids, now, consent, filter } = arguments;
    let (change, states) =
        if now { (Change::RetryNow, &[Dead, Delayed][..]) } else { (Change::Retry, &[Dead][..]) };
    if filter.state().is_some_and(|state| !states.contains(&state)) {
        tell("only dead items can be retried, and delayed ones with --now");
        return Ok(Exit::Usage);
    }
    let (bulk, named) = (queue.bulk(change), Selection::from_iter(ids));
    let is_all = matches!(filter.simple(), Some(Simple::All | Simple::State(_)));
    if !now && is_all && !consent.dry_run {
        return interruptible(retry_dead(&bulk, named.ids())).await;
    }
    if !named.ids().is_empty() {
        return bulk.run(&named, "an item that is ready, leased or finished stays as it is").await;
    }
    // Without a filter, that includes jobs which were meant for next month.
    let question: fn(&str) -> String = |items| format!("Run {items} now?");
    bulk.by_filter((&filter, states), consent, (now && is_all).then_some(question)).await
}

/// Retries these dead items, or all. That works with replicas of earlier releases, and without the right `read`.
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
            retried += u64::from(client.retry_items(queue, ids).await?.answer);
        }
        Ok(())
    };
    let error = calls.await.err();
    let exit = bulk.end(retried, error).await?;
    let is_less = retried < ids.len() as u64 || retried == 0 && is_any_delayed;
    if exit == Exit::Ok && is_less && !bulk.caller.json {
        tell("only dead items are retried; --now also runs those that are delayed");
    }
    Ok(exit)
}

/// The arguments of `cancel`.
#[derive(Args, Debug)]
#[command(after_help = "\
The items become dead, with the error `cancelled`, so `ftqueue retry` can run them again. `ftqueue work` and the workers for \
Rust and Python notice within about 2 seconds. Other workers notice when they next renew the lease.

An id can be that of a running or a waiting item. A filter finds running items, unless it has --state. It asks first; a script \
must pass --yes. `ftqueue workers` shows which items run longest.

Examples:
  ftqueue cancel reports 17
  ftqueue cancel hooks --group customer-42 --yes")]
pub(crate) struct CancelArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The ids of the items; without any, all running items that match the filter
    #[arg(value_name = "ID", conflicts_with_all = [FILTER, "dry_run"])]
    ids: Vec<u64>,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `cancel`.
pub(super) async fn cancel(arguments: CancelArguments) -> io::Result<Exit> {
    let CancelArguments { queue, ids, consent, filter } = arguments;
    let bulk = queue.bulk(Change::Cancel);
    if filter.state() == Some(ItemState::Dead) {
        tell("dead items cannot be cancelled: `ftqueue purge` removes them");
        return Ok(Exit::Usage);
    }
    if ids.is_empty() {
        let question = |items: &str| format!("Cancel {items}?");
        return bulk.by_filter((&filter, &[ItemState::Leased]), consent, Some(question)).await;
    }
    bulk.run(&Selection::from_iter(ids), "an item that is dead or finished stays as it is").await
}
