//! Notices about the path between two replicas: probes, their echoes, and the parts of a datagram that is too long for the
//! path.
//!
//! ```text
//! sealed: kind 1 | receiver 1 | its incarnation 8 | slot 1 | number 8 | padding      PROBE
//!                                                 | slot 1 | number 8 | arrived 8    ECHO
//!                                                 | index 1 | count 1 | bytes        PART
//! ```

use bytes::Bytes;

use super::seal::{MAX_DATAGRAM, SEAL_LEN};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::{Incarnation, Member, ReplicaId};

/// The size of datagram that every path is expected to carry, in bytes. It fits the 576 bytes that every IPv4 host accepts.
pub const MIN_PATH: usize = 512;

/// How many datagrams leave in one system call with offload. They leave at the speed of the wire, which a switch must absorb.
pub const MAX_RUN: usize = 32;

pub(super) const PROBE: u8 = 5;
const ECHO: u8 = 6;
pub(super) const PART: u8 = 7;

const HEAD_LEN: usize = SEAL_LEN + 1 + 1 + 8;
const PROBE_LEN: usize = HEAD_LEN + 1 + 8;
const PART_LEN: usize = HEAD_LEN + 1 + 1;

// The count of parts takes one byte.
const _: () = assert!(MAX_DATAGRAM.div_ceil(MIN_PATH - PART_LEN) <= u8::MAX as usize);

/// Identifies a probe. Only its sender knows what the fields mean.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProbeId {
    /// What is tested.
    pub slot: u8,
    /// Which test it belongs to.
    pub number: u64,
}

/// A piece of a sealed datagram. The parts of one datagram are sealed one after the other, so their counters are consecutive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Part {
    /// Which piece, below `count`.
    pub index: u8,
    /// How many pieces the datagram has.
    pub count: u8,
    /// The piece.
    pub bytes: Bytes,
}

/// What a notice about a path says.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PathNotice {
    /// Asks for an echo.
    Probe {
        /// What the echo repeats.
        id: ProbeId,
        /// The sealed datagram is padded to this many bytes, if it is shorter.
        length: usize,
    },
    /// The reply to a probe.
    Echo {
        /// That of the probe.
        id: ProbeId,
        /// How many datagrams above [`MIN_PATH`] bytes have arrived from the probe's sender so far, not counting notices.
        arrived: u64,
    },
    /// A piece of a datagram.
    Part(Part),
}

/// Splits a datagram into the fewest parts that have at most `size` bytes each, once they are sealed. `size` is at least
/// [`MIN_PATH`].
pub fn split(datagram: &Bytes, size: usize) -> impl Iterator<Item = Part> {
    let fewest = datagram.len().div_ceil(size - PART_LEN);
    let pieces = datagram.chunks(datagram.len().div_ceil(fewest));
    let count = u8::try_from(pieces.len()).expect("no datagram has more parts");
    (0..count).zip(pieces).map(move |(index, piece)| Part {
        index,
        count,
        bytes: datagram.slice_ref(piece),
    })
}

pub(super) fn encode(to: Member, notice: &PathNotice, writer: &mut Writer<'_>) {
    writer.u8(match notice {
        PathNotice::Probe { .. } => PROBE,
        PathNotice::Echo { .. } => ECHO,
        PathNotice::Part(_) => PART,
    });
    writer.u8(to.id.0);
    writer.u64(to.incarnation.0);
    match notice {
        PathNotice::Probe { id, length } => {
            writer.u8(id.slot);
            writer.u64(id.number);
            writer.bytes(&vec![0; length.saturating_sub(PROBE_LEN)]);
        }
        PathNotice::Echo { id, arrived } => {
            writer.u8(id.slot);
            writer.u64(id.number);
            writer.u64(*arrived);
        }
        PathNotice::Part(Part { index, count, bytes }) => {
            writer.u8(*index);
            writer.u8(*count);
            writer.bytes(bytes);
        }
    }
}

/// Reads what follows a `kind` from [`PROBE`] to [`PART`]. `reader` reads `body`.
pub(super) fn decode(
    kind: u8,
    body: &Bytes,
    reader: &mut Reader<'_>,
) -> Result<(Member, PathNotice), Malformed> {
    let to = Member { id: ReplicaId(reader.u8()?), incarnation: Incarnation(reader.u64()?) };
    if kind == PART {
        let (index, count) = (reader.u8()?, reader.u8()?);
        if index >= count {
            return Err(Malformed("a part beyond the last one"));
        }
        let bytes = body.slice_ref(reader.take(reader.remaining())?);
        return Ok((to, PathNotice::Part(Part { index, count, bytes })));
    }
    let id = ProbeId { slot: reader.u8()?, number: reader.u64()? };
    if kind == ECHO {
        return Ok((to, PathNotice::Echo { id, arrived: reader.u64()? }));
    }
    let padding = reader.take(reader.remaining())?;
    Ok((to, PathNotice::Probe { id, length: PROBE_LEN + padding.len() }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::messages::wire::{
        ClusterId, ClusterKey, Notice, Opener, Sealer, open_notice, seal_notice,
    };
    use crate::test_tools::Random;

    const TO: Member = Member { id: ReplicaId(0), incarnation: Incarnation(9) };

    fn pair() -> (Sealer, Opener) {
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        (Sealer::new(&key, ReplicaId(1), Incarnation(7)), Opener::new(&key, TO.id, 3))
    }

    /// Checks that a notice is read as it was written, and returns its sealed length.
    fn sealed_length(notice: PathNotice) -> usize {
        let (mut sealer, opener) = pair();
        let notice = Notice::Path { to: TO, notice };
        let sealed = seal_notice(&mut sealer, &notice);
        assert_eq!(open_notice(&opener, &sealed).unwrap().notice, notice);
        sealed.len()
    }

    #[test]
    fn a_probe_has_exactly_its_length() {
        let id = ProbeId { slot: 3, number: u64::MAX };
        for length in [PROBE_LEN, MIN_PATH, 1_400, MAX_DATAGRAM] {
            assert_eq!(sealed_length(PathNotice::Probe { id, length }), length);
        }
        assert!(sealed_length(PathNotice::Echo { id, arrived: 1 << 60 }) < MIN_PATH);
    }

    #[test]
    fn parts_fit_the_path_and_add_up_to_the_datagram() {
        let mut random = Random::new(1);
        let drawn = (0..50).map(|_| (1 + random.index(9_000), MIN_PATH + random.index(1_000)));
        for (length, size) in drawn.chain([(MAX_DATAGRAM, MIN_PATH), (1_233, 1_232)]) {
            let datagram: Bytes = (0..=250).cycle().take(length).collect();
            let mut joined = Vec::new();
            for part in split(&datagram, size) {
                joined.extend_from_slice(&part.bytes);
                assert!(sealed_length(PathNotice::Part(part)) <= size);
            }
            assert_eq!(joined, datagram);
        }
    }

    #[test]
    fn any_bytes_are_rejected_or_read_as_a_valid_notice() {
        let (mut random, (mut sealer, opener)) = (Random::new(2), pair());
        for kind in (PROBE..=PART).cycle().take(1_000) {
            let mut body = vec![kind];
            body.resize_with(1 + random.index(30), || u8::try_from(random.below(4)).unwrap());
            if let Ok(read) = open_notice(&opener, &sealer.seal_notice(&body)) {
                if let Notice::Path { notice: PathNotice::Part(part), .. } = &read.notice {
                    assert!(part.index < part.count);
                }
                assert_eq!(seal_notice(&mut sealer, &read.notice).len(), SEAL_LEN + body.len());
            }
        }
    }
}
