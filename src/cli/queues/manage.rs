//! `ftqueue retry`, `purge` and `delete`: what an operator does to many items.

use std::io::{self, IsTerminal as _, Write as _};

use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;

use super::options::short_text;
use super::{Caller, interruptible, items, named, names, peek, queue_name, schedule, tell};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::client::{CallError, ItemState, QueueUpdate, Remove};
use crate::operation::work::limits::MAX_IDS;

/// The most items that one call touches. If a call reaches this number, there may be more.
const MOST: u32 = 1_000;

/// A queue, and how it is called.
#[derive(Args, Debug)]
pub(super) struct QueueArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name)]
    pub(super) name: String,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

impl QueueArguments {
    pub(super) fn caller(&self) -> Caller {
        Caller::new(&self.connection, self.output)
    }
}

/// The arguments of `retry`.
#[derive(Args, Debug)]
#[command(after_help = "\
Each item gets the queue's full number of attempts again. One that dies again while this runs stays dead. `ftqueue peek NAME \
--state dead` shows why they failed.

Examples:
  ftqueue retry mail
  ftqueue retry mail 17 18")]
pub(crate) struct RetryArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The ids of the items; without any, all dead items
    #[arg(value_name = "ID")]
    ids: Vec<u64>,
}

/// Runs `retry`.
pub(super) async fn retry(arguments: RetryArguments) -> io::Result<Exit> {
    let RetryArguments { queue, mut ids } = arguments;
    ids.sort_unstable();
    ids.dedup();
    let (caller, name) = (queue.caller(), &queue.name);
    let mut retried = 0;
    let calls = async {
        if ids.is_empty() {
            caller.client.retry_all(name, |so_far| retried = so_far).await?;
        }
        for ids in ids.chunks(MAX_IDS) {
            retried += u64::from(caller.client.retry_items(name, ids).await?.answer);
        }
        Ok(())
    };
    if let Err(error) = calls.await {
        return incomplete(&caller, name, ("retry", "retried"), retried, &error).await;
    }
    let text = format!("retried {} of {}", items(retried), named(name));
    caller.done(&text, &json!({ "retried": retried }))
}

/// The arguments of `purge`.
#[derive(Args, Debug)]
#[command(after_help = "\
Removes items for good, including those that workers hold now. The queue, its settings and its schedules stay. Asks \
first, unless --id or --key names the items; a script must pass --yes.

Examples:
  ftqueue purge mail
  ftqueue purge mail --state dead --yes
  ftqueue purge mail --key reminder-7")]
pub(crate) struct PurgeArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// Only items in this state
    #[arg(long, value_name = "STATE", value_parser = PossibleValuesParser::new(ItemState::ALL.map(ItemState::name)))]
    state: Option<String>,

    /// Only the item with this id
    #[arg(long = "id", value_name = "N", conflicts_with_all = ["state", "key"])]
    item_id: Option<u64>,

    /// Only items with this key
    #[arg(long, value_name = "KEY", value_parser = short_text, conflicts_with = "state")]
    key: Option<String>,

    /// Do not ask
    #[arg(long)]
    yes: bool,
}

/// Runs `purge`.
pub(super) async fn purge(arguments: PurgeArguments) -> io::Result<Exit> {
    let PurgeArguments { queue, state, item_id, key, yes } = arguments;
    if let Some(chosen) = item_id.map(Chosen::Id).or_else(|| key.as_deref().map(Chosen::Key)) {
        return interruptible(remove(&queue, [chosen])).await;
    }
    let state = peek::state(state.as_deref());
    if !yes {
        let which = state.map_or_else(|| "all".to_owned(), |state| format!("all {state}"));
        let question = format!("Remove {which} items of {} for good?", named(&queue.name));
        if let Some(exit) = refused(&question, "nothing was removed")? {
            return Ok(exit);
        }
    }
    // Leased items come last, so that items handed out meanwhile are still found.
    let states = ItemState::ALL.into_iter().filter(|one| state.is_none_or(|state| state == *one));
    interruptible(remove(&queue, states.map(Chosen::State))).await
}

/// Which items one call removes.
#[derive(Clone, Copy)]
enum Chosen<'a> {
    Id(u64),
    Key(&'a str),
    State(ItemState),
}

