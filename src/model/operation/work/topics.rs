//! Topics and subscriptions, and their bytes. A topic has no state of its own: it is a name that subscriptions match.

use std::sync::Arc;

use super::Content;
use super::encoding::{name, text};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::{Name, QueueId};
use crate::model::text::shown;

/// Items for every queue that subscribes to a topic.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Publication {
    /// The topic's name, which has no `*`. Each item has it as an option too, for its workers.
    pub topic: Box<str>,
    /// At least one.
    pub items: Vec<Content>,
}

/// The name of a topic, or the beginning of names followed by `*`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TopicPattern(Arc<str>);

impl TopicPattern {
    /// None if `*` stands anywhere but at the end. The caller checks the length.
    pub fn new(text: &str) -> Option<Self> {
        is_topic(text.strip_suffix('*').unwrap_or(text)).then(|| Self(text.into()))
    }

    /// As it was given.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// What the names begin with, if it ends in `*`.
    pub fn prefix(&self) -> Option<&str> {
        self.0.strip_suffix('*')
    }

    /// Whether it takes the items of this topic.
    pub fn matches(&self, topic: &str) -> bool {
        self.prefix().map_or_else(|| *self.0 == *topic, |prefix| topic.starts_with(prefix))
    }

    /// Why it probably does not match what its author means: a part of it is a wildcard of AMQP, NATS or MQTT.
    pub fn warning(&self) -> Option<String> {
        let mut before = String::new();
        for part in self.0.split_inclusive(['.', '/']) {
            if let sign @ ("#" | ">" | "+") = part.trim_end_matches(['.', '/']) {
                let (given, meant) = (shown(self.as_str()), shown(before));
                return Some(format!(
                    "{sign} is no wildcard: in '{given}' it matches only itself. Did you mean '{meant}*'?"
                ));
            }
            before.push_str(part);
        }
        None
    }

    /// It sorts before all patterns that a caller can give.
    pub(crate) fn lowest() -> Self {
        Self("".into())
    }

    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        text(&self.0, writer);
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Self::new(&name(reader)?).ok_or(Malformed("a pattern has * before its end"))
    }
}

/// Whether a name can be that of a topic.
pub(crate) fn is_topic(name: &str) -> bool {
    !name.contains('*')
}

/// A subscription as callers see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Subscription {
    /// The queue that gets the items.
    pub queue: Name,
    /// Its id. Subscriptions are listed by that, and then by pattern.
    pub queue_id: QueueId,
    /// Which topics.
    pub pattern: TopicPattern,
    /// Whether the queue loses items that do not fit, instead of holding up their publisher.
    pub lossy: bool,
}

/// What became of published items. Each counts once for each queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Copies {
    /// How many the queues have stored.
    pub stored: u32,
    /// How many lossy subscriptions have lost.
    pub dropped: u32,
}

impl Copies {
    /// As one number. It takes the place of a batch's first id, so a kept answer needs no other form.
    pub fn packed(self) -> u64 {
        u64::from(self.dropped) << 32 | u64::from(self.stored)
    }

    /// The sum of such numbers.
    pub fn of_packed(numbers: impl Iterator<Item = u64>) -> Self {
        let [a, b, c, d, e, f, g, h] = numbers.fold(0, u64::wrapping_add).to_le_bytes();
        Self { stored: u32::from_le_bytes([a, b, c, d]), dropped: u32::from_le_bytes([e, f, g, h]) }
    }
}
