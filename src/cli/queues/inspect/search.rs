//! `ftqueue search`: a key, a group or an SQS message id, in all queues.

use std::collections::BTreeMap;
use std::io::{self, Write as _};

use clap::Args;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::quoted_visibly;
use crate::cli::output::utc::utc;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, print, table, tell};
use crate::cli::stop::signals::Signals;
use crate::model::text::shown;
use crate::net::proto::{SearchHit, SearchQueuesRequest};

/// The search ends at so many hits.
const MOST: usize = 1_000;
/// After so many pages, a person is told that it goes on.
const PATIENCE: u32 = 4;

/// The arguments of `search`.
#[derive(Args, Debug)]
#[command(after_help = "\
Searches all queues that you can read: first their stored jobs, then the job history of one replica. `stored` counts the jobs \
that a queue still has. `id` and `state` are those of the newest one. Ctrl-C shows what was found so far.

Examples:
  ftqueue search customer-42
  ftqueue search 6f1c2a9e-53b7-4d10-9a4e-0c8d7b2f61e3 --json")]
pub(crate) struct SearchArguments {
    /// A whole deduplication key, group or SQS message id
    #[arg(value_name = "TEXT")]
    text: String,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// Runs `search`.
pub(crate) async fn run(arguments: SearchArguments) -> io::Result<Exit> {
    let (caller, mut signals) =
        (Caller::new(&arguments.connection, arguments.output), Signals::new()?);
    let mut request = SearchQueuesRequest { text: arguments.text, page_token: String::new() };
    let (mut hits, mut pages) = (BTreeMap::new(), 0);
    let end = loop {
        let mut page = tokio::select! {
            page = caller.client.read(request.clone()) => match page {
                Ok(page) => page,
                Err(error) => break Some(Err(error)),
            },
            _ = signals.next() => break None,
        };
        for hit in page.hits.drain(..) {
            hits.entry((hit.queue.clone(), hit.field.clone())).or_insert(hit);
        }
        if page.next_page_token.is_empty() || hits.len() >= MOST {
            break Some(Ok(page));
        }
        (request.page_token, pages) = (page.next_page_token, pages + 1);
        if pages == PATIENCE {
            caller.hint(&format!("still searching, with {} found: Ctrl-C shows them", hits.len()));
        }
    };
    let hits = Vec::from_iter(hits.into_values());
    show(&caller, &hits, &request.text)?;
    let last = match end {
        Some(Ok(last)) => last,
        Some(Err(error)) => return caller.failed("search", &error),
        None => {
            tell("interrupted: other queues can have it too");
            return Ok(Exit::Unknown);
        }
    };
    if hits.len() >= MOST {
        tell(&format!("the search has ended at {} hits: other queues can have it too", hits.len()));
    } else if hits.is_empty() {
        caller.hint("no queue that you can read has this as a whole key, group or message id");
        caller.hint(&match last.history_time_ms {
            0 => "the replica that answered has no history of finished jobs".to_owned(),
            since => format!("finished jobs are known since {}", utc(since)),
        });
    }
    if !last.serving {
        tell(
            "the replica that answered does not serve, so this can be outdated: see `ftqueue status`",
        );
    }
    Ok(Exit::Ok)
}

fn show(caller: &Caller, hits: &[SearchHit], text: &str) -> io::Result<()> {
    if caller.json {
        return hits.iter().try_for_each(|SearchHit { queue, field, stored, id, state, time_ms }| {
            print(&json!({ "queue": queue, "field": field, "stored": stored, "id": id, "state": state, "time_ms": time_ms }))
        });
    }
    let Some(first) = hits.first() else { return Ok(()) };
    let mut table = table(&["queue", "found as", "stored", "id", "state"], 2..4);
    table.add_rows(hits.iter().map(row));
    writeln!(io::stdout(), "{}", table.trim_fmt())?;
    let filter = match &*first.field {
        field @ ("key" | "group") => format!("--{field} {}", quoted_visibly(text)),
        _ => format!("--id {}", first.id),
    };
    tell(&format!(
        "for the history, run `ftqueue events {} {filter}`",
        quoted_visibly(&first.queue)
    ));
    Ok(())
}

fn row(hit: &SearchHit) -> [String; 5] {
    let [field, state] = [&hit.field, &hit.state].map(|word| shown(word).replace('_', " "));
    let id = if hit.id == 0 { String::new() } else { hit.id.to_string() };
    let state = if hit.time_ms == 0 { state } else { format!("{state} at {}", utc(hit.time_ms)) };
    [named(&hit.queue), field, hit.stored.to_string(), id, state]
}
