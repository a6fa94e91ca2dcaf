//! The unit of the journal's files. A reader stops at the first one that is not whole.
//!
//! ```text
//! frame  length of the rest 4 | XXH3-64 of the rest 8 | format 1 | content
//! ```

use twox_hash::XxHash3_64;

use crate::model::codec::{Reader, Writer};

/// Release 0.4.0 wrote format 1, which has no tasks. That is still read.
const FORMAT: u8 = 2;
const HEAD: usize = 12;
/// How many bytes a frame has besides its content.
pub(super) const AROUND: usize = HEAD + 1;

/// A frame with what `write` appends, which takes about `length` bytes.
pub(super) fn frame(length: usize, write: impl FnOnce(&mut Writer<'_>)) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEAD + 64 + length);
    bytes.resize(HEAD, 0);
    bytes.push(FORMAT);
    write(&mut Writer::new(&mut bytes));
    let (head, rest) = bytes.split_at_mut(HEAD);
    head[..4].copy_from_slice(&u32::try_from(rest.len()).expect("a batch is short").to_le_bytes());
    head[4..].copy_from_slice(&XxHash3_64::oneshot(rest).to_le_bytes());
    bytes
}

/// The contents of the whole frames at the beginning of these bytes.
pub(super) fn frames(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut reader = Reader::new(bytes);
    let next = move || {
        let (length, check) = (reader.u32().ok()?, reader.u64().ok()?);
        let rest = reader.take(length as usize).ok()?;
        let (1..=FORMAT, content) = rest.split_first()? else { return None };
        (XxHash3_64::oneshot(rest) == check).then_some(content)
    };
    std::iter::from_fn(next).fuse()
}
