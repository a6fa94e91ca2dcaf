//! The ways in which the event loop fails.

use std::io;

use crate::core::replica::{ExitReason, Unreadable};
use crate::model::types::Incarnation;

/// Why the event loop ended before it was told to.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The system took away the socket or the timer.
    System(io::Error),
    /// Storage does not write: nothing that is not durable may be acked.
    Storage(String),
    /// The others know another incarnation of this replica that is not older than this one, so they ignore this one.
    Outlived(Incarnation),
    /// The others execute what this replica cannot read.
    Unreadable(Unreadable),
    /// The cluster has no slot for this machine.
    Dismissed(ExitReason),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::System(error)
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::System(error) => write!(f, "the system failed: {error}"),
            Self::Storage(why) => write!(f, "storage failed: {why}"),
            Self::Dismissed(exit_reason) => write!(f, "{exit_reason}"),
            Self::Outlived(incarnation) => write!(
                f,
                "the other replicas know a later start of this one (incarnation {incarnation}): another process was started with \
                 this id, or the clock or disk was set back"
            ),
            Self::Unreadable(Unreadable { seq, why }) => write!(
                f,
                "this version of ftqueue cannot read entry {} of the log ({why}): start this replica with the version that \
                 the other replicas run",
                seq.0
            ),
        }
    }
}
