//! The kernel's packets on a TUN device with offloads: a `virtio_net_hdr`, then IPv4.
//!
//! One packet can stand for many UDP datagrams or TCP segments. A real network loses and queues each of them separately.

use std::ops::Range;

// Offsets in a packet.
const GSO_TYPE: usize = 1;
const HEADER_LENGTH: usize = 2;
const GSO_SIZE: usize = 4;
const IP: usize = 10;
const IP_LENGTH: usize = IP + 2;
const IP_PROTOCOL: usize = IP + 9;
const IP_CHECKSUM: usize = IP + 10;
const IP_LAST_OF_DESTINATION: usize = IP + 19;
const TRANSPORT: usize = IP + 20;
const UDP_LENGTH: usize = TRANSPORT + 4;
const TCP_SEQUENCE: Range<usize> = TRANSPORT + 4..TRANSPORT + 8;
const TCP_DATA_OFFSET: usize = TRANSPORT + 12;
const TCP_FLAGS: usize = TRANSPORT + 13;

const IPV4_WITHOUT_OPTIONS: u8 = 0x45;
const UDP: u8 = 17;
const FIN_AND_PSH: u8 = 0x09;

pub(super) const LONGEST: usize = IP + 65_536;

pub(super) struct Packet<'a> {
    headers: &'a [u8],
    payload: &'a [u8],
    /// The payload of each segment but the last, in bytes.
    segment: usize,
}

impl<'a> Packet<'a> {
    /// `None` for what the zones do not need, such as IPv6.
    pub(super) fn read(bytes: &'a [u8]) -> Option<Self> {
        if bytes.len() <= TRANSPORT || bytes[IP] != IPV4_WITHOUT_OPTIONS {
            return None;
        }
        let gso_size = u16::from_ne_bytes([bytes[GSO_SIZE], bytes[GSO_SIZE + 1]]).into();
        let (header, segment) = match (gso_size, bytes[IP_PROTOCOL]) {
            (0, _) => (0, bytes.len()),
            (_, UDP) => (8, gso_size),
            _ => (4 * usize::from(bytes.get(TCP_DATA_OFFSET)? >> 4), gso_size),
        };
        let (headers, payload) = bytes.split_at_checked(TRANSPORT + header)?;
        Some(Self { headers, payload, segment })
    }

    /// The node that the packet is for.
    pub(super) fn node(&self) -> usize {
        self.headers[IP_LAST_OF_DESTINATION].wrapping_sub(1).into()
    }

    pub(super) fn segments(&self) -> usize {
        self.payload.len().div_ceil(self.segment)
    }

    pub(super) fn length_on_wire(&self, segment: usize) -> usize {
        self.headers.len() - IP + self.segment.min(self.payload.len() - segment * self.segment)
    }

    /// A packet with only these segments.
    ///
    /// The checksum of UDP or TCP stays as it is: it is marked as offloaded, so the receiver does not check it.
    pub(super) fn part(&self, run: Range<usize>) -> Vec<u8> {
        let (start, end) =
            (run.start * self.segment, self.payload.len().min(run.end * self.segment));
        let mut part = [self.headers, &self.payload[start..end]].concat();
        if run.len() == self.segments() {
            return part;
        }
        part[HEADER_LENGTH..GSO_SIZE]
            .copy_from_slice(&((self.headers.len() - IP) as u16).to_ne_bytes());
        if run.len() == 1 {
            part[GSO_TYPE..GSO_SIZE + 2].fill(0);
        }
        let length = part.len();
        if part[IP_PROTOCOL] == UDP {
            put(&mut part, UDP_LENGTH, length - TRANSPORT);
        } else {
            let sequence = u32::from_be_bytes(part[TCP_SEQUENCE].try_into().expect("four bytes"));
            part[TCP_SEQUENCE].copy_from_slice(&sequence.wrapping_add(start as u32).to_be_bytes());
            if end < self.payload.len() {
                part[TCP_FLAGS] &= !FIN_AND_PSH;
            }
        }
        put(&mut part, IP_LENGTH, length - IP);
        put(&mut part, IP_CHECKSUM, 0);
        let words = part[IP..TRANSPORT].chunks(2).map(|it| u16::from_be_bytes([it[0], it[1]]));
        let sum: usize = words.map(usize::from).sum();
        put(&mut part, IP_CHECKSUM, 0xffff - sum % 0xffff);
        part
    }
}

fn put(packet: &mut [u8], offset: usize, word: usize) {
    packet[offset..offset + 2].copy_from_slice(&(word as u16).to_be_bytes());
}
