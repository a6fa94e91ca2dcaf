//! Long bodies, of which the state has only stubs (docs/internals/backlog.md).
//!
//! ```text
//! spill  bodies move from memory to files
//! heal   missing bodies are fetched from other replicas      FRAGMENTNACK
//! lend   those replicas answer                               FRAGMENT, NOBODY
//! ```

mod heal;
mod lend;
mod spill;

use self::heal::Healer;
use self::spill::Spill;
use crate::queue::Stored;

/// What this replica is doing about its long bodies.
#[derive(Debug, Default)]
pub(crate) struct Keeper {
    /// Which bodies its files have.
    pub(crate) stored: Stored,
    spill: Spill,
    healer: Healer,
}
