//! What is left of a damaged log, to be read like a sound one.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use super::disk::{Disk, is_unreadable};

/// The unit in which a disk fails to read, in bytes.
const BLOCK: usize = 4_096;

/// Some files of a disk, under the names that they have in a log. Unreadable blocks read as zeros. That is a last resort:
/// only checksums tell those zeros from real ones.
pub(super) struct Remains<'a, D> {
    pub(super) disk: &'a D,
    /// The name on the disk, by the name in the log.
    pub(super) names: BTreeMap<String, String>,
}

impl<D: Disk> Remains<'_, D> {
    fn on_disk(&self, name: &str) -> io::Result<&str> {
        self.names.get(name).map(String::as_str).ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl<D: Disk> Disk for Remains<'_, D> {
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.names.keys().cloned().collect())
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.read_at(name, 0, usize::try_from(self.length(name)?).unwrap_or(usize::MAX))
    }

    fn read_at(&self, name: &str, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let name = self.on_disk(name)?;
        match self.disk.read_at(name, offset, length) {
            Err(error) if is_unreadable(&error) => {
                let end = self.disk.length(name)?.min(offset + length as u64);
                read_blocks(offset, end, |offset, most| self.disk.read_at(name, offset, most))
            }
            read => read,
        }
    }

    fn length(&self, name: &str) -> io::Result<u64> {
        self.disk.length(self.on_disk(name)?)
    }

    fn create(&mut self, _: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn write(&mut self, _: &str, _: u64, _: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn truncate(&mut self, _: &str, _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync(&mut self, _: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn remove(&mut self, _: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn rename(&mut self, _: &str, _: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync_names(&mut self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.disk.path(self.on_disk(name).unwrap_or(name))
    }
}

/// The bytes from `from` to `end`, block by block, with zeros for those that cannot be read.
fn read_blocks(
    from: u64,
    end: u64,
    mut read: impl FnMut(u64, usize) -> io::Result<Vec<u8>>,
) -> io::Result<Vec<u8>> {
    let mut bytes: Vec<u8> = Vec::new();
    while let offset = from + bytes.len() as u64
        && offset < end
    {
        let to = (offset + 1).next_multiple_of(BLOCK as u64).min(end);
        let most = usize::try_from(to - offset).unwrap_or(BLOCK);
        match read(offset, most) {
            Ok(block) if block.is_empty() => break,
            Ok(block) => bytes.extend(block),
            Err(error) if is_unreadable(&error) => bytes.resize(bytes.len() + most, 0),
            Err(error) => return Err(error),
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_read_is_zero_and_the_rest_is_there() {
        let whole: Vec<u8> = (1..=250).cycle().take(3 * BLOCK + 10).collect();
        let read = read_blocks(5, whole.len() as u64, |offset, most| {
            let from = usize::try_from(offset).unwrap();
            if from == BLOCK {
                return Err(io::Error::from_raw_os_error(rustix::io::Errno::IO.raw_os_error()));
            }
            Ok(whole[from..from + most].to_vec())
        });
        let mut expected = whole.clone();
        expected[BLOCK..2 * BLOCK].fill(0);
        assert_eq!(read.unwrap(), expected[5..]);
    }
}
