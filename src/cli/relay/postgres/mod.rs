//! One connection to PostgreSQL, which is made again after any failure. Each wait for it has a time limit.
//!
//! [`url`] reads a URL into the [`settings`]. [`open`] connects by them, with [`tls`], and [`trust`] judges the server.

mod open;
mod p521;
mod pooler;
mod settings;
mod tls;
mod trust;
mod url;

use std::error::Error;
use std::future::pending;
use std::time::Duration;

use tokio::time::timeout;
use tokio_postgres::error::SqlState;
use tokio_postgres::{SimpleQueryMessage, SimpleQueryRow};
use tracing::info;

use self::open::Session;
pub(super) use self::settings::Settings;
use crate::model::text::shown;

/// The error of a query that has waited too long for a lock.
pub(super) const LOCKED: &str =
    "an open transaction has locked rows of the outbox; see pg_stat_activity";

/// Errors are for people, and never have the password.
pub(super) struct Database {
    settings: Settings,
    /// For a connection to one address, and for each message.
    pub timeout: Duration,
    session: Option<Session>,
}

impl Database {
    pub(super) fn new(settings: Settings, timeout: Duration) -> Self {
        Self { settings, timeout, session: None }
    }

    /// Connects unless it is connected.
    pub(super) async fn connect(&mut self) -> Result<&mut Session, String> {
        Ok(match &mut self.session {
            Some(session) => session,
            none => none.insert(open::any_host(&self.settings, self.timeout).await?),
        })
    }

    /// Sends statements as one simple query, which passes any pooler. Gives the rows of all.
    pub(super) async fn run(&mut self, sql: &str) -> Result<Vec<SimpleQueryRow>, String> {
        let limit = self.timeout;
        let session = self.connect().await?;
        let why = match timeout(limit, session.client.simple_query(sql)).await {
            Ok(Ok(messages)) => {
                // Not earlier: a query that keeps failing reconnects each time, and those lines would bury its warning.
                if let Some((at, tls)) = session.unannounced.take() {
                    info!(at, tls, listening = session.is_listening, "connected to the database");
                }
                return Ok(messages.into_iter().filter_map(row).collect());
            }
            Ok(Err(error)) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => {
                format!("{}: check --table, or see `ftqueue outbox-schema`", explain(&error))
            }
            Ok(Err(error)) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => {
                LOCKED.to_owned()
            }
            Ok(Err(error)) => explain(&error),
            Err(_) => late(limit),
        };
        // That also ends a transaction that has failed.
        self.disconnect();
        Err(format!("a query of the outbox failed: {why}"))
    }

    pub(super) fn disconnect(&mut self) {
        self.session = None;
    }

    /// Waits for a notification, or for the end of the connection. One that came since the last wait counts.
    pub(super) async fn notified(&self) {
        match &self.session {
            Some(session) => session.notified.notified().await,
            None => pending().await,
        }
    }

    pub(super) fn is_listening(&self) -> bool {
        self.session.as_ref().is_some_and(|session| session.is_listening)
    }
}

fn row(message: SimpleQueryMessage) -> Option<SimpleQueryRow> {
    match message {
        SimpleQueryMessage::Row(row) => Some(row),
        _ => None,
    }
}

fn late(limit: Duration) -> String {
    format!("no response within {}", humantime::format_duration(limit))
}

/// The driver's own text names only the kind of an error.
fn explain(error: &tokio_postgres::Error) -> String {
    shown(match (error.as_db_error(), error.source()) {
        (Some(error), _) => error.message().to_owned(),
        (None, Some(source)) => format!("{error}: {source}"),
        (None, None) => error.to_string(),
    })
}
