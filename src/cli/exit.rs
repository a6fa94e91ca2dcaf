//! The exit codes: one table for the code and `--help`.

use std::process::ExitCode;

use crate::client::{Failure, FailureCause, Outcome};

/// How a command ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Exit {
    /// All went well.
    Ok,
    /// A negative result: a replica's error, an unhealthy replica, a failed run, or a call whose outcome can never be known.
    Refused,
    /// The arguments make no sense.
    Usage,
    /// The command could not start, or no replica could be reached; nothing was executed.
    Unreachable,
    /// The replica's storage failed, and it ended rather than promise what it cannot keep.
    Storage,
    /// A call was sent, and then timed out or was interrupted: it may have been executed, or may still be. Or it was
    /// executed, but its answer could not be written. A retry may settle it.
    Unknown,
    /// The replica's storage, or a backup, is corrupt or truncated.
    Damaged,
    /// The replica is no longer in its cluster's list, and must not be started again.
    Removed,
}

impl Exit {
    /// The number that the shell sees.
    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Refused => 1,
            Self::Usage => 2,
            Self::Unreachable => 3,
            Self::Storage => 4,
            Self::Unknown => 5,
            Self::Damaged => 6,
            Self::Removed => 7,
        }
    }

    /// The exit of a command whose call failed.
    pub(crate) fn of_failure(failure: &Failure) -> Self {
        match (failure.cause, failure.outcome) {
            // Scripts retry unknown outcomes, but here a retry cannot learn more.
            _ if failure.is_forgotten() => Self::Refused,
            (_, Outcome::Unknown) => Self::Unknown,
            (FailureCause::NotConnected | FailureCause::NotSent, _) => Self::Unreachable,
            (_, Outcome::Executed { .. } | Outcome::NotExecuted) => Self::Refused,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        exit.code().into()
    }
}

/// What `--help` says of the exit codes.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  a replica answered with an error or is not healthy, or a check failed; or the replicas have
     forgotten the request (REQUEST_FORGOTTEN), and its outcome stays unknown
  2  invalid arguments
  3  could not start, or reached no replica: the last call was not executed. push, send, publish,
     purge, retry and move can make several calls, and say what the earlier ones did
  4  a replica's disk failed or is full (serve)
  5  the outcome of a call is unknown: no response came in time, or it was interrupted; or its
     response could not be written. create, destroy, push, pop, send and publish print a line that
     repeats it safely
  6  a data directory or a backup is damaged
  7  the replica was removed from its cluster (serve)";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_is_in_the_help() {
        let all = [
            Exit::Ok,
            Exit::Refused,
            Exit::Usage,
            Exit::Unreachable,
            Exit::Storage,
            Exit::Unknown,
            Exit::Damaged,
            Exit::Removed,
        ];
        let begins = |line: &&str| !line.starts_with("   ");
        let lines: Vec<_> = EXIT_CODES.lines().skip(1).filter(begins).collect();
        assert_eq!(lines.len(), all.len());
        for (exit, line) in all.into_iter().zip(lines) {
            assert!(line.starts_with(&format!("  {}  ", exit.code())), "{exit:?}: {line}");
        }
    }

    #[test]
    fn a_failed_call_says_whether_it_may_have_been_executed() {
        assert_eq!(Exit::of_failure(&Failure::not_connected(String::new())), Exit::Unreachable);
        assert_eq!(Exit::of_failure(&Failure::no_answer()), Exit::Unknown);
        let unreached = Failure::not_connected(String::new()).after_unknown();
        assert_eq!(Exit::of_failure(&unreached), Exit::Unknown);
        let status = tonic::Status::invalid_argument("");
        assert_eq!(Exit::of_failure(&Failure::from_status(&status)), Exit::Refused);
    }
}
