//! The output of a worker and its guards. Its reader can stall or go away, and neither renewals nor signals must wait for it.

use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::sync::watch;
use tokio::time::timeout;

/// How many bytes can wait to be written.
pub(super) const BACKLOG: usize = 1 << 20;
/// How long to wait for a log that may have stalled.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Standard error, written by a thread of its own. Unlike a replica's log, it lets a task wait for buffer space, so that a
/// job's output is never lost.
#[derive(Clone)]
pub(super) struct Log {
    chunks: mpsc::Sender<Vec<u8>>,
    backlog: watch::Sender<Backlog>,
}

#[derive(Default)]
struct Backlog {
    bytes: usize,
    lost_lines: u64,
}

impl Log {
    /// # Errors
    /// When the thread cannot be started.
    pub(super) fn start() -> io::Result<Self> {
        let (chunks, waiting) = mpsc::channel::<Vec<u8>>();
        let log = Self { chunks, backlog: watch::Sender::default() };
        let backlog = log.backlog.clone();
        thread::Builder::new().name("log".to_owned()).spawn(move || {
            for chunk in waiting {
                write(&chunk);
                let mut lost = 0;
                backlog.send_modify(|backlog| {
                    backlog.bytes -= chunk.len();
                    lost = std::mem::take(&mut backlog.lost_lines);
                });
                if lost > 0 {
                    write(
                        format!("the log stalled; messages of the worker lost: {lost}\n")
                            .as_bytes(),
                    );
                }
            }
        })?;
        Ok(log)
    }

    /// Adds a line, or counts it as lost if the buffer is full.
    pub(super) fn tell(&self, line: &str) {
        if self.backlog.borrow().bytes > BACKLOG {
            self.backlog.send_modify(|backlog| backlog.lost_lines += 1);
        } else {
            self.add(format!("{line}\n").into_bytes());
        }
    }

    /// Adds bytes. The caller bounds them by [`Self::drained_to`].
    pub(super) fn add(&self, chunk: Vec<u8>) {
        self.backlog.send_modify(|backlog| backlog.bytes += chunk.len());
        self.chunks.send(chunk).unwrap_or_default();
    }

    /// Waits until at most so many bytes are unwritten.
    pub(super) async fn drained_to(&self, bytes: usize) {
        drop(self.backlog.subscribe().wait_for(|backlog| backlog.bytes <= bytes).await);
    }

    /// Waits until all is written, for a second at most.
    pub(super) async fn flush(&self) {
        timeout(TIMEOUT, self.drained_to(0)).await.unwrap_or_default();
    }
}

fn write(mut bytes: &[u8]) {
    let mut errors = io::stderr();
    while !bytes.is_empty() {
        match errors.write(bytes).map_err(|error| error.kind()) {
            Ok(written @ 1..) => bytes = &bytes[written..],
            // After `2>&1`, a job that makes its output non-blocking does the same to ours.
            Err(io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                poll(&mut [PollFd::new(&errors, PollFlags::OUT)], None).unwrap_or_default();
            }
            // There is nowhere to report this.
            Ok(0) | Err(_) => return,
        }
    }
}

/// The name of an output of this process whose reader is gone.
pub(super) fn closed() -> Option<&'static str> {
    if is_closed(io::stdout()) {
        return Some("standard output");
    }
    is_closed(io::stderr()).then_some("standard error")
}

fn is_closed(output: impl AsFd) -> bool {
    let mut polled = [PollFd::new(&output, PollFlags::OUT)];
    poll(&mut polled, Some(&Timespec::default())).is_ok()
        && polled[0].revents().intersects(PollFlags::ERR | PollFlags::HUP)
}
