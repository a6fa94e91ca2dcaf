//! A log that storage cannot read back is written again from memory, which has all that the log stands for. What was
//! reported as durable must really be durable before the next start reads it.

use std::sync::Arc;

use super::contents::Contents;
use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::Seq;

impl Replica {
    /// Storage cannot read back what it wrote. A snapshot of everything replaces the log.
    pub(in crate::core::replica) fn rewrite_log(&mut self, effects: &mut Vec<Effect>) {
        if self.has_new_disk() {
            // The disk holds nothing yet but its id, which a snapshot would lose.
            return;
        }
        tracing::warn!(replica = %self.me.id, through = %self.log.ordered_through(), "the log on disk cannot be read back, and is rewritten from memory: check the disk");
        self.counters.logs_rewritten += 1;
        self.write_log_again(effects);
    }

    /// Replaces the log with a snapshot of the running replica.
    pub(in crate::core::replica) fn write_log_again(&mut self, effects: &mut Vec<Effect>) {
        self.deliver_at_once(self.log.delivered_through(), effects);
        let mut contents = self.contents();
        if planted!(self, RewriteDeliveredOnly) {
            contents.undelivered.clear();
        }
        contents.drops_loose = planted!(self, RewriteDropsLoose);
        let replacement = Arc::new(contents.to_replacement());
        self.note_rewritten();
        effects.push(Effect::Rewrite(replacement));
    }

    /// All that the log's records stand for. No message may be partly executed.
    pub(super) fn contents(&self) -> Contents<'_> {
        let delivered = self.log.delivered_through();
        let undelivered = (delivered.0 + 1..=self.log.ordered_through().0)
            .map(|seq| self.log.get(Seq(seq)).expect("what is not delivered is in memory"))
            .collect();
        Contents {
            promised: self.promised,
            delivered_through: delivered,
            delivered_names: self.log.delivered_names(),
            incarnations: self.log.incarnations(),
            disk: self.own_disk.state(),
            first_disks: self.own_disk.first_disks(),
            configuration: self.log.configuration(),
            boundaries: self.log.boundaries(),
            undelivered,
            state: self.service.state(),
            drops_loose: false,
        }
    }
}
