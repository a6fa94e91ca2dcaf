//! `ftqueue queues`: what queues hold.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use clap::Args;
use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use tokio::time::sleep;

use super::json::QueueRecord;
use super::{Caller, named, print, tell};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::stop::signals::Signals;
use crate::client::Queue;

/// The width of a table, whatever the terminal's: a line can be pasted anywhere.
const WIDTH: u16 = 80;
/// How many queues a table has at most.
const MOST: u32 = 1_000;
/// How often `--watch` looks.
const LOOK: Duration = Duration::from_secs(1);
/// Moves the cursor to the upper left corner and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[2J";

/// The arguments of `queues`.
#[derive(Args, Debug)]
#[command(after_help = "\
`ready` items wait for a worker. `leased` items are with a worker. `delayed` items wait for their time or their next attempt. \
`dead` items expired or failed their last attempt: `ftqueue peek NAME --state dead` shows why, `ftqueue retry NAME` tries them again.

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
        let page = caller.client.describe_queues(&arguments.prefix, MOST, next.as_deref()).await;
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
        let queues: Vec<_> = page.entries.into_iter().map(Queue::from).collect();
        writeln!(io::stdout(), "{clear}{}", queues_table(&queues))?;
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

/// An empty table; these columns have numbers.
pub(super) fn table(header: &[&str], numbers: std::ops::Range<usize>) -> Table {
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
