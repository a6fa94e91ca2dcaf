//! `ftqueue relay`: sends the rows of an outbox in PostgreSQL to the cluster. docs/reference/outbox.md has its promise.
//!
//! [`sweep`] is the loop. It reads and changes the [`table`], lets a [`pace`] cut each target's rows into batches, and has
//! [`request`] send them. Meanwhile, [`early`] prepares the next ones. [`postgres`] connects, [`probes`] serves the
//! [`metrics`], and [`schema`] prints the SQL for senders.
//!
//! Python's relay, in `clients/python/src/ftqueue/_outbox`, can serve the same table at the same time. So both must form and
//! name their requests alike.

mod arguments;
mod control;
mod early;
mod metrics;
mod name;
mod pace;
mod postgres;
mod probes;
mod request;
pub(super) mod schema;
mod sweep;
mod table;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use tracing::{info, warn};

pub(super) use self::arguments::RelayArguments;
use self::metrics::Metrics;
use self::postgres::{Database, Settings};
use self::sweep::Relay;
use self::table::Table;
use crate::cli::exit::Exit;
use crate::cli::serve::logs;
use crate::cli::stop::signals::Signals;
use crate::client::Source;

/// How long the batches in flight get after a signal. An earlier end is safe: the next relay repeats them.
const GRACE: Duration = Duration::from_secs(5);

/// Runs the command.
///
/// # Errors
/// When the log cannot start, signals cannot be waited for, or the address of the probes is taken.
pub(super) async fn run(arguments: RelayArguments) -> io::Result<Exit> {
    let url = arguments.database.as_deref().unwrap_or("postgres://");
    let password_file = arguments.password_file.clone().map(Source::file);
    let settings = match Settings::read(url, password_file) {
        Ok(settings) => settings,
        Err(why) => {
            super::complain(&format!("cannot use the database's settings: {why}"));
            return Ok(Exit::Usage);
        }
    };
    logs::begin(&arguments.log, arguments.log_format).map_err(io::Error::other)?;
    let exit = relay(arguments, settings).await;
    logs::end();
    exit
}

async fn relay(arguments: RelayArguments, settings: Settings) -> io::Result<Exit> {
    let mut signals = Signals::new()?;
    let metrics = Arc::new(Metrics::default());
    if let Some(address) = &arguments.health {
        probes::start(address, metrics.clone()).await?;
    }
    let database = Database::new(settings, arguments.query_timeout);
    let table = Table::new(database, &arguments.table.table);
    let (stop, stopping) = watch::channel(false);
    let relay = Relay::new(table, &arguments, metrics, stopping);
    let signalled = async {
        signals.next().await;
        info!("stopping");
        stop.send_replace(true);
        tokio::select! {
            _ = signals.next() => {}
            () = sleep(GRACE) => {}
        }
        warn!("stopped while waiting for a response; the next relay finishes any batch");
        Exit::Ok
    };
    Ok(tokio::select! {
        exit = relay.run() => exit,
        exit = signalled => exit,
    })
}
