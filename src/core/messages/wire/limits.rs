//! The size limits of a datagram's parts, and assertions that what must travel together fits one datagram.

use super::seal::{MAX_DATAGRAM, SEAL_LEN};
use crate::core::messages::entry::MAX_MESSAGE;
use crate::model::codec::varint_len;
use crate::model::types::{MAX_ADDRESSES, MAX_SLOTS};

/// The lowest setting for the largest datagram. IPv6 carries 1,280 bytes over every path, headers included, and QUIC asks
/// for the same.
pub const MIN_MAX_DATAGRAM: usize = 1_200;

/// The most messages that one SEQUENCE names. A SEQUENCE repeats the numberings before its own, so a lost one is repaired
/// without a NACK: with a tenth of all datagrams lost, eight in a row are lost once in 10^8.
pub const MAX_NAMES: usize = 8;

/// The most ranges that one NACK asks for.
pub const MAX_RANGES: usize = 32;

/// The most boundaries of a log that are sent at a time: those above the delivered entry, and one more. A view's boundary is
/// above it only until the view's first entry is delivered.
pub const MAX_BOUNDARIES: usize = 40;

/// The most chunks in one datagram. In memory a chunk takes about twenty times the bytes of the shortest one on the wire, so
/// this bounds the memory that one datagram can expand to.
pub const MAX_CHUNKS: usize = 128;

/// The greatest entry number, local number, incarnation and round on the wire: 2^56 - 1, eight bytes as a varint.
/// At a million a second it lasts 2,000 years, and arithmetic on it cannot overflow 64 bits.
pub const MAX_NUMBER: u64 = (1 << 56) - 1;

/// The largest payload of a message in a datagram of any size.
pub const MAX_PAYLOAD: usize = max_payload(MAX_DATAGRAM);

/// The largest payload of a message if datagrams have at most `max_datagram` bytes ([`MIN_MAX_DATAGRAM`] to
/// [`MAX_DATAGRAM`]). DATA with this payload, SEQUENCE with [`MAX_NAMES`] names and ACK fit in one datagram, whatever the
/// numbers in them.
pub const fn max_payload(max_datagram: usize) -> usize {
    assert!(MIN_MAX_DATAGRAM <= max_datagram && max_datagram <= MAX_DATAGRAM);
    let data = TAG_LEN + NAME_LEN + varint_len(max_datagram as u64);
    max_datagram - SEAL_LEN - HEADER_LEN - SEQUENCE_LEN - ACK_LEN - data
}

/// The most bytes of a transfer: the longest message.
pub const MAX_TRANSFER: usize = MAX_MESSAGE;

/// The most fragments that one request asks for, or that come unasked.
pub const MAX_ASKED: usize = u64::BITS as usize;

/// The fewest bytes of a fragment that is not the last. So a transfer has at most 256 fragments.
pub const MIN_FRAGMENT: usize = 1_024;

/// How many bytes a fragment has if datagrams have at most `max_datagram` bytes ([`MIN_MAX_DATAGRAM`] to
/// [`MAX_DATAGRAM`]).
pub const fn fragment_size(max_datagram: usize) -> usize {
    max_datagram - SEAL_LEN - HEADER_LEN - FRAGMENT_LEN
}

const NUMBER_LEN: usize = varint_len(MAX_NUMBER);
const ID_LEN: usize = 1;
const TAG_LEN: usize = 1;
/// A count of names, ranges or replicas.
const COUNT_LEN: usize = 1;
const VIEW_NUMBER_LEN: usize = NUMBER_LEN + ID_LEN;
const SET_LEN: usize = 2;
const QUORUM_LEN: usize = 2 * SET_LEN;
const NAME_LEN: usize = ID_LEN + 2 * NUMBER_LEN;

