//! `ftqueue subscribe`, `unsubscribe` and `subscriptions`: which queues get the jobs of which topics.

use std::collections::{BTreeSet, HashMap};
use std::io::{self, Write as _};

use bytesize::ByteSize;
use clap::Args;
use serde::Serialize;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::queues::common::caller::{AT_ONCE, Caller};
use crate::cli::queues::common::output::{named, print, table, tell};
use crate::cli::queues::flags::options::short_text;
use crate::cli::queues::flags::queue::{queue_name, topic_name};
use crate::cli::queues::lookup::subscriptions::all;
use crate::cli::queues::lookup::{motion, names};
use crate::client::{CallError, Client, NewSubscription, Subscription};
use crate::model::operation::prefix_of;
use crate::model::operation::work::TopicPattern;
use crate::model::text::shown_apart;
use crate::net::proto::{ListQueueStatusesRequest, ListResourcesRequest};

/// The most entries of a page.
const PAGE: u32 = 1_000;

/// A queue and one of its patterns.
#[derive(Args, Debug)]
struct PatternArguments {
    /// The queue's name
    #[arg(value_name = "QUEUE", value_parser = queue_name)]
    queue: String,

    /// A topic's name, or a prefix followed by *. Put it in quotes: 'order.*'
    #[arg(value_name = "PATTERN", value_parser = pattern)]
    pattern: String,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// The arguments of `subscribe`.
#[derive(Args, Debug)]
#[command(after_help = "\
The queue gets the jobs that are published from now on, each once, however many of its patterns match. It is created if needed. \
Every deployment can run this again. Running it with or without --lossy changes the subscription.

While the queue is full, publishers are refused, and no queue gets their jobs. With --lossy, only this queue goes without them. \
Give a lossy queue a limit, with `ftqueue set --max-items`.

Examples:
  ftqueue subscribe invoices order.paid
  ftqueue subscribe dashboard 'order.*' --lossy")]
pub(crate) struct SubscribeArguments {
    #[command(flatten)]
    subscription: PatternArguments,

    /// Drop jobs that do not fit into the queue, instead of refusing their publisher
    #[arg(long)]
    lossy: bool,
}

/// Runs `subscribe`.
pub(crate) async fn subscribe(arguments: SubscribeArguments) -> io::Result<Exit> {
    let PatternArguments { queue, pattern, connection, output } = arguments.subscription;
    // The queue would miss the events that it is meant for, and nothing would tell.
    if let Some(why) = TopicPattern::new(&pattern).and_then(|it| it.warning()) {
        tell(&why);
        return Ok(Exit::Usage);
    }
    let (caller, lossy) = (Caller::new(&connection, output), arguments.lossy);
    match caller.client.subscribe(&queue, NewSubscription::new(&pattern).lossy(lossy)).await {
        Ok(created) => {
            let kind = if lossy { ", lossy" } else { "" };
            let text = format!("{} subscribes to {}{kind}", named(&queue), shown_apart(&pattern));
            let record = json!({ "queue": queue, "pattern": pattern, "lossy": lossy, "created": created.answer });
            caller.done(&text, &record)
        }
        Err(error) => caller.failed("subscribe", &error),
    }
}

fn warn_of(pattern: &str) {
    if let Some(warning) = TopicPattern::new(pattern).and_then(|it| it.warning()) {
        tell(&format!("warning: {warning}"));
    }
}

/// The arguments of `unsubscribe`.
#[derive(Args, Debug)]
#[command(after_help = "\
Give the pattern exactly as `ftqueue subscriptions` shows it. The queue keeps its jobs. If there is no such subscription, the \
command says so, and the exit code is 0.

Example:
  ftqueue unsubscribe dashboard 'order.*'")]
pub(crate) struct UnsubscribeArguments {
    #[command(flatten)]
    subscription: PatternArguments,
}

/// Runs `unsubscribe`.
pub(crate) async fn unsubscribe(arguments: UnsubscribeArguments) -> io::Result<Exit> {
    let PatternArguments { queue, pattern, connection, output } = arguments.subscription;
    let caller = Caller::new(&connection, output);
    match caller.client.unsubscribe(&queue, &pattern).await {
        Ok(removed) => {
            let verb = if removed.answer { "no longer subscribes" } else { "has no subscription" };
            let text = format!("{} {verb} to {}", named(&queue), shown_apart(&pattern));
            let record = json!({ "queue": queue, "pattern": pattern, "removed": removed.answer });
            caller.done(&text, &record)
        }
        Err(error) => caller.failed("unsubscribe", &error),
    }
}

/// The arguments of `subscriptions`.
#[derive(Args, Debug)]
#[command(after_help = "\
`jobs` and `size` are what the queue holds in all states, and its limits. `note` names a queue that is at a limit, or had no room \
for a batch within the last minute. Such a queue `holds up` its publishers, or `drops` jobs if the subscription is lossy.

Examples:
  ftqueue subscriptions
  ftqueue subscriptions invoices
  ftqueue subscriptions --topic order.paid")]
pub(crate) struct ListArguments {
    /// The queue's name; all queues if left out
    #[arg(value_name = "QUEUE", value_parser = queue_name)]
    queue: Option<String>,

