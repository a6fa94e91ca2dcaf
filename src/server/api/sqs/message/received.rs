//! Turns an item into a message, with the attributes that its receiver has asked for.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::attributes::Attributes;
use super::{DEDUPLICATION, GROUP, SEPARATOR, TRACE, md5};
use crate::net::proto::Item;
use crate::server::api::queues::times;
use crate::server::api::sqs::ids;
use crate::server::api::sqs::names::Addresses;
use crate::server::api::sqs::queue::Queue;
use crate::server::api::sqs::receipt::Receipt;
use crate::server::api::sqs::wire::{Record, is_allowed};

/// The attribute that says that a body is in base64. It comes unasked, because the body cannot be understood without it.
const ENCODING: &str = "ftqueue.encoding";
/// The attribute with the topic to which an item was published. It wins over a header of that name.
const TOPIC: &str = "ftqueue.topic";
/// The `SenderId` of every message. An item does not know who pushed it.
const SENDER: &str = "FTQUEUE";

/// The names of the attributes that a receiver asks for.
pub(in crate::server::api::sqs) struct Wanted {
    pub system: Vec<String>,
    /// These can be patterns.
    pub of_message: Vec<String>,
}

impl Wanted {
    fn has_system(&self, name: &str) -> bool {
        self.system.iter().any(|wanted| wanted == "All" || wanted == name)
    }

    fn has(&self, name: &str) -> bool {
        self.of_message.iter().any(|wanted| match wanted.strip_suffix(".*") {
            Some(prefix) => name.starts_with(prefix),
            None => ["All", "*", name].contains(&wanted.as_str()),
        })
    }
}

/// The message with this id.
pub(in crate::server::api::sqs) fn message(
    (item, id): (Item, String),
    queue: &Queue,
    wanted: &Wanted,
    addresses: &Addresses,
) -> Record {
    let system = system_attributes((&item, &id), queue, addresses);
    let system = system.filter(|(name, _)| wanted.has_system(name));
    let mut attributes = Attributes::of_headers(item.headers, |name| wanted.has(name));
    if !item.topic.is_empty() && wanted.has(TOPIC) {
        attributes.add_string(TOPIC, &item.topic.replace(|char| !is_allowed(char), "\u{fffd}"));
    }
    let body = match str::from_utf8(&item.body) {
        Ok(text) if text.chars().all(is_allowed) => text.to_owned(),
        _ => {
            attributes.add_string(ENCODING, "base64");
            STANDARD.encode(&item.body)
        }
    };
    Record::default()
        .with("MessageId", id)
        .with("ReceiptHandle", Receipt { item: item.id, lease: item.lease }.handle(queue.issuer()))
        .with("MD5OfBody", md5(body.as_bytes()))
        .with("Body", body)
        .map(["Attributes", "Attribute", "Name"], system)
        .maybe("MD5OfMessageAttributes", attributes.md5())
        .map(["MessageAttributes", "MessageAttribute", "Name"], attributes.into_records())
}

fn system_attributes(
    (item, id): (&Item, &str),
    queue: &Queue,
    addresses: &Addresses,
) -> impl Iterator<Item = (&'static str, String)> + use<> {
    let header = |name| item.headers.get(name).cloned();
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let (source, is_fifo) = (item.source.as_ref(), queue.is_fifo());
    let receives = item.attempts.saturating_add(source.map_or(0, |source| source.attempts));
    let sent = item.move_time.or(item.push_time).and_then(times::time).unwrap_or(0);
    // A replica that is short of memory does not keep it.
    let first = item.first_time.and_then(times::time).unwrap_or_else(times::now);
    let deduplication = || match source {
        // As at AWS. With its first id, its source would drop it as a duplicate when a tool sends it back.
        Some(_) => text(id),
        None => header(DEDUPLICATION).or_else(|| text(item.key.rsplit(SEPARATOR).next()?)),
    };
    let all = [
        ("SenderId", text(SENDER)),
        ("SentTimestamp", Some(sent.to_string())),
        ("ApproximateReceiveCount", Some(receives.to_string())),
        ("ApproximateFirstReceiveTimestamp", Some(first.to_string())),
        ("MessageGroupId", header(GROUP).or_else(|| text(&item.group))),
        ("MessageDeduplicationId", is_fifo.then(deduplication).flatten()),
        ("SequenceNumber", is_fifo.then(|| ids::sequence_number(item.id))),
        ("AWSTraceHeader", header(TRACE)),
        ("DeadLetterQueueSourceArn", source.map(|source| addresses.arn(&source.queue))),
    ];
    all.into_iter().filter_map(|(name, value)| Some((name, value?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_choose_attributes() {
        let has = |pattern: &str| {
            Wanted { system: Vec::new(), of_message: vec![pattern.into()] }.has("Help.Me")
        };
        assert!(["All", "*", ".*", "Hel.*", "Help.*", "Help.Me"].into_iter().all(has));
        assert!(!["", "Help", "Hello.*", "all"].into_iter().any(has));
    }
}
