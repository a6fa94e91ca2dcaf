//! A small file, read whole.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// The largest file, in bytes: a path can lead anywhere. It has room for about 20,000 callers.
const MAX_BYTES: u64 = 4 << 20;

/// A file and its content. It has no `Debug`, because the content can be secret.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct File {
    pub path: PathBuf,
    pub bytes: Vec<u8>,
}

impl File {
    /// Reads a file.
    ///
    /// # Errors
    /// Names the file, and says why it cannot be read or that it has more than 4 MiB.
    pub(crate) fn read(path: &Path) -> Result<Self, String> {
        let mut file = Self { path: path.to_owned(), bytes: Vec::new() };
        fs::File::open(path)
            .and_then(|open| open.take(MAX_BYTES + 1).read_to_end(&mut file.bytes))
            .map_err(|error| format!("{} cannot be read: {error}", path.display()))?;
        if file.bytes.len() as u64 > MAX_BYTES {
            return Err(file.error(&format!("it has more than {} MiB", MAX_BYTES >> 20)));
        }
        Ok(file)
    }

    pub(super) fn read_all(paths: &[&Path]) -> Result<Vec<Self>, String> {
        paths.iter().copied().map(Self::read).collect()
    }

    /// A message that names the file and a cause.
    pub(crate) fn error(&self, cause: &str) -> String {
        format!("{}: {cause}", self.path.display())
    }
}
