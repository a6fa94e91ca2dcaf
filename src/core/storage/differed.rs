//! The files of a state that differed from the other replicas', kept for study in `differed-ENTRY`.
//!
//! They are hard links. So they take no space until the copy has replaced the log, and the copy never lacks room for them.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use super::disk::{Disk as _, Folder};
use super::names::{segment_of, snapshot_of};
use crate::model::types::Seq;

const PREFIX: &str = "differed-";

/// Keeps the snapshot and the log of a data directory instead of those that were kept before. Returns their folder.
///
/// # Errors
/// Any I/O error, as from a file system without hard links.
pub(crate) fn keep(directory: &Path, entry: Seq) -> io::Result<PathBuf> {
    remove(directory)?;
    let name = format!("{PREFIX}{}", entry.0);
    let kept = directory.join(&name);
    DirBuilder::new().mode(0o700).create(&kept)?;
    for file in Folder::new(directory).list()? {
        if segment_of(&file).or_else(|| snapshot_of(&file)).is_some() {
            match fs::hard_link(directory.join(&file), kept.join(&file)) {
                // A snapshot has replaced it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                linked => linked?,
            }
        }
    }
    Folder::inside(directory, &name).sync_names()?;
    Ok(kept)
}

/// Removes what was kept. Returns whether there was anything.
///
/// # Errors
/// Any I/O error.
pub(crate) fn remove(directory: &Path) -> io::Result<bool> {
    let folders = folders(directory)?;
    folders.iter().try_for_each(fs::remove_dir_all)?;
    Ok(!folders.is_empty())
}

/// How many bytes the kept files take besides the log.
pub(crate) fn bytes(directory: &Path) -> u64 {
    let folders = folders(directory).unwrap_or_default();
    let files =
        folders.iter().flat_map(fs::read_dir).flatten().filter_map(|it| it.ok()?.metadata().ok());
    files.filter(|file| file.nlink() == 1).map(|file| file.len()).sum()
}

fn folders(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let is_kept =
        |name: &String| name.strip_prefix(PREFIX).is_some_and(|it| it.parse::<u64>().is_ok());
    let names = Folder::new(directory).list()?;
    Ok(names.into_iter().filter(is_kept).map(|name| directory.join(name)).collect())
}

#[cfg(test)]
mod tests {
    use super::super::names::name_of;
    use super::*;

    #[test]
    fn only_the_last_files_are_kept_and_they_count_once_the_log_is_replaced() {
        let temporary = tempfile::tempdir().unwrap();
        let (directory, log) = (temporary.path(), temporary.path().join(name_of(1)));
        fs::write(&log, [7; 100]).unwrap();
        fs::write(directory.join("differed-5.tar"), "an operator's").unwrap();
        let [first, last] = [5, 9].map(|entry| keep(directory, Seq(entry)).unwrap());
        assert_eq!((first.exists(), bytes(directory)), (false, 0));
        fs::remove_file(log).unwrap();
        assert_eq!((last.exists(), bytes(directory)), (true, 100));
        assert!(remove(directory).unwrap());
        assert_eq!(Folder::new(directory).list().unwrap(), ["differed-5.tar"]);
    }
}