/// Asks a person; gives the exit code if the answer is no, or nobody is there. No call may be in flight: a signal ends the
/// process.
fn refused(question: &str, nothing: &str) -> io::Result<Option<Exit>> {
    if !io::stdin().is_terminal() {
        tell(&format!("{question} Cannot ask without a terminal: pass --yes"));
        return Ok(Some(Exit::Usage));
    }
    write!(io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    if ["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()) {
        return Ok(None);
    }
    tell(nothing);
    Ok(Some(Exit::Refused))
}

async fn remove(
    queue: &QueueArguments,
    chosen: impl IntoIterator<Item = Chosen<'_>>,
) -> io::Result<Exit> {
    let caller = queue.caller();
    let mut removed = 0;
    let (client, name) = (&caller.client, &queue.name);
    for chosen in chosen {
        loop {
            let called = match chosen {
                Chosen::Id(id) => client.remove_items(name, Remove::Ids(&[id])).await,
                Chosen::Key(key) => client.remove_by_key(name, key).await,
                Chosen::State(state) => client.remove_items(name, Remove::State(state)).await,
            };
            match called {
                Ok(more) => {
                    removed += u64::from(more.answer);
                    if more.answer < MOST {
                        break;
                    }
                }
                Err(error) => {
                    let words = ("purge", "removed");
                    return incomplete(&caller, &queue.name, words, removed, &error).await;
                }
            }
        }
    }
    let text = format!("removed {} of {}", items(removed), named(&queue.name));
    caller.done(&text, &json!({ "removed": removed }))
}

/// A call failed after others had done a part of the work.
async fn incomplete(
    caller: &Caller,
    queue: &str,
    (what, done): (&str, &str),
    count: u64,
    error: &CallError,
) -> io::Result<Exit> {
    let exit = names::failed(caller, what, queue, error).await?;
    if count > 0 {
        tell(&format!("  before   {done} {}", items(count)));
    }
    Ok(exit)
}

/// The arguments of `delete`.
#[derive(Args, Debug)]
#[command(after_help = "\
Deletes the queue, its settings, its schedules and all its items, including those that workers hold now. To keep the queue, use \
`ftqueue purge`. If it has items or schedules, this asks first; a script must pass --yes.

Examples:
  ftqueue delete mail
  ftqueue delete mail --yes")]
pub(crate) struct DeleteArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// Do not ask
    #[arg(long)]
    yes: bool,
}

/// Runs `delete`.
pub(super) async fn delete(arguments: DeleteArguments) -> io::Result<Exit> {
    let DeleteArguments { queue, yes } = arguments;
    let caller = queue.caller();
    if !yes {
        // This changes nothing, so a signal may end the process.
        let held = match names::set(&caller.client, &queue.name, QueueUpdate::default()).await {
            Ok(found) => found.ready + found.leased + found.delayed + found.dead,
            Err(error) => return names::failed(&caller, "delete", &queue.name, &error).await,
        };
        let schedules = match schedule::all(&caller.client, &queue.name).await {
            Ok(schedules) => schedules.len(),
            // There are none before all replicas are upgraded.
            Err(error) if ["METHOD_UNKNOWN", "UPGRADE_UNDER_WAY"].contains(&error.reason()) => 0,
            Err(error) => return names::failed(&caller, "delete", &queue.name, &error).await,
        };
        let (name, its_items) = (named(&queue.name), items(held));
        let question = match schedules {
            0 => format!("Delete {name} and its {its_items} for good?"),
            1 => format!("Delete {name}, its schedule and its {its_items} for good?"),
            _ => format!("Delete {name}, its {schedules} schedules and its {its_items} for good?"),
        };
        if (held > 0 || schedules > 0)
            && let Some(exit) = refused(&question, "nothing was deleted")?
        {
            return Ok(exit);
        }
    }
    interruptible(async {
        match caller.client.delete_queue(&queue.name).await {
            Ok(_) => {
                let text = format!("deleted {}", named(&queue.name));
                caller.done(&text, &json!({ "deleted": queue.name }))
            }
            Err(error) => names::failed(&caller, "delete", &queue.name, &error).await,
        }
    })
    .await
}
