//! Compressed messages, which this server does not read. A caller may announce a compression and still send its messages
//! plain: those are taken.

use http_body_util::{BodyStream, StreamBody};
use tokio_stream::StreamExt as _;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::metadata::MetadataValue;

use crate::server::api::errors::{Failure, Unread};

/// The header that announces how messages are compressed.
const ENCODING: &str = "grpc-encoding";
/// The header that says which compressions the server knows.
const ACCEPTED: &str = "grpc-accept-encoding";
/// The name of no compression.
const NONE: &str = "identity";

/// Refuses a request only if one of its messages is compressed. tonic would refuse it for its header alone.
pub(in crate::server::api) fn look_at_messages(mut request: Request<Body>) -> Request<Body> {
    if request.headers().get(ENCODING).is_none_or(|encoding| encoding == NONE) {
        return request;
    }
    request.headers_mut().remove(ENCODING);
    request.map(|body| {
        let mut messages = Messages::default();
        let checked = BodyStream::new(body).map(move |frame| {
            let frame = frame?;
            let compressed = frame.data_ref().is_some_and(|bytes| messages.is_compressed(bytes));
            if compressed { Err(refusal()) } else { Ok(frame) }
        });
        Body::new(StreamBody::new(checked))
    })
}

fn refusal() -> Status {
    let mut status = Status::from(Failure::Unread(Unread::Compressed));
    status.metadata_mut().insert(ACCEPTED, MetadataValue::from_static(NONE));
    status
}

/// How far the messages of a request were read.
#[derive(Default)]
struct Messages {
    /// What was read of the next message's prefix: a byte that says whether it is compressed, and four for its length.
    prefix: Vec<u8>,
    /// How many bytes of the current message are missing.
    missing: usize,
}

impl Messages {
    /// Reads on; gives whether a message that begins in these bytes is compressed.
    fn is_compressed(&mut self, mut bytes: &[u8]) -> bool {
        while let Some((&byte, rest)) = bytes.split_first() {
            if self.missing > 0 {
                let skipped = self.missing.min(bytes.len());
                self.missing -= skipped;
                bytes = &bytes[skipped..];
                continue;
            }
            bytes = rest;
            self.prefix.push(byte);
            match self.prefix[..] {
                [1, ..] => return true,
                [_, a, b, c, d] => {
                    self.missing = u32::from_be_bytes([a, b, c, d]) as usize;
                    self.prefix.clear();
                }
                _ => {}
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(flag: u8, length: u8) -> Vec<u8> {
        // The message's own bytes look like the flag of a compressed one.
        [vec![flag, 0, 0, 0, length], vec![1; length.into()]].concat()
    }

    #[test]
    fn only_the_flag_of_a_message_counts() {
        let plain = [message(0, 3), message(0, 0), message(0, 200)].concat();
        let compressed = [&plain[..], &message(1, 9)].concat();
        for length in 1..=compressed.len() {
            let mut messages = Messages::default();
            assert!(!plain.chunks(length).any(|bytes| messages.is_compressed(bytes)), "{length}");
            let mut messages = Messages::default();
            assert!(compressed.chunks(length).any(|bytes| messages.is_compressed(bytes)));
        }
    }
}
