//! Finds the primary among the hosts, logs in, and listens for notifications.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_postgres::config::{SslMode, TargetSessionAttrs};
use tokio_postgres::{AsyncMessage, Client};

use super::pooler::announced_process;
use super::settings::Settings;
use super::{explain, late, row};
use crate::cli::relay::name::CHANNEL;
use crate::model::text::shown;
use crate::net::tasks;

/// A connection. Dropping it closes the socket, even if the server is silent.
pub(in crate::cli::relay) struct Session {
    pub(super) client: Client,
    pub(super) notified: Arc<Notify>,
    pub(super) is_listening: bool,
    /// Its place, and whether it has TLS, until the log has named them.
    pub(super) unannounced: Option<(String, bool)>,
    _driver: JoinSet<()>,
}

/// Tries each host for up to `limit`. The driver would wait for ever at one that accepts a connection, and is then silent.
pub(super) async fn any_host(settings: &Settings, limit: Duration) -> Result<Session, String> {
    let mut failures = Vec::new();
    for (host, port) in &settings.hosts {
        let session = timeout(limit, log_in(settings, (host, *port), limit)).await;
        match session.unwrap_or_else(|_| Err(late(limit))) {
            Ok(session) => return Ok(session),
            Err(why) => failures.push(format!("{}:{port}: {why}", shown(host))),
        }
    }
    Err(format!("cannot connect to the database at {}", failures.join("; at ")))
}

async fn log_in(
    settings: &Settings,
    (host, port): (&str, u16),
    limit: Duration,
) -> Result<Session, String> {
    let mut login = settings.login()?;
    // An address that is down must leave time for the host's other ones.
    login.host(host).port(port).connect_timeout(limit / 3);
    login.target_session_attrs(TargetSessionAttrs::ReadWrite);
    if host.starts_with('/') {
        // As in libpq, sslmode does not apply to a Unix socket.
        login.ssl_mode(SslMode::Disable);
    }
    let (connector, verifier) = settings.tls.connector()?;
    let (client, mut connection) = login.connect(connector).await.map_err(|it| explain(&it))?;
    let has_tls = verifier.was_asked.load(Ordering::Relaxed);
    let unannounced = Some((format!("{}:{port}", shown(host)), has_tls));
    let notified = Arc::new(Notify::new());
    let wake = notified.clone();
    let mut driver = JoinSet::new();
    driver.spawn(tasks::erased(async move {
        while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
            if let AsyncMessage::Notification(_) = message {
                wake.notify_one();
            }
        }
        wake.notify_one();
    }));
    // Behind a pooler, LISTEN would stay on a connection that other clients get.
    let answer = client.simple_query("SELECT pg_backend_pid()").await.map_err(|it| explain(&it))?;
    let process =
        answer.into_iter().find_map(row).and_then(|row| row.try_get(0).ok()??.parse().ok());
    let is_listening = announced_process(&client).await == process
        && client.batch_execute(&format!("LISTEN {CHANNEL}")).await.is_ok();
    Ok(Session { client, notified, is_listening, unannounced, _driver: driver })
}
