//! Folders that another version of FTQueue wrote, or another replica.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;

use super::disk::Disk;
use super::error::{Error, of_another};
use super::names::{segment_of, snapshot_of};
use super::segment::{BadHeader, SEGMENT_HEADER_LEN, SEGMENT_MAGIC, SegmentHeader};
use super::snapshot::SNAPSHOT_MAGIC;

/// Refuses a folder with a segment or snapshot whose header is intact, but has another format or owner, whatever else is
/// damaged or missing. It runs before anything in the folder is changed.
///
/// # Errors
/// [`Error::Foreign`], [`Error::Failed`].
pub(super) fn refuse_foreign(disk: &impl Disk, owner: u64) -> Result<(), Error> {
    let path = disk.path("");
    let names = disk.list().map_err(|source| Error::Failed { doing: "listing", path, source })?;
    for name in names {
        let magic = match (segment_of(&name), snapshot_of(&name)) {
            (Some(_), _) => SEGMENT_MAGIC,
            (_, Some(_)) => SNAPSHOT_MAGIC,
            _ => continue,
        };
        // An unreadable header is dealt with later, when the file is used.
        let Ok(header) = disk.read_at(&name, 0, SEGMENT_HEADER_LEN) else {
            continue;
        };
        match SegmentHeader::decode_as(magic, &header) {
            Err(bad @ BadHeader::OfFormat(_)) => return Err(bad.of(&disk.path(&name))),
            Ok(header) if header.owner != owner => return Err(of_another(disk.path(&name))),
            _ => {}
        }
    }
    Ok(())
}

/// Whether the previous release would refuse this data directory for the format of its log. It takes no lock.
pub(crate) fn has_newest_format(directory: &Path) -> bool {
    let is_newest = |file: &fs::DirEntry| {
        let mut magic = [0; 8];
        file.file_name().to_str().and_then(segment_of).is_some()
            && File::open(file.path()).and_then(|mut it| it.read_exact(&mut magic)).is_ok()
            && magic == *SEGMENT_MAGIC
    };
    fs::read_dir(directory).into_iter().flatten().flatten().any(|file| is_newest(&file))
}
