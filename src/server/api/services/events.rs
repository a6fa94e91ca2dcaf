//! `Monitor.ListEvents`: checks a request, and searches the replica's journal.

use super::actions;
use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::State;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::job_event::{EventKind, QueueTag};
use crate::net::proto::{ListEventsRequest, ListEventsResponse};
use crate::server::api::errors::Failure;
use crate::server::api::queues::Check;
use crate::server::journal::Search;
use crate::server::monitor::Viewer;
use crate::server::runtime::{Handle, Readiness, Refusal};

/// The search that a request asks for, with up to `most` events. Of its queue's tag, it knows at most the id.
pub(super) fn search(request: ListEventsRequest, most: usize) -> Result<Search, Failure> {
    let mut check = Check::default();
    let states = State::ALL.map(|state| (state, state.name()));
    let filter = Filter {
        states: word(&mut check, "state", &request.state, &states).into_iter().collect(),
        task: check.optional_name("task", request.task),
        group: check.optional_name("group", request.group),
        key: check.optional_name("key", request.key),
        error: check.error("error", request.error),
        headers: check.headers("headers", request.headers),
        since: given(request.since_time_ms),
        before: given(request.before_time_ms),
        ..Filter::default()
    };
    let kind = word(&mut check, "kind", &request.kind, &EventKind::NAMED);
    let token = request.page_token.parse().ok();
    if token.is_none() && !request.page_token.is_empty() {
        check.wrong(
            "page_token",
            "must be the next_page_token or end_position of an answer, or empty",
        );
    }
    check.finish().map_err(Failure::Invalid)?;
    let ListEventsRequest { queue: name, id, oldest_first, with_tracebacks, .. } = request;
    Ok(Search {
        queue: QueueTag { id: request.queue_id, check: 0 },
        name,
        id: given(id),
        kind,
        filter,
        oldest_first,
        with_tracebacks,
        token,
        most,
    })
}

/// None if the replica has no such queue, or if that is deleted and not for this viewer.
pub(super) async fn page(
    replica: &Handle,
    viewer: Viewer,
    search: Search,
) -> Result<Option<ListEventsResponse>, Refusal> {
    let name = Name::from(&*search.name);
    let queue = match (replica.read(move |queues| queues.tag_of(&name)).await?, search.queue.id) {
        (Some(queue), id) if id == 0 || id == queue.id => queue,
        (_, id @ 1..) if actions::shows(replica, &viewer, &search.name, id).await? => {
            Queues::tag_of_deleted(id, &Name::from(&*search.name))
        }
        _ => return Ok(None),
    };
    let page = replica.journal.search(Search { queue, ..search }).await;
    Ok(Some(ListEventsResponse {
        serving: *replica.readiness().borrow() == Readiness::Ready,
        ..page
    }))
}

fn given(number: u64) -> Option<u64> {
    (number > 0).then_some(number)
}

/// What a word stands for. None if it is empty.
fn word<T: Copy>(check: &mut Check, field: &str, word: &str, known: &[(T, &str)]) -> Option<T> {
    let found = known.iter().find(|(_, name)| *name == word).map(|(value, _)| *value);
    if found.is_none() && !word.is_empty() {
        let names: Vec<_> = known.iter().map(|(_, name)| *name).collect();
        check.wrong(field, format!("must be one of {}, or empty", names.join(", ")));
    }
    found
}
