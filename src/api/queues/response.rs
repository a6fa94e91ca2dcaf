//! Items and queues as callers get them.

use std::time::Duration;

use crate::operation::work::{Item, QueueSummary, State};
use prost::Message as _;

use crate::operation::work::limits::MAX_ANSWER;
use crate::proto;

/// An item.
pub(super) fn item(item: Item) -> proto::Item {
    let Item { queue, id, lease, content, attempts, last_error, state, time_left } = item;
    let headers = content.headers().into_iter();
    let headers = headers.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    let milliseconds = content.push_time();
    let push_time = (milliseconds > 0).then(|| prost_types::Timestamp {
        seconds: i64::try_from(milliseconds / 1_000).unwrap_or(i64::MAX),
        nanos: i32::try_from(milliseconds % 1_000 * 1_000_000).unwrap_or_default(),
    });
    let has_time = matches!(state, State::Leased | State::Delayed);
    proto::Item {
        id,
        lease,
        queue: queue.to_string(),
        body: content.shared_body(),
        headers,
        attempts,
        last_error: last_error.as_deref().unwrap_or_default().to_owned(),
        time_left: has_time.then(|| duration(time_left)),
        push_time,
        state: state_of(state).into(),
        body_lost: content.stub().is_some(),
    }
}

/// A page of items that goes on after the id `next`. It is cut to [`MAX_ANSWER`] bytes, but has at least one item.
///
/// The state machine counts only bodies and headers. Errors and names can take as much again.
pub(super) fn page(
    items: Vec<Item>,
    mut next: Option<u64>,
    sequence: u64,
) -> proto::ListItemsResponse {
    let next_page_token = u64::MAX.to_string();
    let mut page = proto::ListItemsResponse { items: Vec::new(), next_page_token, sequence };
    let mut bytes = page.encoded_len();
    for item in items.into_iter().map(item) {
        let length = item.encoded_len();
        // With its tag and its length.
        bytes += 1 + prost::length_delimiter_len(length) + length;
        if let Some(last) = page.items.last().filter(|_| bytes > MAX_ANSWER) {
            next = Some(last.id);
            break;
        }
        page.items.push(item);
    }
    page.next_page_token = next.map(|id| id.to_string()).unwrap_or_default();
    page
}

/// A queue.
pub(super) fn queue(queue: &QueueSummary) -> proto::Queue {
    proto::Queue {
        name: queue.name.to_string(),
        queue_id: queue.id,
        paused: queue.settings.paused,
        lease_duration: Some(duration(Duration::from_secs(queue.settings.lease.into()))),
        max_attempts: queue.settings.max_attempts,
        ready: queue.count(State::Ready),
        leased: queue.count(State::Leased),
        delayed: queue.count(State::Delayed),
        dead: queue.count(State::Dead),
    }
}

fn state_of(state: State) -> proto::item::State {
    match state {
        State::Ready => proto::item::State::Ready,
        State::Leased => proto::item::State::Leased,
        State::Delayed => proto::item::State::Delayed,
        State::Dead => proto::item::State::Dead,
    }
}

fn duration(duration: Duration) -> prost_types::Duration {
    duration.try_into().expect("it is a few hours at most")
}
