//! Why an item's last attempt failed.

use std::sync::Arc;

use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::limits::MAX_ERROR;

/// Why the last attempt failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Error {
    None,
    LeaseEnded(Streak),
    Told(Arc<str>),
    /// There was no room for what was told.
    NotKept,
    Expired,
    /// It expired after an attempt whose lease ended.
    ExpiredAfterLease,
    /// It expired after an attempt of which this was told.
    ExpiredAfter(Arc<str>),
    Cancelled,
    /// It had failed, and was then cancelled. It has what was told of its last attempt, which can be nothing.
    CancelledAfter(Arc<str>),
    /// No error, but why a job has not begun.
    BehindFlow,
    /// The same for one whose key a job has had whose failure handler is about to run.
    BehindKey,
    /// The same for a retried job. It had this id when it died, and a dead letter gets another one.
    BehindHandler(u64),
    /// The same for a job that was retried while it was stopping.
    BehindStop,
    /// A dead failure handler whose job runs again. It has what was told of its last attempt, which can be nothing.
    Outdated(Arc<str>),
    /// A child has failed without an attempt, because the job with this id has its key.
    KeyHeld(u64),
}

/// How many attempts in a row have ended with their leases.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Streak {
    /// The one lease that ended was renewed afterwards.
    Zero,
    One,
    Several,
}

/// What is said of an attempt that nobody reported on.
pub(in crate::core::jobs::queue) const LEASE_ENDED: &str = "lease ended";
/// And of one whose error had no room.
pub(crate) const NOT_KEPT: &str = "the error was not kept: the queues are full";
/// And of an item whose time to live is over.
const EXPIRED: &str = "expired";
/// And of a failure handler that must not run any more.
const OUTDATED: &str = "outdated by the retry of its job";

impl Error {
    /// What a worker said, if there is room for so many bytes.
    pub(in crate::core::jobs::queue) fn told(error: &str, room: u64) -> Self {
        match error.len() as u64 {
            0 => Self::None,
            length if length > room => Self::NotKept,
            _ => Self::Told(error.into()),
        }
    }

    /// What it becomes when its item's lease ends.
    pub(in crate::core::jobs::queue) fn after_lease(&self) -> Self {
        Self::LeaseEnded(match self {
            Self::LeaseEnded(Streak::One | Streak::Several) => Streak::Several,
            _ => Streak::One,
        })
    }

    /// A lease that had ended is renewed. Its attempt goes on, and must not count twice if the lease ends again.
    pub(in crate::core::jobs::queue) fn note_late_renewal(&mut self) {
        if let Self::LeaseEnded(streak) = self {
            *streak = if *streak == Streak::Several { Streak::One } else { Streak::Zero };
        }
    }

    /// Whether its item may be what crashes workers. One ended lease is no sign of that: all jobs of a crashed worker have one.
    pub(in crate::core::jobs::queue) fn is_suspect(&self) -> bool {
        *self == Self::LeaseEnded(Streak::Several)
    }

    /// Whether it only says what its job waits for. No operator can end that wait, and the text goes with it.
    pub(in crate::core::jobs::queue) fn is_hold(&self) -> bool {
        matches!(
            self,
            Self::BehindFlow | Self::BehindKey | Self::BehindHandler(_) | Self::BehindStop
        )
    }

    /// Its job gets ready. One that was cancelled still says so, as after any other retry.
    pub(in crate::core::jobs::queue) fn end_hold(&mut self) {
        if self.is_hold() {
            *self = if *self == Self::BehindStop { Self::Cancelled } else { Self::None };
        }
    }

    /// What it becomes when its item expires. That never takes more room.
    pub(in crate::core::jobs::queue) fn after_expiry(&self) -> Self {
        match self {
            Self::Told(error) => Self::ExpiredAfter(Arc::clone(error)),
            Self::LeaseEnded(_) => Self::ExpiredAfterLease,
            _ => Self::Expired,
        }
    }

    /// What callers read.
    pub(in crate::core::jobs::queue) fn text(&self) -> Option<Arc<str>> {
        let expired_after = |error: &str| format!("{EXPIRED}; last error: {error}").into();
        Some(match self {
            Self::None => return None,
            Self::LeaseEnded(_) => LEASE_ENDED.into(),
            Self::Told(error) => Arc::clone(error),
            Self::NotKept => NOT_KEPT.into(),
            Self::Expired => EXPIRED.into(),
            Self::Cancelled => "cancelled".into(),
            Self::CancelledAfter(error) if error.is_empty() => "cancelled".into(),
            Self::CancelledAfter(error) => format!("cancelled; last error: {error}").into(),
            Self::BehindFlow => "waits for the earlier flow with its key and group".into(),
            Self::BehindKey | Self::BehindHandler(_) => {
                "waits for a failure handler to finish".into()
            }
            Self::BehindStop => "waits for its cancelled attempt to stop".into(),
            Self::Outdated(error) if error.is_empty() => OUTDATED.into(),
            Self::Outdated(error) => format!("{OUTDATED}; last error: {error}").into(),
            Self::KeyHeld(id) => {
                format!("job {id} has its key, and has not finished: retry once it has").into()
            }
            Self::ExpiredAfterLease => expired_after(LEASE_ENDED),
            Self::ExpiredAfter(error) => expired_after(error),
        })
    }

