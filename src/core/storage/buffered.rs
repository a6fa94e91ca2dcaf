//! Reads a file from front to back, a part at a time. A whole segment in memory would cost a page fault for each 4 KiB.

use super::disk::Disk;
use super::error::Error;

/// How much is read at a time at least, in bytes.
const PART: u64 = 1 << 20;

/// A file, as long as it was when it was opened.
pub(super) struct Buffered<'a, D> {
    disk: &'a D,
    name: String,
    length: u64,
    /// The bytes that were read last, and their offset.
    bytes: Vec<u8>,
    offset: u64,
}

impl<'a, D: Disk> Buffered<'a, D> {
    pub(super) fn open(disk: &'a D, name: String) -> Result<Self, Error> {
        let failed = |source| Error::of_reading(disk.path(&name), source);
        let (mut length, mut bytes) = (disk.length(&name).map_err(failed)?, Vec::new());
        if length <= PART {
            bytes = disk.read(&name).map_err(failed)?;
            length = bytes.len() as u64;
        }
        Ok(Self { disk, name, length, bytes, offset: 0 })
    }

    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// The bytes from `offset` on: at least `least`, unless the file ends first.
    pub(super) fn bytes_at(&mut self, offset: u64, least: u64) -> Result<&[u8], Error> {
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        let rest = self.length.saturating_sub(offset);
        if offset < self.offset || offset + least.min(rest) > self.offset + self.bytes.len() as u64
        {
            // Freed first, so that its memory is used again.
            self.bytes = Vec::new();
            let read = self.disk.read_at(&self.name, offset, size(least.max(PART).min(rest)));
            self.bytes =
                read.map_err(|source| Error::of_reading(self.disk.path(&self.name), source))?;
            self.offset = offset;
        }
        Ok(self.bytes.get(size(offset - self.offset)..).unwrap_or_default())
    }
}
