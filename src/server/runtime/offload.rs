//! Many datagrams in one system call: UDP segmentation offload (GSO) and receive offload (GRO). On the wire they are ordinary
//! datagrams, so either side works without the other. Only Linux has them.

use std::net::IpAddr;

pub(super) use system::{can_send_runs, enable_receiving, receive, send_run};

/// What one read gave: datagrams of one sender, back to back.
pub(crate) struct Read {
    pub(super) from: IpAddr,
    /// The bytes of all.
    pub(super) length: usize,
    /// The bytes of each but the last.
    pub(super) each: usize,
}

#[cfg(linux_calls)]
mod system {
    use std::io::{self, IoSlice, IoSliceMut};
    use std::net::{IpAddr, UdpSocket};
    use std::os::fd::AsRawFd as _;

    use bytes::Bytes;
    use nix::sys::socket::{
        ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, getsockopt, recvmsg,
        sendmsg, setsockopt, sockopt,
    };

    use super::Read;

    /// Returns whether reads can give several datagrams from now on.
    pub(crate) fn enable_receiving(socket: &UdpSocket) -> bool {
        setsockopt(socket, sockopt::UdpGroSegment, &true).is_ok()
    }

    /// Whether the kernel knows runs. An old one would send a run as one long datagram.
    pub(crate) fn can_send_runs(socket: &UdpSocket) -> bool {
        getsockopt(socket, sockopt::UdpGsoSegment).is_ok()
    }

    pub(crate) fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> io::Result<Read> {
        let (mut buffers, mut control) = ([IoSliceMut::new(buffer)], nix::cmsg_space!(i32));
        let read = recvmsg::<SockaddrStorage>(
            socket.as_raw_fd(),
            &mut buffers,
            Some(&mut control),
            MsgFlags::empty(),
        )?;
        let each = read.cmsgs()?.find_map(|message| match message {
            ControlMessageOwned::UdpGroSegments(each) => {
                usize::try_from(each).ok().filter(|each| *each > 0)
            }
            _ => None,
        });
        let from = read.address.as_ref().and_then(ip_of).ok_or(io::ErrorKind::AddrNotAvailable)?;
        Ok(Read { from, length: read.bytes, each: each.unwrap_or(read.bytes) })
    }

    fn ip_of(address: &SockaddrStorage) -> Option<IpAddr> {
        let v4 = address.as_sockaddr_in().map(|v4| v4.ip().into());
        v4.or_else(|| address.as_sockaddr_in6().map(|v6| v6.ip().into()))
    }

    /// Sends datagrams of one length on a connected socket. The last can be shorter.
    pub(crate) fn send_run(socket: &UdpSocket, run: &[Bytes]) -> io::Result<()> {
        let each = u16::try_from(run[0].len()).map_err(io::Error::other)?;
        let buffers: Vec<_> = run.iter().map(|datagram| IoSlice::new(datagram)).collect();
        let control = [ControlMessage::UdpGsoSegments(&each)];
        sendmsg::<()>(socket.as_raw_fd(), &buffers, &control, MsgFlags::empty(), None)?;
        Ok(())
    }
}

#[cfg(not(linux_calls))]
mod system {
    use std::io;
    use std::net::UdpSocket;

    use bytes::Bytes;

    use super::Read;

    pub(crate) fn enable_receiving(_: &UdpSocket) -> bool {
        false
    }

    pub(crate) fn can_send_runs(_: &UdpSocket) -> bool {
        false
    }

    pub(crate) fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> io::Result<Read> {
        let (length, from) = socket.recv_from(buffer)?;
        Ok(Read { from: from.ip(), length, each: length })
    }

    pub(crate) fn send_run(_: &UdpSocket, _: &[Bytes]) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
