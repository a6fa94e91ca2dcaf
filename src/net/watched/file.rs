//! A small file, read whole.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// The largest file, in bytes: a path can lead anywhere. That is enough for about 20,000 callers.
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
        Self::check_path(path)?;
        let mut file = Self { path: path.to_owned(), bytes: Vec::new() };
        fs::File::open(path)
            .and_then(|open| open.take(MAX_BYTES + 1).read_to_end(&mut file.bytes))
            .map_err(|error| format!("{} cannot be read: {error}", path.display()))?;
        file.check_size().map_err(|why| file.error(&why))?;
        Ok(file)
    }

    /// Checks that a file with these bytes can be read.
    ///
    /// # Errors
    /// Says that it has more than 4 MiB.
    pub(crate) fn check_size(&self) -> Result<(), String> {
        if self.bytes.len() as u64 > MAX_BYTES {
            return Err(format!("it has more than {} MiB", MAX_BYTES >> 20));
        }
        Ok(())
    }

    /// Finds a token or key that was given instead of its file, before an error shows it as a path.
    ///
    /// # Errors
    /// Says so, without the path.
    pub(crate) fn check_path(path: &Path) -> Result<(), String> {
        let text = path.to_string_lossy();
        let digits = text.trim_start_matches("ftq_").bytes().take_while(u8::is_ascii_hexdigit);
        if (text.contains("-----BEGIN") || digits.count() >= 40) && !path.exists() {
            return Err(
                "a token, key or certificate was given in place of its file's path".to_owned()
            );
        }
        Ok(())
    }

    /// Whether it is a pipe or the like, which cannot be read again.
    pub(crate) fn is_once(&self) -> bool {
        self.path.metadata().is_ok_and(|about| !about.is_file())
    }

    pub(super) fn read_all(paths: &[&Path]) -> Result<Vec<Self>, String> {
        paths.iter().copied().map(Self::read).collect()
    }

    /// A message that names the file and a cause.
    pub(crate) fn error(&self, cause: &str) -> String {
        format!("{}: {cause}", self.path.display())
    }
}
