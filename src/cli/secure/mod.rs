//! The commands that make and check the files of a secured cluster. None of them calls a replica.

mod addition;
pub(super) mod callers;
pub(super) mod certs;
pub(super) mod folder;
mod rights;
pub(super) mod token;
