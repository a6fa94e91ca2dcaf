//! The sockets that send datagrams: one for each peer. Each is connected to its peer, so the system reports a refused
//! datagram, which means that nobody listens there any more. That spares the wait for a timeout when a process dies.
//!
//! What peers send arrives at the ring's socket, never here. So a link can change its source port at any time, and does
//! while its peer is not reached: see [`Links::renew`].

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rustix::io::Errno;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tracing::info;

use super::offload;
use super::socket::{KERNEL_BUFFER, ask_for_buffer};
use crate::core::messages::wire::{MAX_DATAGRAM, MAX_RUN};
use crate::core::replica::Unreached;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId};
use crate::net::tasks;

/// How often the link to a peer that is not reached gets a new source port. Each port leaves an entry in the tables of NAT
/// devices and firewalls, for 30 s on Linux.
const RENEW_EACH: Duration = Duration::from_secs(1);

/// The links to all peers.
pub(crate) struct Links {
    /// The address that they are bound to: the one at which the ring listens, if that is a specific address.
    from: IpAddr,
    /// By the peer's id; made when there is something to send.
    links: [Option<Link>; MAX_SLOTS],
    /// Filled by the watchers. A report is dropped if this is full: a peer that refuses now will refuse again.
    refusals: mpsc::Receiver<ReplicaId>,
    report: mpsc::Sender<ReplicaId>,
    next_renewal: Instant,
}

struct Link {
    target: SocketAddr,
    /// Watched for errors only: sending never wakes anybody.
    socket: Arc<AsyncFd<UdpSocket>>,
    watcher: AbortHandle,
    /// Whether several datagrams can leave in one system call.
    sends_runs: bool,
}

/// The result of sending some datagrams.
#[derive(Debug)]
pub(crate) struct Sent {
    /// How many they are; at least 1.
    pub count: usize,
    /// Whether one of these, or an earlier one, came back refused.
    pub refused: bool,
    /// Whether they were handed to the kernel.
    pub result: Result<(), NotSent>,
}

/// Why a datagram was not sent.
#[derive(Debug)]
pub(crate) enum NotSent {
    /// The kernel's buffer is full.
    Full,
    /// The kernel did not take it.
    Failed(io::Error),
}

impl Links {
    /// Links from the ring's own address, none of them made yet.
    pub(crate) fn new(from: IpAddr) -> Self {
        let (report, refusals) = mpsc::channel(MAX_SLOTS);
        Self { from, links: Default::default(), refusals, report, next_renewal: Instant(0) }
    }

    /// Gives the links to `unreached` peers new source ports, if that is due.
    ///
    /// NAT devices and load balancers choose where a flow goes at its first datagram, and keep to that while datagrams follow.
    /// Heartbeats always do, so the flow would lead to a peer's old address for ever. A new port begins a new flow.
    pub(crate) fn renew(&mut self, now: Instant, unreached: impl FnOnce() -> Vec<Unreached>) {
        if now < self.next_renewal {
            return;
        }
        self.next_renewal = now + RENEW_EACH;
        for Unreached { id, .. } in unreached() {
            // The old socket is still open, so the port is another one. It stays in use if there is no new one.
            if let Some(old) = &mut self.links[id.index()]
                && let Ok(mut new) = Link::open(self.from, id, old.target, &self.report)
            {
                new.sends_runs = old.sends_runs;
                *old = new;
            }
        }
    }

    /// Hands the first of these datagrams to the kernel, as many as one system call takes, without ever waiting.
    pub(crate) fn send(&mut self, to: ReplicaId, target: SocketAddr, datagrams: &[Bytes]) -> Sent {
        let link = match self.link(to, target) {
            Ok(link) => link,
            Err(error) => {
                return Sent {
                    count: datagrams.len(),
                    refused: false,
                    result: Err(NotSent::Failed(error)),
                };
            }
        };
        let count = if link.sends_runs { run_of(datagrams) } else { 1 };
        let mut refused = false;
        let mut send = || {
            let sent = match &datagrams[..count] {
                [one] => link.socket.get_ref().send(one).map(|_bytes| ()),
                run => offload::send_run(link.socket.get_ref(), run),
            };
            refused |= sent.as_ref().is_err_and(is_refused);
            sent
        };
        let result = match send() {
            // The error may belong to an earlier datagram, and have been reported instead of sending this one.
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => send(),
            result => result,
        };
        if count > 1
            && let Err(error) = &result
            && rejects_runs(error)
        {
            info!(peer = %to, %error, "no UDP segmentation offload on this path: datagrams are sent one by one");
            link.sends_runs = false;
            let sent = self.send(to, target, datagrams);
            return Sent { refused: refused || sent.refused, ..sent };
        }
        let result = result.map_err(|error| {
            if error.kind() == io::ErrorKind::WouldBlock {
                return NotSent::Full;
            }
            if !is_refused(&error) {
                // The local address may have changed: the socket was bound to it when it was connected.
                self.links[to.index()] = None;
            }
            NotSent::Failed(error)
        });
        Sent { count, refused, result }
    }

