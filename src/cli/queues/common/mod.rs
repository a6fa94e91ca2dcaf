//! What every command for work queues can use.

pub(crate) mod caller;
pub(super) mod consent;
pub(super) mod encoding;
pub(super) mod json;
pub(super) mod output;
