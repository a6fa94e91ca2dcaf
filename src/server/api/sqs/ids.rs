//! The ids of messages and requests. They look like random UUIDs, because some frameworks take no other form.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use ring::rand::{SystemRandom, generate};
use twox_hash::XxHash3_128;

use super::queue::Queue;
use crate::model::operation::work::QueueSummary;
use crate::model::text::{push_hex, unhex};

/// Gives ids that no other process gives.
pub(super) struct Unique {
    random: [u8; 16],
    count: AtomicU64,
}

impl Unique {
    /// None if the system gives no random bytes.
    pub(super) fn new() -> Option<Self> {
        let random = generate(&SystemRandom::new()).ok()?.expose();
        Some(Self { random, count: AtomicU64::new(0) })
    }

    pub(super) fn next(&self) -> String {
        uuid(hashed(&[&self.random, &self.count.fetch_add(1, Relaxed).to_le_bytes()]))
    }
}

/// The id of the message that began as this item, in the queue with this name and this time of creation.
pub(super) fn of_message(item: u64, queue: &str, created: u64) -> String {
    uuid(MessageId::of(item, queue, created).0)
}

/// A message id, for the search. It is a hash, so only trying an item tells whether it has this id.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::server::api) struct MessageId([u8; 16]);

impl MessageId {
    /// None unless the text has the form of one.
    pub(in crate::server::api) fn read(text: &str) -> Option<Self> {
        let text = text.to_ascii_lowercase();
        unhex(text.replace('-', "").as_bytes()).filter(|bytes| uuid(*bytes) == text).map(Self)
    }

    /// As [`of_message`].
    pub(in crate::server::api) fn of(item: u64, queue: &str, created: u64) -> Self {
        Self(hashed(&[&item.to_le_bytes(), &created.to_le_bytes(), queue.as_bytes()]))
    }

    /// A queue's time of creation, as its ids have it.
    pub(in crate::server::api) fn created(queue: QueueSummary) -> u64 {
        Queue::new(String::new(), queue).created()
    }
}

/// All have 20 digits, so they also sort as texts.
pub(super) fn sequence_number(item: u64) -> String {
    (10_u128.pow(19) + u128::from(item)).to_string()
}

fn hashed(parts: &[&[u8]]) -> [u8; 16] {
    let mut bytes = XxHash3_128::oneshot(&parts.concat()).to_be_bytes();
    // The version and the variant.
    (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
    bytes
}

fn uuid(bytes: [u8; 16]) -> String {
    let mut text = String::with_capacity(36);
    for group in [0..4, 4..6, 6..8, 8..10, 10..16] {
        if group.start > 0 {
            text.push('-');
        }
        push_hex(&mut text, &bytes[group]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_id_is_a_uuid_that_depends_on_all_its_parts() {
        let id = of_message(1, "a", 1);
        assert_eq!(Vec::from_iter(id.split('-').map(str::len)), [8, 4, 4, 4, 12]);
        assert_eq!(&id[14..15], "4");
        for other in [of_message(2, "a", 1), of_message(1, "b", 1), of_message(1, "a", 2)] {
            assert_ne!(id, other);
        }
        assert_eq!(sequence_number(7), "10000000000000000007");
    }
}
