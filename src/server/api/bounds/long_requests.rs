//! The memory of long requests. Counting calls does not bound it: 16,384 pushes of 1 MiB would be 16 GiB.
//!
//! A request reserves memory as soon as its length is known, before its message is read, and keeps it until it is answered.
//! If its caller's share is used up, the request is refused. It must not wait: its unread bytes would fill its connection's window,
//! and block the requests there that do have a reservation.

use std::sync::{Arc, OnceLock};

use http_body_util::{BodyStream, StreamBody};
use tokio_stream::StreamExt as _;
use tonic::Status;
use tonic::body::Body;

use super::push_fields::PushFields;
use crate::server::api::errors::{Failure, Unread};
use crate::server::api::shares::{Account, Place, Pool};

/// Requests up to this length, in bytes, need no reservation.
const SHORT: usize = 4 << 10;
/// Requests up to this length, in bytes, have their own budget, which longer ones cannot use up.
const MEDIUM: usize = 64 << 10;
/// What gRPC puts before a message: a flag, and four bytes for its length.
const PREFIX: usize = 5;

/// The memory that one request has reserved, if any. Dropping it releases the reservation.
pub(in crate::server::api) type Taken = Arc<OnceLock<Place>>;

/// Makes a body fail unless it is one message of at most `limit` bytes that fits the share of its caller.
pub(in crate::server::api) fn watch(
    body: Body,
    account: Arc<Account>,
    limit: usize,
    fields: PushFields,
) -> (Body, Taken) {
    let mut reading = Reading { fields, ..Reading::new(account, limit) };
    let taken = Arc::clone(&reading.taken);
    let frames = BodyStream::new(body).map(move |frame| {
        let frame = frame?;
        frame.data_ref().map(|bytes| reading.read(bytes)).transpose()?;
        Ok::<_, Status>(frame)
    });
    (Body::new(StreamBody::new(frames)), taken)
}

/// How far a request was read.
struct Reading {
    account: Arc<Account>,
    limit: usize,
    prefix: [u8; PREFIX],
    read: usize,
    fields: PushFields,
    taken: Taken,
}

impl Reading {
    fn new(account: Arc<Account>, limit: usize) -> Self {
        let (fields, taken) = Default::default();
        Self { account, limit, prefix: [0; PREFIX], read: 0, fields, taken }
    }

    fn read(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.prefix
            .iter_mut()
            .skip(self.read)
            .zip(bytes)
            .for_each(|(target, byte)| *target = *byte);
        let of_message = bytes.get(PREFIX.saturating_sub(self.read)..).unwrap_or_default();
        self.read += bytes.len();
        if self.read < PREFIX {
            return Ok(());
        }
        let [_, length @ ..] = self.prefix;
        let length = u32::from_be_bytes(length) as usize;
        if length > self.limit {
            return Err(Failure::Unread(Unread::TooLarge { limit: self.limit }));
        }
        if self.read > PREFIX + length {
            let said = "the request has more than one message".to_owned();
            return Err(Failure::Unread(Unread::Malformed { said }));
        }
        if length > SHORT && self.taken.get().is_none() {
            let pool = if length <= MEDIUM { Pool::MediumRequests } else { Pool::LongRequests };
            let taken = self.account.take(pool, length).map_err(Failure::Crowded)?;
            self.taken.get_or_init(|| taken);
        }
        if length > MEDIUM { self.fields.read(of_message) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::api::bounds::capacity::Capacity;
    use crate::server::api::shares::Shares;
    use crate::test_tools::Random;

    const LIMIT: usize = 1 << 20;

    fn account() -> Arc<Account> {
        Shares::new(&Capacity::of(u64::MAX), 0).account("caller")
    }

    fn prefix(length: usize) -> Vec<u8> {
        [&[0][..], &u32::try_from(length).unwrap().to_be_bytes()].concat()
    }

    #[test]
    fn a_long_push_of_empty_items_is_refused_before_it_is_whole() {
        let begun = [prefix(LIMIT), [0x12, 0].repeat(2 * SHORT)].concat();
        let read = Reading::new(account(), LIMIT).read(&begun);
        std::assert_matches!(read, Err(Failure::Invalid(_)));
    }

    #[test]
    fn the_longest_requests_keep_out_only_each_other() {
        let account = account();
        let begin = |length| {
            let mut reading = Reading::new(Arc::clone(&account), LIMIT);
            reading.read(&prefix(length)).map(|()| reading)
        };
        let mut begun: Vec<_> = (0..32).map(|_| begin(LIMIT).ok().unwrap()).collect();
        assert!(matches!(begin(MEDIUM + 1), Err(Failure::Crowded(_))));
        assert!(begin(MEDIUM).is_ok());
        begun.pop();
        assert!(begin(LIMIT).is_ok());
        assert!(matches!(begin(LIMIT + 1), Err(Failure::Unread(Unread::TooLarge { .. }))));
    }

    #[test]
    fn one_message_reserves_its_memory_once_however_it_is_cut() {
        let (account, mut random) = (account(), Random::new(1));
        for _ in 0..200 {
            let length = random.index(2 * SHORT);
            let bytes = [prefix(length), random.bytes(length)].concat();
            let mut reading = Reading::new(Arc::clone(&account), LIMIT);
            assert!(bytes.chunks(1 + random.index(9)).all(|frame| reading.read(frame).is_ok()));
            let taken = if length > SHORT { length } else { 0 };
            assert_eq!(account.held(Pool::MediumRequests), taken);
            assert!(reading.read(&[0]).is_err(), "a second message would have no room");
        }
    }
}
