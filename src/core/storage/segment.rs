//! The bytes of the log's files.
//!
//! ```text
//! segment  header, batches               named log-N, N = 1, 2, 3 …
//! header   magic 8 | segment 8 | owner 8 | chain 16 | check 16
//! batch    header, records
//! header   magic 4 | length 4 | synced segment 8 | synced offset 8 | chain 16 | records' check 16 | check 16
//! ```
//!
//! A checksum (`check`) is the first 16 bytes of a SHA-256. From format 4 on, the records' checksum is an XXH3-128.
//!
//! A batch header's checksum covers the header, its segment and its offset, so a batch at the wrong position is detected.
//! The records have their own checksum. `chain` is the checksum of the previous batch, so no batch can be missing. `synced`
//! is how far the log was known to be durable before the batch was written: bad data below that was once durable, and is
//! damage.

use std::path::Path;

use ring::digest::{Context, SHA256};
use twox_hash::xxhash3_128::{RawHasher, SecretBuffer};

use super::error::{Error, damaged};
use super::version::{FORMAT_BEFORE, format_of, is_read, magic, of_other_format};
use crate::model::codec::{Malformed, Reader, Writer};

/// A checksum.
pub(super) type Check = [u8; 16];

/// A position in the log: a segment and an offset in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Position {
    pub(super) segment: u64,
    pub(super) offset: u64,
}

pub(super) const SEGMENT_HEADER_LEN: usize = 8 + 8 + 8 + 16 + 16;
pub(super) const BATCH_HEADER_LEN: usize = 4 + 4 + 8 + 8 + 16 + 16 + 16;

pub(super) const SEGMENT_MAGIC: &[u8; 8] = &magic(*b"FTQLOG\0");
pub(super) const BATCH_MAGIC: [u8; 4] = *b"FTQb";

/// What a segment's header says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SegmentHeader {
    /// The format of the whole file.
    pub(super) format: u8,
    pub(super) segment: u64,
    /// Whose log it is: a hash of cluster and replica.
    pub(super) owner: u64,
    /// The checksum of the previous segment's last batch.
    pub(super) chain: Check,
}

/// Why a segment's header cannot be used.
#[derive(Debug)]
pub(super) enum BadHeader {
    Malformed(Malformed),
    /// It is intact, but this version does not read its format.
    OfFormat(u8),
}

impl From<Malformed> for BadHeader {
    fn from(malformed: Malformed) -> Self {
        Self::Malformed(malformed)
    }
}

impl BadHeader {
    /// The error for a file with such a header.
    pub(super) fn of(self, path: &Path) -> Error {
        match self {
            Self::Malformed(malformed) => damaged(path, malformed.0.to_owned()),
            Self::OfFormat(other) => of_other_format(path, &other.to_string()),
        }
    }
}

/// What a batch's header says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct BatchHeader {
    /// The length of the records, in bytes.
    pub(super) length: u32,
    pub(super) synced: Position,
    pub(super) chain: Check,
    pub(super) records: Check,
    /// The header's own checksum, which is the next batch's `chain`.
    pub(super) check: Check,
}

/// The checksum of these parts, concatenated.
pub(super) fn check(parts: &[&[u8]]) -> Check {
    let mut context = Context::new(&SHA256);
    parts.iter().for_each(|part| context.update(part));
    let digest = context.finish();
    let mut check = [0; 16];
    check.iter_mut().zip(digest.as_ref()).for_each(|(to, from)| *to = *from);
    check
}

/// The checksum of records, or of a snapshot's part, in a file of this format. Newer formats avoid SHA-256, which costs more
/// than all other work on a byte.
pub(super) fn check_of_contents(format: u8, parts: &[&[u8]]) -> Check {
    if format <= FORMAT_BEFORE {
        return check(parts);
    }
    let mut hasher = RawHasher::new(SecretBuffer::default());
    parts.iter().for_each(|part| hasher.write(part));
    hasher.finish_128().to_le_bytes()
}

impl SegmentHeader {
    pub(super) fn encode(&self) -> Vec<u8> {
        self.encode_as(SEGMENT_MAGIC)
    }

    /// Encodes the header with another magic, as for a snapshot.
    pub(super) fn encode_as(&self, magic: &[u8; 8]) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(SEGMENT_HEADER_LEN);
        let mut writer = Writer::new(&mut bytes);
        let [kind @ .., _] = magic;
        writer.bytes(kind);
        writer.u8(self.format);
        writer.u64(self.segment);
        writer.u64(self.owner);
        writer.bytes(&self.chain);
        let check = check(&[&bytes]);
        bytes.extend_from_slice(&check);
        bytes
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, BadHeader> {
        Self::decode_as(SEGMENT_MAGIC, bytes)
    }

    /// Decodes a header with this magic.
    pub(super) fn decode_as(magic: &[u8; 8], bytes: &[u8]) -> Result<Self, BadHeader> {
        let mut reader = Reader::new(bytes);
        let covered = Reader::new(bytes).take(SEGMENT_HEADER_LEN - 16)?;
        let format = format_of(magic, reader.take(8)?)
            .ok_or(Malformed("it does not begin as such a file does"))?;
        let (segment, owner) = (reader.u64()?, reader.u64()?);
        let header = Self { format, segment, owner, chain: read_check(&mut reader)? };
        if read_check(&mut reader)? != check(&[covered]) {
            return Err(Malformed("its header's checksum does not match").into());
        }
        if is_read(format) { Ok(header) } else { Err(BadHeader::OfFormat(format)) }
    }
}

/// Writes a batch's header into the space reserved before its records. Returns the header's checksum.
pub(super) fn finish_batch(
    format: u8,
    at: Position,
    synced: Position,
    chain: Check,
    batch: &mut [u8],
) -> Check {
    let (reserved, records) = batch.split_at_mut(BATCH_HEADER_LEN);
    let mut header = Vec::with_capacity(BATCH_HEADER_LEN);
    let mut writer = Writer::new(&mut header);
    writer.bytes(&BATCH_MAGIC);
    writer.u32(u32::try_from(records.len()).unwrap_or(u32::MAX));
    writer.u64(synced.segment);
    writer.u64(synced.offset);
    writer.bytes(&chain);
    writer.bytes(&check_of_contents(format, &[records]));
    let check = check_of_header(at, &header);
    header.extend_from_slice(&check);
    reserved.copy_from_slice(&header);
    check
}

fn check_of_header(at: Position, covered: &[u8]) -> Check {
    check(&[&at.segment.to_le_bytes(), &at.offset.to_le_bytes(), covered])
}

impl BatchHeader {
    /// Reads the header of a batch at `at`, from bytes that begin there.
    pub(super) fn decode(at: Position, bytes: &[u8]) -> Result<Self, Malformed> {
        let covered = Reader::new(bytes).take(BATCH_HEADER_LEN - 16)?;
        let mut reader = Reader::new(bytes);
        if reader.take(4)? != BATCH_MAGIC {
            return Err(Malformed("no batch begins there"));
        }
        let length = reader.u32()?;
        let synced = Position { segment: reader.u64()?, offset: reader.u64()? };
        let (chain, records) = (read_check(&mut reader)?, read_check(&mut reader)?);
        let check = read_check(&mut reader)?;
        if check != check_of_header(at, covered) {
            return Err(Malformed("a batch header's checksum does not match"));
        }
        Ok(Self { length, synced, chain, records, check })
    }
}

fn read_check(reader: &mut Reader<'_>) -> Result<Check, Malformed> {
    let mut check = [0; 16];
    check.iter_mut().zip(reader.take(16)?).for_each(|(to, from)| *to = *from);
    Ok(check)
}
