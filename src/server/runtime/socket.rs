//! The socket at which the ring listens.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use bytes::{Bytes, BytesMut};
use rustix::io::Errno;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tracing::{debug, info};

use super::address::Address;
use super::offload::{self, Read};
use super::peers::Family;

/// What is asked of the kernel for each direction, in bytes; it may give less. A burst of 2,000 datagrams fits.
pub(crate) const KERNEL_BUFFER: usize = 4 << 20;
/// No UDP datagram is larger.
const LARGEST_DATAGRAM: usize = 65_536;

/// Receives datagrams without ever waiting. The seal says who sent a datagram. The source address only tells apart two
/// senders that claim the same id.
pub(crate) struct RingSocket {
    /// Watched for datagrams only.
    socket: AsyncFd<UdpSocket>,
    local: SocketAddr,
    /// What the last read went into. Datagrams share it, and the next read uses it again if they are gone.
    buffer: Bytes,
    max_datagram: usize,
    /// What is left of the last read: the sender, the length of each datagram, and their bytes.
    unread: (IpAddr, usize, Bytes),
    /// The size of the kernel's buffer as the kernel counts it, in bytes.
    capacity: usize,
}

/// The result of reading the socket.
#[derive(Debug)]
pub(crate) enum Received {
    /// A datagram, and the address that it came from.
    Datagram(IpAddr, Bytes),
    /// A datagram larger than those that this replica sends. The sender has another setting, or resends something that was
    /// made under one.
    Oversized(IpAddr, Bytes),
    /// Nothing is there.
    Nothing,
    /// The system reported an error; it does not concern the next datagram.
    Failed(io::Error),
}

impl RingSocket {
    /// Binds the socket: at `listen` if that is given, otherwise according to the replica's address in the list.
    ///
    /// # Errors
    /// When the address is in use, is not this machine's, or `listen` cannot be resolved.
    pub(crate) async fn bind(
        listed: &Address,
        listen: Option<&Address>,
        max_datagram: usize,
        wanted_buffer: usize,
    ) -> io::Result<Self> {
        let socket = match listen {
            Some(address) => bind_first(&address.resolve().await?)?,
            None => bind_listed(listed).await?,
        };
        let local =
            socket.local_addr()?.as_socket().ok_or_else(|| io::Error::other("no address"))?;
        ask_for_buffer(wanted_buffer, |size| socket.set_recv_buffer_size(size))?;
        let (receive_buffer, capacity) = (receive_buffer(&socket)?, socket.recv_buffer_size()?);
        let socket = UdpSocket::from(socket);
        debug!(ring = %local, receive_buffer, "ring socket");
        if receive_buffer < wanted_buffer {
            info!(
                receive_buffer,
                "small receive buffer, which slows calls down under load: allow more with 'sysctl -w \
                 net.core.rmem_max={wanted_buffer}'"
            );
        }
        #[expect(
            deprecated,
            reason = "its successor is unsafe; a UdpSocket keeps what that asks for"
        )]
        let socket = AsyncFd::with_interest(socket, Interest::READABLE)?;
        Ok(Self {
            socket,
            local,
            buffer: BytesMut::zeroed(LARGEST_DATAGRAM).freeze(),
            max_datagram,
            unread: (local.ip(), 0, Bytes::new()),
            capacity,
        })
    }

    /// Lets the kernel hand over several datagrams at once, if it can.
    pub(crate) fn enable_offload(&self) {
        let enabled = offload::enable_receiving(self.socket.get_ref());
        debug!(enabled, "UDP receive offload");
    }

    /// The size of the kernel's buffer as the kernel counts it, in bytes.
    pub(crate) fn capacity(&self) -> usize {
        self.capacity
    }

    /// Where it listens.
    pub(crate) fn local(&self) -> SocketAddr {
        self.local
    }

    /// Which addresses it can send to.
    pub(crate) fn family(&self) -> Family {
        if self.local.is_ipv4() { Family::V4 } else { Family::V6 }
    }

    /// Waits until there is something to receive. Cancel safe.
    ///
    /// # Errors
    /// When the runtime is gone.
    pub(crate) async fn readable(&self) -> io::Result<()> {
        if !self.unread.2.is_empty() {
            return Ok(());
        }
        // Drop the guard: `receive` clears the readiness.
        self.socket.readable().await.map(drop)
    }

    /// Takes the next datagram out of the kernel.
    pub(crate) fn receive(&mut self) -> Received {
        if self.unread.2.is_empty() {
            let unshared = std::mem::take(&mut self.buffer).try_into_mut();
            let mut buffer = unshared.unwrap_or_else(|_| BytesMut::zeroed(LARGEST_DATAGRAM));
            let read =
                self.socket.try_io(Interest::READABLE, |it| offload::receive(it, &mut buffer));
            self.buffer = buffer.freeze();
            match read {
                Ok(Read { from, length, each }) => {
                    self.unread = (from.to_canonical(), each, self.buffer.slice(..length));
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    return Received::Nothing;
                }
                Err(error) => return Received::Failed(error),
            }
        }
        let (from, each, unread) = &mut self.unread;
        let datagram = unread.split_to(unread.len().min(*each));
        if datagram.len() > self.max_datagram {
            Received::Oversized(*from, datagram)
        } else {
            Received::Datagram(*from, datagram)
        }
    }

    /// Sends a datagram to a replica that is not a peer, without ever waiting.
    ///
    /// # Errors
    /// When the kernel does not take it.
    pub(crate) fn send_to(&self, target: SocketAddr, datagram: &[u8]) -> io::Result<()> {
        self.socket.get_ref().send_to(datagram, target).map(|_bytes| ())
    }
}

