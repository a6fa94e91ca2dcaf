//! The life cycle of release 0.6.0, within one queue. See `operations/frozen`.

mod actions;
pub(super) mod debt;
mod errors;
mod groups;
pub(super) mod holds;
mod keys;
mod letters;
mod retries;
mod stops;
mod succession;

use super::Now;
use crate::model::types::Level;

impl Now {
    /// Whether the rules of an earlier release hold: in an old log, and until the upgrade from 0.6.0 has finished.
    pub(in crate::core::jobs::queue) fn is_frozen(self) -> bool {
        self.level < Level::V0_7
    }
}