// The longest encodings.
const HEADER_LEN: usize = 2 * VIEW_NUMBER_LEN + 2 * NUMBER_LEN;
const SEQUENCE_LEN: usize = TAG_LEN + NUMBER_LEN + COUNT_LEN + MAX_NAMES * NAME_LEN;
const ACK_LEN: usize = TAG_LEN + NUMBER_LEN + 1;
const NACK_LEN: usize = TAG_LEN + 2 * COUNT_LEN + MAX_RANGES * (ID_LEN + 3 * NUMBER_LEN);
const HEARTBEAT_LEN: usize =
    TAG_LEN + 4 + NUMBER_LEN + 1 + COUNT_LEN + MAX_SLOTS * (ID_LEN + NUMBER_LEN + 4 + 4);
const MEMBERS_LEN: usize = COUNT_LEN + MAX_SLOTS * (ID_LEN + NUMBER_LEN);
const BOUNDARIES_LEN: usize = COUNT_LEN + MAX_BOUNDARIES * (VIEW_NUMBER_LEN + NUMBER_LEN);
const PASSIVE_LEN: usize = TAG_LEN + SET_LEN;
const NEW_VIEW_LEN: usize = PASSIVE_LEN
    + TAG_LEN
    + VIEW_NUMBER_LEN
    + MEMBERS_LEN
    + NUMBER_LEN
    + ID_LEN
    + BOUNDARIES_LEN
    + QUORUM_LEN;
const PROMISE_LEN: usize =
    TAG_LEN + 2 * VIEW_NUMBER_LEN + 4 * NUMBER_LEN + BOUNDARIES_LEN + MEMBERS_LEN + 1 + QUORUM_LEN;
const KNOWN_LEN: usize = TAG_LEN + MEMBERS_LEN + MAX_SLOTS * (VIEW_NUMBER_LEN + 2 * NUMBER_LEN);
const CONFIGURATION_LEN: usize =
    TAG_LEN + 2 * NUMBER_LEN + 1 + VIEW_NUMBER_LEN + 6 * SET_LEN + MAX_SLOTS * 4 + MAX_ADDRESSES;
const SUMMARY_LEN: usize = TAG_LEN + 2 * NUMBER_LEN + BOUNDARIES_LEN;
const COPY_LEN: usize = TAG_LEN + 5 * NUMBER_LEN + 3;
const TRANSFER_LEN: usize = TAG_LEN + NUMBER_LEN + VIEW_NUMBER_LEN + NAME_LEN + 3 + 3;
const FRAGMENT_LEN: usize = TAG_LEN + TRANSFER_LEN + 1 + 1 + 4;

const _: () = assert!(fragment_size(MIN_MAX_DATAGRAM) >= MIN_FRAGMENT);
// A fragment's index takes one byte.
const _: () = assert!(MAX_TRANSFER / MIN_FRAGMENT <= 256);
// A piece of a copy can be as long as a payload: its other fields are shorter than the SEQUENCE and ACK that go with DATA.
const _: () = assert!(COPY_LEN < SEQUENCE_LEN + ACK_LEN);
// An entry fits too: its message came in DATA, with SEQUENCE and ACK, and the entry's extra fields are shorter than those
// two.
const _: () = assert!(NUMBER_LEN + VIEW_NUMBER_LEN + 1 < SEQUENCE_LEN + ACK_LEN);

// Any chunk but DATA fits one datagram, and a payload can fill at least three quarters of one.
const CHUNK_SPACE: usize = MIN_MAX_DATAGRAM - SEAL_LEN - HEADER_LEN;
const _: () =
    assert!(NACK_LEN <= CHUNK_SPACE && HEARTBEAT_LEN <= CHUNK_SPACE && NEW_VIEW_LEN <= CHUNK_SPACE);
const _: () =
    assert!(PROMISE_LEN <= CHUNK_SPACE && SUMMARY_LEN <= CHUNK_SPACE && KNOWN_LEN <= CHUNK_SPACE);
const _: () = assert!(CONFIGURATION_LEN <= CHUNK_SPACE);
const _: () = assert!(max_payload(MIN_MAX_DATAGRAM) >= MIN_MAX_DATAGRAM * 3 / 4);
// Counts take one byte.
const _: () =
    assert!(MAX_NAMES < 0x80 && MAX_RANGES < 0x80 && MAX_SLOTS < 0x80 && MAX_BOUNDARIES < 0x80);
