//! The signals that stop a command.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::{process, thread};

use tokio::runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Whether the command handles the signals itself by now.
static HANDLED: AtomicBool = AtomicBool::new(false);

/// SIGINT and SIGTERM.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    /// From now on these signals no longer end the process by themselves.
    ///
    /// # Errors
    /// When the system refuses.
    pub(crate) fn new() -> io::Result<Self> {
        let signals = Self::listen()?;
        HANDLED.store(true, Ordering::Relaxed);
        Ok(signals)
    }

    fn listen() -> io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Waits for the next one and gives its number. May be dropped while it waits.
    pub(crate) async fn next(&mut self) -> i32 {
        let kind = tokio::select! {
            _ = self.interrupt.recv() => SignalKind::interrupt(),
            _ = self.terminate.recv() => SignalKind::terminate(),
        };
        kind.as_raw_value()
    }
}

/// Has the signals end this process until the command handles them itself.
///
/// The kernel does that for all processes except PID 1, which ignores what it does not handle. In a container each command
/// can be PID 1.
///
/// # Errors
/// When the system refuses.
pub(in crate::cli) fn end_process_one() -> io::Result<()> {
    if process::id() != 1 {
        return Ok(());
    }
    let (tell, listens) = mpsc::channel();
    // The command may block its own thread.
    thread::Builder::new().name("signals".to_owned()).spawn(move || {
        let listening =
            runtime::Builder::new_current_thread().enable_io().build().and_then(|runtime| {
                let signals = runtime.block_on(async { Signals::listen() })?;
                Ok((runtime, signals))
            });
        let (runtime, mut signals) = match listening {
            Ok(listening) => listening,
            Err(error) => return tell.send(Err(error)).unwrap_or_default(),
        };
        tell.send(Ok(())).unwrap_or_default();
        while !HANDLED.load(Ordering::Relaxed) {
            let signal = runtime.block_on(signals.next());
            if !HANDLED.load(Ordering::Relaxed) {
                process::exit(128 + signal);
            }
        }
    })?;
    listens.recv().unwrap_or_else(|_| Err(io::Error::other("the thread for signals has ended")))
}

/// Whether this process was started so that it ignores SIGHUP, as `nohup` does it.
#[cfg(linux_calls)]
pub(crate) fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|bits| u64::from_str_radix(bits.trim(), 16).ok());
    ignored.is_some_and(|bits| bits & 1 != 0)
}

/// The same without `/proc`. A child inherits ignored signals, so it survives its own SIGHUP only if this process would.
#[cfg(not(linux_calls))]
pub(crate) fn ignores_hangup() -> bool {
    let child = process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).output();
    child.is_ok_and(|child| child.status.success())
}
