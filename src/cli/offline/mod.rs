//! The commands that work on files, and call no replica.

pub(super) mod check_history;
pub(super) mod init;
pub(super) mod inspect;
pub(super) mod recover;
pub(super) mod restore;
