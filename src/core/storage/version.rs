//! The formats of FTQueue's files, in this version and in others.
//!
//! | format | since | what is new |
//! | --- | --- | --- |
//! | 2 | 0.1.0 | |
//! | 3 | 0.2.0 | operations of `Queues`, queues by name, items with bodies |
//! | 4 | 0.3.0 | operations of level 2, entries of up to 256 KiB, XXH3 checksums of records and parts, stubs and body files |
//! | 5 | 0.4.0 | operations and states of level 3 |
//! | 6 | 0.5.0 | operations and states of level 4 |
//! | 7 | 0.6.0 | operations and states of level 5 |
//! | 8 | 0.7.0 | operations and states of level 6 |

use std::path::Path;

use super::error::Error;
use crate::model::types::Level;

/// The format of everything in a data directory or a backup. It is raised whenever any byte changes its meaning, whether in
/// a file's framing, a record, an operation or a part of the state. An older program refuses a newer format and leaves it
/// unchanged. The layouts of a segment's header, a snapshot's header and the incarnation file never change, including their
/// checksums, so that every version can recognise the format.
pub(super) const FORMAT: u8 = 8;

/// The format of a new directory, and the last one with SHA-256 as the checksum of records. The incarnation file always
/// keeps it, since each release looks at every segment's header before it changes anything.
pub(super) const FORMAT_BEFORE: u8 = 3;

/// The format that operations and states of a level need. Files get a newer format only when the level calls for it. Until
/// then their replica can be downgraded to the previous release.
pub(super) fn format_for(level: Level) -> u8 {
    match level {
        Level::V0_1 | Level::V0_2 => FORMAT_BEFORE,
        Level::V0_3 => 4,
        Level::V0_4 => 5,
        Level::V0_5 => 6,
        Level::V0_6 => 7,
        _ => FORMAT,
    }
}

/// The oldest format that is read. A released format stays readable forever.
const OLDEST: u8 = 2;

/// Whether this version reads files of a format.
pub(super) fn is_read(format: u8) -> bool {
    (OLDEST..=FORMAT).contains(&format)
}

/// What a file of this kind begins with.
pub(super) const fn magic(kind: [u8; 7]) -> [u8; 8] {
    let [a, b, c, d, e, f, g] = kind;
    [a, b, c, d, e, f, g, FORMAT]
}

/// The format of a file with this beginning, if it is the same kind of file as `magic` names.
pub(super) fn format_of(magic: &[u8; 8], beginning: &[u8]) -> Option<u8> {
    let (format, kind) = beginning.get(..8)?.split_last()?;
    (magic.get(..7)? == kind).then_some(*format)
}

/// The error for an intact file with another format.
pub(super) fn of_other_format(path: &Path, other: &str) -> Error {
    let detail = format!(
        "it has format {other}, of another version of FTQueue; this one has format {FORMAT}"
    );
    Error::Foreign { path: path.to_owned(), detail }
}
