//! Long bodies, of which the state has only stubs (docs/internals/backlog.md).
//!
//! ```text
//! spill    bodies move from memory to files
//! damage   damaged bodies become missing; a recovery checks all
//! heal     missing bodies are fetched from other replicas      FRAGMENTNACK
//! lend     those replicas answer                               FRAGMENT, NOBODY
//! garbage  a full disk learns which files it can delete        GARBAGEREQUEST, GARBAGE
//! ```

mod damage;
mod garbage;
mod heal;
mod lend;
mod spill;

use self::damage::Damage;
use self::garbage::Collector;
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
    damage: Damage,
    healer: Healer,
    collector: Collector,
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
