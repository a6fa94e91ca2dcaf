//! Who may do what: the callers file, tokens, access keys, and the right that each operation needs. docs/reference/permissions.md has the rules.
//!
//! Nothing here reads a file, a clock or a socket.

mod access_check;
mod access_key;
mod caller;
mod file;
mod needs;
mod outline;
mod rights;
mod roster;
#[cfg(test)]
mod tests;
mod token;

pub(crate) use access_check::{AccessCheck, Blocked};
pub(crate) use access_key::{AccessKey, SqsKey};
pub(crate) use caller::{Caller, check_name};
pub(crate) use file::parse;
pub(crate) use needs::{Decision, needs};
pub(crate) use rights::{Missing, Right, check_pattern};
pub(crate) use roster::Roster;
pub(crate) use token::{TokenHash, is_whole_token, new_token};
