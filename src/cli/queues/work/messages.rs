//! What a worker and a guard tell each other: lines of JSON on a socket, which is the guard's standard input.

use std::ffi::OsString;
use std::io;
use std::os::unix::net;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::UnixStream;

/// From the worker. If it closes the socket, by will or by its death, the lease is no longer kept.
#[derive(Serialize, Deserialize)]
pub(super) enum Order {
    /// The body follows this line.
    Run(Job),
    /// Stop the job, with its grace period.
    Stop,
    /// Stop it now.
    Kill,
    /// Its last report of progress has arrived.
    Noted,
}

/// One run of the command.
#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    /// The program and its arguments.
    pub words: Vec<OsString>,
    pub variables: Vec<(String, String)>,
    pub body_bytes: usize,
    pub body_is_argument: bool,
    /// From the worker. If it closes the socket, on purpose or by dying, the lease is no longer renewed.
    pub captures_output: bool,
    pub time_limit: Option<Duration>,
    /// From SIGTERM to SIGKILL.
    pub grace: Duration,
    /// The same when the lease is no longer kept: the job must be gone before another worker gets the item.
    pub short_grace: Duration,
}

/// From the guard.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// It has started, and takes orders.
    Ready,
    /// The job runs in this process group.
    Started(i32),
    /// It got a signal that is meant for the worker, as by `kill $PPID` in a job.
    Signalled,
    /// What the job has done, and the total. The next one waits for [`Order::Noted`]: a socket that fills while the worker is
    /// paused would block the guard, and with it the time limit.
    Progress(u64, u64),
    /// The job is over. A guard that is not `free` stays with what the job left behind.
    Ended { end: End, free: bool },
}

/// How a job ended.
#[derive(Serialize, Deserialize)]
pub(super) enum End {
    /// `output` is its captured standard output, in base64.
    Done { output: String },
    /// `said` is the end of its standard error.
    Failed { how: String, said: String },
    /// The same with the exit code 126 or 127.
    LacksProgram { how: String, said: String },
    /// It asks to run later.
    Snoozed { delay: Duration, why: String },
    /// By an order.
    Stopped { said: String },
    /// It could not start, but may a little later.
    NotNow(String),
    /// It cannot start for any item.
    Broken(String),
}

/// One end of the socket.
pub(super) struct Channel(Lines<BufReader<UnixStream>>);

impl Channel {
    pub(super) fn new(socket: net::UnixStream) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        Ok(Self(BufReader::new(UnixStream::from_std(socket)?).lines()))
    }

    pub(super) async fn send(&mut self, message: &impl Serialize, body: &[u8]) -> io::Result<()> {
        let bytes = [&serde_json::to_vec(message)?, &b"\n"[..], body].concat();
        self.0.get_mut().write_all(&bytes).await
    }

    /// Sends a message that does not matter if the other end is gone.
    pub(super) async fn tell(&mut self, message: &impl Serialize) {
        self.send(message, &[]).await.unwrap_or_default();
    }

    /// The next message; none if the other end has closed. Can be dropped while it waits.
    pub(super) async fn next<T: DeserializeOwned>(&mut self) -> Option<T> {
        serde_json::from_str(&self.0.next_line().await.ok()??).ok()
    }

    /// The whole body that follows a message; none if the other end has closed.
    pub(super) async fn body(&mut self, bytes: usize) -> Option<Vec<u8>> {
        let mut body = Vec::new();
        let read = self.0.get_mut().take(bytes as u64).read_to_end(&mut body).await.ok()?;
        (read == bytes).then_some(body)
    }

    /// Sends no more. Messages still arrive.
    pub(super) async fn close(&mut self) {
        self.0.get_mut().shutdown().await.unwrap_or_default();
    }
}
