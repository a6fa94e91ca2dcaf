//! `ftqueue purge` and `delete`: jobs, or a whole queue, are removed for good.

use std::io;

use clap::Args;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::interruptible;
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::flags::filter::{FILTER, FilterArguments, Simple};
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::subscriptions::{self, hint_at_events};
use crate::cli::queues::lookup::{names, schedules};
use crate::cli::queues::select::bulk::{Bulk, ConsentArguments, Question, jobs_in};
use crate::cli::queues::select::flows::{self, counted};
use crate::cli::queues::select::letters::{Letters, Places};
use crate::cli::queues::select::prefix::{self, Target, TargetArguments};
use crate::client::{CallError, Change, ItemState, QueueInfo, QueueUpdate};
use crate::net::proto::RemoveItemsRequest;

/// The most jobs that one call touches. If a call reaches this number, there may be more.
const MOST: u32 = 1_000;

/// The arguments of `purge`.
#[derive(Args, Debug)]
#[command(after_help = "\
Removes jobs permanently, including those that workers hold now. The queue, its settings, its schedules and its subscriptions stay. Counts them and \
asks first, unless --id or --key names the jobs; a script must pass --yes. If --key finds jobs of several tasks, it asks too, unless \
you add --task. A filter also removes the dead letters that `ftqueue peek` finds by it. Without a filter, it also frees the keys of \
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
pub(crate) async fn purge(arguments: PurgeArguments) -> io::Result<Exit> {
    if let Some(why) = arguments.filter.contradiction() {
        tell(why);
        return Ok(Exit::Usage);
    }
    let mut bulk = Bulk::new(&arguments.queue, Change::Remove);
    hint_at_events(&bulk.caller, bulk.queue, &arguments.filter).await;
    // This changes nothing, so a signal may end the process.
    bulk.letters = match letters_of(&bulk, &arguments.filter).await {
        Ok(letters) => letters,
        Err(error) => return bulk.failed(&error).await,
    };
    let takes_dead = arguments.filter.state().is_none_or(|it| it == ItemState::Dead);
    let others = if takes_dead { 0 } else { count_dead(&bulk, &arguments).await };
    let exit = purge_jobs(&mut bulk, &arguments).await?;
    if exit == Exit::Ok
        && !arguments.consent.dry_run
        && let count @ 1.. = count_dead(&bulk, &arguments).await.saturating_sub(others)
    {
        tell(&format!(
            "{} visible as dead: such a job leaves once its worker has stopped, and its children and its failure handler have ended",
            counted(count, "removed job is still", "removed jobs are still")
        ));
    }
    Ok(exit)
}

/// How many dead jobs the arguments name, whatever state they give. It serves a hint, so it is 0 if that cannot be known.
async fn count_dead(Bulk { caller, queue, .. }: &Bulk<'_>, arguments: &PurgeArguments) -> u64 {
    let (client, filter) = (&caller.client, &arguments.filter);
    match (arguments.item_id, filter.simple()) {
        _ if caller.json => 0,
        (None, Some(Simple::All | Simple::State(_))) => {
            client.describe_queue(queue).await.ok().flatten().map_or(0, |it| it.dead)
        }
        _ if !flows::may_read(caller, queue).await => 0,
        (Some(id), _) => client.get_job(queue, id).await.is_ok().into(),
        (None, _) => {
            let mut dead = filter.for_items(&[]);
            dead.0.states.clear();
            let found = client.select_jobs(queue, &dead.state(ItemState::Dead)).await;
            found.map_or(0, |it| it.ids().len() as u64)
        }
    }
}

/// The dead letters that `peek` shows for this filter.
async fn letters_of(bulk: &Bulk<'_>, filter: &FilterArguments) -> Result<Letters, CallError> {
    let mut letters = Letters::new();
    if filter.includes_letters() {
        let places = Places::beyond(&bulk.caller, bulk.queue, filter.state().is_some()).await?;
        for (place, wanted) in places.searches(&filter.for_items(&[])) {
            let found = bulk.caller.client.select_jobs(&place.queue, &wanted).await?;
            letters.extend((!found.ids().is_empty()).then(|| (place.queue.clone(), found)));
        }
    }
    Ok(letters)
}

