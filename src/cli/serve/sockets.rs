//! The TCP ports of a replica. They are bound at the start, and listen only once it can answer.

use std::io;
use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Handle;

use super::failure::Failure;
use crate::server::api::SqsSettings;
use crate::server::runtime::Address;

/// How many connections may wait to be accepted.
const BACKLOG: u32 = 1_024;

/// The process's bound sockets. Until it can answer, connections are refused, so callers try another replica at once.
pub(super) struct Sockets {
    /// For the monitor: the cluster's name, and the seconds between two values of a history.
    pub(super) cluster: String,
    pub(super) history_step: u32,
    /// What serves the sockets: a pool of `api_threads` threads, or for 0 the replication thread.
    pub(super) runtime: Handle,
    pub(super) api_threads: usize,
    pub(super) grpc: Socket,
    /// Whether that socket also serves Connect's unary calls.
    pub(super) has_connect: bool,
    /// With the names by which it is called.
    pub(super) http: Option<(Socket, Vec<String>)>,
    pub(super) sqs: Option<(Socket, SqsSettings)>,
    pub(super) metrics: Option<Socket>,
}

/// A bound address, and what will be served on it.
pub(super) struct Socket {
    what: &'static str,
    address: Address,
    pub(super) bound: TcpSocket,
}

impl Sockets {
    /// Those that are bound.
    pub(super) fn all(&self) -> impl Iterator<Item = &Socket> {
        let (http, sqs) = (self.http.iter().map(|it| &it.0), self.sqs.iter().map(|it| &it.0));
        [&self.grpc].into_iter().chain(http).chain(sqs).chain(&self.metrics)
    }
}

impl Socket {
    /// Whether other machines may be able to connect.
    pub(super) fn is_exposed(&self) -> bool {
        !self.bound.local_addr().is_ok_and(|local| local.ip().to_canonical().is_loopback())
    }

    /// The bound address, with the port that the system chose if none was given.
    pub(super) fn local(&self) -> String {
        self.bound.local_addr().map_or_else(|_| self.address.to_string(), |local| local.to_string())
    }
}

/// Binds the first address that can be bound. IPv4 comes first, as it does for most callers.
pub(super) async fn bind(what: &'static str, address: &Address) -> Result<Socket, Failure> {
    let cannot = |error| cannot_serve(what, address, &error);
    let mut found = address.resolve().await.map_err(cannot)?;
    found.sort_by_key(SocketAddr::is_ipv6);
    let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
    for one in found {
        result = bind_to(one);
        if result.is_ok() {
            break;
        }
    }
    Ok(Socket { what, address: address.clone(), bound: result.map_err(cannot)? })
}

fn bind_to(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // What is left of an earlier process's connections does not matter.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

fn cannot_serve(what: &str, address: &Address, error: &io::Error) -> Failure {
    Failure::Start(format!("{what} cannot be served on {address}: {error}"))
}

/// Starts listening, for tasks of `runtime`. This can fail if another process has begun to listen on the same address
/// meanwhile.
pub(super) fn listen(socket: Socket, runtime: &Handle) -> Result<TcpListener, Failure> {
    let Socket { what, address, bound } = socket;
    let _entered = runtime.enter();
    bound.listen(BACKLOG).map_err(|error| cannot_serve(what, &address, &error))
}
