//! Finds the primary among the hosts, logs in, and listens for notifications.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, duplex};
use tokio::net::{TcpStream, UnixStream, lookup_host};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_postgres::error::SqlState;
use tokio_postgres::{AsyncMessage, Client};

use super::settings::Settings;
use super::tls::{AsItIs, Stream};
use super::{explain, row};
use crate::cli::relay::name::CHANNEL;
use crate::model::text::shown;
use crate::net::tasks;

const NO_TLS: &str = "the server has no TLS";

/// A connection. Dropping it closes the socket, even if the server is silent.
pub(in crate::cli::relay) struct Session {
    pub(super) client: Client,
    pub(super) notified: Arc<Notify>,
    pub(super) is_listening: bool,
    /// Its place, and whether it has TLS, until the log has named them.
    pub(super) unannounced: Option<(String, bool)>,
    driver: JoinHandle<()>,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

/// Why a try failed.
struct Failed {
    why: String,
    /// Whether the opposite choice about TLS could succeed.
    is_about_tls: bool,
}

impl From<io::Error> for Failed {
    fn from(error: io::Error) -> Self {
        error.to_string().into()
    }
}

impl From<String> for Failed {
    fn from(why: String) -> Self {
        Self { why, is_about_tls: false }
    }
}

impl From<tokio_postgres::Error> for Failed {
    fn from(error: tokio_postgres::Error) -> Self {
        // pg_hba.conf has no line for such a connection.
        let is_about_tls = error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION);
        Self { why: explain(&error), is_about_tls }
    }
}

/// Tries each address of each host, for up to `limit`.
pub(super) async fn any_host(settings: &Settings, limit: Duration) -> Result<Session, String> {
    let late = |_| format!("no response within {}", humantime::format_duration(limit));
    let mut failures = Vec::new();
    for (host, port) in &settings.hosts {
        let place = format!("{}:{port}", shown(host));
        let mut note = |why: String| failures.push(format!("{place}: {why}"));
        let addresses = timeout(limit, addresses(host, *port)).await.map_err(late).flatten();
        for address in addresses.map_err(&mut note).unwrap_or_default() {
            match timeout(limit, at(settings, (host, *port), address)).await.map_err(late).flatten()
            {
                Ok((mut session, tls)) => {
                    session.unannounced = Some((place, tls));
                    return Ok(session);
                }
                Err(why) => note(why),
            }
        }
    }
    failures.dedup();
    Err(format!("cannot connect to the database at {}", failures.join("; at ")))
}

/// None stands for a Unix socket.
async fn addresses(host: &str, port: u16) -> Result<Vec<Option<SocketAddr>>, String> {
    if host.starts_with('/') {
        return Ok(vec![None]);
    }
    Ok(lookup_host((host, port)).await.map_err(|error| error.to_string())?.map(Some).collect())
}

/// Also tells whether the session has TLS.
async fn at(
    settings: &Settings,
    (host, port): (&str, u16),
    address: Option<SocketAddr>,
) -> Result<(Session, bool), String> {
    let mut reasons = Vec::new();
    // As in libpq, sslmode does not apply to a Unix socket.
    for &tls in if address.is_some() { settings.tries } else { &[false] } {
        let session =
            async { log_in(settings, stream(settings, (host, port), address, tls).await?).await };
        match session.await {
            Ok(session) => return Ok((session, tls)),
            Err(Failed { why, is_about_tls }) => {
                reasons.push(why);
                if !is_about_tls {
                    break;
                }
            }
        }
    }
    reasons.dedup();
    // Where TLS is optional, its absence is not what went wrong.
    if reasons.len() > 1 {
        reasons.retain(|why| why != NO_TLS);
    }
    Err(reasons.join(", and then: "))
}

async fn stream(
    settings: &Settings,
    (host, port): (&str, u16),
    address: Option<SocketAddr>,
    tls: bool,
) -> Result<Stream, Failed> {
    let Some(address) = address else {
        return Ok(Stream::plain(UnixStream::connect(format!("{host}/.s.PGSQL.{port}")).await?));
    };
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    if !tls {
        return Ok(Stream::plain(stream));
    }
    let stream = settings.tls.begin(host, stream).await;
    let stream = stream.and_then(|it| it.ok_or_else(|| NO_TLS.to_owned()));
    stream.map_err(|why| Failed { why, is_about_tls: true })
}

async fn log_in(settings: &Settings, stream: Stream) -> Result<Session, Failed> {
    let (client, mut connection) = settings.login()?.connect_raw(stream, AsItIs).await?;
    let notified = Arc::new(Notify::new());
    let wake = notified.clone();
    let driver = tasks::spawn(async move {
        while let Some(Ok(message)) = poll_fn(|cx| connection.poll_message(cx)).await {
            if let AsyncMessage::Notification(_) = message {
                wake.notify_one();
            }
        }
        wake.notify_one();
    });
    let mut session = Session { client, notified, is_listening: false, unannounced: None, driver };

    let query = "SELECT pg_backend_pid(), current_setting('transaction_read_only')";
    let answer = session.client.simple_query(query).await?.into_iter().find_map(row);
    let column = |at: usize| answer.as_ref()?.try_get(at).ok()?;
    if column(1) != Some("off") {
        return Err("it is read-only, but the relay needs the primary".to_owned().into());
    }
    // A pooler announces a process id of its own. Behind it, LISTEN would stay on a connection that other clients get.
    if announced_process(&session.client).await.map(|id| id.to_string()).as_deref() == column(0) {
        session.is_listening =
            session.client.batch_execute(&format!("LISTEN {CHANNEL}")).await.is_ok();
    }
    Ok(session)
}

/// The process id that the peer gave at the login. The driver shows it only in a CancelRequest, so one is written to memory.
async fn announced_process(client: &Client) -> Option<i32> {
    let (near, mut far) = duplex(1 << 10);
    client.cancel_token().cancel_query_raw(Stream::plain(near), AsItIs).await.ok()?;
    let _length_and_code = far.read_u64().await.ok()?;
    far.read_i32().await.ok()
}
