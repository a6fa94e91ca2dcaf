//! A damaged body is a missing one. A disk that was lost may have damage that nobody has read yet, so its replica checks all
//! files before it counts as recovered (docs/internals/backlog.md, B5).

use std::mem::take;

use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::Stub;

/// How far the check of a lost disk's files is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Check {
    #[default]
    NotBegun,
    InProgress,
    Done,
}

#[derive(Debug, Default)]
pub(super) struct Damage {
    check: Check,
    /// What was found during a copy. The copy's state may have been compared with the files before that.
    during_copy: Vec<Stub>,
}

impl Replica {
    /// Whether it waits for [`crate::core::replica::Event::BodiesChecked`].
    pub fn awaits_check(&self) -> bool {
        self.body_store.damage.check == Check::InProgress
    }

    /// Starts a check of all files, once for each loss of the disk. Returns whether it is done.
    pub(in crate::core::replica) fn check_bodies(&mut self, effects: &mut Vec<Effect>) -> bool {
        if self.body_store.damage.check == Check::NotBegun {
            self.body_store.damage.check = Check::InProgress;
            effects.push(Effect::CheckBodies);
        }
        self.body_store.damage.check == Check::Done || planted!(self, RecoveredUnchecked)
    }

    pub(in crate::core::replica) fn on_bodies_checked(&mut self) {
        if self.awaits_check() {
            self.body_store.damage.check = Check::Done;
        }
    }

    /// The disk has recovered. Its next loss needs another check.
    pub(in crate::core::replica) fn forget_check(&mut self) {
        self.body_store.damage.check = Check::NotBegun;
    }

    /// These bodies in the files are not what was written.
    pub(in crate::core::replica) fn on_bodies_damaged(&mut self, stubs: &[Stub]) {
        tracing::error!(replica = %self.me.id, bodies = stubs.len(), "bodies on disk are damaged, and are fetched from other replicas: check the disk");
        self.counters.bodies_damaged += stubs.len() as u64;
        self.miss(stubs);
        if self.is_copying() {
            self.body_store.damage.during_copy.extend(stubs);
        }
    }

    /// Gives the bodies that were found damaged during a copy, and are in no file now. Gives none while a copy is in progress.
    pub(in crate::core::replica) fn take_damage_of_copy(&mut self) -> Vec<Stub> {
        if self.is_copying() {
            return Vec::new();
        }
        let mut stubs = take(&mut self.body_store.damage.during_copy);
        stubs.retain(|stub| !self.body_store.stored.has(*stub));
        stubs
    }

    pub(super) fn miss(&mut self, stubs: &[Stub]) {
        for stub in stubs.iter().filter(|stub| !self.body_store.stored.has(**stub)) {
            self.service.state_mut().bodies_mut().miss(*stub);
        }
    }
}
