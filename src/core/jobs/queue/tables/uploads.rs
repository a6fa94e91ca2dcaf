//! Operations that are longer than a message: their pieces, until the operation is executed.

use std::collections::BTreeMap;

use crate::core::jobs::queue::digest::Digest;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::limits::{MAX_ITEMS, MAX_PUSH};
use crate::model::types::{Incarnation, Level, Member, ReplicaId};

/// The longest operation, in bytes: the longest push, whose items each get a time and lengths. Like
/// [`crate::core::jobs::queue::Limits`] it decides what is executed, so a change after a release needs a new format and datagram version.
const MAX_OPERATION: usize = MAX_PUSH + MAX_ITEMS * 64;
/// How many uploads of a replica are kept at a time.
const UPLOADS: usize = 8;

/// The pieces of uploads that are not complete. A replica's messages keep their order, so each piece follows the one before.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Uploads(BTreeMap<(ReplicaId, Incarnation, u64), Vec<u8>>);

/// The hash that goes with an upload.
pub(crate) fn check_of(bytes: &[u8], level: Level) -> u64 {
    let mut digest = Digest::new();
    digest.add_long(bytes, level);
    digest.finish()
}

impl Uploads {
    /// Keeps a piece. What a replica that keeps the rules never sends is dropped, with its upload.
    pub(in crate::core::jobs::queue) fn add(&mut self, origin: Member, upload: u64, bytes: &[u8]) {
        let key = (origin.id, origin.incarnation, upload);
        if !self.0.contains_key(&key) {
            let of_origin = self.0.range(
                (origin.id, origin.incarnation, 0)..=(origin.id, origin.incarnation, u64::MAX),
            );
            let others: Vec<_> = of_origin.map(|(other, _)| *other).collect();
            if let (true, Some(first)) = (others.len() >= UPLOADS, others.first()) {
                self.0.remove(first);
            }
        }
        let pieces = self.0.entry(key).or_default();
        if pieces.len() + bytes.len() > MAX_OPERATION {
            self.0.remove(&key);
        } else {
            if bytes.len() >= PART {
                // Growing step by step would copy it again and again.
                pieces.reserve_exact(MAX_OPERATION - pieces.len());
            }
            pieces.extend_from_slice(bytes);
        }
    }

    /// The bytes of an upload, if all are here.
    pub(in crate::core::jobs::queue) fn take(
        &mut self,
        origin: Member,
        upload: u64,
        length: u64,
        check: u64,
    ) -> Option<Vec<u8>> {
        let bytes = self.0.remove(&(origin.id, origin.incarnation, upload))?;
        // Its origin may not have known yet that the level has risen.
        let fits =
            [Level::V0_3, Level::V0_2].into_iter().any(|level| check_of(&bytes, level) == check);
        (bytes.len() as u64 == length && fits).then_some(bytes)
    }

    /// Only these replicas go on: what others began in an earlier incarnation, or before they left the view, never becomes whole.
    pub(in crate::core::jobs::queue) fn keep_only(&mut self, members: &[Member]) {
        self.0.retain(|(id, incarnation, _), _| {
            members.contains(&Member { id: *id, incarnation: *incarnation })
        });
    }

    /// How many there are.
    pub(in crate::core::jobs::queue) fn len(&self) -> usize {
        self.0.len()
    }

    /// The length of all pieces.
    pub(in crate::core::jobs::queue) fn bytes(&self) -> u64 {
        self.0.values().map(|pieces| pieces.len() as u64).sum()
    }

    /// Adds all of it.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for ((id, incarnation, upload), bytes) in &self.0 {
            [u64::from(id.0), incarnation.0, *upload].into_iter().for_each(|word| digest.add(word));
            digest.add_bytes(bytes);
        }
    }

    /// Each upload's parts: the first says whose it is.
    pub(in crate::core::jobs::queue) fn encode<E>(
        &self,
        tag: u8,
        each: &mut dyn FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut part = Vec::new();
        for ((id, incarnation, upload), bytes) in &self.0 {
            for piece in bytes.chunks(PART) {
                part.clear();
                let mut writer = Writer::new(&mut part);
                writer.u8(tag);
                writer.u8(id.0);
                writer.varint(incarnation.0);
                writer.varint(*upload);
                writer.bytes(piece);
                each(&part)?;
            }
        }
        Ok(())
    }

    /// Takes in the next part.
    ///
    /// # Errors
    /// When it is none.
    pub(in crate::core::jobs::queue) fn take_part(
        &mut self,
        reader: &mut Reader<'_>,
    ) -> Result<(), Malformed> {
        let origin =
            Member { id: ReplicaId(reader.u8()?), incarnation: Incarnation(reader.varint()?) };
        let upload = reader.varint()?;
        let bytes = reader.take(reader.remaining())?;
        let before = self.0.len();
        self.add(origin, upload, bytes);
        let whole = self.0.contains_key(&(origin.id, origin.incarnation, upload));
        if whole && self.0.len() >= before && !bytes.is_empty() {
            Ok(())
        } else {
            Err(Malformed("there are more pieces than may be"))
        }
    }
}

/// How many bytes of an upload a part of a snapshot has.
const PART: usize = 64 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    const ORIGIN: Member = Member { id: ReplicaId(1), incarnation: Incarnation(7) };

    #[test]
    fn an_operation_is_whole_once_all_its_pieces_are_there() {
        let mut uploads = Uploads::default();
        let check = check_of(b"operation", Level::V0_2);
        let other = Member { incarnation: Incarnation(8), ..ORIGIN };
        uploads.add(ORIGIN, 1, b"oper");
        uploads.add(other, 1, b"else");
        uploads.add(ORIGIN, 2, b"another");
        uploads.add(ORIGIN, 1, b"ation");
        assert_eq!(uploads.take(ORIGIN, 1, 9, check), Some(b"operation".to_vec()));
        assert_eq!(uploads.take(ORIGIN, 1, 9, check), None);
        assert_eq!(uploads.take(ORIGIN, 2, 9, check), None, "other bytes");
        uploads.add(ORIGIN, 3, b"operation");
        uploads.keep_only(&[other]);
        assert_eq!(uploads.take(ORIGIN, 3, 9, check), None, "it was left out");
        assert_eq!(uploads.len(), 1);
    }

    #[test]
    fn what_is_kept_is_bounded() {
        let mut uploads = Uploads::default();
        let piece = vec![7; MAX_OPERATION / 2];
        for upload in 0..100 {
            for _ in 0..upload % 4 {
                uploads.add(ORIGIN, upload, &piece);
            }
            assert!(uploads.len() <= UPLOADS);
            assert!(uploads.0.values().all(|bytes| bytes.len() <= MAX_OPERATION));
        }
    }
}
