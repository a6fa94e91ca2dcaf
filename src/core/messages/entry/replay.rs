//! Replaying records: the traits of the states that consume them, and the replacement of a whole log.

use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;

use super::{DiskState, Record};
use crate::model::codec::Malformed;
use crate::model::types::{Boundary, Incarnation, Level, Seq, Stub, ViewNumber};

/// Consumes what storage holds: first the parts of the snapshot, if there is one, then every record after it, in order.
pub trait Replay {
    /// The next part of the snapshot, as [`Fold::encode`] gave it.
    ///
    /// # Errors
    /// If the part is malformed, or does not follow the previous one.
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed>;

    /// The snapshot has no more parts.
    ///
    /// # Errors
    /// If parts are missing.
    fn parts_end(&mut self) -> Result<(), Malformed>;

    /// The next record.
    fn record(&mut self, record: Record);
}

/// A closure receives the records and ignores the snapshot.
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

/// The state that results from a log's records, ready to replace a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replacement {
    /// The highest promise.
    pub promised: ViewNumber,
    /// The last delivered entry's number.
    pub delivered: Seq,
    /// The last entry's number; those that are not delivered are among the parts.
    pub last: Seq,
    /// The disk's state.
    pub disk: DiskState,
    /// Where the views of the entries begin, numbers and views rising: the last ones.
    pub boundaries: Vec<Boundary>,
    /// The snapshot's parts, as [`Fold::encode`] gives them.
    pub parts: Parts,
    /// The level whose format the parts need.
    pub level: Level,
}

/// How far the records of a log have come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogMarks {
    /// The highest promise.
    pub promised: ViewNumber,
    /// The last delivered entry's number.
    pub delivered: Seq,
    /// The last entry's view and number.
    pub last: (ViewNumber, Seq),
    /// The disk's state.
    pub disk: DiskState,
}

/// A state that results from records, and that can be written as a snapshot to replace them.
pub trait Fold: Replay {
    /// Gives all of it to `each`, in parts of 1 to `MAX_PART` bytes.
    ///
    /// # Errors
    /// Those of `each`.
    fn encode(&self, each: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()>;
}

/// A state whose long bodies can leave the memory.
pub trait LooseBodies {
    /// The bytes of the bodies in memory.
    fn loose_bytes(&self) -> u64;

    /// The oldest of them, until they add up to `bytes`.
    fn oldest_loose(&self, bytes: u64) -> Vec<(Stub, Bytes)>;

    /// Frees the memory of one.
    fn drop_loose(&mut self, stub: Stub);
}

/// A state built from as many of a disk's records as can be read.
pub trait Salvage: Replay {
    /// The last entry's view and number.
    fn end(&self) -> (ViewNumber, Seq);

    /// Takes over the other state's promise if it is higher, its fences, and the bodies that this state lacks.
    fn add_from(&mut self, other: Self);

    /// Promises a view above any that can have existed before this incarnation. The records of the last views may be lost,
    /// and a new view with the same number would be mistaken for one of them.
    fn promise_beyond_lost(&mut self, incarnation: Incarnation);

    /// The whole state as the replacement of a log, with this disk state.
    fn to_replacement(&mut self, disk: DiskState) -> Replacement;
}

/// The longest part of a snapshot, in bytes.
pub(crate) const MAX_PART: usize = 2 << 20;

/// Takes one part of a snapshot after the other.
pub(crate) type EachPart<'a> = &'a mut dyn FnMut(&[u8]) -> io::Result<()>;

/// The parts of a snapshot. They are encoded only while they are written, because all together can be as large as the state.
#[derive(Clone)]
pub struct Parts(Arc<dyn Fn(EachPart<'_>) -> io::Result<()> + Send + Sync>);

impl Parts {
    /// `encode` must give the same parts each time, and fail only if their taker does.
    pub(crate) fn new(
        encode: impl Fn(EachPart<'_>) -> io::Result<()> + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(encode))
    }

    /// Gives them to `each`.
    ///
    /// # Errors
    /// Those of `each`.
    pub(crate) fn encode(&self, each: EachPart<'_>) -> io::Result<()> {
        self.0(each)
    }

    /// All of them in memory, for tests.
    pub fn to_vec(&self) -> Vec<Vec<u8>> {
        let mut parts = Vec::new();
        let mut each = |part: &[u8]| {
            parts.push(part.to_vec());
            Ok(())
        };
        self.encode(&mut each).expect("nothing fails here");
        parts
    }
}

impl From<Vec<Vec<u8>>> for Parts {
    fn from(parts: Vec<Vec<u8>>) -> Self {
        Self::new(move |each| parts.iter().try_for_each(|part| each(part)))
    }
}

impl PartialEq for Parts {
    fn eq(&self, other: &Self) -> bool {
        self.to_vec() == other.to_vec()
    }
}

impl Eq for Parts {}

impl fmt::Debug for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Parts")
    }
}
