//! Long bodies, of which the state has only stubs (docs/internals/backlog.md).
//!
//! ```text
//! spill    bodies move from memory to files
//! damage   damaged bodies become missing; a recovery checks all
//! heal     missing bodies are fetched from other replicas    FRAGMENTNACK
//! serve    those replicas answer                             FRAGMENT, NOBODY
//! garbage  a full disk learns which files it can delete      GARBAGEREQUEST, GARBAGE
//! ```

mod damage;
mod garbage;
mod heal;
mod serve;
mod spill;

use self::damage::Damage;
use self::garbage::Collector;
use self::heal::Healer;
use self::spill::Spill;
use crate::core::jobs::service::Stored;

/// What this replica is doing about its long bodies.
#[derive(Debug, Default)]
pub(crate) struct BodyStore {
    /// Which bodies its files have.
    pub(crate) stored: Stored,
    spill: Spill,
    damage: Damage,
    healer: Healer,
    collector: Collector,
}
