//! The operations that replicas submit themselves: for the replicated clock, the calendar, items of callers that are gone,
//! operations that are longer than a message, the level, the memory limit, rate slots, and workers that wait.

use std::sync::Arc;

use bytes::Bytes;

use super::QueueId;
use super::compare::Compare;
use super::work::limits::{MAX_IDS, MAX_NAME};
use super::work::{Occurrence, list_of_numbers, number_list, time};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::Level;

/// An internal operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum InternalOp {
    /// A second has passed since the clock showed `from`. Advances the clock, unless it has already advanced.
    Tick {
        /// What it showed, in seconds.
        from: u64,
    },
    /// More leases and delays have run out than one operation can end. Ends the next ones, without advancing the clock.
    Sweep {
        /// What the clock shows, in seconds. Nothing happens if it has advanced since.
        at: u64,
    },
    /// These items were handed out to callers that are gone: they count as untried.
    GiveBack {
        /// 1 to [`MAX_IDS`].
        leases: Vec<u64>,
    },
    /// The next bytes of a longer operation.
    Piece {
        /// Which of its replica's long operations this is. The numbers rise.
        upload: u64,
        /// At least one.
        bytes: Bytes,
    },
    /// A longer operation is complete, and is executed here.
    Whole {
        /// Which one.
        upload: u64,
        /// How many bytes it has.
        length: u64,
        /// Their checksum.
        check: u64,
    },
    /// All replicas know this level, so what it brings can be used from here on. Always the first of its message.
    Raise {
        /// [`Level::V0_3`] to [`Level::HIGHEST`].
        level: Level,
    },
    /// Gives the cluster its id, unless it has one.
    Identify {
        /// Random; not 0.
        id: u64,
        /// When its sender started, in milliseconds since 1970. The leases of a new cluster count on from that.
        now: u64,
    },
    /// From here on the queues' limits are derived from this amount of memory, and long bodies get stubs.
    Limit {
        /// What a majority of the replicas has, in bytes; at least 1.
        memory: u64,
    },
    /// The disks have too little room for the snapshots of full queues. So the queues' limits follow from less memory.
    DiskLimit {
        /// What the disks of a majority allow, in bytes; 0 if they have room again.
        memory: u64,
    },
    /// Advances the calendar: the first items that are due become ready, and those that have expired become dead.
    Due {
        /// In milliseconds since 1970.
        now: u64,
    },
    /// A schedule's time has come. All times are milliseconds since 1970, with `at` ≤ `now` < `next.time`.
    Fire {
        /// The schedule's version when these times were computed. No two schedules ever have the same version.
        version: u64,
        /// What the calendar shows.
        now: u64,
        /// The latest occurrence up to now: the item's due time. With 0, nothing is pushed.
        at: u64,
        /// The first occurrence after now.
        next: Occurrence,
    },
    /// Hand-outs have held these rate slots of a queue for long enough, so they are freed before their tick.
    Refill {
        /// Which slots.
        batch: SlotBatch,
        /// How many of them.
        count: u64,
    },
    /// The same for the slots of one group.
    RefillGroup {
        /// Whose slots.
        group: RatedGroup,
        /// Which of its slots.
        batch: SlotBatch,
        /// How many of them.
        count: u64,
    },
    /// A worker waits for this queue, so `max_idle` starts again.
    InUse {
        /// The queue.
        queue: QueueId,
    },
    /// The replicas compare their states. It does nothing to the queues.
    Compare(Compare),
}

/// The rate slots of one kind that a queue's hand-outs took during one tick.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct SlotBatch {
    /// Their queue.
    pub queue: QueueId,
    /// Whether it is the slot for the fraction of the rate. With a burst, whether they are short ones.
    pub is_fraction: bool,
    /// The tick that frees them at the latest.
    pub until: u64,
}

impl SlotBatch {
    fn encode(self, writer: &mut Writer<'_>) {
        writer.zigzag(self.queue);
        writer.bool(self.is_fraction);
        writer.varint(self.until);
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { queue: reader.zigzag()?, is_fraction: reader.bool()?, until: reader.varint()? })
    }
}

/// A group under one value of its queue's `rate_per_group`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RatedGroup {
    /// How often that setting had changed.
    pub era: u64,
    /// Up to [`MAX_NAME`] bytes.
    pub name: Arc<str>,
}

impl RatedGroup {
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.era);
        writer.count(self.name.len());
        writer.bytes(self.name.as_bytes());
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (era, length) = (reader.varint()?, reader.count(MAX_NAME)?);
        let name = str::from_utf8(reader.take(length)?);
        Ok(Self { era, name: name.map_err(|_| Malformed("a text is not UTF-8"))?.into() })
    }
}

const TICK: u8 = 32;
const SWEEP: u8 = 33;
const GIVE_BACK: u8 = 34;
const PIECE: u8 = 35;
const WHOLE: u8 = 36;
const RAISE: u8 = Level::RAISE_TAG;
const LIMIT: u8 = 38;
const DUE: u8 = 39;
const FIRE: u8 = 40;
const REFILL: u8 = 41;
const IN_USE: u8 = 42;
const DISK_LIMIT: u8 = 43;
const COMPARE: u8 = 44;
const REFILL_GROUP: u8 = 47;
const IDENTIFY: u8 = 50;

impl InternalOp {
    /// How many bytes a piece takes besides its own.
    pub(crate) const PIECE_OVERHEAD: usize = 1 + 10 + 3;
    /// The longest WHOLE.
    pub(crate) const WHOLE_LEN: usize = 1 + 10 + 10 + 8;

