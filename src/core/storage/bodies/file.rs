//! One file of bodies. It never changes once it has its name.
//!
//! ```text
//! file   index | bodies | index          named bodies-N
//! index  count 4 | entries | check 16 | count 4
//! entry  number 8 | length 4 | check 8   a stub for each body, in the order of the bodies
//! ```
//!
//! A start reads only the index. It is stored twice, so that no single damaged sector hides all bodies. The stubs hold the
//! bodies' checksums, so a file needs no owner: any replica's file would do.

use std::io;

use bytes::Bytes;

use crate::core::storage::disk::{Disk, is_unreadable};
use crate::core::storage::names::UNFINISHED;
use crate::core::storage::segment::{Check, check_of_contents};
use crate::model::codec::{Reader, Writer};
use crate::model::types::Stub;

/// The index's checksum covers this, so no other format can be mistaken for this one.
const MAGIC: &[u8; 8] = b"FTQBODY\x04";
/// The format that selects the index's checksum algorithm.
const FORMAT: u8 = 4;
const ENTRY_LEN: u64 = 8 + 4 + 8;
/// The most bodies of a file.
pub(super) const MAX_BODIES: usize = 1 << 18;
/// How many bytes are written at a time, and between two syncs. A sync of the log has to wait for other pending writes.
const WRITTEN_AT_ONCE: usize = 256 << 10;
const SYNC_EVERY: u64 = 4 << 20;

pub(super) fn name_of(file: u32) -> String {
    format!("bodies-{file:010}")
}

/// The number in a file's name, and whether the file was finished.
pub(super) fn number_of(name: &str) -> Option<(u32, bool)> {
    let finished = name.strip_suffix(UNFINISHED).unwrap_or(name);
    let number = finished.strip_prefix("bodies-")?.parse().ok()?;
    (name_of(number) == finished).then_some((number, finished == name))
}

/// The length of the index of `count` bodies, which is also where the first body begins.
pub(super) fn index_len(count: usize) -> u64 {
    4 + count as u64 * ENTRY_LEN + 16 + 4
}

/// The length of a whole file with these bodies.
pub(super) fn length_of(stubs: &[Stub]) -> u64 {
    2 * index_len(stubs.len()) + stubs.iter().map(|stub| u64::from(stub.length)).sum::<u64>()
}

/// Writes a file durably, with its name. After an error an unfinished file can be left.
pub(super) fn write(disk: &mut impl Disk, file: u32, bodies: &[(Stub, Bytes)]) -> io::Result<()> {
    let (name, index) = (name_of(file), encode_index(bodies));
    let unfinished = format!("{name}{UNFINISHED}");
    disk.create(&unfinished)?;
    let (mut buffer, mut written, mut synced) = (index.clone(), 0, 0);
    for (_, body) in bodies {
        buffer.extend_from_slice(body);
        if buffer.len() >= WRITTEN_AT_ONCE {
            disk.write(&unfinished, written, &buffer)?;
            written += buffer.len() as u64;
            buffer.clear();
        }
        if written - synced >= SYNC_EVERY {
            disk.sync(&unfinished)?;
            synced = written;
        }
    }
    buffer.extend_from_slice(&index);
    disk.write(&unfinished, written, &buffer)?;
    disk.sync(&unfinished)?;
    disk.rename(&unfinished, &name)?;
    disk.sync_names()
}

/// The stubs in a file of `length` bytes, and whether an index is damaged. There are none if both are.
pub(super) fn read_index(
    disk: &impl Disk,
    file: u32,
    length: u64,
) -> io::Result<(Vec<Stub>, bool)> {
    let name = name_of(file);
    for is_last in [false, true] {
        match index_at(disk, &name, length, is_last) {
            Ok(Some(stubs)) => return Ok((stubs, is_last)),
            Err(error) if !is_unreadable(&error) => return Err(error),
            Ok(None) | Err(_) => {}
        }
    }
    Ok((Vec::new(), true))
}

/// The first or the last index of a file with this length, if it is whole.
fn index_at(
    disk: &impl Disk,
    name: &str,
    length: u64,
    is_last: bool,
) -> io::Result<Option<Vec<Stub>>> {
    let read = |bytes: u64| {
        let offset = if is_last { length.saturating_sub(bytes) } else { 0 };
        disk.read_at(name, offset, usize::try_from(bytes).unwrap_or(0))
    };
    let count = Reader::new(&read(4)?).u32().map(|count| count as usize);
    let Some(count) = count.ok().filter(|count| *count <= MAX_BODIES) else {
        return Ok(None);
    };
    Ok(decode_index(&read(index_len(count))?))
}

fn encode_index(bodies: &[(Stub, Bytes)]) -> Vec<u8> {
    let count = u32::try_from(bodies.len()).expect("a file has few bodies");
    let mut index = Vec::new();
    let mut writer = Writer::new(&mut index);
    writer.u32(count);
    for (stub, _) in bodies {
        writer.u64(stub.number);
        writer.u32(stub.length);
        writer.u64(stub.check);
    }
    index.extend(check(&index));
    index.extend(count.to_le_bytes());
    index
}

fn decode_index(index: &[u8]) -> Option<Vec<Stub>> {
    let (checked, rest) = index.split_at_checked(index.len().checked_sub(16 + 4)?)?;
    if !rest.starts_with(&check(checked)) {
        return None;
    }
    let mut reader = Reader::new(checked);
    let count = reader.u32().ok()?;
    let stub = |_| {
        let (number, length) = (reader.u64().ok()?, reader.u32().ok()?);
        (length <= Stub::LONGEST).then_some(Stub { number, length, check: reader.u64().ok()? })
    };
    (0..count).map(stub).collect()
}

fn check(entries: &[u8]) -> Check {
    check_of_contents(FORMAT, &[MAGIC, entries])
}
