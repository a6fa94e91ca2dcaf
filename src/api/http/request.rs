//! Reads the body of a request, within bounds on its length, on the memory of all bodies, and on what parsing can cost.

use std::sync::Arc;

use axum::body::{Body, HttpBody as _};
use http_body_util::BodyExt as _;
use prost::Message as _;
use prost_reflect::{DynamicMessage, MessageDescriptor};
use tokio::sync::Semaphore;

use crate::api::bounds::capacity::Capacity;
use crate::api::errors::{Failure, Unread};
use crate::text::beginning;

/// The longest body with items, in bytes: 1 MiB of them in base64, and room to spare.
pub(super) const LONGEST_PUSH: usize = 2 << 20;
/// The longest other body, in bytes.
pub(super) const LONGEST_OTHER: usize = 128 << 10;
/// The first bytes of a body need no room.
const SHORT: usize = 16 << 10;
/// The most values in a body: over three times as many as the largest push has. Each takes about 100 bytes once it is
/// parsed, and 2 MiB could hold a million.
const MOST_VALUES: usize = 10_000;
/// How many characters a refusal has of the parser's error, which can quote the request.
const QUOTED: usize = 300;

/// The room for the long bodies that are being read.
#[derive(Clone)]
pub(super) struct Room {
    free: Arc<Semaphore>,
    /// Its size, in bytes.
    limit: usize,
}

impl Room {
    pub(super) fn new(capacity: &Capacity) -> Self {
        let limit = capacity.long_requests.max(LONGEST_PUSH);
        Self { free: Arc::new(Semaphore::new(limit)), limit }
    }

    /// Reads a body of up to `limit` bytes. It takes room as it arrives, so a caller cannot take any by a mere header.
    pub(super) async fn read(&self, mut body: Body, limit: usize) -> Result<Vec<u8>, Failure> {
        let too_large = Failure::Unread(Unread::TooLarge { limit });
        if body.size_hint().lower() > limit as u64 {
            return Err(too_large);
        }
        let mut read = Vec::new();
        let mut taken = self.free.try_acquire_many(0).expect("a room is never closed");
        while let Some(frame) = body.frame().await {
            let Ok(bytes) = frame.map_err(|error| malformed(&error))?.into_data() else { continue };
            let length = read.len() + bytes.len();
            if length > limit {
                return Err(too_large);
            }
            let needed = length.saturating_sub(SHORT) - taken.num_permits();
            let more = self.free.try_acquire_many(needed as u32);
            taken.merge(more.map_err(|_| Failure::TooManyBytes { limit: self.limit })?);
            read.extend_from_slice(&bytes);
        }
        Ok(read)
    }
}

/// The protobuf encoding of a message in JSON. An unknown field is an error: a mistyped `delay` must not be ignored.
pub(super) fn from_json(kind: MessageDescriptor, json: &[u8]) -> Result<Vec<u8>, Failure> {
    if json.is_empty() {
        return Ok(Vec::new());
    }
    if separators(json) > MOST_VALUES {
        return Err(malformed(&format_args!("it has more than {MOST_VALUES} values")));
    }
    let mut parser = serde_json::Deserializer::from_slice(json);
    let message = DynamicMessage::deserialize(kind, &mut parser);
    let message = message.and_then(|message| parser.end().map(|()| message));
    Ok(message.map_err(|error| malformed(&error))?.encode_to_vec())
}

pub(super) fn malformed(why: &dyn std::fmt::Display) -> Failure {
    Failure::Unread(Unread::Malformed { said: beginning(why.to_string().as_bytes(), QUOTED) })
}

/// How many commas and opening brackets there are outside of strings. One of them comes before each inner value.
fn separators(json: &[u8]) -> usize {
    let (mut count, mut in_string, mut bytes) = (0, false, json.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => in_string = !in_string,
            b'\\' => _ = bytes.next(),
            b',' | b'[' | b'{' if !in_string => count += 1,
            _ => {}
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::test_tools::Random;

    /// A value, and how many values are inside it.
    fn any_value(random: &mut Random, depth: usize) -> (Value, usize) {
        let text = |random: &mut Random| -> String {
            (0..random.index(6)).map(|_| ['"', '\\', ',', '[', '{', 'é'][random.index(6)]).collect()
        };
        if depth == 0 || random.index(4) == 0 {
            return (text(random).into(), 0);
        }
        let inner: Vec<_> = (0..=random.index(4)).map(|_| any_value(random, depth - 1)).collect();
        let count = inner.iter().map(|(_, count)| 1 + count).sum();
        let values = inner.into_iter().map(|(value, _)| value);
        match random.index(2) {
            0 => (values.collect(), count),
            _ => (
                values.zip(0..).map(|(it, n)| (format!("{n}{}", text(random)), it)).collect(),
                count,
            ),
        }
    }

    #[test]
    fn values_are_counted_whatever_their_strings_hold() {
        let mut random = Random::new(1);
        for _ in 0..2_000 {
            let (value, count) = any_value(&mut random, 4);
            assert_eq!(separators(value.to_string().as_bytes()), count, "{value}");
        }
    }

    #[tokio::test]
    async fn long_bodies_share_a_room_and_short_ones_need_none() {
        let room = Room::new(&Capacity::of(0));
        let read = async |length| room.read(vec![0; length].into(), LONGEST_PUSH).await;
        let others = room.free.try_acquire_many(room.limit as u32).unwrap();
        assert!(read(SHORT).await.is_ok());
        assert!(matches!(read(SHORT + 1).await, Err(Failure::TooManyBytes { .. })));
        drop(others);
        assert!(read(LONGEST_PUSH).await.is_ok());
        assert!(matches!(read(LONGEST_PUSH + 1).await, Err(Failure::Unread(_))));
        assert_eq!(room.free.available_permits(), room.limit);
    }
}
