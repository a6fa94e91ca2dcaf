//! Says where in the log a panic happened. All replicas execute the same operations, so such a panic can end all of them, at
//! every start. The operator then needs its place (docs/operations/crash-loops.md).

use std::fmt;
use std::num::{NonZeroU64, NonZeroUsize};
use std::str::FromStr;

use tracing::error;

use crate::model::operation::{Command, InternalOp};
use crate::model::types::Seq;

/// The place of an operation in the log, written as `ENTRY:OP`. Both count from 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Place {
    pub(crate) entry: Seq,
    pub(crate) operation: usize,
}

impl Place {
    pub(crate) fn first_of(entry: Seq) -> Self {
        Self { entry, operation: 1 }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.entry.0, self.operation)
    }
}

impl FromStr for Place {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (entry, operation) = text.split_once(':').unwrap_or((text, "1"));
        match (entry.parse().map(NonZeroU64::get), operation.parse().map(NonZeroUsize::get)) {
            (Ok(entry), Ok(operation)) => Ok(Self { entry: Seq(entry), operation }),
            _ => Err("expected ENTRY or ENTRY:OP with numbers from 1, such as 5120:3"),
        }
    }
}

/// What the thread does while this exists. It is logged if a panic drops it.
pub(crate) enum Doing<'a> {
    Executing(Place, &'a Command),
    /// The memory of deleted queues is freed, after this entry.
    Freeing(Seq),
}

impl Drop for Doing<'_> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        match *self {
            Self::Executing(place, command) => error!(
                operation = %place,
                cause = %cause_of(command),
                "a bug stopped the execution of the log. If a majority fails here at every start, stop all replicas, run \
                 `ftqueue backup FILE --from DIR…`, with `--before {place}` if it asks for that, and restore the backup: see docs/operations/crash-loops.md"
            ),
            Self::Freeing(entry) => error!(
                after_entry = entry.0,
                "a bug stopped the freeing of a deleted queue. If a majority fails here at every start, stop all replicas, run \
                 `ftqueue backup FILE --from DIR…` and restore that backup: see docs/operations/crash-loops.md"
            ),
        }
    }
}

/// Whether a client has caused an operation. A restored cluster repeats the others by itself.
fn cause_of(command: &Command) -> &'static str {
    match command {
        Command::Internal(it)
            if !matches!(
                **it,
                InternalOp::Piece { .. } | InternalOp::Whole { .. } | InternalOp::GiveBack { .. }
            ) =>
        {
            "cluster"
        }
        _ => "call",
    }
}