/// Binds where the replica's own address in the list leads:
/// - an IP address: there, so that nothing listens beyond what is written; where it is not this machine's (address
///   translation), everywhere;
/// - `localhost`: on the loopback;
/// - another name: everywhere. What a machine's own name resolves to inside it is not where the others find it: a
///   line `127.0.1.1 name` in /etc/hosts is common, and a container's address changes with its network.
async fn bind_listed(listed: &Address) -> io::Result<Socket> {
    let everywhere = || {
        let v6 = SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), listed.port());
        let v4 = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), listed.port());
        bind(v6).or_else(|error| match error.kind() {
            io::ErrorKind::AddrInUse | io::ErrorKind::PermissionDenied => Err(error),
            // A machine without IPv6.
            _ => bind(v4),
        })
    };
    match listed.literal() {
        Some(literal) => bind(literal).or_else(|error| {
            // A ring on loopback can have the well-known key, so it must stay there.
            if error.kind() != io::ErrorKind::AddrNotAvailable || literal.ip().to_canonical().is_loopback() {
                return Err(error);
            }
            info!(address = %literal, "this replica's address in --cluster is not one of this machine: listening on all addresses");
            bind(SocketAddr::new(unspecified(literal.ip()), literal.port()))
        }),
        None if listed.is_localhost() => bind_first(&listed.resolve().await?),
        None => everywhere(),
    }
}

/// Sets a buffer of up to `size` bytes. Linux grants less than is asked for, but macOS refuses what is beyond its limit.
///
/// # Errors
/// Those of `set`, also if it refuses the space for one datagram.
pub(super) fn ask_for_buffer(
    mut size: usize,
    set: impl Fn(usize) -> io::Result<()>,
) -> io::Result<()> {
    loop {
        match set(size) {
            Err(error)
                if Errno::from_io_error(&error) == Some(Errno::NOBUFS)
                    && size > LARGEST_DATAGRAM =>
            {
                size /= 2;
            }
            done => return done,
        }
    }
}

/// How large a receive buffer the kernel granted, in bytes: at most what was asked for.
fn receive_buffer(socket: &Socket) -> io::Result<usize> {
    let reported = socket.recv_buffer_size()?;
    // Linux doubles what it grants, for its own bookkeeping, and reports that: see socket(7).
    Ok(if cfg!(target_os = "linux") { reported / 2 } else { reported })
}

fn unspecified(like: IpAddr) -> IpAddr {
    match like {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    }
}

/// Binds the address that other replicas would choose too: an IPv4 one where there is any.
fn bind_first(found: &[SocketAddr]) -> io::Result<Socket> {
    let first = found.iter().find(|address| address.is_ipv4()).or_else(|| found.first());
    bind(*first.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no address"))?)
}

fn bind(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;

    ask_for_buffer(KERNEL_BUFFER, |size| socket.set_send_buffer_size(size))?;
    socket.bind(&address.into())?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn socket(listed: &str) -> RingSocket {
        RingSocket::bind(&listed.parse().unwrap(), None, 1_400, KERNEL_BUFFER).await.unwrap()
    }

    #[tokio::test]
    async fn an_ip_address_and_localhost_listen_nowhere_else() {
        assert_eq!(socket("127.0.0.1:0").await.local().ip(), Ipv4Addr::LOCALHOST);
        assert!(socket("localhost:0").await.local().ip().is_loopback());
    }

    #[tokio::test]
    async fn an_address_in_use_is_an_error() {
        let first = socket("127.0.0.1:0").await;
        let listed = first.local().to_string().parse().unwrap();
        let error = RingSocket::bind(&listed, None, 1_400, KERNEL_BUFFER).await.err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
    }

    #[test]
    fn a_buffer_that_is_refused_is_halved_until_it_is_granted() {
        let granted = std::cell::Cell::new(0);
        let ask = |limit, refusal: Errno| {
            ask_for_buffer(KERNEL_BUFFER, |size| {
                granted.set(size);
                if size > limit { Err(refusal.into()) } else { Ok(()) }
            })
            .map(|()| granted.get())
            .ok()
        };
        assert_eq!(ask(1_500_000, Errno::NOBUFS), Some(1 << 20));
        assert_eq!(ask(1_500_000, Errno::BADF), None);
        assert_eq!(ask(0, Errno::NOBUFS), None);
    }

    /// Otherwise half of the needed size would pass for enough, without a message.
    #[test]
    fn the_buffer_that_was_granted_is_the_one_that_was_asked_for() {
        let socket = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        // Less than any system's limit.
        socket.set_recv_buffer_size(100_000).unwrap();
        assert_eq!(receive_buffer(&socket).unwrap(), 100_000);
    }

    #[tokio::test]
    async fn datagrams_of_all_sizes_pass_and_large_ones_are_told_from_others() {
        let sender = UdpSocket::bind("127.0.0.1:0").unwrap();
        let mut receiver = socket("127.0.0.1:0").await;
        for length in [1, 1_400, 1_401, 65_000, 7] {
            sender.send_to(&vec![7; length], receiver.local()).unwrap();
        }
        let mut received = Vec::new();
        while received.len() < 5 {
            receiver.readable().await.unwrap();
            match receiver.receive() {
                Received::Datagram(from, datagram) => received.push((from, datagram.len(), false)),
                Received::Oversized(from, datagram) => received.push((from, datagram.len(), true)),
                Received::Nothing => {}
                Received::Failed(error) => panic!("{error}"),
            }
        }
        let sent = [(1, false), (1_400, false), (1_401, true), (65_000, true), (7, false)];
        let sent =
            sent.map(|(length, oversized)| (IpAddr::from([127, 0, 0, 1]), length, oversized));
        assert_eq!(received, sent);
        std::assert_matches!(receiver.receive(), Received::Nothing);
    }
}