    /// What a worker said, if it has that.
    pub(in crate::core::jobs::queue) fn told_text(&self) -> Option<&str> {
        match self {
            Self::Told(error) | Self::ExpiredAfter(error) => Some(error),
            Self::Outdated(error) | Self::CancelledAfter(error) if !error.is_empty() => Some(error),
            _ => None,
        }
    }

    /// The same without what a worker said.
    pub(in crate::core::jobs::queue) fn without_text(&self) -> Self {
        match self {
            Self::Told(_) => Self::NotKept,
            Self::ExpiredAfter(_) => Self::Expired,
            Self::CancelledAfter(_) => Self::CancelledAfter("".into()),
            Self::Outdated(_) => Self::Outdated("".into()),
            other => other.clone(),
        }
    }

    /// Its bytes, in snapshots and in rows.
    pub(in crate::core::jobs::queue) fn encode(&self, writer: &mut Writer<'_>) {
        writer.u8(match self {
            Self::None => 0,
            Self::LeaseEnded(Streak::One) => 1,
            Self::Told(_) => TOLD,
            Self::NotKept => 3,
            Self::Expired => 4,
            Self::ExpiredAfterLease => 5,
            Self::ExpiredAfter(_) => EXPIRED_AFTER,
            Self::Cancelled => 7,
            Self::LeaseEnded(Streak::Several) => 8,
            Self::LeaseEnded(Streak::Zero) => 9,
            Self::BehindFlow => 10,
            Self::BehindHandler(_) => BEHIND_HANDLER,
            Self::Outdated(error) if error.is_empty() => 12,
            Self::Outdated(_) => OUTDATED_AFTER,
            Self::BehindKey => 14,
            Self::BehindStop => 15,
            Self::CancelledAfter(error) if error.is_empty() => 17,
            Self::CancelledAfter(_) => CANCELLED_AFTER,
            Self::KeyHeld(_) => KEY_HELD,
        });
        if let Self::BehindHandler(id) | Self::KeyHeld(id) = self {
            writer.u64(*id);
        }
        if let Some(text) = self.told_text() {
            writer.count(text.len());
            writer.bytes(text.as_bytes());
        }
    }

    /// # Errors
    /// If [`Self::encode`] cannot have written it.
    pub(in crate::core::jobs::queue) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (tag, rest) = split(reader)?;
        let text =
            || str::from_utf8(rest).map(Arc::from).map_err(|_| Malformed("a text is not UTF-8"));
        Ok(match tag {
            0 => Self::None,
            1 => Self::LeaseEnded(Streak::One),
            TOLD => Self::Told(text()?),
            3 => Self::NotKept,
            4 => Self::Expired,
            5 => Self::ExpiredAfterLease,
            EXPIRED_AFTER => Self::ExpiredAfter(text()?),
            7 => Self::Cancelled,
            8 => Self::LeaseEnded(Streak::Several),
            9 => Self::LeaseEnded(Streak::Zero),
            10 => Self::BehindFlow,
            BEHIND_HANDLER => Self::BehindHandler(Reader::new(rest).u64()?),
            12 => Self::Outdated("".into()),
            OUTDATED_AFTER if !rest.is_empty() => Self::Outdated(text()?),
            14 => Self::BehindKey,
            15 => Self::BehindStop,
            CANCELLED_AFTER if !rest.is_empty() => Self::CancelledAfter(text()?),
            17 => Self::CancelledAfter("".into()),
            KEY_HELD => Self::KeyHeld(Reader::new(rest).u64()?),
            _ => return Err(Malformed("an item's error is unknown")),
        })
    }

    /// Reads past one.
    ///
    /// # Errors
    /// If its bytes end early.
    pub(in crate::core::jobs::queue) fn skip(reader: &mut Reader<'_>) -> Result<(), Malformed> {
        split(reader).map(drop)
    }
}

/// The tags that a text follows.
const TOLD: u8 = 2;
const EXPIRED_AFTER: u8 = 6;
const OUTDATED_AFTER: u8 = 13;
const CANCELLED_AFTER: u8 = 16;
/// The tags that an id follows.
const BEHIND_HANDLER: u8 = 11;
const KEY_HELD: u8 = 18;

/// The tag of an encoded error, and its text or id.
fn split<'a>(reader: &mut Reader<'a>) -> Result<(u8, &'a [u8]), Malformed> {
    let tag = reader.u8()?;
    let length = match tag {
        TOLD | EXPIRED_AFTER | OUTDATED_AFTER | CANCELLED_AFTER => reader.count(MAX_ERROR)?,
        BEHIND_HANDLER | KEY_HELD => size_of::<u64>(),
        _ => 0,
    };
    Ok((tag, reader.take(length)?))
}
