//! What a call of `Queues` can require besides its own work. Each term is a tag of its own, before the operation's.

use std::num::NonZeroU64;

use super::work::{JobOp, Released, time};
use crate::model::codec::{Malformed, Reader, Writer, varint_len};

const EXISTS: u8 = 72;
const IS_NEW: u8 = 73;
const ONE_TIME_NAME: u8 = 74;
const TIMING: u8 = 86;
const TRY_ID: u8 = 89;
const EXCEEDS_LIMITS: u8 = 90;

/// The terms of a call. The default has none, and takes no bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Terms {
    /// What must hold of each queue in [`JobOp::queues`]. Otherwise the call is rejected.
    pub condition: Option<Condition>,
    /// The hash of a one-time name. Only a push or a signal without a request name can have one.
    pub one_time_name: Option<[u64; 2]>,
    /// Only a release with a delay can have one.
    pub timing: Option<Timing>,
    /// The caller's name for this try. Only a receive can have one.
    pub try_id: Option<NonZeroU64>,
    /// Whether queues take its jobs somewhat beyond their own limits. Only a commit with acks can ask for that.
    pub exceeds_limits: bool,
}

/// The calendar ends the delay of a release, and not a tick.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing {
    /// From when the delay counts, in milliseconds since 1970. The replica that is called sets it.
    pub time: u64,
    /// By how much the delay was rounded up to whole seconds: less than 1,000 milliseconds.
    pub surplus: u64,
}

impl Timing {
    /// When a delay of so many seconds ends, in milliseconds since 1970.
    pub(crate) fn end(self, seconds: u32) -> u64 {
        self.time + (u64::from(seconds) * 1_000).saturating_sub(self.surplus)
    }
}

/// What a call requires of a queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Condition {
    /// There is one with its name.
    Exists,
    /// There is none.
    IsNew,
}

impl Terms {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether it has any that release 0.5.0 does not know.
    pub(super) fn has_those_of_0_6(&self) -> bool {
        self.timing.is_some() || self.try_id.is_some() || self.exceeds_limits
    }

    /// Whether this call can have them, with a request name or without.
    pub(super) fn suit(&self, work: &JobOp, is_named: bool) -> bool {
        let suits_condition = match self.condition {
            None => true,
            Some(Condition::Exists) => work.queues().next().is_some(),
            Some(Condition::IsNew) => matches!(work, JobOp::Set { .. }),
        };
        let is_commit =
            matches!(work, JobOp::Commit { .. } | JobOp::Publish { .. } | JobOp::Finish { .. });
        suits_condition
            && (self.try_id.is_none() || matches!(work, JobOp::Receive { .. }))
            && (!self.exceeds_limits || is_commit && !work.leases().is_empty())
            && (self.timing.is_none() || work.released().is_some_and(Released::has_delay))
            && (self.one_time_name.is_none()
                || matches!(work, JobOp::Push { .. } | JobOp::Signal { .. }) && !is_named)
    }

    /// How many bytes [`Self::encode`] appends.
    pub(super) fn encoded_len(&self) -> usize {
        usize::from(self.condition.is_some())
            + self.one_time_name.map_or(0, |it| 1 + size_of_val(&it))
            + self.timing.map_or(0, |it| 1 + varint_len(it.time) + varint_len(it.surplus))
            + self.try_id.map_or(0, |it| 1 + size_of_val(&it))
            + usize::from(self.exceeds_limits)
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        match self.condition {
            Some(Condition::Exists) => writer.u8(EXISTS),
            Some(Condition::IsNew) => writer.u8(IS_NEW),
            None => {}
        }
        if let Some(words) = self.one_time_name {
            writer.u8(ONE_TIME_NAME);
            words.into_iter().for_each(|word| writer.u64(word));
        }
        if let Some(Timing { time, surplus }) = self.timing {
            writer.u8(TIMING);
            [time, surplus].into_iter().for_each(|number| writer.varint(number));
        }
        if let Some(id) = self.try_id {
            writer.u8(TRY_ID);
            writer.u64(id.get());
        }
        if self.exceeds_limits {
            writer.u8(EXCEEDS_LIMITS);
        }
    }

    /// Reads the terms from their first tag on, and the tag of the operation that follows them.
    pub(super) fn decode(mut tag: u8, reader: &mut Reader<'_>) -> Result<(Self, u8), Malformed> {
        let mut terms = Self::default();
        if let EXISTS | IS_NEW = tag {
            terms.condition =
                Some(if tag == EXISTS { Condition::Exists } else { Condition::IsNew });
            tag = reader.u8()?;
        }
        if tag == ONE_TIME_NAME {
            terms.one_time_name = Some([reader.u64()?, reader.u64()?]);
            tag = reader.u8()?;
        }
        if tag == TIMING {
            let timing = Timing { time: time(reader)?, surplus: reader.varint()? };
            if timing.surplus >= 1_000 {
                return Err(Malformed("a delay was rounded up by a second or more"));
            }
            terms.timing = Some(timing);
            tag = reader.u8()?;
        }
        if tag == TRY_ID {
            terms.try_id =
                Some(NonZeroU64::new(reader.u64()?).ok_or(Malformed("a try's id is 0"))?);
            tag = reader.u8()?;
        }
        if tag == EXCEEDS_LIMITS {
            (terms.exceeds_limits, tag) = (true, reader.u8()?);
        }
        Ok((terms, tag))
    }
}
