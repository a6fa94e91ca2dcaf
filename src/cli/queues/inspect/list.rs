//! `ftqueue queues`: what queues hold.

use std::collections::HashMap;
use std::io::{self, IsTerminal as _, Write as _};
use std::time::Duration;

use clap::Args;
use comfy_table::{ColumnConstraint, Table};
use serde::Serialize;
use tokio::time::sleep;

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::QueueRecord;
use crate::cli::queues::common::output::{named, print, table, tell};
use crate::cli::queues::flags::overrides;
use crate::cli::queues::lookup::motion::{self, Motion};
use crate::cli::stop::signals::Signals;
use crate::client::QueueInfo;
use crate::model::operation::is_internal;
use crate::net::proto::ListQueueStatusesRequest;

/// How many queues a table has at most.
const MOST: u32 = 1_000;
/// How often `--watch` looks.
const LOOK: Duration = Duration::from_secs(1);
/// Moves the cursor to the upper left corner and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[2J";

/// The arguments of `queues`.
#[derive(Args, Debug)]
#[command(after_help = "\
`ready` jobs wait for a worker. `leased` jobs are with a worker. `delayed` jobs wait for their time or their next attempt. \
`suspended` jobs wait for a signal or their children, or sleep. That column appears only if there are any; JSON and --state count them as delayed. \
`dead` jobs expired, were cancelled or failed their last attempt: `ftqueue peek NAME --state dead` shows why, `ftqueue retry NAME` tries the failed ones again. \
The column includes those that have moved to a dead-letter queue; in JSON, they are `dead_letters`.

`age` is that of the next ready job. `in/s` and `out/s` count the jobs that were pushed and done, over the last minute. `note` \
says what is wrong, the gravest first, or how many jobs wait for a signal or sleep. `ftqueue status` says what to do. Below the table stand the overrides: see `ftqueue set --help`.

The table leaves out the internal queues of our libraries, unless PREFIX begins with `ftqueue`.

Examples:
  ftqueue queues
  ftqueue queues --watch
  ftqueue queues --json | jq -r 'select(.dead + .dead_letters > 0).name'")]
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
pub(crate) async fn queues(arguments: QueuesArguments) -> io::Result<Exit> {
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

/// A line of `--json`.
#[derive(Serialize)]
struct QueueJson<'a> {
    #[serde(flatten)]
    queue: QueueRecord<'a>,
    #[serde(flatten)]
    motion: Option<&'a Motion>,
}

async fn show_queues(caller: &Caller, arguments: &QueuesArguments) -> io::Result<Exit> {
    let (mut next, mut after) = (None, String::new());
    let (mut queues, mut moving, mut internal) = (Vec::new(), HashMap::new(), 0);
    let mut notes = String::new();
    loop {
        let page = caller.client.describe_queues(&arguments.prefix, MOST, next.as_deref()).await;
        let page = match page {
            Ok(page) => page.answer,
            Err(error) => return caller.failed("queues", &error),
        };
        next = page.next;
        let request =
            ListQueueStatusesRequest { prefix: arguments.prefix.clone(), page_size: MOST, after };
        let mut motions = motion::of_page(&caller.client, request).await;
        after = page.entries.last().map(|queue| queue.name.clone()).unwrap_or_default();
        if caller.json {
            for queue in &page.entries {
                print(&QueueJson { queue: queue.into(), motion: motions.get(&queue.name) })?;
            }
            if next.is_some() {
                continue;
            }
            return Ok(Exit::Ok);
        }
        for queue in page.entries {
            if is_internal(&queue.name) && !arguments.prefix.starts_with("ftqueue") {
                internal += 1;
            } else {
                let letters = motions.get(&queue.name).map_or(0, |it| it.dead_letters);
                let letters = queue.dead_queue().filter(|_| letters > 0).map(|name| {
                    format!(
                        "{letters} of its dead jobs moved to the dead-letter queue {}",
                        named(name)
                    )
                });
                moving.extend(motions.remove_entry(&queue.name));
                for line in overrides::lines(&queue).into_iter().chain(letters) {
                    notes += &format!("\n{}: {line}", named(&queue.name));
                }
                queues.push(queue);
            }
        }
        if next.is_some() && queues.len() < MOST as usize {
            continue;
        }
        let has_more = next.is_some() || queues.len() > MOST as usize;
        queues.truncate(MOST as usize);
        let clear = if arguments.watch && io::stdout().is_terminal() { CLEAR } else { "" };
        writeln!(io::stdout(), "{clear}{}{notes}", queues_table(&queues, &moving).trim_fmt())?;
        if internal > 0 {
            tell(&format!("and {internal} internal: see `ftqueue queues ftqueue.`"));
        }
        if has_more {
            tell(&format!("these are the first {MOST}: name a PREFIX, or use --json for all"));
        }
        return Ok(Exit::Ok);
    }
}

fn queues_table(queues: &[QueueInfo], motions: &HashMap<String, Motion>) -> Table {
    let suspended = |queue: &QueueInfo| queue.waiting_parents() + queue.waiting_for_signals();
    let has_suspended = queues.iter().any(|queue| suspended(queue) > 0);
    let mut header = vec![
        "name",
        "ready",
        "leased",
        "delayed",
        "suspended",
        "dead",
        "age",
        "in/s",
        "out/s",
        "note",
    ];
    header.retain(|title| has_suspended || *title != "suspended");
    let numbers = 1..header.len() - 1;
    let mut table = table(&header, numbers.clone());
    // If the width does not suffice, names and notes are wrapped, never numbers.
    for column in table.column_iter_mut().skip(numbers.start).take(numbers.len()) {
        column.set_constraint(ColumnConstraint::ContentWidth);
    }
    for queue in queues {
        let motion = motions.get(&queue.name);
        let dead = queue.dead + motion.map_or(0, |it| it.dead_letters);
        let live = [queue.ready, queue.leased, queue.delayed.saturating_sub(suspended(queue))];
        let counts = live.into_iter().chain(has_suspended.then(|| suspended(queue))).chain([dead]);
        let plain = || ["", "", "", if queue.paused { "paused" } else { "" }].map(str::to_owned);
        let cells = counts.map(|it| it.to_string()).chain(motion.map_or_else(plain, Motion::cells));
        table.add_row([named(&queue.name)].into_iter().chain(cells));
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::output::screen::WIDTH;

    #[test]
    fn a_table_has_80_columns_at_most_whatever_the_names() {
        let queue = |name: &str, items| {
            QueueInfo::from(crate::net::proto::Queue {
                name: name.to_owned(),
                paused: true,
                lease_duration: Duration::from_secs(60).try_into().ok(),
                max_attempts: 20,
                ready: items,
                leased: items,
                delayed: items,
                dead: items,
                ..Default::default()
            })
        };
        let long = "n".repeat(100);
        let shown =
            queues_table(&[queue(&long, 100_000_000)], &HashMap::new()).set_width(WIDTH).trim_fmt();
        assert!(shown.lines().all(|line| line.chars().count() <= usize::from(WIDTH)), "{shown}");
        assert_eq!(shown.matches('n').count(), 100 + 3, "{shown}");
        assert_eq!(shown.matches("100000000").count(), 4, "{shown}");
        let shown = queues_table(&[queue("\x1b[2J\n日本", 0)], &HashMap::new()).trim_fmt();
        assert!(shown.contains("\\u{1b}[2J\\n日本") && !shown.contains('\x1b'), "{shown}");
    }
}
