//! Why storage cannot be used.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use super::disk::is_unreadable;

/// Why storage cannot be used.
#[derive(Debug)]
pub enum Error {
    /// Another process holds the directory.
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// The directory is another replica's, another cluster's, or of another format.
    Foreign {
        /// The file that says so.
        path: PathBuf,
        /// What was found and what was expected, for users.
        detail: String,
    },
    /// The directory cannot be made or entered.
    Unusable {
        /// The directory.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// A file does not hold what was written to it.
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it, as a message for users.
        detail: String,
    },
    /// Reading, writing or syncing failed.
    Failed {
        /// What was being done.
        doing: &'static str,
        /// To which file.
        path: PathBuf,
        /// Why it failed.
        source: io::Error,
    },
}

impl Error {
    /// The error for a failed read. EIO counts as damage.
    pub(super) fn of_reading(path: PathBuf, source: io::Error) -> Self {
        if is_unreadable(&source) {
            return Self::Damaged { path, detail: source.to_string() };
        }
        Self::Failed { doing: "reading", path, source }
    }
}

pub(super) fn damaged(path: &Path, detail: String) -> Error {
    Error::Damaged { path: path.to_owned(), detail }
}

/// The file belongs to the log of another replica or cluster.
pub(super) fn of_another(path: PathBuf) -> Error {
    let detail = "it is of the log of another replica or cluster".to_owned();
    Error::Foreign { path, detail }
}

/// Whether a write or a sync failed for lack of space, which can be temporary.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

impl std::error::Error for Error {}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Locked { path } => {
                write!(f, "the data directory {} is in use by another process", path.display())
            }
            Self::Foreign { path, detail } => write!(f, "{}: {detail}", path.display()),
            Self::Unusable { path, source } => {
                write!(f, "the data directory {} cannot be used: {}", path.display(), why(source))
            }
            Self::Damaged { path, detail } => {
                write!(f, "{} is damaged: {detail}", path.display())
            }
            Self::Failed { doing, path, source } => {
                write!(f, "{doing} {} failed: {}", path.display(), why(source))
            }
        }
    }
}

/// The system's error, with a remedy if one is known.
fn why(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::QuotaExceeded {
        format!("{error}; raise the quota, then start again")
    } else if is_full(error) {
        format!("{error}; free some space outside the data directory, then start again")
    } else {
        error.to_string()
    }
}
