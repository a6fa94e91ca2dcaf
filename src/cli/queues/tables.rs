//! `ftqueue queues` and `ftqueue peek`: what queues hold.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;
use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use tokio::time::sleep;

use super::json::{ItemRecord, QueueRecord};
use super::{Caller, named, names, print, queue_name, tell};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::stop::signals::Signals;
use crate::client::{CallError, ItemState, Job, Queue};
use crate::text::{beginning, set_apart, shown};

/// The width of a table, whatever the terminal's: a line can be pasted anywhere.
const WIDTH: u16 = 80;
/// How many queues a table has at most, and how many queues or items a page.
const MOST: u32 = 1_000;
/// How much of a body is shown, in characters.
const BODY: usize = 24;
/// How often `--watch` looks.
const LOOK: Duration = Duration::from_secs(1);
/// Moves the cursor to the upper left corner and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[2J";

/// The arguments of `queues`.
#[derive(Args, Debug)]
#[command(after_help = "\
`ready` items wait for a worker. `leased` items are with a worker. `delayed` items failed and wait for their next attempt. \
`dead` items failed their last attempt: `ftqueue peek NAME --state dead` shows why, `ftqueue retry NAME` tries them again.

Examples:
  ftqueue queues
  ftqueue queues --watch
  ftqueue queues --json | jq -r 'select(.dead > 0).name'")]
pub(crate) struct QueuesArguments {
    /// Only queues whose names begin with this
    #[arg(value_name = "PREFIX", default_value = "", hide_default_value = true)]
    prefix: String,

    /// Refresh every second, until Ctrl-C
    #[arg(long)]
    watch: bool,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `queues`.
pub(super) async fn queues(arguments: QueuesArguments) -> io::Result<Exit> {
    let caller = Caller::new(&arguments.connection, arguments.output);
    let mut signals = Signals::new()?;
    loop {
        let look = async {
            let exit = show_queues(&caller, &arguments).await?;
            if arguments.watch {
                sleep(LOOK).await;
            }
            io::Result::Ok(exit)
        };
        tokio::select! {
            exit = look => {
                let exit = exit?;
                if !arguments.watch {
                    return Ok(exit);
                }
            }
            _ = signals.next() => return Ok(Exit::Ok),
        }
    }
}

async fn show_queues(caller: &Caller, arguments: &QueuesArguments) -> io::Result<Exit> {
    let mut next = None;
    loop {
        let page = caller.client.list_queues(&arguments.prefix, MOST, next.as_deref()).await;
        let page = match page {
            Ok(page) => page.answer,
            Err(error) => return caller.failed("queues", &error),
        };
        next = page.next;
        if caller.json {
            page.entries.iter().try_for_each(|queue| print(&QueueRecord::from(queue)))?;
            if next.is_some() {
                continue;
            }
            return Ok(Exit::Ok);
        }
        let clear = if arguments.watch && io::stdout().is_terminal() { CLEAR } else { "" };
        writeln!(io::stdout(), "{clear}{}", queues_table(&page.entries))?;
        if next.is_some() {
            tell(&format!("these are the first {MOST}: name a PREFIX, or use --json for all"));
        }
        return Ok(Exit::Ok);
    }
}

fn queues_table(queues: &[Queue]) -> String {
    let mut table = table(&["name", "ready", "leased", "delayed", "dead", "paused"], 1..5);
    for queue in queues {
        let counts =
            [queue.ready, queue.leased, queue.delayed, queue.dead].map(|it| it.to_string());
        let paused = if queue.paused { "yes" } else { "" };
        let row = [named(&queue.name)].into_iter().chain(counts).chain([paused.to_owned()]);
        table.add_row(row);
    }
    table.trim_fmt()
}

/// The arguments of `peek`.
#[derive(Args, Debug)]
#[command(after_help = "\
Lists items by id and changes nothing. A long body is cut; --json has all of it.

Examples:
  ftqueue peek mail
  ftqueue peek mail --state dead
  ftqueue peek mail --limit 1 --json | jq -r .body")]
pub(crate) struct PeekArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: String,