    /// Only subscriptions that get the jobs of this topic
    #[arg(long, value_name = "TOPIC", value_parser = topic_name)]
    topic: Option<String>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// How full a queue is. A limit of 0 is none.
#[derive(Serialize, Clone, Copy)]
struct Fill {
    items: u64,
    max_items: u64,
    bytes: u64,
    max_bytes: u64,
    at_limit: bool,
}

/// A line of `--json`.
#[derive(Serialize)]
struct Row<'a> {
    queue: &'a str,
    pattern: &'a str,
    lossy: bool,
    #[serde(flatten)]
    fill: Fill,
    /// Whether the queue's prefix has used 80 % of its quota of memory or disk.
    near_quota: bool,
}

impl Row<'_> {
    fn cells(&self) -> [String; 6] {
        let Fill { items, max_items, bytes, max_bytes, at_limit } = self.fill;
        let of = |held: u64, most: u64, text: fn(u64) -> String| match most {
            0 => text(held),
            _ => format!("{} of {}", text(held), text(most)),
        };
        let note = match (at_limit, self.lossy) {
            (false, false) if self.near_quota => "quota: can hold up",
            (false, true) if self.near_quota => "quota: can drop",
            (false, _) => "",
            (true, false) => "full: holds up",
            (true, true) => "full: drops",
        };
        [
            named(self.queue),
            shown_apart(self.pattern),
            (if self.lossy { "lossy" } else { "strict" }).to_owned(),
            of(items, max_items, |count| count.to_string()),
            of(bytes, max_bytes, |size| ByteSize(size).to_string()),
            note.to_owned(),
        ]
    }
}

/// Runs `subscriptions`.
pub(crate) async fn list(arguments: ListArguments) -> io::Result<Exit> {
    let ListArguments { queue, topic, connection, output } = arguments;
    let (caller, queue) = (Caller::new(&connection, output), queue.as_deref());
    let calls = async {
        let subscriptions = all(&caller.client, queue, topic.as_deref()).await?;
        Ok((fills(&caller.client, &subscriptions).await?, subscriptions))
    };
    let (fills, subscriptions) = match (calls.await, queue) {
        (Ok(answers), _) => answers,
        (Err(error), None) => return caller.failed("subscriptions", &error),
        (Err(error), Some(queue)) => {
            return names::failed(&caller, "subscriptions", queue, &error).await;
        }
    };
    let tight = near_quota(&caller.client).await;
    // A queue without a fill was deleted meanwhile, and so were its subscriptions.
    let rows = subscriptions.iter().filter_map(|Subscription { queue, pattern, lossy }| {
        let near_quota = tight.contains(prefix_of(queue));
        Some(Row { queue, pattern, lossy: *lossy, fill: *fills.get(queue)?, near_quota })
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|row| row.queue);
    if caller.json {
        rows.iter().try_for_each(print)?;
    } else if rows.is_empty() {
        let none =
            queue.map_or_else(|| "there are".to_owned(), |queue| format!("{} has", named(queue)));
        let to = topic.map(|topic| format!(" to {}", shown_apart(&topic))).unwrap_or_default();
        tell(&format!("{none} no subscriptions{to}"));
    } else {
        let mut table = table(&["queue", "pattern", "kind", "jobs", "size", "note"], 3..5);
        writeln!(io::stdout(), "{}", table.add_rows(rows.iter().map(Row::cells)).trim_fmt())?;
        BTreeSet::from_iter(rows.iter().map(|row| row.pattern)).into_iter().for_each(warn_of);
    }
    Ok(Exit::Ok)
}

/// The prefixes whose quotas may refuse a call.
async fn near_quota(client: &Client) -> BTreeSet<String> {
    let all = client.read(ListResourcesRequest { limit: 1 }).await.unwrap_or_default().resources;
    let of_size = all.into_iter().filter(|it| matches!(&*it.name, "memory" | "disk"));
    let holders = of_size.flat_map(|it| it.holders).filter(|it| !it.hidden && it.quota > 0);
    holders.filter(|it| it.held >= it.quota / 5 * 4).map(|it| it.holder).collect()
}

/// Asks for each queue by its name, because a cluster can have far more queues than subscriptions.
async fn fills(
    client: &Client,
    subscriptions: &[Subscription],
) -> Result<HashMap<String, Fill>, CallError> {
    let names: BTreeSet<_> = subscriptions.iter().map(|it| it.queue.clone()).collect();
    let mut fills = HashMap::new();
    for names in Vec::from_iter(names).chunks(AT_ONCE) {
        let calls = names.iter().map(|name| tokio::spawn(fill(client.clone(), name.clone())));
        for (name, call) in names.iter().zip(calls.collect::<Vec<_>>()) {
            let fill = call.await.expect("a call does not panic")?;
            fills.extend(fill.map(|fill| (name.clone(), fill)));
        }
    }
    Ok(fills)
}

async fn fill(client: Client, name: String) -> Result<Option<Fill>, CallError> {
    let Some(queue) = client.describe_queue(&name).await? else { return Ok(None) };
    let (max_items, max_bytes) = (queue.policy().max_items, queue.policy().max_bytes);
    let items = queue.ready + queue.leased + queue.delayed + queue.dead;
    let bytes = queue.bytes();
    let reaches = |held: u64, most: u64| most > 0 && held >= most;
    let mut at_limit = reaches(items, max_items) || reaches(bytes, max_bytes);
    // A queue below its limit can still lack the room for a whole batch. The monitor has seen such refusals.
    if !at_limit && (max_items > 0 || max_bytes > 0) {
        let request = ListQueueStatusesRequest {
            prefix: name.clone(),
            page_size: PAGE,
            after: String::new(),
        };
        at_limit = motion::of_page(&client, request).await.get(&name).is_some_and(|it| it.at_limit);
    }
    Ok(Some(Fill { items, max_items, bytes, max_bytes, at_limit }))
}

fn pattern(text: &str) -> Result<String, String> {
    TopicPattern::new(text).ok_or("* is allowed only at the end")?;
    short_text(text)
}
