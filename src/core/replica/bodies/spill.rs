//! Once the loose bodies take too much memory, the oldest move to a file. A job that is acked before that is written only to
//! the log (docs/internals/backlog.md, B3).

use std::time::Duration;

use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, Stub};

/// How soon a file that did not fit on the disk is tried again.
const RETRY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Spill {
    /// The bodies that are being written; one file at a time.
    writing: Vec<Stub>,
    /// When to try again, if the last file did not fit on the disk.
    retry_at: Option<Instant>,
    /// Loose bodies through this number can have come from other replicas. No log has those, so they need a file.
    pub(super) healed_through: u64,
    /// A sync that waits until the file is written.
    held_sync: Option<u64>,
}

impl Replica {
    /// Asks storage to write a file, if one is due.
    pub(in crate::core::replica) fn spill(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let spill = &self.body_store.spill;
        if !spill.writing.is_empty() || spill.retry_at.is_some_and(|at| now < at) {
            return;
        }
        let through = if self.service.state().bodies().loose_bytes() > self.config.loose_bytes {
            u64::MAX
        } else if self.has_unstored_healed() && self.body_store.healer.is_idle() {
            spill.healed_through
        } else {
            self.body_store.spill.retry_at = None;
            return;
        };
        let bodies =
            self.service.state().bodies().oldest_loose(through, self.config.body_file_bytes());
        if bodies.iter().map(|(_, body)| body.len() as u64).sum::<u64>()
            > self.service.headroom().for_file
        {
            self.body_store.spill.retry_at = Some(now + RETRY);
            return;
        }
        self.body_store.spill.writing = bodies.iter().map(|(stub, _)| *stub).collect();
        effects.push(Effect::StoreBodies(bodies));
    }

    /// The file is durable, or did not fit on the disk.
    pub(in crate::core::replica) fn on_bodies_stored(
        &mut self,
        now: Instant,
        had_space: bool,
        effects: &mut Vec<Effect>,
    ) {
        let written = std::mem::take(&mut self.body_store.spill.writing);
        self.body_store.spill.retry_at = (!had_space).then_some(now + RETRY);
        if had_space || planted!(self, DropUnstoredBodies) {
            self.counters.bodies_stored += written.len() as u64;
            written
                .into_iter()
                .for_each(|stub| self.service.state_mut().bodies_mut().drop_loose(stub));
        }
        self.spill(now, effects);
        if let Some(writes) = self.body_store.spill.held_sync.take() {
            self.on_synced_unless_spilling(now, writes, effects);
        }
    }

    /// While bodies come faster than files are written, the log's syncs count only once the next file is durable. To the ring
    /// this is a slow disk, which it knows how to wait for.
    pub(in crate::core::replica) fn on_synced_unless_spilling(
        &mut self,
        now: Instant,
        writes: u64,
        effects: &mut Vec<Effect>,
    ) {
        let is_writing = !self.body_store.spill.writing.is_empty() && !self.cannot_spill();
        if is_writing && self.has_too_much_loose() && !planted!(self, NoPushWait) {
            self.counters.syncs_held_for_bodies += 1;
            self.body_store.spill.held_sync = Some(writes);
        } else {
            self.body_store.spill.held_sync = None;
            self.on_synced(now, writes, effects);
        }
    }

    /// Whether the last file did not fit on the disk.
    pub(in crate::core::replica) fn cannot_spill(&self) -> bool {
        self.body_store.spill.retry_at.is_some()
    }

    /// Whether no more bodies should come for now.
    pub(in crate::core::replica) fn has_too_much_loose(&self) -> bool {
        self.service.state().bodies().loose_bytes() > 2 * self.config.loose_bytes
    }

    /// Whether a body that came from another replica may be in memory only.
    pub(super) fn has_unstored_healed(&self) -> bool {
        let oldest = self.service.state().bodies().all_loose().next();
        oldest.is_some_and(|(stub, _)| stub.number <= self.body_store.spill.healed_through)
    }
}
