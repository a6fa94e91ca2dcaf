//! Why an export is not complete.

use std::io;

use crate::cli::exit::Exit;
use crate::client::CallError;
use crate::core::storage;

pub(super) enum Stop {
    Call(CallError),
    Output(io::Error),
    Because(Exit, String),
}

impl From<CallError> for Stop {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Self::Output(error)
    }
}

impl From<storage::Error> for Stop {
    fn from(error: storage::Error) -> Self {
        let is_damaged = matches!(error, storage::Error::Damaged { .. });
        Self::Because(if is_damaged { Exit::Damaged } else { Exit::Unreachable }, error.to_string())
    }
}