    /// Waits until a datagram is refused, and returns the peer. Cancel safe.
    pub(crate) async fn refused(&mut self) -> ReplicaId {
        match self.refusals.recv().await {
            Some(peer) => peer,
            // `self.report` keeps the channel open.
            None => std::future::pending().await,
        }
    }

    /// The link to a peer. It is opened again if the peer has moved.
    fn link(&mut self, to: ReplicaId, target: SocketAddr) -> io::Result<&mut Link> {
        let slot = &mut self.links[to.index()];
        if slot.as_ref().is_some_and(|link| link.target != target) {
            *slot = None;
        }
        match slot {
            Some(link) => Ok(link),
            None => Ok(slot.insert(Link::open(self.from, to, target, &self.report)?)),
        }
    }
}

impl Link {
    fn open(
        from: IpAddr,
        to: ReplicaId,
        target: SocketAddr,
        report: &mpsc::Sender<ReplicaId>,
    ) -> io::Result<Self> {
        let socket = Arc::new(connect(from, target)?);
        let watcher = tasks::spawn(watch(to, Arc::clone(&socket), report.clone())).abort_handle();
        let sends_runs = offload::can_send_runs(socket.get_ref());
        Ok(Self { target, socket, watcher, sends_runs })
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.watcher.abort();
    }
}

/// How many of the first datagrams can leave together: those of one length, and a shorter one after them.
fn run_of(datagrams: &[Bytes]) -> usize {
    let each = datagrams[0].len();
    let equal =
        datagrams.iter().take(MAX_RUN).take_while(|datagram| datagram.len() == each).count();
    let shorter = equal > 1 && datagrams.get(equal).is_some_and(|next| next.len() < each);
    (equal + usize::from(shorter)).min(MAX_DATAGRAM / each).max(1)
}

/// Whether the device cannot segment, or the path needs datagrams of this length fragmented.
fn rejects_runs(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::IO | Errno::INVAL | Errno::MSGSIZE))
}

fn is_refused(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::ConnectionRefused
}

fn connect(from: IpAddr, target: SocketAddr) -> io::Result<AsyncFd<UdpSocket>> {
    let from = SocketAddr::new(from, 0);
    let socket = Socket::new(Domain::for_address(from), Type::DGRAM, Some(Protocol::UDP))?;
    if from.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    ask_for_buffer(KERNEL_BUFFER, |size| socket.set_send_buffer_size(size))?;
    socket.bind(&from.into())?;
    socket.connect(&target.into())?;
    #[expect(deprecated, reason = "its successor is unsafe; a UdpSocket keeps what that asks for")]
    AsyncFd::with_interest(socket.into(), Interest::ERROR)
}

