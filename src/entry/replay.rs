//! Records given back: to whoever takes them in, and as what they come to.

use bytes::Bytes;

use super::{DiskState, Record};
use crate::codec::Malformed;
use crate::types::{Boundary, Incarnation, Level, Seq, Stub, ViewNumber};

/// Who takes in what storage holds: first a snapshot's parts, where there is one, then every record after it, in order.
pub trait Replay {
    /// The next part of the snapshot, as [`Fold::encode`] gave it.
    ///
    /// # Errors
    /// When it is no part, or does not follow the one before.
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed>;

    /// The snapshot has no more parts.
    ///
    /// # Errors
    /// When it lacks some.
    fn parts_end(&mut self) -> Result<(), Malformed>;

    /// The next record.
    fn record(&mut self, record: Record);
}

/// Who only wants the records.
impl<F: FnMut(Record)> Replay for F {
    fn part(&mut self, _: &[u8]) -> Result<(), Malformed> {
        Ok(())
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        Ok(())
    }

    fn record(&mut self, record: Record) {
        self(record);
    }
}

/// What the records of a log come to, to be put in the place of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replacement {
    /// The highest promise.
    pub promised: ViewNumber,
    /// The last delivered entry's number.
    pub delivered: Seq,
    /// The last entry's number; those that are not delivered are among the parts.
    pub last: Seq,
    /// What the disk is good for.
    pub disk: DiskState,
    /// Where the views of the entries begin, numbers and views rising: the last ones.
    pub boundaries: Vec<Boundary>,
    /// The snapshot's parts, as [`Fold::encode`] gives them.
    pub parts: Vec<Vec<u8>>,
    /// The level whose format the parts need.
    pub level: Level,
}

/// What records come to, and can be written down in their place.
pub trait Fold: Replay {
    /// Gives all of it to `each`, in parts of 1 byte to 1 MiB.
    ///
    /// # Errors
    /// Those of `each`.
    fn encode(&self, each: &mut dyn FnMut(&[u8]) -> std::io::Result<()>) -> std::io::Result<()>;
}

/// A state whose long bodies can leave the memory.
pub trait LooseBodies {
    /// The bytes of the bodies in memory.
    fn loose_bytes(&self) -> u64;

    /// The oldest of them, until they have so many bytes.
    fn oldest_loose(&self, bytes: u64) -> Vec<(Stub, Bytes)>;

    /// Frees the memory of one.
    fn drop_loose(&mut self, stub: Stub);
}

/// What is made of the records of a disk, as far as they can be read.
pub trait Salvage: Replay {
    /// The last entry's view and number.
    fn end(&self) -> (ViewNumber, Seq);

    /// Promises what another one promised, if that is more, and keeps its fences and the bodies that this one lacks.
    fn add_from(&mut self, other: Self);

    /// Promises more than any view that there may have been before this life: what told of the last ones may be lost, and
    /// another of the same number would be taken for it.
    fn promise_beyond_lost(&mut self, incarnation: Incarnation);

    /// All of it, to be put in the place of a log on a disk that is good for so much.
    fn to_replacement(&mut self, disk: DiskState) -> Replacement;
}

/// The longest part of a snapshot, in bytes.
pub(crate) const MAX_PART: usize = 2 << 20;
