//! Limits on calls in progress: places and memory.

pub(super) mod admission;
pub(super) mod capacity;
pub(super) mod long_answers;
pub(super) mod long_requests;
pub(super) mod push_fields;
pub(super) mod unread;
