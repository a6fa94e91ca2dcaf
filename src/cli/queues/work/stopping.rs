//! How a worker shuts down.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::cli::stop::signals::{Signals, ignores_hangup};

/// The phase of a worker's shutdown. Each signal advances it by one step.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Phase {
    Works,
    /// It receives no more items.
    Finishes,
    /// Its jobs get SIGTERM.
    Stops,
    /// Their grace period is over.
    Kills,
}

/// SIGINT, SIGTERM and SIGHUP.
pub(super) struct StopSignals {
    signals: Signals,
    /// None under `nohup`.
    hangup: Option<Signal>,
    asked: Phase,
}

impl StopSignals {
    /// # Errors
    /// When the system refuses.
    pub(super) fn new() -> io::Result<Self> {
        let hangup = (!ignores_hangup()).then(|| signal(SignalKind::hangup())).transpose()?;
        Ok(Self { signals: Signals::new()?, hangup, asked: Phase::Works })
    }

    /// Waits for a signal, and gives the phase that the signals so far ask for. Can be dropped while it waits.
    pub(super) async fn next(&mut self) -> Phase {
        self.asked = tokio::select! {
            // systemd can send SIGHUP right after SIGTERM.
            biased;
            _ = self.signals.next() => match self.asked {
                Phase::Works => Phase::Finishes,
                Phase::Finishes => Phase::Stops,
                Phase::Stops | Phase::Kills => Phase::Kills,
            },
            // It is never more than a first signal: when a terminal closes, both the shell and the kernel send one.
            Some(()) = async { self.hangup.as_mut()?.recv().await } => self.asked.max(Phase::Finishes),
        };
        self.asked
    }
}
