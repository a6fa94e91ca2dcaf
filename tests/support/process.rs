//! Commands as a user's shell runs them: with the tests' environment, except for its settings.

use std::ffi::OsStr;
use std::process::{Child, Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// The program that was built with the tests.
pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_ftqueue");

/// The program with these arguments.
pub(crate) fn ftqueue(arguments: &[&str]) -> Command {
    let mut command = without_settings(PROGRAM);
    command.args(arguments);
    command
}

/// Any program, without input and without the `FTQUEUE_` variables of the tests' environment.
pub(crate) fn without_settings(program: &str) -> Command {
    let mut command = Command::new(program);
    let names = std::env::vars_os().map(|(name, _)| name);
    for name in names.filter(|name| name.to_string_lossy().starts_with("FTQUEUE_")) {
        command.env_remove(name);
    }
    command.stdin(Stdio::null());
    command
}

/// A command as the argument of another one, such as `nohup`.
pub(crate) fn under(before: &[&str], command: &Command) -> Command {
    let mut words = before.iter().map(OsStr::new).chain([command.get_program()]);
    let mut under = Command::new(words.next().unwrap());
    under.args(words).args(command.get_args()).stdin(Stdio::null());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => under.env(name, value),
            None => under.env_remove(name),
        };
    }
    under
}

/// The exit code, standard output and standard error.
pub(crate) fn outcome(output: &Output) -> (i32, String, String) {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    (output.status.code().unwrap_or(-1), text(&output.stdout), text(&output.stderr))
}

pub(crate) fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).unwrap();
}

/// The processes that a process has started.
pub(crate) fn children(id: u32) -> Vec<Pid> {
    let children = std::fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    children.split_whitespace().map(|pid| Pid::from_raw(pid.parse().unwrap()).unwrap()).collect()
}

pub(crate) fn runs(pid: Pid) -> bool {
    // A zombie has ended; somebody else's business is to notice.
    std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()))
        .is_ok_and(|stat| !stat.rsplit_once(") ").unwrap().1.starts_with('Z'))
}
