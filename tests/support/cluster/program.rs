//! The program under test, in an empty environment.

use std::env;
use std::ffi::OsStr;
use std::process::{Command, Stdio};

use super::super::process::PROGRAM;

/// `FTQUEUE_BINARY`, or else the program that was built with the tests.
pub(crate) fn ftqueue() -> Command {
    bare_command(env::var_os("FTQUEUE_BINARY").unwrap_or_else(|| PROGRAM.into()))
}

/// Any program, without the settings in the tests' own environment. `FTQ_API_THREADS` gives replicas their `--api-threads`.
pub(crate) fn bare_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("RUST_BACKTRACE", "1");
    command.envs(env::var_os("FTQ_API_THREADS").map(|threads| ("FTQUEUE_API_THREADS", threads)));
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command
}
