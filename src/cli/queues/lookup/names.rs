//! Queues that people name: whether there is one, and which one they can have meant.

use std::io;

use super::actions;
use crate::cli::exit::Exit;
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, tell};
use crate::client::{CallError, Client, QueueInfo, QueueUpdate};

/// The similarity, from 0 to 1, at which a name counts as a misspelling of another. clap uses the same for flags.
const SIMILAR: f64 = 0.7;
/// How many pages of names are compared, of 1,000 each.
const PAGES: usize = 10;

/// Changes the settings of a queue that exists. `Client::update_queue` would make one.
///
/// # Errors
/// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
pub(crate) async fn set(
    client: &Client,
    queue: &str,
    update: QueueUpdate,
) -> Result<QueueInfo, CallError> {
    client.update_queue(queue, update.must_exist(true)).await.map(|set| set.answer)
}

/// Tells why a call about a queue failed, and who deleted it or which queue can have been meant; gives the exit code.
pub(crate) async fn failed(
    caller: &Caller,
    what: &str,
    queue: &str,
    error: &CallError,
) -> io::Result<Exit> {
    let exit = caller.failed(what, error)?;
    if !is_missing(error) || caller.json {
        return Ok(exit);
    }
    if let Some(last) = actions::last_deletion(&caller.client, queue).await {
        tell(&format!("  before   {}", actions::line(&last)));
        let name = quoted_visibly(queue);
        tell(&format!(
            "  hint     see `ftqueue timeline {name}` and `ftqueue events {name} --deleted`"
        ));
    } else if let Some(meant) = nearest(&caller.client, queue).await {
        tell(&format!("  hint     did you mean {}?", named(&meant)));
    }
    Ok(exit)
}

/// Tells a person who waits for the jobs of a queue that there is no such queue.
pub(crate) async fn tell_if_missing(client: &Client, queue: &str, tell: impl Fn(&str)) {
    if client.get_queue(queue).await.is_err_and(|error| is_missing(&error)) {
        let meant = nearest(client, queue).await;
        let meant = meant.map(|meant| format!("; did you mean {}?", named(&meant)));
        tell(&format!("there is no queue {} yet{}", named(queue), meant.unwrap_or_default()));
    }
}

pub(crate) fn is_missing(error: &CallError) -> bool {
    error.reason() == "QUEUE_NOT_FOUND"
}

/// The queue whose name is most similar, if one is.
async fn nearest(client: &Client, name: &str) -> Option<String> {
    best(client, SIMILAR, |other| strsim::jaro(name, other)).await
}

/// Another queue whose name differs only as a typo would. A new queue is often meant, so this is stricter than [`nearest`].
pub(crate) async fn misspelt(client: &Client, name: &str) -> Option<String> {
    best(
        client,
        0.0,
        |other| if is_typo(name, other) { strsim::jaro(name, other) + 1.0 } else { 0.0 },
    )
    .await
}

/// Names such as `shard-1` and `shard-2`, or `mail.eu` and `mail.us`, differ on purpose.
fn is_typo(name: &str, other: &str) -> bool {
    let letters = |name: &str| name.to_lowercase().replace(|it: char| it.is_ascii_digit(), "");
    let has_short_end =
        name.rsplit(['.', '-', '_', ':', '/']).next().is_some_and(|it| it.len() < 3);
    match strsim::osa_distance(&letters(name), &letters(other)) {
        0 => name != other && name.to_lowercase() == other.to_lowercase(),
        1 => name.len() >= 4 && !has_short_end,
        _ => false,
    }
}

/// The queue with the highest likeness above `least`.
async fn best(client: &Client, least: f64, likeness: impl Fn(&str) -> f64) -> Option<String> {
    let mut best = (least, None);
    let mut next = None;
    for _ in 0..PAGES {
        let page = client.describe_queues("", 1_000, next.as_deref()).await.ok()?.answer;
        for queue in page.entries {
            let likeness = likeness(&queue.name);
            if likeness > best.0 {
                best = (likeness, Some(queue.name));
            }
        }
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    best.1
}
