//! How far a job is, as its sender sees it.

use serde_json::Value;

use super::wanted::Trace;
use crate::net::proto::get_job_response::State;
use crate::net::proto::{Children, GetJobResponse, Item, Progress, Saved, item, signal_wait};
use crate::server::api::queues::{kept, response};

/// The trace must have its body and its checkpoint.
pub(super) fn of(trace: Option<Trace>, as_text: bool) -> GetJobResponse {
    let empty = GetJobResponse::default();
    match trace {
        Some(Trace::Job(job)) => of_item(response::listed(job, as_text)),
        Some(Trace::Result(id, item)) => {
            let (result, progress) = kept::read(&item.content);
            GetJobResponse {
                state: State::Done.into(),
                id,
                result: Some(result),
                progress,
                ..empty
            }
        }
        None => GetJobResponse { state: State::Gone.into(), ..empty },
    }
}

fn of_item(item: Item) -> GetJobResponse {
    let unsaved = Saved::default();
    let (saved, is_delayed) =
        (item.saved.as_ref().unwrap_or(&unsaved), item.state() == item::State::Delayed);
    let live = saved.children.map_or(0, |it| it.live);
    let joins = is_delayed && saved.wait.is_some_and(|most| live > most);
    let wait = saved.wait_for.as_ref();
    let wait = wait.filter(|it| is_delayed && it.state() == signal_wait::State::Waiting);
    let state = match item.state() {
        _ if joins || wait.is_some_and(|it| !it.name.is_empty()) => State::Waiting,
        item::State::Ready | item::State::Unspecified => State::Ready,
        item::State::Leased => State::Running,
        item::State::Delayed => State::Delayed,
        item::State::Dead => State::Dead,
    };
    let own = saved.progress.filter(|_| live == 0 && saved.wait.is_none());
    let of_children = || saved.children.map(|it| of_children(it, &saved.checkpoint));
    let progress = own.or_else(of_children).or(saved.progress);
    let error = if joins || wait.is_some() { String::new() } else { item.last_error.clone() };
    let (state, id) = (state.into(), item.id);
    GetJobResponse { state, id, progress, error, item: Some(item), ..GetJobResponse::default() }
}

/// The libraries' checkpoints tell which failures a join has let pass, and how many children a spawn has yet to send.
fn of_children(children: Children, checkpoint: &[u8]) -> Progress {
    let Children { live, done, dead, removed, skipped } = children;
    let checkpoint: Value = serde_json::from_slice(checkpoint).unwrap_or_default();
    let log = checkpoint["log"].as_array().filter(|_| checkpoint["flow"] == 1);
    let mut entries = log.into_iter().flatten().rev().peekable();
    let unsent =
        entries.peek().and_then(|it| it["total"].as_u64()?.checked_sub(it["sent"].as_u64()?));
    let passed = entries.find_map(|join| {
        Some(join["bad"].as_u64()?.saturating_sub(join["skipped"].as_u64().unwrap_or(skipped)))
    });
    Progress {
        done: done + skipped + passed.unwrap_or(0).min(dead + removed),
        total: (live + done + dead + removed + skipped).saturating_add(unsent.unwrap_or(0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_adds_allowed_failures_and_unsent_children_and_any_other_adds_nothing() {
        let children = Children { live: 1, done: 2, dead: 3, removed: 1, skipped: 1 };
        for (log, done, total) in [
            (r#"{"bad": 3, "skipped": 1}, {"total": 10, "sent": 4}"#, 5, 14),
            (r#"{"total": 10, "sent": 4}, {"bad": 3}"#, 5, 8),
            (
                r#"{"bad": 99, "skipped": 0}, {"total": 18446744073709551615, "sent": 0}"#,
                7,
                u64::MAX,
            ),
            (r#"{"bad": -1}, 7, {"total": 1, "sent": 2}"#, 3, 8),
            ("{", 3, 8),
        ] {
            let checkpoint = format!(r#"{{"flow": 1, "log": [{log}]}}"#);
            assert_eq!(of_children(children, checkpoint.as_bytes()), Progress { done, total });
        }
    }
}
