//! The checks of requests that bring items: a push, a publication, a commit and a schedule.

use std::sync::Arc;

use super::request::{Check, seconds};
use super::scopes;
use super::times::{self, now};
use crate::model::codec::Writer;
use crate::model::operation::work::limits::{
    MAX_AHEAD, MAX_BODY, MAX_HEADERS, MAX_ITEMS, MAX_NAMES, MAX_PAYLOAD, MAX_PUSH, MAX_SCHEDULED,
};
use crate::model::operation::work::{
    Batch, Content, ForParents, ItemOptions, JobOp, Occurrence, Publication, Schedule,
};
use crate::net::proto;
use crate::server::api::errors::LONG_BODY;

/// The longest operation whose items have grown, in bytes. The state machine takes 64 for each item beyond [`MAX_PUSH`], and the
/// rest of that is left for the names of the request and its caller.
const MAX_GROWN: usize = MAX_PUSH + MAX_ITEMS * 56;

impl Check {
    pub(super) fn push(&mut self, queue: String, items: &[proto::NewItem]) -> JobOp {
        let (queue, items) = (self.name("queue", queue), self.items("items", items, None));
        self.within_size("items", JobOp::Push { queue, items })
    }

    /// The items of a push or a batch, which begin to exist now. `field` is where they are in the request.
    pub(super) fn items(
        &mut self,
        field: &str,
        items: &[proto::NewItem],
        topic: Option<&Arc<str>>,
    ) -> Vec<Content> {
        if !(1..=MAX_ITEMS).contains(&items.len()) {
            self.wrong(field, format!("has {} items, but may have 1 to {MAX_ITEMS}", items.len()));
        }
        let (now, items) = (now(), items.iter().enumerate().take(MAX_ITEMS));
        items
            .filter_map(|(place, item)| {
                self.item(item, now, topic, |it| format!("{field}[{place}].{it}"))
            })
            .collect()
    }

    /// The batches of a commit or a save, together.
    pub(super) fn count_batches(&mut self, field: &str, batches: &[proto::Batch]) {
        let (count, items) =
            (batches.len(), batches.iter().map(|batch| batch.items.len()).sum::<usize>());
        if count > MAX_NAMES {
            self.wrong(field, format!("has {count} batches, but may have up to {MAX_NAMES}"));
        } else if items > MAX_ITEMS {
            self.wrong(field, format!("has {items} items in all, but may have up to {MAX_ITEMS}"));
        }
    }

    pub(super) fn commit(
        &mut self,
        acks: Vec<u64>,
        pushes: Vec<proto::Batch>,
        results: Vec<proto::NewResult>,
    ) -> JobOp {
        self.any_ids("acks", &acks);
        if acks.is_empty() && pushes.is_empty() {
            self.wrong("pushes", "is empty, and so is acks: a commit needs one of them");
        }
        self.count_batches("pushes", &pushes);
        let mut for_parents = ForParents { results: self.results(&acks, results), siblings: 0 };
        let (mut batches, mut publications) = (Vec::new(), Vec::new());
        for (place, batch) in pushes.into_iter().enumerate().take(MAX_NAMES) {
            let field = |name: &str| format!("pushes[{place}].{name}");
            if batch.siblings && (acks.len() != 1 || !batch.topic.is_empty()) {
                self.wrong(
                    field("siblings"),
                    "is set, but needs a queue without a topic, and a commit with exactly one ack",
                );
            } else if batch.queue.is_empty() && !batch.topic.is_empty() {
                publications.push(self.publication(batch.topic, &batch.items, field));
            } else {
                for_parents.siblings |= u8::from(batch.siblings) << batches.len();
                let queue = self.name(&field("queue"), batch.queue);
                let topic = Some(batch.topic).filter(|topic| !topic.is_empty());
                let topic = topic.and_then(|it| self.topic(&field("topic"), it)).map(Arc::from);
                let items = self.items(&field("items"), &batch.items, topic.as_ref());
                batches.push(Batch { queue, items });
            }
        }
        let work = match publications.is_empty() {
            _ if for_parents != ForParents::default() => {
                JobOp::Finish { acks, pushes: batches, publications, for_parents }
            }
            true => JobOp::Commit { acks, pushes: batches },
            false => JobOp::Publish { acks, pushes: batches, publications },
        };
        self.within_size("pushes", work)
    }

    pub(super) fn publish(&mut self, topic: String, items: &[proto::NewItem]) -> JobOp {
        let publications = vec![self.publication(topic, items, str::to_owned)];
        self.within_size(
            "items",
            JobOp::Publish { acks: Vec::new(), pushes: Vec::new(), publications },
        )
    }