    /// Only items in this state
    #[arg(long, value_name = "STATE", value_parser = PossibleValuesParser::new(ItemState::ALL.map(ItemState::name)))]
    state: Option<String>,

    /// The most items to list
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// The state of this name.
pub(super) fn state(name: Option<&str>) -> Option<ItemState> {
    ItemState::ALL.into_iter().find(|state| Some(state.name()) == name)
}

/// Runs `peek`.
pub(super) async fn peek(arguments: PeekArguments) -> io::Result<Exit> {
    let caller = Caller::new(&arguments.connection, arguments.output);
    let mut table = table(&["id", "state", "attempts", "body", "last error"], 0..1);
    let (listed, more) = match list(&caller, &arguments, |item| {
        if caller.json {
            return print(&ItemRecord::listed(item));
        }
        table.add_row([
            item.id.to_string(),
            item.state.to_string(),
            item.attempts.to_string(),
            if item.is_body_lost() {
                "(lost)".to_owned()
            } else {
                set_apart(beginning(&item.body, BODY))
            },
            shown(&item.last_error),
        ]);
        Ok(())
    })
    .await?
    {
        Ok(listed) => listed,
        Err(error) => return names::failed(&caller, "peek", &arguments.queue, &error).await,
    };
    if caller.json {
        return Ok(Exit::Ok);
    }
    if listed == 0 {
        tell(&format!("{} holds no such items", named(&arguments.queue)));
        return Ok(Exit::Ok);
    }
    writeln!(io::stdout(), "{}", table.trim_fmt())?;
    if more {
        tell(&format!("there are more than these {listed}: see --limit"));
    }
    Ok(Exit::Ok)
}

/// Hands the items to `show`, page by page. Gives their number, and whether there are more.
async fn list(
    caller: &Caller,
    arguments: &PeekArguments,
    mut show: impl FnMut(&Job) -> io::Result<()>,
) -> io::Result<Result<(u32, bool), CallError>> {
    let PeekArguments { queue, limit, .. } = arguments;
    let state = state(arguments.state.as_deref());
    let (mut listed, mut next) = (0, None);
    loop {
        let size = (limit - listed).min(MOST);
        let page = match caller.client.list_jobs(queue, state, size, next.as_deref()).await {
            Ok(page) => page.answer,
            Err(error) => return Ok(Err(error)),
        };
        page.entries.iter().try_for_each(&mut show)?;
        listed += u32::try_from(page.entries.len()).unwrap_or(size).min(size);
        next = page.next;
        if next.is_none() || listed == *limit {
            return Ok(Ok((listed, next.is_some())));
        }
    }
}

/// An empty table; these columns have numbers.
fn table(header: &[&str], numbers: std::ops::Range<usize>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Dynamic).set_width(WIDTH);
    table.set_header(header);
    for column in numbers {
        if let Some(column) = table.column_mut(column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_has_80_columns_at_most_whatever_the_names() {
        let queue = |name: &str, items| Queue {
            name: name.to_owned(),
            id: 1,
            paused: true,
            lease: Duration::from_secs(60),
            max_attempts: 20,
            ready: items,
            leased: items,
            delayed: items,
            dead: items,
        };
        let long = "n".repeat(100);
        let shown = queues_table(&[queue(&long, 100_000_000), queue("\x1b[2J\n日本", 0)]);
        assert!(shown.lines().all(|line| line.chars().count() <= usize::from(WIDTH)), "{shown}");
        assert_eq!(shown.matches('n').count(), 101 + 1, "{shown}");
        assert_eq!(shown.matches("100000000").count(), 4, "{shown}");
        assert!(shown.contains("\\u{1b}[2J\\n日本") && !shown.contains('\x1b'), "{shown}");
    }
}
