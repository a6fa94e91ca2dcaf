//! Earlier releases told less of why an attempt has failed.

use crate::core::jobs::queue::items::error::{Error, Streak};
use crate::model::types::Level;

impl Error {
    /// It has just changed, and becomes what a state of this level has instead.
    pub(in crate::core::jobs::queue) fn simplify_frozen(&mut self, level: Level) {
        match self {
            Self::LeaseEnded(streak) if level < Level::V0_5 => *streak = Streak::One,
            Self::ExpiredAfter(_) if level < Level::V0_4 => *self = Self::Expired,
            Self::ExpiredAfterLease if level < Level::V0_4 => *self = Self::Expired,
            _ => {}
        }
    }
}
