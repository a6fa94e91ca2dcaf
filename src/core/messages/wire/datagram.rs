//! Datagrams: a header and chunks, packed as full as they go, and sealed.

use std::net::IpAddr;

use bytes::Bytes;

use super::chunk::{Chunk, Header};
use super::decode::Decoder;
use super::dropped::Dropped;
use super::encode;
use super::limits::{MAX_CHUNKS, MIN_MAX_DATAGRAM};
use super::seal::{MAX_DATAGRAM, Opener, Sealer, TAG_LEN};
use crate::model::types::ReplicaId;

/// What one datagram says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Datagram {
    /// What it says of its sender.
    pub header: Header,
    /// The chunks, in the order in which they were packed; 1 to `MAX_CHUNKS`.
    pub chunks: Vec<Chunk>,
}

/// Packs chunks, in order, into the fewest datagrams of at most `max_datagram` bytes and [`MAX_CHUNKS`] chunks. Without
/// chunks there is no datagram. A chunk that alone exceeds `max_datagram` (a message from a peer with a larger setting)
/// travels in a larger datagram of its own, which IP will fragment.
///
/// # Panics
/// When the header is not of the sealer's replica and incarnation, `max_datagram` is out of its range
/// ([`MIN_MAX_DATAGRAM`] to [`MAX_DATAGRAM`]), or a chunk breaks a limit of its documentation.
pub fn pack(
    sealer: &mut Sealer,
    header: &Header,
    chunks: &[Chunk],
    max_datagram: usize,
) -> Vec<Bytes> {
    assert_eq!(header.sender, sealer.sender(), "a header of another sender");
    assert_eq!(header.incarnation, sealer.incarnation(), "a header of another incarnation");
    assert!((MIN_MAX_DATAGRAM..=MAX_DATAGRAM).contains(&max_datagram));

    // All datagrams are built in one buffer and sealed in place.
    let long = chunks.iter().filter(|chunk| fragment_len(chunk) > 0).count();
    let (mut out, mut ranges) = (Vec::with_capacity(long * max_datagram + USUAL_LEN), Vec::new());
    let mut chunks = chunks.iter().peekable();
    while let Some(first) = chunks.next() {
        let start = out.len();
        let end = start + max_datagram - TAG_LEN;
        sealer.begin(&mut out);
        encode::header(header, &mut out);
        encode::chunk(first, &mut out);
        for _ in 1..MAX_CHUNKS {
            if chunks.next_if(|chunk| append_within(chunk, end, &mut out)).is_none() {
                break;
            }
        }
        sealer.finish(&mut out, start);
        ranges.push(start..out.len());
    }
    let out = Bytes::from(out);
    ranges.into_iter().map(|range| out.slice(range)).collect()
}

/// Room for a heartbeat, or for a short message with its number and an ack, in bytes.
const USUAL_LEN: usize = 512;

/// Appends a chunk if `out` then has at most `end` bytes. Returns whether it did.
fn append_within(chunk: &Chunk, end: usize, out: &mut Vec<u8>) -> bool {
    let before = out.len();
    if before + fragment_len(chunk) > end {
        return false;
    }
    encode::chunk(chunk, out);
    if out.len() > end {
        out.truncate(before);
    }
    out.len() > before
}

fn fragment_len(chunk: &Chunk) -> usize {
    match chunk {
        Chunk::Fragment(fragment) => fragment.bytes.len(),
        _ => 0,
    }
}

/// Opens a datagram, if it is authentic, new and well-formed. All chunks are decoded and checked before any is returned: a
/// datagram counts as a whole or not at all. `from` and `is_there` are those of [`Opener::open`].
///
/// # Errors
/// Why the datagram must be dropped.
pub fn open(
    opener: &mut Opener,
    datagram: &[u8],
    from: IpAddr,
    is_there: impl Fn(ReplicaId) -> bool,
) -> Result<Datagram, Dropped> {
    let replicas = opener.replicas();
    let opened = opener.open(datagram, from, is_there)?;
    let mut decoder = Decoder::new(&opened.body, replicas);
    let header =
        decoder.header(opened.sender, opened.incarnation).map_err(Dropped::MalformedBody)?;
    let chunks = decoder.chunks().map_err(Dropped::MalformedBody)?;
    Ok(Datagram { header, chunks })
}