    pub(super) fn has_tag(tag: u8) -> bool {
        (TICK..=COMPARE).contains(&tag) || [REFILL_GROUP, IDENTIFY].contains(&tag)
    }

    pub(super) fn tag(&self) -> u8 {
        match self {
            Self::Tick { .. } => TICK,
            Self::Sweep { .. } => SWEEP,
            Self::GiveBack { .. } => GIVE_BACK,
            Self::Piece { .. } => PIECE,
            Self::Whole { .. } => WHOLE,
            Self::Raise { .. } => RAISE,
            Self::Identify { .. } => IDENTIFY,
            Self::Limit { .. } => LIMIT,
            Self::DiskLimit { .. } => DISK_LIMIT,
            Self::Due { .. } => DUE,
            Self::Fire { .. } => FIRE,
            Self::Refill { .. } => REFILL,
            Self::RefillGroup { .. } => REFILL_GROUP,
            Self::InUse { .. } => IN_USE,
            Self::Compare(_) => COMPARE,
        }
    }

    pub(super) fn level(&self) -> Level {
        match self {
            Self::Raise { level } => *level,
            Self::Limit { .. } | Self::Due { .. } | Self::Fire { .. } => Level::V0_3,
            Self::Refill { .. } | Self::InUse { .. } => Level::V0_4,
            Self::DiskLimit { .. } | Self::Compare(_) | Self::RefillGroup { .. } => Level::V0_5,
            Self::Identify { .. } => Level::V0_7,
            _ => Level::V0_2,
        }
    }

    /// Appends all but the tag.
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        match self {
            Self::Tick { from: time } | Self::Sweep { at: time } | Self::Due { now: time } => {
                writer.varint(*time);
            }
            Self::Fire { version, now, at, next } => {
                [version, now, at].into_iter().for_each(|number| writer.varint(*number));
                next.encode(writer);
            }
            Self::Refill { batch, count } => {
                batch.encode(writer);
                writer.varint(*count);
            }
            Self::RefillGroup { group, batch, count } => {
                group.encode(writer);
                batch.encode(writer);
                writer.varint(*count);
            }
            Self::InUse { queue } => writer.zigzag(*queue),
            Self::Compare(compare) => compare.encode(writer),
            Self::GiveBack { leases } => number_list(leases, writer),
            Self::Piece { upload, bytes } => {
                writer.varint(*upload);
                writer.count(bytes.len());
                writer.bytes(bytes);
            }
            Self::Whole { upload, length, check } => {
                writer.varint(*upload);
                writer.varint(*length);
                writer.u64(*check);
            }
            Self::Raise { level } => writer.u8(level.0),
            Self::Identify { id, now } => {
                writer.u64(*id);
                writer.varint(*now);
            }
            Self::Limit { memory } | Self::DiskLimit { memory } => writer.varint(*memory),
        }
    }

    /// Reads what [`Self::encode`] wrote after this tag. A piece shares the memory of the `message`, if that is given.
    pub(super) fn decode(
        tag: u8,
        reader: &mut Reader<'_>,
        message: Option<&Bytes>,
    ) -> Result<Self, Malformed> {
        Ok(match tag {
            TICK => Self::Tick { from: reader.varint()? },
            SWEEP => Self::Sweep { at: reader.varint()? },
            DUE => Self::Due { now: time(reader)? },
            FIRE => {
                let (version, now, at) = (reader.varint()?, time(reader)?, time(reader)?);
                let next = Occurrence::decode(reader)?;
                if !(at..next.time).contains(&now) {
                    return Err(Malformed("a schedule's times are out of order"));
                }
                Self::Fire { version, now, at, next }
            }
            REFILL => Self::Refill { batch: SlotBatch::decode(reader)?, count: reader.varint()? },
            REFILL_GROUP => Self::RefillGroup {
                group: RatedGroup::decode(reader)?,
                batch: SlotBatch::decode(reader)?,
                count: reader.varint()?,
            },
            IN_USE => Self::InUse { queue: reader.zigzag()? },
            COMPARE => Self::Compare(Compare::decode(reader)?),
            GIVE_BACK => Self::GiveBack { leases: list_of_numbers(reader, MAX_IDS)? },
            PIECE => {
                let upload = reader.varint()?;
                let length = reader.count(usize::MAX)?;
                if length == 0 {
                    return Err(Malformed("a piece has no bytes"));
                }
                let bytes = reader.take(length)?;
                let bytes =
                    message.map_or_else(|| Bytes::copy_from_slice(bytes), |it| it.slice_ref(bytes));
                Self::Piece { upload, bytes }
            }
            WHOLE => Self::Whole {
                upload: reader.varint()?,
                length: reader.varint()?,
                check: reader.u64()?,
            },
            RAISE => match Level(reader.u8()?) {
                level if (Level::V0_3..=Level::HIGHEST).contains(&level) => Self::Raise { level },
                _ => return Err(Malformed("a level of operations is unknown")),
            },
            IDENTIFY => match (reader.u64()?, reader.varint()?) {
                (0, _) => return Err(Malformed("a cluster's id is 0")),
                (id, now) => Self::Identify { id, now },
            },
            DISK_LIMIT => Self::DiskLimit { memory: reader.varint()? },
            LIMIT => match reader.varint()? {
                0 => return Err(Malformed("a limit leaves no memory")),
                memory => Self::Limit { memory },
            },
            _ => return Err(Malformed("an operation's tag is unknown")),
        })
    }
}
