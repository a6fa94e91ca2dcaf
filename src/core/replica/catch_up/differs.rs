//! A replica whose state differs from that of a majority takes no part until a copy has replaced that state. Its log is
//! sound, so it keeps its promise and its entries (docs/internals/comparisons.md).

use crate::core::messages::event::Effect;
use crate::core::replica::Replica;
use crate::core::replica::log::snapshot::{Snapshot, is_outvoted};
use crate::core::replica::status::Status;
use crate::model::types::{Instant, ReplicaSet};

#[derive(Debug, Default)]
pub(super) struct Difference {
    /// Whether the state in memory or in the files is outvoted.
    is_known: bool,
    /// The write that replaces those files.
    pub(super) replaced_by: u64,
    /// No further copy begins before then.
    not_before: Instant,
}

impl Replica {
    /// Whether its state is known to differ from that of a majority.
    pub fn differs(&self) -> bool {
        self.copies.difference.is_known
    }

    /// Whether it differs, or may differ because no majority agrees.
    pub(crate) fn is_doubted(&self) -> bool {
        self.differs() || self.config.compare.is_some() && self.service.state().is_disputed()
    }

    pub(super) fn must_replace_state(&self) -> bool {
        let (state, disk) = (self.service.state(), self.own_disk.state());
        self.config.compare.is_some()
            && is_outvoted(self.me.id, state, self.log.incarnations(), disk)
    }

    /// Reads the verdict from the state.
    pub(in crate::core::replica) fn note_difference(&mut self) {
        let differs =
            self.must_replace_state() || self.writes.durable() < self.copies.difference.replaced_by;
        if std::mem::replace(&mut self.copies.difference.is_known, differs) == differs {
            return;
        }
        self.view_attention = true;
        let entry = self.log.delivered_through().0;
        if differs {
            // Votes are about memory, but copies come from files. Those of the last source may be the cause.
            if let Some(source) = self.copies.read_from {
                self.copies.sources.gave_nothing(source);
            }
            tracing::error!(replica = %self.me.id, entry, "the state differs from that of a majority; refusing calls and copying theirs");
        } else {
            tracing::info!(replica = %self.me.id, entry, "the state that differed was replaced");
        }
    }

    /// After deliveries: leaves the view if it was outvoted, and copies.
    pub(in crate::core::replica) fn watch_difference(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        self.note_difference();
        if !self.must_replace_state() {
            return;
        }
        // A restart must reach the verdict again.
        self.write_delivered(effects);
        if !matches!(self.status, Status::Outside(_)) {
            self.enter_outside(now, "its state differs");
            self.detector.hurry_heartbeat(now);
        }
        if self.is_copying() || now < self.copies.difference.not_before {
            return;
        }
        // Not only members: there may be no view without this replica.
        let able = self.connected(now) - self.peers.leaving() - ReplicaSet::of(self.me.id);
        let mut sources: Vec<_> = able.iter().collect();
        sources.sort_by_key(|id| std::cmp::Reverse(self.peers.delivered_by(*id)));
        if let Some(&source) = self.copies.sources.in_order(sources).first() {
            self.copies.difference.not_before = now + self.config.view_timeout;
            self.begin_copying(now, source);
        }
    }

    /// Whether a copy shows that its source was outvoted. The source may have learnt that only after it had sent its files.
    pub(super) fn is_of_outvoted(&self, copy: &Snapshot) -> bool {
        self.config.compare.is_some()
            && self.copies.read_from.is_some_and(|id| copy.is_outvoted(id))
    }

    /// For people.
    pub(in crate::core::replica) fn describe_difference(&self) -> String {
        let doing = self.copies.in_progress().map(|copying| copying.describe());
        let doing = doing.as_deref().unwrap_or("waiting for a copy of theirs");
        format!("its state differs from that of a majority: {doing}")
    }
}
