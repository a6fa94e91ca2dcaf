//! Signals that end a run early.

use std::future::pending;
use std::io;

use crate::cli::stop::signals::Signals;

/// Ctrl-C and SIGTERM: the first ends the load, a second does not wait for answers.
pub(super) struct Interrupt {
    signals: Option<Signals>,
}

impl Interrupt {
    /// Handles the signals from now on.
    ///
    /// # Errors
    /// When the handlers cannot be installed.
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { signals: Some(Signals::new()?) })
    }

    /// An interrupt that never comes.
    #[cfg(test)]
    pub(super) fn never() -> Self {
        Self { signals: None }
    }

    /// Waits for the next one.
    pub(super) async fn wait(&mut self) {
        match &mut self.signals {
            Some(signals) => drop(signals.next().await),
            None => pending().await,
        }
    }
}
