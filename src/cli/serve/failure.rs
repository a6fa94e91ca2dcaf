//! How a replica fails, and the exit code for each way.

use std::io;

use crate::cli::exit::Exit;
use crate::core::replica::ExitReason;
use crate::core::storage;
use crate::model::types::Incarnation;
use crate::server::runtime;

/// Why the replica did not run, or did not end well.
#[derive(Debug)]
pub(super) enum Failure {
    Running(String),
    Usage(String),
    Start(String),
    Storage(String),
    Damaged(String),
    Outlived(Incarnation),
    Removed(String),
}

impl Failure {
    /// The exit code, and the last line of the log.
    pub(super) fn into_parts(self) -> (Exit, String) {
        match self {
            Self::Running(message) => (Exit::Refused, message),
            Self::Usage(message) => (Exit::Usage, message),
            Self::Start(message) => (Exit::Unreachable, message),
            Self::Storage(message) => (Exit::Storage, message),
            Self::Damaged(message) => (Exit::Damaged, message),
            Self::Removed(message) => (Exit::Removed, message),
            Self::Outlived(incarnation) => {
                let outlived = runtime::Failure::Outlived(incarnation);
                (
                    Exit::Refused,
                    format!(
                        "{outlived}. Make sure that no other process has this id, then start it again: with an empty directory if its disk was set back"
                    ),
                )
            }
        }
    }
}

pub(super) fn no_signals(error: io::Error) -> Failure {
    Failure::Start(format!("no signals: {error}"))
}

impl From<runtime::Failure> for Failure {
    fn from(failure: runtime::Failure) -> Self {
        match failure {
            runtime::Failure::System(_) | runtime::Failure::Unreadable(_) => {
                Self::Running(failure.to_string())
            }
            runtime::Failure::Storage(_) => Self::Storage(failure.to_string()),
            runtime::Failure::Outlived(incarnation) => Self::Outlived(incarnation),
            runtime::Failure::Dismissed(ExitReason::OtherCluster) => {
                Self::Start(failure.to_string())
            }
            runtime::Failure::Dismissed(_) => {
                Self::Removed(format!("this replica was removed from the cluster: {failure}"))
            }
        }
    }
}

impl From<storage::Error> for Failure {
    fn from(error: storage::Error) -> Self {
        use storage::Error::{Damaged, Failed, Foreign, Locked, Unusable};
        match error {
            Locked { .. } | Foreign { .. } | Unusable { .. } => Self::Start(error.to_string()),
            Damaged { .. } => Self::Damaged(format!(
                "{error}; there is no other replica to ask what it held. If the cluster has grown, start it with the present list as --cluster"
            )),
            Failed { .. } => Self::Storage(error.to_string()),
        }
    }
}