    /// `field` says where a field is in the request.
    fn publication(
        &mut self,
        topic: String,
        items: &[proto::NewItem],
        field: impl Fn(&str) -> String,
    ) -> Publication {
        let valid = self.topic(&field("topic"), topic);
        let items = self.items(&field("items"), items, valid.as_deref().map(Arc::from).as_ref());
        Publication { topic: valid.unwrap_or_default(), items }
    }

    /// Topics and scopes can make the operation longer than any that the replicas take.
    pub(super) fn within_size(&mut self, field: &str, work: JobOp) -> JobOp {
        if !self.has_grown {
            return work;
        }
        let encoded_len = || {
            let mut bytes = Vec::new();
            work.encode(&mut Writer::new(&mut bytes));
            bytes.len()
        };
        let bytes = work.known_len().unwrap_or_else(encoded_len);
        if bytes > MAX_GROWN {
            let allowed = format!(
                "has {bytes} bytes with the topic and the scope of each job, but may have up to {MAX_GROWN}: send fewer jobs in one call"
            );
            self.wrong(field, allowed);
        }
        work
    }

    pub(super) fn schedule(&mut self, schedule: proto::Schedule) -> JobOp {
        let proto::Schedule { queue, name, cron, time_zone, item, .. } = schedule;
        let (queue, name) = (self.name("schedule.queue", queue), self.name("schedule.name", name));
        let (cron, zone) =
            crate::core::jobs::cron::normalize(&cron, &time_zone).unwrap_or_else(|invalid| {
                self.wrong(format!("schedule.{}", invalid.field), invalid.why);
                (cron, time_zone)
            });
        let (item, field) = (item.unwrap_or_default(), |it| format!("schedule.item.{it}"));
        let (body_field, body) = body(&item);
        let bytes = body.len() + header_bytes(&item);
        if bytes > MAX_SCHEDULED {
            let allowed =
                format!("has {bytes} bytes with its headers, but may have up to {MAX_SCHEDULED}");
            self.wrong(field(body_field), allowed);
        }
        for (name, is_set) in
            [("delay", item.delay.is_some()), ("due_time", item.due_time.is_some())]
        {
            if is_set {
                self.wrong(field(name), "is set, but the schedule gives the time");
            }
        }
        let item =
            self.item(&item, 0, None, field).unwrap_or_else(|| Content::new(0, Vec::new(), &[]));
        let (name, cron, zone, next) =
            (name.into(), cron.into(), zone.into(), Occurrence::default());
        let schedule =
            Schedule { name, cron, zone, item, next, last: 0, skips: Default::default() };
        JobOp::SetSchedule { queue, schedule }
    }

