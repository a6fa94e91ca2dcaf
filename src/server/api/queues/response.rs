//! Items and schedules as callers get them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;

use super::times::{date, duration, now, timestamp};
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_NAME};
use crate::model::operation::work::{
    Content, Flow, Handled, Item, KeyStatus, Life, Past, Saved, Schedule, Source, State,
};
use crate::net::proto;

/// An item.
pub(super) fn item(item: Item, as_text: bool) -> proto::Item {
    let (body_lost, content) = (super::bodies::stubs_of(&item) > 0, item.shown_content());
    let Item {
        queue,
        id,
        lease,
        content: _,
        attempts,
        last_error,
        suspect,
        max_attempts,
        state,
        time_left,
        delay_end,
        expires,
        worker,
        past,
        flow,
        waits_for,
        is_outdated,
        dead_checkpoint,
        dead_archive,
    } = item;
    let Flow { parent, saved, failure, life, .. } = flow.map(|flow| *flow).unwrap_or_default();
    let life = life.map_or(Life::NONE, |it| *it);
    let Past { first_time, move_time, source } = past.map(|past| *past).unwrap_or_default();
    let time = |time: u64| (time > 0).then(|| timestamp(time));
    let (options, push_time) = (content.options(), content.push_time());
    let due = options.due_after(life.first_push.unwrap_or(push_time), push_time);
    let removal = options.removal(push_time);
    let time_left = match (state, due) {
        _ if life.is_blocked || life.retry.is_some() => None,
        (State::Delayed, _) if saved.as_deref().is_some_and(Saved::must_wait) => {
            let end = saved.as_ref().and_then(|it| it.mailbox.as_ref()?.open_wait()?.end);
            end.map(|end| Duration::from_millis(end.saturating_sub(now())))
        }
        // The state machine does not know wall-clock time.
        _ if let Some(end) = delay_end => Some(Duration::from_millis(end.saturating_sub(now()))),
        (State::Delayed, Some(due)) if lease == 0 => {
            Some(Duration::from_millis(due.saturating_sub(now())))
        }
        (State::Leased | State::Delayed, _) => Some(time_left),
        (State::Ready | State::Dead, _) => None,
    };

    // Only a test server stores both: see `follow_test_clock`.
    let given_expiry = options.due_time.zip(options.delay).map(|(due, ttl)| date(due + ttl));
    let (body, body_text) = body(&content, as_text && !body_lost);
    proto::Item {
        id,
        lease,
        queue: queue.to_string(),
        body,
        text: body_text,
        headers: headers(&content),
        attempts,
        last_error: text(last_error),
        time_left: time_left.map(duration),
        push_time: time(push_time),
        state: state_of(state).into(),
        body_lost,
        group: text(options.group),
        due_time: options
            .due_time
            .filter(|it| due == Some(*it))
            .map(date)
            .or_else(|| due.map(timestamp)),
        priority: options.priority.unwrap_or(0),
        key: text(options.key),
        replace: options.replace.is_some(),
        expire_time: expires.map(|time| given_expiry.unwrap_or_else(|| timestamp(time))),
        worker: text(worker),
        waits_for,
        topic: text(options.topic),
        first_time: time(first_time),
        source: source.map(|Source { queue, id, attempts }| proto::Source {
            queue: queue.to_string(),
            id,
            attempts,
        }),
        move_time: time(move_time),
        suspect,
        max_attempts,
        task: String::new(),
        saved: saved.as_deref().map(super::flows::saved),
        child: parent.is_some(),
        parent: None,
        failure: failure.map(|it| proto::Failure {
            checkpoint: dead_checkpoint.map(|it| it.body().to_vec()).unwrap_or_default(),
            archive_bytes: dead_archive,
            ..super::flows::failure(*it)
        }),
        key_scope: text(options.key_scope),
        remove_time: removal.map(timestamp),
        handler: handler_of(life.handler).into(),
        outdated: is_outdated,
    }
}

