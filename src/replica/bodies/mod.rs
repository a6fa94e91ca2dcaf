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
use super::Replica;
use crate::operation::Executed;
use crate::queue::Stored;

/// What this replica is doing about its long bodies.
#[derive(Debug, Default)]
pub(crate) struct Keeper {
    /// Which bodies its files have.
    pub(crate) stored: Stored,
    spill: Spill,
    healer: Healer,
    /// Whether answers leave with stubs only.
    answers_wait: bool,
}

impl Replica {
    /// Says whether earlier answers wait for their callers. If further ones took bodies along, no bound would count those.
    pub fn set_answers_wait(&mut self, answers_wait: bool) {
        self.keeper.answers_wait = answers_wait;
    }

    /// Puts loose bodies in the place of an answer's stubs, so that the API need not ask for them.
    pub(in crate::replica) fn add_loose_bodies(&self, answer: &mut Executed) {
        if !self.keeper.answers_wait {
            self.queues.bodies().complete(answer);
        }
    }
}