async fn purge_jobs(bulk: &mut Bulk<'_>, arguments: &PurgeArguments) -> io::Result<Exit> {
    let PurgeArguments { ref queue, item_id, consent, ref filter, .. } = *arguments;
    let question: Question = |items| format!("Remove {items} for good?");
    let is_named = filter.naming_key().is_some();
    if is_named && let Some(exit) = bulk.refused_for_key((filter, &[]), consent).await? {
        return Ok(exit);
    }
    let simple = filter.simple().filter(|_| !consent.dry_run && bulk.letters.is_empty());
    let state = match (item_id, simple) {
        (Some(id), _) => return interruptible(remove(bulk, 1, [Chosen::Id(id)], false)).await,
        (None, Some(Simple::Key(key))) => {
            return interruptible(remove(bulk, 1, [Chosen::Key(key)], false)).await;
        }
        (None, Some(Simple::All)) => None,
        (None, Some(Simple::State(state))) => Some(state),
        (None, None) => {
            return bulk.by_filter((filter, &[]), consent, (!is_named).then_some(question)).await;
        }
    };
    // Leased jobs come last, so that jobs handed out meanwhile are still found.
    let states = ItemState::ALL.into_iter().filter(|one| state.is_none_or(|state| state == *one));
    // This changes nothing, so a signal may end the process. If it fails, so does the removal, which then says why.
    let counts = bulk.caller.client.describe_queue(&queue.name).await.ok().flatten();
    let policy = counts.as_ref().map(QueueInfo::policy);
    let frees_keys = state.is_none() && policy.is_some_and(|it| !it.key_window.is_zero());
    let count = counts.map(|it| states.clone().map(|state| count_in(&it, state)).sum());
    if !consent.yes {
        let which = state.map_or_else(|| "all".to_owned(), |state| format!("all {state}"));
        let held = count.map(|count| {
            format!("{} holds {}. ", named(&queue.name), jobs_in(count, state.as_slice()))
        });
        let question = held.unwrap_or_default()
            + &question(&format!("{which} jobs of {}", named(&queue.name)));
        if let Some(exit) = refused(&question, "nothing was removed")? {
            return Ok(exit);
        }
    }
    interruptible(remove(bulk, count.unwrap_or(0), states.map(Chosen::State), frees_keys)).await
}

fn count_in(queue: &QueueInfo, state: ItemState) -> u64 {
    match state {
        ItemState::Ready => queue.ready,
        ItemState::Leased => queue.leased,
        ItemState::Delayed => queue.delayed,
        ItemState::Dead => queue.dead,
        ItemState::Unknown => 0,
    }
}

/// Which jobs one call removes.
#[derive(Clone, Copy)]
enum Chosen<'a> {
    Id(u64),
    Key(&'a str),
    State(ItemState),
}

/// Removes about so many jobs. That works without the permission `read`.
async fn remove(
    bulk: &mut Bulk<'_>,
    expected: u64,
    chosen: impl IntoIterator<Item = Chosen<'_>>,
    frees_keys: bool,
) -> io::Result<Exit> {
    let (client, name, mut removed) = (&bulk.caller.client, bulk.queue, 0);
    let calls = async {
        let bar = bulk.bar(expected);
        for chosen in chosen {
            let mut request = RemoveItemsRequest { queue: name.to_owned(), ..Default::default() };
            match chosen {
                Chosen::Id(id) => request.ids.push(id),
                Chosen::Key(key) => key.clone_into(&mut request.key),
                Chosen::State(state) => request.set_state(state.into()),
            }
            // A job that stays visible counts only once, so this ends.
            let mut more = MOST;
            while more == MOST {
                more = client.read(request.clone()).await?.removed;
                removed += u64::from(more);
                bar.advance(more as usize);
            }
        }
        // The keys come last. Otherwise a job that is sent meanwhile could be removed, and its key stay taken.
        if frees_keys { client.free_all_keys(name).await.map(Some) } else { Ok(None) }
    };
    match calls.await {
        Ok(Some(freed)) => {
            let keys = if freed == 1 { "key" } else { "keys" };
            let text =
                format!("removed {} of {}, and freed {freed} {keys}", jobs(removed), named(name));
            bulk.caller.done(&text, &json!({ "removed": removed, "freed_keys": freed }))
        }
        result => {
            bulk.counts.jobs = removed;
            bulk.end(result.map(drop)).await
        }
    }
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
