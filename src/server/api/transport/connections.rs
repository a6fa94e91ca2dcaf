//! Callers' connections. Closes those that never send anything, never read their answers, or lose their seats.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::task::coop;
use tokio::time::{Instant, Sleep, sleep, sleep_until, timeout_at};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::transport::server::Connected;
use tracing::{debug, warn};

use super::descriptors::CLOSING;
use super::origin::Origin;
use super::pace::Pace;
use crate::net::tasks;
use crate::net::tls::{HANDSHAKE, Protocol, Stream};
use crate::server::api::access::gate::Gate;
use crate::server::api::shares::{Presence, Shares};

/// How long a connection has to begin: the TLS handshake, HTTP/2's preface and its first frame.
const BEGIN_WITHIN: Duration = Duration::from_secs(10);
/// The bytes of the last two.
const BEGINNING: usize = 24 + 9;
/// About how many bytes a connection reads before other tasks have their turn.
///
/// Callers cancel calls whose deadlines passed. After this thread stood still, thousands of cancelled calls can arrive at
/// once. h2 reads all that is there before it hands out the first call. Without this limit it would mistake the caller for
/// an attacker and close the connection (see [`crate::server::api::MAX_RESETS`]), and all other work on the thread would wait
/// for them.
const TURN: usize = 16 << 10;
/// What tokio lets a task do in a turn, in its own unit: a read counts as one, however long it is.
const TURN_BUDGET: usize = 128;
/// How long an answer can stay unread: at least this long, and at most twice as long.
const READ_WITHIN: Duration = Duration::from_secs(20);
/// How long to wait when the system has no more descriptors or memory for a connection.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How often the log says that callers speak TLS to a port without it.
const HINT_EVERY: Duration = Duration::from_secs(60);

/// The descriptors and the seats for connections. The ports for gRPC, HTTP and SQS share them.
#[derive(Clone)]
pub(in crate::server::api) struct Permits {
    free: Arc<Semaphore>,
    shares: Shares,
    /// Each open port has a receiver.
    ports: watch::Sender<()>,
}

impl Permits {
    pub(in crate::server::api) fn of(shares: Shares) -> Self {
        let free = Arc::new(Semaphore::new(shares.most_connections() + CLOSING));
        Self { free, shares, ports: watch::Sender::new(()) }
    }

    /// Returns once all ports refuse new connections. Those that are open stay.
    pub(in crate::server::api) async fn close_ports(&self) {
        self.ports.send_replace(());
        self.ports.closed().await;
    }

    /// So many seats, and one guest.
    #[cfg(test)]
    pub(in crate::server::api) fn up_to(connections: usize) -> Self {
        use crate::server::api::bounds::capacity::Capacity;
        Self::of(Shares::new(&Capacity { connections, ..Capacity::of(0) }, 1))
    }
}

/// What the connections of a port must speak, and how soon.
#[derive(Clone, Copy)]
struct Limits {
    protocol: Protocol,
    begin_within: Duration,
    read_within: Duration,
}

/// A caller's connection. It holds a permit until it is dropped.
pub(in crate::server::api) struct Connection {
    stream: Stream,
    /// When it was accepted, before its handshake.
    pub(in crate::server::api) accepted: Instant,
    /// The first bytes, if they were read to tell the version of HTTP. The next read gives them again.
    peeked: Vec<u8>,
    pace: Pace,
    /// How many bytes of the preface and the first frame are still missing.
    missing: usize,
    origin: Arc<Origin>,
    /// When to check next whether the connection has stalled.
    next_check: Pin<Box<Sleep>>,
    read_within: Duration,
    presence: Presence,
    _permit: OwnedSemaphorePermit,
}

/// The connections that are ready for HTTP. Each holds a permit, which bounds their number.
pub(in crate::server::api) type Incoming = UnboundedReceiverStream<io::Result<Connection>>;

/// Accepts all connections. Beyond the limit each closes another one, so no caller waits in the system's backlog.
pub(in crate::server::api) fn accept(
    listener: TcpListener,
    protocol: Protocol,
    gate: Arc<Gate>,
    permits: Permits,
) -> Incoming {
    let limits = Limits { protocol, begin_within: BEGIN_WITHIN, read_within: READ_WITHIN };
    accept_within(limits, listener, gate, permits)
}

