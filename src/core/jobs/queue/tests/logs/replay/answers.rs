//! The bytes that stand for an answer in the hashes.
//!
//! Answers are never stored whole, so they have no bytes of their own. The fields are listed here, so that a later level can add
//! or rename one without changing a hash.

use std::fmt::Debug;
use std::io::Write as _;

use crate::model::codec::Writer;
use crate::model::operation::work::{Children, Item, JobReply, QueueSummary, Settings};
use crate::model::operation::{Executed, Reply};

pub(super) fn add(executed: &Executed, out: &mut Vec<u8>) {
    plain((executed.sequence, executed.duplicate), out);
    match &executed.result {
        Ok(Reply::Job(reply)) => add_reply(reply, out),
        other => plain(other, out),
    }
}

pub(super) fn plain(value: impl Debug, out: &mut Vec<u8>) {
    write!(out, "{value:?};").unwrap();
}

fn add_reply(reply: &JobReply, out: &mut Vec<u8>) {
    match reply {
        JobReply::Stored(ids) => plain((ids.firsts, ids.skipped), out),
        JobReply::Received(items) => add_items(items, out),
        JobReply::Exchanged(lost, items) => {
            plain(lost, out);
            add_items(items, out);
        }
        JobReply::Items(items, next) => {
            plain(next, out);
            add_items(items, out);
        }
        JobReply::Settings(queue) => add_queue(queue, out),
        JobReply::Queues(queues, next) => {
            plain(next.as_ref().map(ToString::to_string), out);
            queues.iter().for_each(|queue| add_queue(queue, out));
        }
        JobReply::Key(key) => plain((key.holder, key.kept_for), out),
        JobReply::Schedules(schedules, more) => {
            plain(more, out);
            for schedule in schedules {
                schedule.encode(&mut Writer::new(out));
                plain((schedule.skips.count, schedule.skips.last, schedule.skips.last_pushed), out);
            }
        }
        JobReply::Subscriptions(subscriptions, more) => {
            plain(more, out);
            for it in subscriptions {
                plain((it.queue.to_string(), it.queue_id, it.pattern.as_str(), it.lossy), out);
            }
        }
        JobReply::Saved(children, again) => plain((counts(children), again), out),
        JobReply::Results(page) => {
            plain((counts(&page.children), page.more), out);
            for (number, result) in &page.results {
                plain(number, out);
                out.extend_from_slice(result.bytes());
            }
        }
        only_numbers => plain(only_numbers, out),
    }
}

fn counts(children: &Children) -> [u64; 5] {
    [children.live, children.done, children.dead, children.removed, children.skipped]
}

fn add_items(items: &[Item], out: &mut Vec<u8>) {
    for it in items {
        plain((it.queue.to_string(), it.id, it.lease, it.state, it.time_left, it.expires), out);
        plain((it.attempts, it.max_attempts, &it.last_error, it.suspect, &it.worker), out);
        out.extend_from_slice(it.content.bytes());
        it.past.iter().for_each(|past| past.encode(&mut Writer::new(out)));
        it.flow.iter().for_each(|flow| flow.encode(&mut Writer::new(out)));
    }
}

fn add_queue(it: &QueueSummary, out: &mut Vec<u8>) {
    plain((it.name.to_string(), it.id, it.counts, it.bytes, it.children, it.waiting_parents), out);
    add_settings(&it.settings, out);
    it.texts.iter().for_each(|texts| plain((&texts.dead_queue, &texts.annotations), out));
}

fn add_settings(it: &Settings, out: &mut Vec<u8>) {
    plain((it.paused, it.lease, it.max_attempts, it.max_items, it.max_bytes, it.max_leased), out);
    plain((it.max_per_period, it.rate_period, it.max_per_group, it.group_period), out);
    plain((it.max_leased_per_group, it.retry_delay, it.max_retry_delay, it.retry_jitter), out);
    plain((it.keep_keys, it.keep_dead, it.key_window, it.max_age, it.max_idle), out);
}
