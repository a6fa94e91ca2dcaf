//! Starts a job's program, or says why it does not start.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

use rustix::io::Errno;
use rustix::process::{Pid, Resource, getrlimit};
use tokio::net::unix::pipe;

use super::capture::Capture;
use super::messages::{End, Job};
use crate::model::text::{shown, without_bom};

const CRLF: &str = "it has Windows line ends (CRLF); convert it, for example with dos2unix";

/// Starts a job in a process group of its own. Gives its process, which the caller must reap, its standard error, and its
/// standard output if that is captured.
///
/// # Errors
/// Says whether the item, the moment or the command is to blame.
pub(super) fn start(
    job: &Job,
    body: Vec<u8>,
) -> Result<(Pid, pipe::Receiver, Option<Capture>), End> {
    let program = &job.words[0];
    // The body goes into a file. Writing past this limit would kill the guard.
    if getrlimit(Resource::Fsize).current.is_some_and(|limit| limit < body.len() as u64) {
        let why = format!(
            "a body of {} bytes exceeds the limit of a file's size; raise it with ulimit -f",
            body.len()
        );
        return Err(End::Broken(cannot_start(program, &why)));
    }
    let mut command = Command::new(program);
    command.args(&job.words[1..]).envs(job.variables.iter().cloned()).process_group(0);
    let not_now = |error: io::Error| End::NotNow(error.to_string());
    let errors = connect(&mut command, &body).map_err(not_now)?;
    let output =
        job.captures_output.then(|| Capture::of(&mut command)).transpose().map_err(not_now)?;
    if job.body_is_argument {
        command.arg(OsString::from_vec(body));
    }
    let error = match command.spawn() {
        Ok(child) => return Ok((Pid::from_child(&child), errors, output)),
        Err(error) => error,
    };
    let unfit = |why| End::Failed {
        how: format!("cannot be given to a command: {why}"),
        said: String::new(),
    };
    Err(match Errno::from_io_error(&error) {
        _ if is_passing(&error) => End::NotNow(error.to_string()),
        None => unfit("an argument or a variable would have a zero byte"),
        Some(Errno::TOOBIG) => unfit("it is too long for the arguments of a command"),
        Some(errno) => End::Broken(cannot_start(
            program,
            &cause(program, errno).unwrap_or_else(|| error.to_string()),
        )),
    })
}

/// Whether a process may start a little later: the system is short of something, or the program is being written.
pub(super) fn is_passing(error: &io::Error) -> bool {
    let shortages =
        [Errno::AGAIN, Errno::NOMEM, Errno::NOBUFS, Errno::NOSPC, Errno::MFILE, Errno::NFILE];
    Errno::from_io_error(error).is_some_and(|errno| {
        shortages.contains(&errno) || [Errno::TXTBSY, Errno::INTR].contains(&errno)
    })
}

/// Finds a script that starts, only to fail for each item: after `#!/usr/bin/env sh` and CRLF, `env` looks for `sh\r`.
///
/// # Errors
/// Names the cause.
pub(super) fn check(program: &OsStr) -> Result<(), String> {
    let line = find(program).and_then(first_line).unwrap_or_default();
    let line = String::from_utf8_lossy(&line);
    // After an option, the CR goes to the interpreter. Perl, for one, accepts it there; shells do not.
    let may_work = line.contains(" -") && !line.contains("sh ");
    let is_broken = line.starts_with("#!") && line.ends_with('\r') && !may_work;
    if is_broken { Err(cannot_start(program, CRLF)) } else { Ok(()) }
}

fn cannot_start(program: &OsStr, why: &str) -> String {
    format!("{} cannot be started: {why}", shown(program.as_bytes()))
}

/// What is wrong with a file that exists. The system's own words mislead here.
fn cause(program: &OsStr, errno: Errno) -> Option<String> {
    let path = find(program)?;
    if path.metadata().ok()?.permissions().mode() & 0o111 == 0 {
        return Some("it is not executable; see chmod +x".to_owned());
    }
    let line = first_line(path)?;
    Some(match (line.strip_prefix(b"#!"), errno) {
        (Some(_), _) if line.ends_with(b"\r") => CRLF.to_owned(),
        (Some(interpreter), Errno::NOENT) => {
            format!("its interpreter does not exist: {}", shown(interpreter.trim_ascii()))
        }
        (None, Errno::NOEXEC) if without_bom(&line).starts_with(b"#!") => {
            "it has a byte order mark before #!; save it without one".to_owned()
        }
        (None, Errno::NOEXEC) if !line.contains(&0) => {
            "a script must begin with a line such as #!/bin/sh".to_owned()
        }
        _ => return None,
    })
}

fn find(program: &OsStr) -> Option<PathBuf> {
    if program.as_bytes().contains(&b'/') {
        return Some(PathBuf::from(program)).filter(|path| path.is_file());
    }
    let folders = std::env::var_os("PATH")?;
    std::env::split_paths(&folders).map(|folder| folder.join(program)).find(|path| path.is_file())
}

fn first_line(path: PathBuf) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(512).read_to_end(&mut bytes).ok()?;
    bytes.split(|byte| *byte == b'\n').next().map(<[u8]>::to_vec)
}

/// Gives the command its standard input and error. The whole body is there before the command begins: through a pipe whose
/// writer is killed, it could take a part for the whole.
fn connect(command: &mut Command, body: &[u8]) -> io::Result<pipe::Receiver> {
    let mut input = nameless_file()?;
    input.write_all(body)?;
    input.rewind()?;
    let (reader, writer) = io::pipe()?;
    command.stdin(input).stderr(writer);
    pipe::Receiver::from_owned_fd(reader.into())
}

#[cfg(linux_calls)]
fn nameless_file() -> io::Result<File> {
    use rustix::fs::{MemfdFlags, memfd_create};
    Ok(memfd_create("item", MemfdFlags::CLOEXEC)?.into())
}

#[cfg(not(linux_calls))]
fn nameless_file() -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt as _;
    use std::sync::atomic::{AtomicU64, Ordering};
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let path = std::env::temp_dir().join(format!("ftqueue-item-{}-{number}", std::process::id()));
    let mut options = File::options();
    let file = options.read(true).write(true).create_new(true).mode(0o600).open(&path)?;
    std::fs::remove_file(path)?;
    Ok(file)
}
