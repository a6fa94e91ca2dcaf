//! `ftqueue timeline`: who did what to queues, from the timelines of all replicas.

use std::io::{self, Write as _};

use clap::Args;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::{Caller, HINT_TIMEOUT};
use crate::cli::queues::common::output::{print, tell};
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::actions::{MOST, line, read};
use crate::client::Client;
use crate::net::proto::{GetQueueReportRequest, QueueAction};

/// The arguments of `timeline`.
#[derive(Args, Debug)]
#[command(after_help = "\
Lists purges, deletions, retries, cancellations, moves and changes of settings, oldest first. Each line has the caller, its \
address and the number of jobs. Replicas keep this for as long as the job history, by default for a day.

Examples:
  ftqueue timeline
  ftqueue timeline mail --json | jq 'select(.kind == \"purged\")'")]
pub(crate) struct TimelineArguments {
    /// Only this queue, which can be deleted or internal, and the purges of its dead-letter queue
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: Option<String>,

    /// Max lines, up to 1000
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=i64::from(MOST)))]
    limit: u32,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `timeline`.
pub(crate) async fn run(arguments: TimelineArguments) -> io::Result<Exit> {
    let caller = Caller::new(&arguments.connection, arguments.output);
    let queue = arguments.queue.unwrap_or_default();
    let places = match queue.is_empty() {
        true => Vec::new(),
        false => places_of_letters(&caller.client, &queue).await,
    };
    let list = match read(&caller.client, (&queue, &places), arguments.limit).await {
        Ok(list) => list,
        Err(error) => return caller.failed("timeline", &error),
    };
    if !list.enabled {
        tell(
            "no replica that answered keeps a job history: see --journal-keep in `ftqueue serve --help`",
        );
        return Ok(Exit::Refused);
    }
    for action in list.actions.iter().rev() {
        match caller.json {
            true => print(&record(action))?,
            false => writeln!(io::stdout(), "{}", line(action))?,
        }
    }
    if list.more {
        tell(&format!("there are earlier lines than these {}: see --limit", arguments.limit));
    } else if list.actions.is_empty() {
        caller.hint(
            "the replicas that answered know of no such action: they keep each for --journal-keep",
        );
    }
    if let Some(loss) = list.losses.first() {
        let [name, source] = [&loss.queue, &queue].map(|it| quoted_visibly(it));
        caller.hint(&match places.contains(&loss.queue) {
            true => format!(
                "{name} holds the dead letters of {source}. If it lost any, get them back from a backup:\n  ftqueue export {name} --source {source} --backup FILE --purged > jobs.jsonl\n  ftqueue import {source} jobs.jsonl --dead"
            ),
            false => format!(
                "to get the jobs of {name} back from a backup:\n  ftqueue export {name} --backup FILE --purged > jobs.jsonl\n  ftqueue import {name} jobs.jsonl"
            ),
        });
        if loss.kind == "deleted" {
            caller.hint("its settings, schedules and subscriptions were deleted too: first restart a worker that declares them, or set them again. \
                Events that are published before then never reach it");
        }
    }
    Ok(Exit::Ok)
}

/// The other queues that get this one's dead letters, as far as the caller may read them. The report needs no majority.
async fn places_of_letters(client: &Client, queue: &str) -> Vec<String> {
    let report = client.read(GetQueueReportRequest { name: queue.to_owned() });
    let places = timeout(HINT_TIMEOUT, report).await.into_iter().flatten();
    places.flat_map(|it| it.dead_letters).map(|it| it.queue).filter(|it| it != queue).collect()
}

fn record(action: &QueueAction) -> Value {
    let QueueAction {
        time_ms, late, sequence, queue, kind, count, caller, address, detail, ..
    } = action;
    json!({
        "time_ms": time_ms, "late": late, "sequence": sequence, "queue": queue, "kind": kind, "count": count,
        "caller": caller, "address": address, "detail": detail,
    })
}
