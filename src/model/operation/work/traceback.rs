//! Where failed attempts have failed. Only the job history keeps that.
//!
//! ```text
//! tracebacks  how many | for each: leases | digest 8 | text, empty for none
//! ```

use super::encoding::{list_of_numbers, number_list, read_text, text};
use super::limits::{MAX_TRACEBACK, MAX_TRACEBACK_BYTES, MAX_TRACEBACK_LEASES, MAX_TRACEBACKS};
use crate::model::codec::{Malformed, Reader, Writer};

/// The traceback of some attempts.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Traceback {
    /// At least one. Nothing says that they are of the call's queue.
    pub leases: Vec<u64>,
    /// The first bytes of the SHA-256 of the text.
    pub digest: [u8; 8],
    /// 1 to [`MAX_TRACEBACK`] bytes. None if an earlier call for the queue had it.
    pub text: Option<Box<str>>,
}

impl Traceback {
    /// The length of its text; 0 without one.
    pub(crate) fn text_len(&self) -> usize {
        self.text.as_deref().map_or(0, str::len)
    }

    pub(super) fn encode_all(all: &[Self], writer: &mut Writer<'_>) {
        writer.count(all.len());
        for traceback in all {
            number_list(&traceback.leases, writer);
            writer.bytes(&traceback.digest);
            text(traceback.text.as_deref().unwrap_or_default(), writer);
        }
    }

    pub(super) fn decode_all(reader: &mut Reader<'_>) -> Result<Vec<Self>, Malformed> {
        const EMPTY: Malformed = Malformed("tracebacks name no lease");
        let (mut all, mut leases_left, mut bytes_left) =
            (Vec::new(), MAX_TRACEBACK_LEASES, MAX_TRACEBACK_BYTES);
        for _ in 0..reader.count(MAX_TRACEBACKS)? {
            let (leases, mut digest) = (list_of_numbers(reader, leases_left)?, [0; 8]);
            digest.copy_from_slice(reader.take(8)?);
            let text = read_text(reader, MAX_TRACEBACK.min(bytes_left))?;
            if leases.is_empty() {
                return Err(EMPTY);
            }
            (leases_left, bytes_left) = (leases_left - leases.len(), bytes_left - text.len());
            all.push(Self { leases, digest, text: (!text.is_empty()).then_some(text) });
        }
        if all.is_empty() { Err(EMPTY) } else { Ok(all) }
    }
}
