//! The addresses of the replicas on this machine.

use std::net::{Ipv4Addr, SocketAddrV4, TcpListener, UdpSocket};

use crate::client::Endpoint;
use crate::server::runtime::Address;

/// The ports of a cluster on loopback.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Layout {
    replicas: u8,
    base_port: u16,
    /// Where each replica serves metrics; empty if they do not.
    metrics: Vec<Address>,
    /// The port of each replica's page.
    pages: Vec<u16>,
    /// The port at which each replica serves SQS.
    sqs: Vec<u16>,
}

/// Replica i serves gRPC on base + this + i …
const GRPC_OFFSET: u16 = 1;
/// … its page on base + this + i …
const PAGE_OFFSET: u16 = 81;
/// … SQS on base + this + i …
const SQS_OFFSET: u16 = 91;
/// … and the ring on base + this + i.
const RING_OFFSET: u16 = 101;

impl Layout {
    /// The layout of `replicas` replicas above `base_port`, with metrics at `metrics` and the ports after it.
    ///
    /// # Errors
    /// When there are not enough ports above it.
    pub(super) fn new(
        replicas: u8,
        base_port: u16,
        metrics: Option<&Address>,
    ) -> Result<Self, String> {
        let metrics = metrics.map_or(Ok(Vec::new()), |first| {
            let ports: Option<_> = (0..replicas).map(|id| first.with_port_after(id)).collect();
            ports.filter(|_| first.port() > 0).ok_or_else(|| {
                format!("--metrics {first}: each of the {replicas} replicas needs a port, from that one on")
            })
        })?;
        let last = base_port
            .checked_add(RING_OFFSET)
            .and_then(|first| first.checked_add(u16::from(replicas)));
        match last {
            Some(_) => {
                let ports =
                    |offset| (0..replicas).map(|id| base_port + offset + u16::from(id)).collect();
                Ok(Self {
                    replicas,
                    base_port,
                    metrics,
                    pages: ports(PAGE_OFFSET),
                    sqs: ports(SQS_OFFSET),
                })
            }
            None => Err(format!(
                "--base-port {base_port} is too high: ports up to {RING_OFFSET} + {replicas} above it are used"
            )),
        }
    }

    /// The ids of the replicas.
    pub(super) fn ids(&self) -> impl Iterator<Item = u8> + use<> {
        0..self.replicas
    }

    /// Where the replicas serve metrics, by id; empty if they do not.
    pub(super) fn metrics(&self) -> &[Address] {
        &self.metrics
    }

    /// Where a replica serves its page.
    pub(super) fn page(&self, id: u8) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::LOCALHOST, self.pages[usize::from(id)])
    }

    /// Where a replica serves SQS.
    pub(super) fn sqs(&self, id: u8) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::LOCALHOST, self.sqs[usize::from(id)])
    }

    /// Replaces each port of a page or of SQS that is taken. Nobody has asked for these ports, so they must not stop a start.
    ///
    /// # Errors
    /// If the system has no free port.
    pub(super) fn replace_taken_ports(&mut self) -> std::io::Result<()> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let mut listeners = Vec::new();
        for port in self.pages.iter_mut().chain(&mut self.sqs) {
            let is_of_metrics = self.metrics.iter().any(|metrics| metrics.port() == *port);
            let listener = bind(if is_of_metrics { 0 } else { *port }).or_else(|_| bind(0))?;
            *port = listener.local_addr()?.port();
            listeners.push(listener);
        }
        Ok(())
    }

    /// Where a replica serves gRPC.
    pub(super) fn grpc(&self, id: u8) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::LOCALHOST, self.base_port + GRPC_OFFSET + u16::from(id))
    }

    /// The same, for this program's own calls.
    pub(super) fn endpoint(&self, id: u8) -> Endpoint {
        self.grpc(id).into()
    }

    /// Where a replica's ring socket is.
    pub(super) fn ring(&self, id: u8) -> SocketAddrV4 {
        SocketAddrV4::new(Ipv4Addr::LOCALHOST, self.base_port + RING_OFFSET + u16::from(id))
    }

    /// What `serve --cluster` takes.
    pub(super) fn cluster(&self) -> String {
        let replicas: Vec<_> = self.ids().map(|id| format!("{id}={}", self.ring(id))).collect();
        replicas.join(",")
    }

    /// Checks that all ports are free right now.
    ///
    /// # Errors
    /// Names the first that is not.
    pub(super) fn check_ports(&self) -> Result<(), String> {
        // All at once: two replicas may have been given the same one.
        let mut sockets = Vec::new();
        for id in self.ids() {
            let (grpc, ring) = (self.grpc(id), self.ring(id));
            let grpc_socket = TcpListener::bind(grpc)
                .map_err(|error| taken(id, "gRPC", &format!("TCP {grpc}"), &error))?;
            let ring_socket = UdpSocket::bind(ring)
                .map_err(|error| taken(id, "the ring", &format!("UDP {ring}"), &error))?;
            sockets.push((grpc_socket, ring_socket));
        }
        let mut listeners = Vec::new();
        for (id, metrics) in self.metrics.iter().enumerate() {
            listeners.push(TcpListener::bind(metrics.to_string()).map_err(|error| {
                format!("replica {id} cannot serve metrics on {metrics}: {error}. --metrics takes other ports")
            })?);
        }
        Ok(())
    }
}

