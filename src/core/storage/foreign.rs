//! Folders that another version of FTQueue wrote, or another replica.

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
