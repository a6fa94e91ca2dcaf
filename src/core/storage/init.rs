//! An operator's leave to make a new cluster. It is a file in the data directory, so it is gone together with a missing mount.

use std::io;
use std::path::Path;

use super::directory::create;
use super::disk::{Disk as _, Folder};
use super::error::Error;
use super::names::{NEW_CLUSTER, newest};
use super::scan::scan;
use crate::core::messages::entry::{DiskState, Record};

/// Lets the replica of this directory make a new cluster, whether it runs or not. Creates the directory if it is missing.
/// Returns false, and changes nothing, if the directory belongs to a cluster already.
///
/// # Errors
/// [`Error::Unusable`], and those of reading its log.
pub(crate) fn allow_new_cluster(path: &Path) -> Result<bool, Error> {
    let unusable = |source| Error::Unusable { path: path.to_owned(), source };
    if !path.exists() {
        create(path).map_err(unusable)?;
    }
    let mut folder = Folder::new(path);
    let names = folder.list().map_err(unusable)?;
    if newest(&names).is_some() {
        return Ok(false);
    }
    let disk = scan(&folder, None, &mut |_: Record| {})?.rules.disk;
    let is_new = matches!(disk, DiskState::Empty | DiskState::New);
    if is_new && !is_new_cluster_allowed(path) {
        folder.create(NEW_CLUSTER).and_then(|()| folder.sync_names()).map_err(unusable)?;
    }
    Ok(is_new)
}

/// Whether [`allow_new_cluster`] was called for this directory.
pub(crate) fn is_new_cluster_allowed(path: &Path) -> bool {
    path.join(NEW_CLUSTER).exists()
}

/// The directory belongs to a cluster now. The leave must not outlast its log.
///
/// # Errors
/// An I/O error.
pub(crate) fn forbid_new_cluster(path: &Path) -> io::Result<()> {
    if !is_new_cluster_allowed(path) {
        return Ok(());
    }
    let mut folder = Folder::new(path);
    folder.remove(NEW_CLUSTER).and_then(|()| folder.sync_names())
}