fn taken(id: u8, purpose: &str, address: &str, error: &std::io::Error) -> String {
    format!(
        "replica {id} cannot use {address} for {purpose}: {error}. Is a cluster running already? --base-port takes other \
         ports"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::flags::arguments::DEV_CLUSTER;

    #[test]
    fn ports_are_where_the_help_says() {
        let layout = Layout::new(3, 7000, None).unwrap();
        assert_eq!(layout.cluster(), "0=127.0.0.1:7101,1=127.0.0.1:7102,2=127.0.0.1:7103");
        let endpoints: Vec<_> = layout.ids().map(|id| layout.endpoint(id).to_string()).collect();
        assert_eq!(endpoints.join(","), DEV_CLUSTER);
        assert!(Layout::new(3, 65_431, None).is_ok());
        assert!(Layout::new(3, 65_432, None).is_err());
        assert!(Layout::new(3, 65_535, None).is_err());
    }

    #[test]
    fn each_replica_has_a_port_for_metrics() {
        let metrics = |first: &str| {
            let layout = Layout::new(3, 7000, Some(&first.parse().unwrap()))?;
            Ok::<_, String>(layout.metrics().iter().map(ToString::to_string).collect::<Vec<_>>())
        };
        assert_eq!(metrics("[::1]:9100").unwrap(), ["[::1]:9100", "[::1]:9101", "[::1]:9102"]);
        assert!(metrics("localhost:65533").is_ok());
        assert!(metrics("localhost:65534").is_err());
        assert!(metrics("localhost:0").is_err());
    }

    #[test]
    fn sqs_moves_away_from_a_port_that_is_taken() {
        let taken =
            (27_200..28_000).find_map(|port| TcpListener::bind(("127.0.0.1", port)).ok()).unwrap();
        let port = taken.local_addr().unwrap().port();
        let mut layout = Layout::new(1, port - SQS_OFFSET, None).unwrap();
        assert_eq!(layout.sqs(0).port(), port);
        layout.replace_taken_ports().unwrap();
        assert_ne!(layout.sqs(0).port(), port);
    }

    #[test]
    fn a_port_that_is_taken_is_named() {
        // Below the ports that the system gives out, so that neighbours are free.
        let ports = || 28_000 + std::process::id() as u16 % 1_000..32_000;
        let socket = ports().find_map(|port| UdpSocket::bind(("127.0.0.1", port)).ok()).unwrap();
        let port = socket.local_addr().unwrap().port();
        let why = Layout::new(1, port - RING_OFFSET, None).unwrap().check_ports().unwrap_err();
        assert!(why.contains(&format!("UDP 127.0.0.1:{port} for the ring")), "{why}");
        let listener =
            ports().find_map(|port| TcpListener::bind(("127.0.0.1", port)).ok()).unwrap();
        let port = listener.local_addr().unwrap().port();
        let why = Layout::new(1, port - GRPC_OFFSET, None).unwrap().check_ports().unwrap_err();
        assert!(why.contains(&format!("TCP 127.0.0.1:{port} for gRPC")), "{why}");
        drop(listener);
        let metrics = format!("127.0.0.1:{port}").parse().unwrap();
        let layout = Layout::new(1, port - GRPC_OFFSET, Some(&metrics)).unwrap();
        assert!(layout.check_ports().unwrap_err().contains("cannot serve metrics on"));
    }
}
