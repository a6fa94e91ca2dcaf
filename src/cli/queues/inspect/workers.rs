//! `ftqueue workers`: who holds which jobs, and who waits for some.

use std::io::{self, Write as _};

use clap::Args;
use serde_json::{Value, json};

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, print, table, tell};
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::motion::age;
use crate::net::proto::{HeldItem, ListWorkersRequest, WorkerStatus};

/// The arguments of `workers`.
#[derive(Args, Debug)]
#[command(after_help = "\
Lists the workers that hold jobs, or have asked for some in the last 70 seconds, at any replica. A worker that waits asks at \
least once a minute, so one that has stopped can be listed for that long. `longest` is the job that it has held longest.

Examples:
  ftqueue workers
  ftqueue workers mail --json | jq 'select(.items[0].held_ms > 600000)'")]
pub(crate) struct WorkersArguments {
    /// Only the workers of this queue
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: Option<String>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `workers`.
pub(crate) async fn run(arguments: WorkersArguments) -> io::Result<Exit> {
    let caller = Caller::new(&arguments.connection, arguments.output);
    let request = ListWorkersRequest { queue: arguments.queue.unwrap_or_default() };
    let list = match caller.client.read(request).await {
        Ok(list) => list,
        Err(error) => return caller.failed("workers", &error),
    };
    if caller.json {
        list.workers.iter().try_for_each(|worker| print(&record(worker)))?;
    } else if list.workers.is_empty() {
        tell("no worker holds a job, or has asked for one in the last 70 s");
    } else {
        let mut table = table(&["name", "queues", "asked", "holds", "longest"], 2..4);
        table.add_rows(list.workers.iter().map(row));
        writeln!(io::stdout(), "{}", table.trim_fmt())?;
    }
    if list.partial {
        tell("some are missing: there are over 1,000 workers or 20,000 leases");
    }
    if !list.serving {
        tell(
            "the replica that answered does not serve, so this can be outdated: see `ftqueue status`",
        );
    }
    Ok(Exit::Ok)
}

fn row(worker: &WorkerStatus) -> [String; 5] {
    let queues: Vec<_> = worker.queues.iter().map(|queue| named(queue)).collect();
    let longest =
        |it: &HeldItem| format!("{}: job {} of {}", age(it.held_ms), it.id, named(&it.queue));
    [
        if worker.name.is_empty() { "(no name)".to_owned() } else { named(&worker.name) },
        queues.join(", "),
        worker.asked_ms.map(|asked| format!("{} ago", age(asked))).unwrap_or_default(),
        worker.leased.to_string(),
        worker.items.first().map(longest).unwrap_or_default(),
    ]
}

fn record(WorkerStatus { name, queues, asked_ms, leased, items }: &WorkerStatus) -> Value {
    let item = |HeldItem { queue, id, held_ms, attempts }: &HeldItem| json!({ "queue": queue, "id": id, "held_ms": held_ms, "attempts": attempts });
    let items: Vec<_> = items.iter().map(item).collect();
    json!({ "name": name, "queues": queues, "asked_ms": asked_ms, "leased": leased, "items": items })
}