fn accept_within(
    limits: Limits,
    listener: TcpListener,
    gate: Arc<Gate>,
    permits: Permits,
) -> Incoming {
    let (ready, incoming) = mpsc::unbounded_channel();
    let mut told_to_close = permits.ports.subscribe();
    tasks::spawn(async move {
        loop {
            let (stream, peer, permit) = tokio::select! {
                () = ready.closed() => break,
                Ok(()) = told_to_close.changed() => break,
                admitted = admit(&listener, &permits.free) => admitted,
            };
            let presence = permits.shares.enter(peer);
            let (gate, ready) = (Arc::clone(&gate), ready.clone());
            // A task for each, so that a slow handshake holds up nobody else.
            tasks::spawn(async move {
                match begin(stream, presence, permit, &gate, limits).await {
                    Ok(connection) => drop(ready.send(Ok(connection))),
                    Err(error) => debug!(%peer, %error, "a connection failed before it began"),
                }
            });
        }
        // In this order, because `close_ports` waits for the receiver.
        drop((listener, told_to_close));
    });
    incoming.into()
}

/// Sorts connections by their first bytes: those of HTTP/1, and those of HTTP/2. ALPN would tell that only with TLS.
pub(in crate::server::api) fn by_version(mut incoming: Incoming) -> (Incoming, Incoming) {
    let ((to_first, first), (to_second, second)) =
        (mpsc::unbounded_channel(), mpsc::unbounded_channel());
    tasks::spawn(async move {
        loop {
            let mut connection = tokio::select! {
                () = to_second.closed() => return,
                Some(Ok(connection)) = incoming.next() => connection,
            };
            let (to_first, to_second) = (to_first.clone(), to_second.clone());
            tasks::spawn(async move {
                match connection.is_http_1().await {
                    Ok(true) => drop(to_first.send(Ok(connection))),
                    Ok(false) => drop(to_second.send(Ok(connection))),
                    Err(error) => debug!(%error, "a connection failed before it began"),
                }
            });
        }
    });
    (first.into(), second.into())
}

