//! The client that makes a command's calls, and what the command says if one fails or is interrupted.

use std::io::{self, Write as _};
use std::pin::Pin;
use std::time::Duration;

use serde::Serialize;

use super::json::FailedRecord;
use super::output::{print, tell};
use crate::cli::call::{explain, still_trying};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::stop::signals::Signals;
use crate::client::{CallError, Client};

/// How long the calls for a hint can delay a command.
pub(crate) const HINT_TIMEOUT: Duration = Duration::from_secs(2);
/// How many queues are asked about at a time. Each call waits for the disks.
pub(crate) const AT_ONCE: usize = 16;

/// Runs calls until a signal comes.
pub(crate) async fn interruptible(
    calls: impl Future<Output = io::Result<Exit>>,
) -> io::Result<Exit> {
    until_signal(Box::pin(calls)).await
}

async fn until_signal(
    calls: Pin<Box<dyn Future<Output = io::Result<Exit>> + '_>>,
) -> io::Result<Exit> {
    let mut signals = Signals::new()?;
    tokio::select! {
        result = calls => result,
        _ = signals.next() => {
            tell("interrupted: the last call may have been executed");
            Ok(Exit::Unknown)
        }
    }
}

/// The client that makes a command's calls, and the output format.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) client: Client,
    pub(crate) json: bool,
}

impl Caller {
    pub(crate) fn new(connection: &ConnectionArguments, output: OutputArguments) -> Self {
        Self { client: client(connection, output.json), json: output.json }
    }

    /// Tells why a call failed; gives the exit code.
    pub(crate) fn failed(&self, what: &str, error: &CallError) -> io::Result<Exit> {
        if self.json {
            print(&FailedRecord::new(error.failure()))?;
        } else {
            tell(&failed(what, error, &self.client));
        }
        Ok(Exit::of_failure(error.failure()))
    }

    /// Tells a person what the command leaves out.
    pub(crate) fn hint(&self, text: &str) {
        if !self.json {
            tell(text);
        }
    }

    /// Prints `text`, or the record for machines.
    pub(crate) fn done(&self, text: &str, record: &impl Serialize) -> io::Result<Exit> {
        if self.json {
            print(record)?;
        } else {
            writeln!(io::stdout(), "{text}")?;
        }
        Ok(Exit::Ok)
    }
}

/// A client that tells a person at once if no replica can be reached.
fn client(connection: &ConnectionArguments, json: bool) -> Client {
    let client = connection.client();
    if json {
        return client;
    }
    let same = client.clone();
    client.on_unreached(move |why| tell(&still_trying(why, &same)))
}

/// What went wrong with a call, in words.
pub(crate) fn failed(what: &str, error: &CallError, client: &Client) -> String {
    let unknown = "unknown: it may have been executed; running it again does no harm";
    explain(what, error.message(), unknown, error.failure(), error.location(), client)
}
