//! Why an import ends before its input does.

use super::objects::BadLine;
use crate::client::CallError;

pub(super) enum Stop {
    Line(BadLine),
    Call(CallError),
    /// The checkpoint does not allow it.
    Refused(String),
    /// The job in this line belongs to a flow.
    Flow(u64),
    /// The job in this line is an event without a task, and its topic was refused.
    Event(u64),
    Interrupted,
}

impl From<CallError> for Stop {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}