/// The next connection, once a descriptor is free for it.
async fn admit(
    listener: &TcpListener,
    permits: &Arc<Semaphore>,
) -> (TcpStream, SocketAddr, OwnedSemaphorePermit) {
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                let permit = Arc::clone(permits).acquire_owned().await;
                return (stream, peer, permit.expect("a semaphore is never closed"));
            }
            Err(error) => {
                // Most likely out of descriptors. Retrying at once would be a busy loop.
                warn!(%error, "cannot accept a connection: is the limit on open files reached?");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn begin(
    stream: TcpStream,
    mut presence: Presence,
    permit: OwnedSemaphorePermit,
    gate: &Gate,
    limits: Limits,
) -> io::Result<Connection> {
    let accepted = Instant::now();
    let deadline = accepted + limits.begin_within;
    stream.set_nodelay(true)?;
    let stream = tokio::select! {
        begun = timeout_at(deadline, gate.accept(stream, limits.protocol)) => begun??,
        () = presence.closed() => return Err(io::ErrorKind::ConnectionAborted.into()),
    };
    Ok(Connection {
        origin: Origin::of(&stream, &presence.seat),
        stream,
        accepted,
        peeked: Vec::new(),
        pace: Pace::default(),
        missing: BEGINNING,
        next_check: Box::pin(sleep_until(deadline)),
        read_within: limits.read_within,
        presence,
        _permit: permit,
    })
}

/// A caller that speaks TLS to a plain port cannot be answered, and its own error says little.
fn hint_at_tls(peer: SocketAddr) {
    static LAST: Mutex<Option<Instant>> = Mutex::new(None);
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    if last.is_none_or(|last| last.elapsed() >= HINT_EVERY) {
        *last = Some(Instant::now());
        warn!(%peer, "a caller speaks TLS, but this replica does not: see --tls-cert");
    }
}

impl Connected for Connection {
    /// Each call gets it among its request's extensions.
    type ConnectInfo = Arc<Origin>;

    fn connect_info(&self) -> Arc<Origin> {
        Arc::clone(&self.origin)
    }
}

impl Connection {
    /// HTTP/1 begins with a method, and HTTP/2 with the reserved one `PRI`.
    async fn is_http_1(&mut self) -> io::Result<bool> {
        let mut first = [0; 3];
        self.read_exact(&mut first).await?;
        self.peeked = first.into();
        Ok(first != *b"PRI" && first.iter().all(u8::is_ascii_uppercase))
    }

    /// Fails once the connection must close, and wakes the task then.
    fn may_stay(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        match self.presence.closing.poll(context) {
            Poll::Ready(()) => Err(io::ErrorKind::ConnectionAborted.into()),
            Poll::Pending => Ok(()),
        }
    }

    /// Waits for the caller, and fails once its time is up or it must close.
    fn wait<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        self.may_stay(context)?;
        while self.next_check.as_mut().poll(context).is_ready() {
            if self.missing > 0 || self.origin.unread.has_waited_for_a_turn() {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.next_check.as_mut().reset(Instant::now() + self.read_within);
        }
        Poll::Pending
    }
}

/// Takes what was read from this turn's budget. Once that is used up, reading waits for the next turn.
fn spend(context: &mut Context<'_>, bytes: usize) {
    for _ in 0..bytes / (TURN / TURN_BUDGET) {
        if let Poll::Ready(spent) = coop::poll_proceed(context) {
            spent.made_progress();
        }
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.peeked.is_empty() {
            let length = self.peeked.len().min(buffer.remaining());
            buffer.put_slice(self.peeked.drain(..length).as_slice());
            return Poll::Ready(Ok(()));
        }
        if self.pace.poll_ready(context).is_pending() {
            return self.wait(context);
        }
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(context, buffer);
        let read = buffer.filled().len() - before;
        spend(context, read);
        self.pace.note(read);
        if self.missing == BEGINNING
            && !self.origin.is_tls
            && buffer.filled().get(before) == Some(&HANDSHAKE)
        {
            hint_at_tls(self.origin.address);
        }
        self.missing = self.missing.saturating_sub(read);
        if polled.is_pending() { self.wait(context) } else { polled }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write(context, bytes);
        if polled.is_pending() { self.wait(context) } else { polled }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // HTTP/1 does not read while the next request is in its buffer, but it flushes in each turn.
        self.may_stay(context)?;
        // TLS has a buffer of its own, so this too can wait for a caller that does not read.
        let polled = Pin::new(&mut self.stream).poll_flush(context);
        if polled.is_pending() { self.wait(context) } else { polled }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // The answers were already flushed. TLS's `close_notify` is not worth holding a permit for a caller that does not
        // read.
        let polled = Pin::new(&mut self.stream).poll_shutdown(context);
        if polled.is_pending() { Poll::Ready(Ok(())) } else { polled }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        if polled.is_pending() { self.wait(context) } else { polled }
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::io::AsyncWriteExt as _;

    use super::*;

    async fn bind() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (listener, address)
    }

    const SOON: Duration = Duration::from_millis(20);

    fn accept_one(listener: TcpListener) -> Incoming {
        let limits = Limits { protocol: Protocol::Grpc, begin_within: SOON, read_within: SOON };
        accept_within(limits, listener, Arc::default(), Permits::up_to(1))
    }

    /// Both ends of a connection that has begun.
    async fn begun() -> (TcpStream, Connection) {
        let (listener, address) = bind().await;
        let mut connections = pin!(accept_one(listener));
        let mut caller = TcpStream::connect(address).await.unwrap();
        let mut connection = connections.next().await.unwrap().unwrap();
        caller.write_all(&[7; BEGINNING]).await.unwrap();
        connection.read_exact(&mut [0; BEGINNING]).await.unwrap();
        (caller, connection)
    }

    #[tokio::test]
    async fn beyond_the_limit_each_connection_closes_the_one_before_it() {
        let (listener, address) = bind().await;
        let mut connections = accept(listener, Protocol::Grpc, Arc::default(), Permits::up_to(1));
        let _first_caller = TcpStream::connect(address).await.unwrap();
        let mut first = connections.next().await.unwrap().unwrap();
        let mut last = None::<(TcpStream, Connection)>;
        for _ in 0..2 * CLOSING {
            let caller = TcpStream::connect(address).await.unwrap();
            let guest = connections.next().await.unwrap().unwrap();
            if let Some((_caller, mut before)) = last.replace((caller, guest)) {
                assert_eq!(
                    before.read_u8().await.unwrap_err().kind(),
                    io::ErrorKind::ConnectionAborted
                );
            }
        }
        assert!(tokio::time::timeout(SOON, first.read_u8()).await.is_err());
    }

    #[tokio::test]
    async fn a_closed_port_refuses_at_once_and_keeps_its_connections() {
        let ((listener, address), permits) = (bind().await, Permits::up_to(9));
        let mut connections = accept(listener, Protocol::Grpc, Arc::default(), permits.clone());
        let mut caller = TcpStream::connect(address).await.unwrap();
        let mut connection = connections.next().await.unwrap().unwrap();

        permits.close_ports().await;
        // This blocks, so no task can close the port meanwhile.
        let refused = std::net::TcpStream::connect(address).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        caller.write_u8(7).await.unwrap();
        assert_eq!(connection.read_u8().await.unwrap(), 7);
    }

    #[tokio::test]
    async fn a_connection_that_does_not_begin_is_cut() {
        let (listener, address) = bind().await;
        let mut connections = pin!(accept_one(listener));

        let mut slow_caller = TcpStream::connect(address).await.unwrap();
        let mut slow = connections.next().await.unwrap().unwrap();
        slow_caller.write_all(b"PRI").await.unwrap();
        let mut bytes = [0; 64];
        assert_eq!(slow.read(&mut bytes).await.unwrap(), 3);
        let error = slow.read(&mut bytes).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn connections_are_sorted_by_version_and_lose_no_byte() {
        let (listener, address) = bind().await;
        let all = accept(listener, Protocol::Grpc, Arc::default(), Permits::up_to(9));
        let (mut first, mut second) = by_version(all);
        let _silent = TcpStream::connect(address).await.unwrap();
        for (bytes, is_first) in [(b"POST", true), (b"PRI ", false), (b"PROP", true)] {
            let mut caller = TcpStream::connect(address).await.unwrap();
            for byte in bytes {
                caller.write_u8(*byte).await.unwrap();
                tokio::task::yield_now().await;
            }
            let (connection, was_first) = tokio::select! {
                connection = first.next() => (connection, true),
                connection = second.next() => (connection, false),
            };
            assert_eq!(was_first, is_first);
            let mut connection = connection.unwrap().unwrap();
            for byte in bytes {
                assert_eq!(connection.read_u8().await.unwrap(), *byte);
            }
        }
    }

    #[tokio::test]
    async fn a_connection_that_shows_no_version_is_cut() {
        let (listener, address) = bind().await;
        let _sorted = by_version(accept_one(listener));
        let mut caller = TcpStream::connect(address).await.unwrap();
        caller.write_all(b"P").await.unwrap();
        assert_eq!(caller.read(&mut [0]).await.unwrap_or(0), 0);
    }

    #[tokio::test]
    async fn a_connection_that_began_may_be_silent() {
        let (_caller, mut connection) = begun().await;
        let silence = 5 * SOON;
        let read = tokio::time::timeout(silence, connection.read(&mut [0; 64])).await;
        assert!(read.is_err(), "{read:?}");
    }

    #[tokio::test]
    async fn a_connection_that_has_much_to_say_lets_others_have_their_turn() {
        let (mut caller, mut connection) = begun().await;
        caller.write_all(&[7; 4 * TURN]).await.unwrap();
        let mut bytes = [0; 1 << 10];
        let mut read = 0;
        while read < 4 * TURN {
            let in_turn = std::future::poll_fn(|context| {
                let before = read;
                loop {
                    let mut buffer = ReadBuf::new(&mut bytes);
                    match Pin::new(&mut connection).poll_read(context, &mut buffer) {
                        Poll::Ready(result) => result.unwrap(),
                        Poll::Pending if read == before => return Poll::Pending,
                        Poll::Pending => return Poll::Ready(read - before),
                    }
                    read += buffer.filled().len();
                }
            });
            assert!(in_turn.await <= TURN);
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn a_connection_that_does_not_read_its_answers_is_cut() {
        let (_caller, mut connection) = begun().await;
        let _answer = connection.connect_info().unread.add();
        let error = connection.read(&mut [0; 64]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
