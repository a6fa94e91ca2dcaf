//! The program under test, in an empty environment.

use std::env;
use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The command under test, without the settings in the tests' own environment.
pub(crate) fn ftqueue() -> Command {
    bare_command(program())
}

/// The program under test: `FTQUEUE_BINARY`, else the one that was built with the test, else the one of the same build
/// as the example that asks.
fn program() -> PathBuf {
    let built = || match option_env!("CARGO_BIN_EXE_ftqueue") {
        Some(program) => PathBuf::from(program),
        None => env::current_exe().unwrap().ancestors().nth(2).unwrap().join("ftqueue"),
    };
    env::var_os("FTQUEUE_BINARY").map_or_else(built, PathBuf::from)
}

/// Any program, without the settings in the tests' own environment. `FTQ_API_THREADS` gives replicas their `--api-threads`.
pub(crate) fn bare_command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("RUST_BACKTRACE", "1");
    command.envs(env::var_os("FTQ_API_THREADS").map(|threads| ("FTQUEUE_API_THREADS", threads)));
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command
}
