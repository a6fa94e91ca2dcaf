//! One run of a worker's command: an item on its standard input, and what came of it.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::pin::pin;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::guard::Guard;
use crate::cli::flags::unknown_variables::{HEADER, ITEM};
use crate::client::Item;
use crate::operation::work::limits::MAX_ERROR;

/// How long a command's standard error is read after its end: what it has started may hold it open for ever.
const AFTER_END: Duration = Duration::from_secs(1);

/// A command that runs. If this is dropped before its end, or the worker is killed, the command and all that it started are
/// killed.
pub(super) struct Process {
    child: Child,
    group: Option<Pid>,
    guard: Arc<Guard>,
}

impl Process {
    /// Starts a command for an item, in a process group of its own: Ctrl-C at the terminal is for the worker.
    ///
    /// # Errors
    /// When it cannot be started.
    pub(super) fn start(
        words: &[OsString],
        cluster: &[(&str, OsString)],
        item: &Item,
        guard: &Arc<Guard>,
    ) -> io::Result<Self> {
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).process_group(0);
        command.stdin(input(&item.body)?).stderr(Stdio::piped());
        for (name, _) in std::env::vars_os() {
            // This worker may be the command of another one.
            let text = name.to_string_lossy();
            if text.starts_with(ITEM) || text.starts_with(HEADER) {
                command.env_remove(&name);
            }
        }
        command.envs(cluster.iter().cloned());
        command.env(format!("{ITEM}ID"), item.id.to_string());
        command.env(format!("{ITEM}ATTEMPT"), item.attempts.to_string());
        command.env(format!("{ITEM}QUEUE"), &item.queue);
        command.env(format!("{ITEM}LEASE"), item.lease.to_string());
        for (key, value) in &item.headers {
            command.env(variable(key), value);
        }
        let child = command.spawn()?;
        let group = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        group.iter().for_each(|group| guard.begun(*group));
        Ok(Self { child, group, guard: Arc::clone(guard) })
    }

    /// Waits for the end. If the command failed, gives the last lines that it wrote to standard error, or how it ended.
    ///
    /// # Errors
    /// When the system does not tell how it ended.
    pub(super) async fn finish(mut self) -> io::Result<Result<(), String>> {
        let errors = self.child.stderr.take();
        let mut tail = Tail::default();
        let status = {
            let mut talk = pin!(tail.follow(errors));
            let mut talks = true;
            let status = loop {
                tokio::select! {
                    status = self.child.wait() => break status?,
                    _ = &mut talk, if talks => talks = false,
                }
            };
            if talks {
                drop(timeout(AFTER_END, talk).await);
            }
            status
        };
        // What it has started and left behind is its own business.
        self.group.take().into_iter().for_each(|group| self.guard.ended(group));
        if status.success() {
            return Ok(Ok(()));
        }
        let said = tail.text();
        Ok(Err(if said.is_empty() { how(status) } else { said }))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(group) = self.group {
            // It may have ended just now.
            kill_process_group(group, Signal::KILL).unwrap_or_default();
            self.guard.ended(group);
        }
    }
}

/// The variable of a header: `trace-id` is in `FTQUEUE_HEADER_TRACE_ID`.
fn variable(key: &str) -> String {
    let letter = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' };
    HEADER.chars().chain(key.chars().map(letter)).collect()
}

/// The body as a command's standard input. All of it is there before the command begins: through a pipe, the command of a
/// worker that is killed could take a part for the whole.
fn input(body: &[u8]) -> io::Result<File> {
    let mut file = nameless_file()?;
    file.write_all(body)?;
    file.rewind()?;
    Ok(file)
}

#[cfg(target_os = "linux")]
fn nameless_file() -> io::Result<File> {
    use rustix::fs::{MemfdFlags, memfd_create};
    Ok(memfd_create("item", MemfdFlags::CLOEXEC)?.into())
}

#[cfg(not(target_os = "linux"))]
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

fn how(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("killed by signal {signal}"),
        (None, None) => status.to_string(),
    }
}

/// The end of what a command writes to standard error. All of it goes to this process's as well.
#[derive(Default)]
struct Tail {
    bytes: Vec<u8>,
}

impl Tail {
    async fn follow(&mut self, errors: Option<impl AsyncRead + Unpin>) {
        let Some(mut errors) = errors else { return };
        let mut chunk = [0; 4_096];
        while let Ok(read @ 1..) = errors.read(&mut chunk).await {
            // Whether anybody reads it changes nothing.
            drop(io::stderr().write_all(&chunk[..read]));
            self.add(&chunk[..read]);
        }
    }

    fn add(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        // One byte more than is kept shows whether a line is whole.
        let over = self.bytes.len().saturating_sub(MAX_ERROR + 1);
        self.bytes.drain(..over);
    }

    /// The last lines that can be kept, as text.
    fn text(&self) -> String {
        let mut bytes = &self.bytes[..];
        if bytes.len() > MAX_ERROR {
            let line = bytes.iter().position(|byte| *byte == b'\n').map(|end| &bytes[end + 1..]);
            // One long line has no better beginning than any.
            bytes =
                line.filter(|rest| !rest.trim_ascii().is_empty()).unwrap_or_else(|| &bytes[1..]);
        }
        String::from_utf8_lossy(bytes).trim().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tail(chunks: &[&[u8]]) -> String {
        let mut tail = Tail::default();
        chunks.iter().for_each(|chunk| tail.add(chunk));
        tail.text()
    }

    #[test]
    fn the_last_whole_lines_are_kept() {
        assert_eq!(tail(&[b"one\ntwo", b" and\nthree\n"]), "one\ntwo and\nthree");
        assert_eq!(tail(&[]), "");
        let long = "x".repeat(600);
        assert_eq!(
            tail(&[format!("{long}\n").as_bytes(), long.as_bytes(), b"\nend\n"]),
            format!("{long}\nend")
        );
        let longer = "y".repeat(3_000);
        assert_eq!(tail(&[longer.as_bytes()]).len(), MAX_ERROR);
        assert_eq!(tail(&[longer.as_bytes(), b"\n"]).len(), MAX_ERROR - 1);
    }

    #[test]
    fn headers_become_variables() {
        assert_eq!(variable("trace-id"), "FTQUEUE_HEADER_TRACE_ID");
        assert_eq!(variable("a=ü"), "FTQUEUE_HEADER_A__");
    }
}
