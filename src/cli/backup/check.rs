//! Checks that the received data is a backup, and says why a backup failed.

use std::io::{self, Read};
use std::path::Path;

use super::summary::Summary;
use crate::client::Failure;
use crate::core::storage::{self, BackupHeader, BackupReader};

/// Why there is no backup.
pub(super) enum NotMade {
    /// A replica refused, or the call failed on the way.
    Call(Failure),
    /// A local failure, with a message for people.
    Here(String),
    /// The data as received, or as read back from disk, is not a valid backup. The text says why.
    Damaged(String),
}

impl From<io::Error> for NotMade {
    fn from(error: io::Error) -> Self {
        Self::Here(error.to_string())
    }
}

/// Reads what was written from beginning to end, and says what it is. `reached` is told how many bytes were read so far.
pub(super) fn check<R: Read>(
    written: Result<(BackupReader<R>, BackupHeader), storage::Error>,
    file: &Path,
    reached: impl Fn(u64),
) -> Result<Summary, NotMade> {
    let read = || {
        let (mut backup, header) = written?;
        while backup.part()?.is_some() {
            reached(backup.bytes());
        }
        Ok(Summary { file: file.to_owned(), header, bytes: backup.bytes(), check: backup.check() })
    };
    read().map_err(|error: storage::Error| {
        let why = format!("what came is no backup: {error}");
        match error {
            storage::Error::Damaged { .. } => NotMade::Damaged(why),
            _ => NotMade::Here(why),
        }
    })
}