/// Reports each error of a link that says that its peer refuses datagrams.
async fn watch(peer: ReplicaId, socket: Arc<AsyncFd<UdpSocket>>, report: mpsc::Sender<ReplicaId>) {
    // An error means that the runtime is gone.
    while let Ok(mut ready) = socket.ready(Interest::ERROR).await {
        ready.clear_ready();
        if let Ok(Some(error)) = socket.get_ref().take_error()
            && is_refused(&error)
        {
            report.try_send(peer).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Far beyond what anything here takes.
    const LONG: Duration = Duration::from_secs(30);
    const PEER: ReplicaId = ReplicaId(1);

    fn socket(address: &str) -> UdpSocket {
        let socket = UdpSocket::bind(address).unwrap();
        socket.set_read_timeout(Some(LONG)).unwrap();
        socket
    }

    fn received(socket: &UdpSocket) -> Vec<u8> {
        let mut buffer = [0; 64];
        let length = socket.recv(&mut buffer).unwrap();
        buffer[..length].to_vec()
    }

    fn mapped(address: SocketAddr) -> SocketAddr {
        let SocketAddr::V4(v4) = address else { panic!("{address}") };
        SocketAddr::new(v4.ip().to_ipv6_mapped().into(), v4.port())
    }

    #[tokio::test]
    async fn a_peer_that_is_gone_is_told_without_a_further_datagram() {
        for (from, is_mapped) in [("127.0.0.1", false), ("0.0.0.0", false), ("::", true)] {
            let mut links = Links::new(from.parse().unwrap());
            let peer = socket("127.0.0.1:0");
            let own = peer.local_addr().unwrap();
            let target = if is_mapped { mapped(own) } else { own };
            let sent = links.send(PEER, target, &["one".into()]);
            assert!(matches!(sent, Sent { refused: false, result: Ok(()), .. }), "{sent:?}");
            assert_eq!(received(&peer), b"one");
            drop(peer);
            let sent = links.send(PEER, target, &["two".into()]);
            assert!(sent.result.is_ok(), "{sent:?}");
            let refused = tokio::time::timeout(LONG, links.refused()).await.unwrap();
            assert_eq!(refused, PEER, "from {from}");
        }
    }

    #[tokio::test]
    async fn what_is_sent_after_a_refusal_is_sent() {
        let mut links = Links::new([127, 0, 0, 1].into());
        let peer = socket("127.0.0.1:0");
        let target = peer.local_addr().unwrap();
        drop(peer);
        assert!(links.send(PEER, target, &["one".into()]).result.is_ok());
        // The watcher has not run yet, so this send gets the refusal. It still goes out.
        let peer = socket(&target.to_string());
        let sent = links.send(PEER, target, &["two".into()]);
        assert!(matches!(sent, Sent { refused: true, result: Ok(()), .. }), "{sent:?}");
        assert_eq!(received(&peer), b"two");
    }

    #[tokio::test]
    async fn a_peer_that_moves_is_followed() {
        let mut links = Links::new([127, 0, 0, 1].into());
        for _ in 0..2 {
            let peer = socket("127.0.0.1:0");
            assert!(links.send(PEER, peer.local_addr().unwrap(), &["here".into()]).result.is_ok());
            assert_eq!(received(&peer), b"here");
        }
    }

    #[tokio::test]
    async fn only_the_link_to_an_unreached_peer_changes_its_port_and_not_too_often() {
        let (mut links, peer) = (Links::new([127, 0, 0, 1].into()), socket("127.0.0.1:0"));
        let mut port_at = |time: Duration, unreached| {
            links.renew(Instant(0) + time, || vec![Unreached { id: unreached, heard: false }]);
            links.send(PEER, peer.local_addr().unwrap(), &["one".into()]).result.unwrap();
            peer.recv_from(&mut [0; 8]).unwrap().1.port()
        };
        let first = port_at(Duration::ZERO, PEER);
        assert_eq!(port_at(RENEW_EACH / 2, PEER), first);
        assert_eq!(port_at(RENEW_EACH, ReplicaId(2)), first);
        assert_ne!(port_at(RENEW_EACH * 2, PEER), first);
    }

    #[tokio::test]
    async fn a_target_out_of_reach_is_an_error_and_no_refusal() {
        let mut links = Links::new([127, 0, 0, 1].into());
        let sent = links.send(PEER, "[::1]:9".parse().unwrap(), &["one".into()]);
        assert!(!sent.refused);
        assert!(matches!(sent.result, Err(NotSent::Failed(_))), "{sent:?}");
    }

    /// With offload or without, and whatever their lengths are.
    #[tokio::test]
    async fn datagrams_arrive_as_they_were_sent() {
        use crate::server::runtime::socket::{Received, RingSocket};

        let listed = "127.0.0.1:0".parse().unwrap();
        let mut peer = RingSocket::bind(&listed, None, 1_400, KERNEL_BUFFER).await.unwrap();
        peer.enable_offload();
        let lengths = [[60, 60].as_slice(), &[1_400; 40], &[700, 700, 1_400, 9]].concat();
        let datagrams: Vec<Bytes> =
            (0..).zip(lengths).map(|(byte, length)| vec![byte; length].into()).collect();
        let mut links = Links::new(peer.local().ip());
        let (mut rest, mut calls) = (datagrams.as_slice(), 0);
        while !rest.is_empty() {
            let sent = links.send(PEER, peer.local(), rest);
            sent.result.unwrap();
            (rest, calls) = (&rest[sent.count..], calls + 1);
        }
        assert_eq!(calls, if links.link(PEER, peer.local()).unwrap().sends_runs { 6 } else { 46 });
        let mut arrived = Vec::new();
        while arrived.len() < datagrams.len() {
            peer.readable().await.unwrap();
            match peer.receive() {
                Received::Datagram(_, datagram) => arrived.push(datagram),
                Received::Nothing => {}
                other => panic!("{other:?}"),
            }
        }
        assert_eq!(arrived, datagrams);
    }
}
