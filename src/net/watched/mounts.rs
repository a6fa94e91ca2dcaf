//! Files that are mounted one by one, as by `docker run -v FILE:FILE` or Kubernetes' `subPath`.
//!
//! Such a mount holds the file and not its name. A file that is renamed over it outside never shows inside.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// A file that is a mount point.
#[derive(Clone)]
pub(super) struct Mounted(PathBuf);

impl Mounted {
    /// None if it is no mount point, or the system does not list its mounts as Linux does.
    pub(super) fn find(path: &Path) -> Option<Self> {
        if !cfg!(linux_calls) {
            return None;
        }
        let mut listed = Vec::new();
        for byte in path.canonicalize().ok()?.into_os_string().into_encoded_bytes() {
            match byte {
                b' ' | b'\t' | b'\n' | b'\\' => listed.extend(format!("\\{byte:03o}").bytes()),
                _ => listed.push(byte),
            }
        }
        let table = fs::read("/proc/self/mountinfo").ok()?;
        let lines = table.split(|byte| *byte == b'\n');
        let mut points = lines.filter_map(|line| line.split(|byte| *byte == b' ').nth(4));
        points.any(|point| point == listed).then(|| Self(path.to_owned()))
    }

    pub(super) fn warning(&self) -> String {
        format!(
            "{} is mounted as a single file, so replacing it by a rename has no effect until a restart: mount its \
             directory instead",
            self.0.display()
        )
    }

    /// Says so if the file has lost its name outside.
    pub(super) fn problem(&self) -> Option<String> {
        self.0.metadata().is_ok_and(|about| about.nlink() == 0).then(|| {
            format!(
                "{} was replaced outside its mount, and the old content stays in force: restart the replica, and mount \
                 the directory instead",
                self.0.display()
            )
        })
    }
}
