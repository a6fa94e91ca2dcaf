//! `ftqueue purge` and `delete`: jobs, or a whole queue, are removed for good.

use std::io;

use clap::Args;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::interruptible;
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::output::{jobs, named};
use crate::cli::queues::flags::filter::{FILTER, FilterArguments};
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::{names, schedules, subscriptions};
use crate::cli::queues::select::bulk::{Bulk, ConsentArguments};
use crate::cli::queues::select::prefix::{self, Target, TargetArguments};
use crate::client::QueueUpdate;
use crate::net::proto::change_jobs_request::Change;

/// The arguments of `purge`.
#[derive(Args, Debug)]
#[command(after_help = "\
Removes jobs permanently, including those that workers hold now. The queue, its settings, its schedules and its subscriptions stay. Counts them and \
asks first, unless --id or --key names the jobs; a script must pass --yes. If --key finds jobs of several tasks, it asks too, unless \
you add --task. An id or a filter also removes the dead letters that `ftqueue peek` finds by it. Without a filter, it also frees the keys of \
the queue's --key-window, so that the same jobs can be sent again. To save jobs before they are removed, use `ftqueue export --remove`.

A job takes its descendants along, in all queues. If others wait for it, it stays visible as dead until its worker has stopped, and \
its children and its failure handler have ended. It then leaves by itself, unless a handler that has failed needs its steps. A job that was not dead gets no handler. Handlers \
are jobs too: to let them run, cancel the jobs, and purge only with --state dead.

Examples:
  ftqueue purge mail
  ftqueue purge mail --state dead --yes
  ftqueue purge mail --key order-7 --task remind
  ftqueue purge hooks --group customer-42 --before 2d")]
pub(crate) struct PurgeArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// Only the job with this id
    #[arg(long = "id", value_name = "N", conflicts_with_all = [FILTER, "dry_run"])]
    item_id: Option<u64>,

    #[command(flatten)]
    consent: ConsentArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `purge`.
pub(crate) async fn purge(
    PurgeArguments { queue, item_id, consent, filter }: PurgeArguments,
) -> io::Result<Exit> {
    let bulk = Bulk::new(queue.caller(), (&queue.name, Change::Remove), &filter, &[]);
    if let Some(id) = item_id {
        return bulk.by_ids(&[id]).await;
    }
    // Also an empty queue asks, so that a script without --yes fails before it matters.
    let asks = |found| filter.is_at_most_state() || found > 0 && filter.naming_key().is_none();
    bulk.by_filter(consent, |jobs, dry| asks(dry.found).then(|| format!("Remove {jobs} for good?")))
        .await
}

/// The arguments of `delete`.
#[derive(Args, Debug)]
#[command(after_help = "\
Deletes the queue, its settings, its schedules, its subscriptions and all its jobs, including those that workers hold now. It misses all events until it subscribes again. To keep the queue, use \
`ftqueue purge`. If it has jobs, schedules or subscriptions, this asks first; a script must pass --yes. --prefix always asks, \
and also deletes the queues that hold the results of its queues.

Examples:
  ftqueue delete mail
  ftqueue delete mail --yes
  ftqueue delete --prefix billing")]
pub(crate) struct DeleteArguments {
    #[command(flatten)]
    target: TargetArguments,

    /// Do not ask
    #[arg(long)]
    yes: bool,
}

/// Runs `delete`.
pub(crate) async fn delete(arguments: DeleteArguments) -> io::Result<Exit> {
    let DeleteArguments { target, yes } = arguments;
    let caller = target.caller();
    let name = match target.get() {
        Target::Queue(name) => name,
        Target::Prefix(many) => return prefix::delete(&caller, many, yes).await,
    };
    if !yes {
        // This removes nothing, so a signal may end the process.
        let client = &caller.client;
        let counts = async {
            let found = names::set(client, name, QueueUpdate::default()).await?;
            let schedules = schedules::all(client, name).await?.len();
            let subscriptions = subscriptions::all(client, Some(name), None).await?.len();
            Ok((found.ready + found.leased + found.delayed + found.dead, schedules, subscriptions))
        };
        let (held, schedules, subscriptions) = match counts.await {
            Ok(counts) => counts,
            Err(error) => return names::failed(&caller, "delete", name, &error).await,
        };
        let its = |count, what: &str| match count {
            0 => String::new(),
            1 => format!(", its {what}"),
            _ => format!(", its {count} {what}s"),
        };
        let others = its(schedules, "schedule") + &its(subscriptions, "subscription");
        let question = format!("Delete {}{others} and its {} for good?", named(name), jobs(held));
        if (held > 0 || !others.is_empty())
            && let Some(exit) = refused(&question, "nothing was deleted")?
        {
            return Ok(exit);
        }
    }
    interruptible(async {
        match caller.client.delete_queue(name).await {
            Ok(_) => {
                let text = format!("deleted {}", named(name));
                caller.done(&text, &json!({ "deleted": name }))
            }
            Err(error) => names::failed(&caller, "delete", name, &error).await,
        }
    })
    .await
}
