//! Ports for replicas.

use std::net::{TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;

/// Ports that are free for TCP and UDP on the loopback, that no other test is given, and that no program gets that asks for
/// any: a replica that is down has to find its ports again.
pub(crate) fn free_ports(count: usize) -> Vec<u16> {
    /// Below the ephemeral ports, and below the ports that tests give to `ftqueue cluster`.
    const RANGE: Range<u16> = 10_000..22_000;
    static NEXT: Mutex<Option<u16>> = Mutex::new(None);
    // Each test that starts a replica comes here first.
    super::super::cores::wait_for_share();
    let mut next = NEXT.lock().unwrap();
    let span = u32::from(RANGE.end - RANGE.start);
    let own = u16::try_from(std::process::id() % span).unwrap();
    let next = next.get_or_insert(RANGE.start + own);
    let mut ports = Vec::new();
    while ports.len() < count {
        let port = *next;
        *next = if port + 1 < RANGE.end { port + 1 } else { RANGE.start };
        let tcp = TcpListener::bind(("127.0.0.1", port));
        if tcp.is_ok() && UdpSocket::bind(("127.0.0.1", port)).is_ok() {
            ports.push(port);
        }
    }
    ports
}
