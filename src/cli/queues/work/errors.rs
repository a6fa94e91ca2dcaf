//! A job's standard error, and the last error and the traceback that are made of it.

use std::pin::pin;

use rustix::process::{Signal, WaitStatus};
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::sync::watch;

use super::output::{BACKLOG, Log};
use super::progress::{Progress, Reports};
use crate::model::operation::work::limits::{MAX_ERROR, MAX_TRACEBACK};

/// Passes a job's standard error on to the log, and keeps its end.
pub(super) struct Errors {
    /// None once all writers have closed it.
    pipe: Option<pipe::Receiver>,
    log: Log,
    tail: Vec<u8>,
    reports: Reports,
    pub(super) progress: watch::Sender<Progress>,
}

impl Errors {
    pub(super) fn new(pipe: pipe::Receiver, log: Log) -> Self {
        Self {
            pipe: Some(pipe),
            log,
            tail: Vec::new(),
            reports: Reports::default(),
            progress: watch::Sender::default(),
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.pipe.is_some()
    }

    /// Reads to the end, and pauses while more than `backlog` bytes wait for the log. Can be dropped while it waits.
    pub(super) async fn pass_on(&mut self, backlog: usize) {
        let mut chunk = [0; 4_096];
        while let Some(pipe) = &mut self.pipe {
            self.log.drained_to(backlog).await;
            let Ok(read @ 1..) = pipe.read(&mut chunk).await else { break };
            let (rest, progress) = self.reports.sift(&chunk[..read]);
            self.add(rest);
            if let Some(progress) = progress {
                self.progress.send_replace(progress);
            }
        }
        let rest = std::mem::take(&mut self.reports.held);
        self.add(rest);
        self.pipe = None;
    }

    fn add(&mut self, bytes: Vec<u8>) {
        if !bytes.is_empty() {
            self.tail.extend_from_slice(&bytes);
            // More than a traceback can hold, so that `end_of` sees where its first line begins.
            self.tail.drain(..self.tail.len().saturating_sub(MAX_TRACEBACK + MAX_ERROR));
            self.log.add(bytes);
        }
    }

    /// Reads until `other` ends.
    pub(super) async fn pass_on_during<T>(&mut self, other: impl Future<Output = T>) -> T {
        let mut other = pin!(other);
        tokio::select! {
            biased;
            ended = &mut other => ended,
            () = self.pass_on(BACKLOG) => other.await,
        }
    }

    pub(super) fn tail(&self) -> String {
        String::from_utf8_lossy(&self.tail).trim().to_owned()
    }
}

/// How a process ended, in words.
pub(super) fn how(status: WaitStatus) -> String {
    let Some(number) = status.terminating_signal() else {
        return format!("exit code {}", status.exit_status().unwrap_or(-1));
    };
    let name = match Signal::from_named_raw(number) {
        Some(Signal::ABORT) => " (SIGABRT)",
        Some(Signal::KILL) => " (SIGKILL)",
        Some(Signal::PIPE) => " (SIGPIPE)",
        Some(Signal::SEGV) => " (SIGSEGV)",
        Some(Signal::TERM) => " (SIGTERM)",
        _ => "",
    };
    format!("killed by signal {number}{name}")
}

/// How a job ended, then as many of its last lines as the replicas keep.
pub(super) fn last_error(how: &str, said: &str) -> String {
    match end_of(said, MAX_ERROR.saturating_sub(how.len() + 2)) {
        "" => how.to_owned(),
        lines => format!("{how}: {lines}"),
    }
}

/// As many of its last lines as the job history keeps. How it ended is in the last error.
pub(super) fn traceback(said: &str) -> &str {
    end_of(said, MAX_TRACEBACK)
}

/// The last lines of a text, in `most` bytes.
pub(super) fn end_of(said: &str, most: usize) -> &str {
    let over = said.len().saturating_sub(most);
    let mut starts = (over..said.len()).filter(|start| said.is_char_boundary(*start));
    let line = starts.clone().find(|start| *start == 0 || said[..*start].ends_with('\n'));
    // If no line start fits, as in one long line, cut anywhere.
    line.or_else(|| starts.next()).map_or("", |start| &said[start..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_and_the_last_whole_lines_are_kept() {
        assert_eq!(last_error("how", ""), "how");
        assert_eq!(last_error("how", "one\ntwo"), "how: one\ntwo");
        let long = "x".repeat(600);
        assert_eq!(last_error("how", &format!("{long}\n{long}\nend")), format!("how: {long}\nend"));
        assert_eq!(last_error("how", &"y".repeat(3_000)).len(), MAX_ERROR);
        assert_eq!(last_error("how", &"ü".repeat(3_000)).len(), MAX_ERROR - 1);
        let lines = format!("{long}\n").repeat(40) + "end";
        assert_eq!(traceback(&lines), format!("{long}\n").repeat(26) + "end");
    }
}
