//! Flags and environment variables that several commands share.

pub(super) mod arguments;
pub(super) mod credentials;
pub(super) mod settings;
pub(super) mod unknown_variables;
