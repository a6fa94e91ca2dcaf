//! A person's wish to end a run early.

use std::future::pending;
use std::io;

use crate::cli::stop::signals::Signals;

/// Ctrl-C and SIGTERM: the first ends the load, a second does not wait for answers.
pub(super) struct Interrupt {
    signals: Option<Signals>,
}

impl Interrupt {
    /// Minds the signals from now on.
    ///
    /// # Errors
    /// When they cannot be minded.
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self { signals: Some(Signals::new()?) })
    }

    /// One that never comes.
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
