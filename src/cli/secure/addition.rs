//! Adds a caller to a callers file, or leaves the file as it was.
//!
//! The file is extended in place. A new file would lose its owner, its links and the mounts through which replicas read it.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use crate::net::watched::File;
use crate::server::callers;

/// A section that replicas will accept. Other additions to the file wait until this one is written or dropped.
pub(super) struct Addition {
    locked: fs::File,
    extended: File,
    old_length: usize,
}

impl Addition {
    /// Checks the file as it would be with this section, and changes nothing.
    ///
    /// # Errors
    /// The file cannot be written, already has the caller, or would be invalid.
    pub(super) fn prepare(path: &Path, name: &str, section: &str) -> Result<Self, String> {
        File::check_path(path)?;
        if !path.is_file() {
            return Err(format!("there is no callers file at {}", path.display()));
        }
        let failed = |error| format!("{} cannot be written: {error}", path.display());
        let locked = fs::File::options().append(true).open(path).map_err(failed)?;
        locked.lock().map_err(failed)?;
        let mut file = File::read(path)?;
        let known = callers::parse(&file.bytes).map(|roster| roster.named).unwrap_or_default();
        if known.iter().any(|caller| caller.name() == name) {
            return Err(file.error(&format!(
                "it already has the caller {name}: choose another name, or leave out --add-to and edit its section"
            )));
        }
        let old_length = file.bytes.len();
        file.bytes.extend(section.as_bytes());
        file.check_size()
            .and_then(|()| callers::parse(&file.bytes))
            .map_err(|why| file.error(&format!("{why}; the caller was not added")))?;
        Ok(Self { locked, extended: file, old_length })
    }

    /// Writes the section durably.
    ///
    /// # Errors
    /// An I/O error, such as a full disk. What was written is removed again.
    pub(super) fn write(self) -> Result<(), String> {
        let Self { mut locked, extended, old_length } = self;
        let written = locked.write_all(&extended.bytes[old_length..]);
        written.and_then(|()| locked.sync_all()).map_err(|error| {
            let outcome = match locked.set_len(old_length as u64) {
                Ok(()) => "the caller was not added",
                Err(_) => "check the end of the file",
            };
            extended.error(&format!("{error}; {outcome}"))
        })
    }
}