    pub(super) fn item(
        &mut self,
        item: &proto::NewItem,
        now: u64,
        topic: Option<&Arc<str>>,
        field: impl Fn(&'static str) -> String,
    ) -> Option<Content> {
        let ((body_field, body), headers) = (body(item), &item.headers);
        let (mut options, bytes) = (options(item, now, topic), header_bytes(item));
        let implied = self.implies_scopes.then(|| scopes::implied(item, topic)).flatten();
        self.has_grown |= topic.is_some() || implied.is_some();
        options.key_scope = implied.or(options.key_scope);
        if !item.body.is_empty() && !item.text.is_empty() {
            self.wrong(field("text"), "is set as well as body: give one of them");
        } else if body.len() > MAX_BODY {
            let allowed =
                format!("has {} bytes, but may have up to {MAX_BODY}: {LONG_BODY}", body.len());
            self.wrong(field(body_field), allowed);
        } else if headers.len() > MAX_HEADERS {
            let allowed =
                format!("has {} headers, but may have up to {MAX_HEADERS}", headers.len());
            self.wrong(field("headers"), allowed);
        } else if bytes + body.len() > MAX_PAYLOAD {
            let most = MAX_PAYLOAD - body.len();
            let allowed = format!("has {bytes} bytes, but may have up to {most} beside this body");
            self.wrong(field("headers"), allowed);
        } else if item.delay.is_some() && item.due_time.is_some() {
            self.wrong(field("due_time"), "is set as well as delay: give one of them");
        } else if item.replace && item.key.is_empty() {
            self.wrong(
                field("replace"),
                "is set, but key is not: only a job with the same key is replaced",
            );
        } else if item.max_delay.is_some() && !item.replace {
            self.wrong(field("max_delay"), "is set, but replace is not: it limits a debounce");
        } else if !item.key_scope.is_empty() && item.key.is_empty() {
            self.wrong(field("key_scope"), "is set, but key is not: give both, or neither");
        } else if item.max_age.is_some() && item.ttl.is_some() {
            self.wrong(field("max_age"), "is set as well as ttl: give one of them");
        } else if self.in_range(&options, field) {
            let headers = headers.iter().map(|(key, value)| (key.as_str(), value.as_str()));
            return Some(Content::with_options(now, &options, headers.collect(), body));
        }
        None
    }
}

/// An option at its default is left out, so that the item stays plain. A time that cannot be read stays out of range.
fn options(item: &proto::NewItem, now: u64, topic: Option<&Arc<str>>) -> ItemOptions {
    let proto::NewItem {
        group,
        delay,
        due_time,
        priority,
        key,
        ttl,
        replace,
        key_scope,
        max_age,
        keep_key,
        key_window,
        on_failure,
        max_delay,
        body: _,
        text: _,
        headers: _,
    } = item;
    let text = |text: &str| (!text.is_empty()).then(|| Arc::from(text));
    let length = |length| times::length(length).unwrap_or(u64::MAX);
    let time = |time| times::time(time).filter(|time| *time <= now + MAX_AHEAD).unwrap_or(u64::MAX);
    // A task's times are the same for all its jobs, and mean nothing to one without a key.
    let kept = |time: &Option<_>| {
        time.map(|it| seconds(it).unwrap_or(u32::MAX)).filter(|it| *it > 0 && !key.is_empty())
    };
    ItemOptions {
        group: text(group),
        delay: delay.map(length).filter(|delay| *delay > 0),
        due_time: due_time.map(time),
        priority: Some(*priority).filter(|priority| *priority != 0),
        key: text(key),
        ttl: ttl.map(length),
        replace: replace.then_some(true),
        topic: topic.cloned(),
        key_scope: text(key_scope),
        max_age: max_age.map(length),
        keep_key: kept(keep_key),
        key_window: kept(key_window),
        on_failure: on_failure.then_some(true),
        max_delay: max_delay.map(length),
    }
}

/// The field that has an item's body, and the body.
fn body(item: &proto::NewItem) -> (&'static str, &[u8]) {
    if item.text.is_empty() { ("body", &item.body) } else { ("text", item.text.as_bytes()) }
}

fn header_bytes(item: &proto::NewItem) -> usize {
    item.headers.iter().map(|(key, value)| key.len() + value.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::{Operation, decode_operations};

    /// An operation that the API accepts and the decoder refuses would end the replica.
    #[test]
    fn the_longest_scheduled_item_can_be_decoded() {
        let value = |key| "v".repeat(if key == 0 { 16 << 10 } else { 128 });
        let headers = (0..MAX_HEADERS).map(|key| (format!("{key:0128}"), value(key))).collect();
        let mut item = proto::NewItem { headers, ..Default::default() };
        item.body = vec![0; MAX_SCHEDULED - header_bytes(&item)].into();
        let (queue, name, cron) = ("q".into(), "s".into(), "* * * * *".into());
        let (mut check, mut bytes) = (Check::default(), Vec::new());
        let work = check.schedule(proto::Schedule {
            queue,
            name,
            cron,
            item: Some(item),
            ..Default::default()
        });
        assert_eq!(check.finish(), Ok(()));
        Operation::new(work, None).encode(&mut bytes);
        assert_eq!(decode_operations(&bytes).map(drop), Ok(()));
    }

    #[test]
    fn events_for_one_queue_are_refused_if_their_topics_make_them_too_long() {
        let body = vec![0; MAX_PUSH / MAX_ITEMS - 20].into();
        let items = vec![proto::NewItem { body, ..Default::default() }; MAX_ITEMS];
        for results in [Vec::new(), vec![proto::NewResult { lease: 1, ..Default::default() }]] {
            for (topic, fits) in [("t".to_owned(), true), ("t".repeat(100), false)] {
                let (queue, items) = ("q".into(), items.clone());
                let batch = proto::Batch { queue, items, topic, siblings: false };
                let mut check = Check::default();
                check.commit(vec![1], vec![batch], results.clone());
                assert_eq!(check.finish().is_ok(), fits);
            }
        }
    }

    #[test]
    fn a_full_push_takes_the_scopes_of_usual_tasks_and_is_refused_with_very_long_ones() {
        use prost::Message as _;
        for (task, fits) in [("t".repeat(50), true), ("t".repeat(100), false)] {
            let headers = [("task".to_owned(), task)].into();
            let mut item = proto::NewItem { key: "k".into(), headers, ..Default::default() };
            item.body = vec![0; MAX_PUSH / MAX_ITEMS - item.encoded_len() - 6].into();
            let mut check = Check::of_jobs(true);
            check.push("q".into(), &vec![item; MAX_ITEMS]);
            assert_eq!(check.finish().is_ok(), fits);
        }
    }
}