fn handler_of(handled: Handled) -> proto::item::Handler {
    match handled {
        Handled::Unknown | Handled::Absent => proto::item::Handler::Unspecified,
        Handled::Pending => proto::item::Handler::Pending,
        Handled::Succeeded => proto::item::Handler::Succeeded,
        Handled::Failed => proto::item::Handler::Failed,
    }
}

/// The same with its task. Workers do not pay for that.
pub(super) fn listed(listed: Item, as_text: bool) -> proto::Item {
    let task = String::from_utf8_lossy(listed.shown_content().task()).into_owned();
    proto::Item { task, ..item(listed, as_text) }
}

/// A schedule of this queue.
pub(super) fn schedule(queue: &str, schedule: &Schedule, as_text: bool) -> proto::Schedule {
    let Schedule { name, cron, zone, item, next: _, last: _, skips } = schedule;
    let options = item.options();
    let time = |time: u64| (time > 0).then(|| date(time));
    let (body, body_text) = body(item, as_text);
    proto::Schedule {
        queue: queue.to_owned(),
        name: name.to_string(),
        cron: cron.to_string(),
        time_zone: zone.to_string(),
        item: Some(proto::NewItem {
            body,
            text: body_text.unwrap_or_default(),
            headers: headers(item),
            group: text(options.group),
            delay: None,
            due_time: None,
            priority: options.priority.unwrap_or(0),
            key: text(options.key),
            ttl: options.ttl.map(Duration::from_millis).map(duration),
            replace: options.replace.is_some(),
            key_scope: text(options.key_scope),
            max_age: options.max_age.map(Duration::from_millis).map(duration),
            keep_key: options.keep_key.map(|it| duration(Duration::from_secs(it.into()))),
            key_window: options.key_window.map(|it| duration(Duration::from_secs(it.into()))),
            on_failure: options.on_failure.is_some(),
            max_delay: options.max_delay.map(Duration::from_millis).map(duration),
        }),
        next_time: Some(date(crate::core::jobs::cron::next_time(schedule))),
        last_time: time(schedule.last_pushed()),
        skipped: skips.count,
        last_skipped_time: time(skips.last),
    }
}

pub(super) fn key(
    KeyStatus { holder, kept_for }: KeyStatus,
    sequence: u64,
) -> proto::GetKeyResponse {
    let taken = holder.is_some() || kept_for.is_some();
    proto::GetKeyResponse {
        taken,
        sequence,
        holder: holder.unwrap_or(0),
        kept_for: kept_for.map(duration),
    }
}

/// The fields `body` and `text`. Only one has the body, so an answer takes the same space in both forms.
fn body(content: &Content, as_text: bool) -> (Bytes, Option<String>) {
    match as_text.then(|| str::from_utf8(content.body())) {
        Some(Ok(text)) => (Bytes::new(), Some(text.to_owned())),
        _ => (content.shared_body(), None),
    }
}

fn headers(content: &Content) -> HashMap<String, String> {
    content.headers().into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn text(text: Option<Arc<str>>) -> String {
    text.as_deref().unwrap_or_default().to_owned()
}

/// A page of items that continues after the id `next`. It is cut to [`MAX_ANSWER`] bytes, but has at least one item.
///
/// The state machine counts only bodies and headers. Errors and names can take as much again.
pub(super) fn page(
    items: Vec<Item>,
    mut next: Option<u64>,
    sequence: u64,
    as_text: bool,
) -> proto::ListItemsResponse {
    let next_page_token = u64::MAX.to_string();
    let mut page = proto::ListItemsResponse { items: Vec::new(), next_page_token, sequence };
    let mut bytes = page.encoded_len();
    for item in items.into_iter().map(|it| listed(it, as_text)) {
        // With its tag and its length, and with space for `waits_for` and `parent`.
        let length = item.encoded_len()
            + if item.group.is_empty() { 0 } else { 12 }
            + if item.child { MAX_NAME + 16 } else { 0 };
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

fn state_of(state: State) -> proto::item::State {
    match state {
        State::Ready => proto::item::State::Ready,
        State::Leased => proto::item::State::Leased,
        State::Delayed => proto::item::State::Delayed,
        State::Dead => proto::item::State::Dead,
    }
}
