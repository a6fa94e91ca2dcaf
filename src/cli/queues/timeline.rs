//! `ftqueue timeline`: who did what to queues, from the timelines of all replicas.

use std::cmp::Reverse;
use std::io::{self, Write as _};

use clap::Args;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{Caller, HINT_TIMEOUT, named, print, queue_name, tell};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::quoted_visibly;
use crate::cli::output::utc::utc;
use crate::client::{CallError, Client};
use crate::model::text::shown;
use crate::net::proto::{
    GetQueueReportRequest, ListActionsRequest, ListActionsResponse, QueueAction,
};

/// The most actions of an answer.
const MOST: u32 = 1_000;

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
pub(super) async fn run(arguments: TimelineArguments) -> io::Result<Exit> {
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

/// The deletions of queues with this name that the caller may see, newest first.
pub(super) async fn deletions(client: &Client, queue: &str) -> Result<Vec<QueueAction>, CallError> {
    let list = read(client, (queue, &[]), MOST).await?;
    Ok(list.actions.into_iter().filter(|it| it.kind == "deleted").collect())
}

/// The last deletion of a queue, for a hint. It asks about all queues, because that is denied to nobody.
pub(super) async fn last_deletion(client: &Client, queue: &str) -> Option<QueueAction> {
    let list = read(client, ("", &[]), MOST).await.ok()?;
    list.actions.into_iter().find(|it| it.queue == queue && it.kind == "deleted")
}

/// The other queues that get this one's dead letters, as far as the caller may read them. The report needs no majority.
async fn places_of_letters(client: &Client, queue: &str) -> Vec<String> {
    let report = client.read(GetQueueReportRequest { name: queue.to_owned() });
    let places = timeout(HINT_TIMEOUT, report).await.into_iter().flatten();
    places.flat_map(|it| it.dead_letters).map(|it| it.queue).filter(|it| it != queue).collect()
}

/// What the replicas know together: all actions of a queue, and the purges of the `places` of its dead letters.
async fn read(
    client: &Client,
    (queue, places): (&str, &[String]),
    limit: u32,
) -> Result<ListActionsResponse, CallError> {
    let mut all = ListActionsResponse::default();
    let ask = |queue: &str, limit| {
        client.read_everywhere(ListActionsRequest { queue: queue.to_owned(), limit })
    };
    for answer in ask(queue, limit).await? {
        all.actions.extend(answer.actions);
        all.losses.extend(answer.losses);
        all.more |= answer.more;
        all.enabled |= answer.enabled;
    }
    for place in places {
        for answer in ask(place, MOST).await? {
            all.actions.extend(answer.actions.into_iter().filter(|it| it.kind == "purged"));
            all.losses.extend(answer.losses.into_iter().filter(|it| it.kind == "purged"));
        }
    }
    (all.actions, all.losses) = (merged(all.actions), merged(all.losses));
    all.more |= all.actions.len() > limit as usize;
    all.actions.truncate(limit as usize);
    Ok(all)
}

/// Each action once, newest first. A replica that lags or was away has only a part of one, so the fullest copy counts.
fn merged(mut copies: Vec<QueueAction>) -> Vec<QueueAction> {
    copies.sort_by_key(|it| (Reverse(it.count), it.late));
    let mut all: Vec<QueueAction> = Vec::new();
    for copy in copies {
        let is_same = |it: &QueueAction| {
            (it.queue_id, &it.kind, &it.detail) == (copy.queue_id, &copy.kind, &copy.detail)
                && (&it.caller, &it.address) == (&copy.caller, &copy.address)
                && it.first_position <= copy.last_position
                && copy.first_position <= it.last_position
        };
        if !all.iter().any(is_same) {
            all.push(copy);
        }
    }
    all.sort_by(|one, other| other.last_position.cmp(&one.last_position));
    all
}

/// The detail comes last, so that no text in it can pass for the caller.
pub(super) fn line(action: &QueueAction) -> String {
    let jobs = format!("{} job{}", action.count, if action.count == 1 { "" } else { "s" });
    let what = match &*action.kind {
        "set" => "settings changed".to_owned(),
        "deleted" => format!("deleted with {jobs}"),
        kind => format!("{jobs} {}", shown(kind)),
    };
    let who = match (&*action.caller, &*action.address) {
        (_, "") => String::new(),
        ("", address) => format!(" by {}", shown(address)),
        (caller, address) => format!(" by {} ({})", shown(caller), shown(address)),
    };
    let colon = if action.detail.is_empty() { "" } else { ": " };
    let late = if action.late { " (happened earlier)" } else { "" };
    format!(
        "{}  {}  {what}{who}{late}{colon}{}",
        utc(action.time_ms),
        named(&action.queue),
        shown(&action.detail)
    )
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_an_action_give_way_to_the_whole() {
        let copy = |caller: &str, first: u64, last: u64| QueueAction {
            caller: caller.to_owned(),
            first_position: first.to_string(),
            last_position: last.to_string(),
            count: last - first + 1,
            ..QueueAction::default()
        };
        let whole = [copy("al", 7, 7), copy("al", 1, 5), copy("bo", 3, 3)];
        assert_eq!(
            merged([&[copy("al", 1, 2), copy("al", 4, 5)][..], &whole, &whole].concat()),
            whole
        );
    }
}
