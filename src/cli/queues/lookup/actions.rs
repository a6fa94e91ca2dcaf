//! Who did what to queues, from the timelines of all replicas.

use std::cmp::Reverse;

use crate::cli::output::utc::utc;
use crate::cli::queues::common::output::named;
use crate::client::{CallError, Client};
use crate::model::text::shown;
use crate::net::proto::{ListActionsRequest, ListActionsResponse, QueueAction};

/// The most actions of an answer.
pub(crate) const MOST: u32 = 1_000;

/// The deletions of queues with this name that the caller may see, newest first.
pub(crate) async fn deletions(client: &Client, queue: &str) -> Result<Vec<QueueAction>, CallError> {
    let list = read(client, (queue, &[]), MOST).await?;
    Ok(list.actions.into_iter().filter(|it| it.kind == "deleted").collect())
}

/// The last deletion of a queue, for a hint. It asks about all queues, because that is denied to nobody.
pub(crate) async fn last_deletion(client: &Client, queue: &str) -> Option<QueueAction> {
    let list = read(client, ("", &[]), MOST).await.ok()?;
    list.actions.into_iter().find(|it| it.queue == queue && it.kind == "deleted")
}

/// What the replicas know together: all actions of a queue, and the purges of the `places` of its dead letters.
pub(crate) async fn read(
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
pub(crate) fn line(action: &QueueAction) -> String {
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
