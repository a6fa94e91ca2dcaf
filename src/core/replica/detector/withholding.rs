//! Replicas whose messages and entries do not get out, although their short datagrams do: a tunnel or a wrong MTU drops long
//! ones. Such a replica seems healthy. Its log may be the greatest, since no other replica can get its last entries. Each
//! view that chooses that log then fails (docs/internals/protocol.md, V8).

use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::core::replica::view::View;
use crate::model::types::{Instant, ReplicaId, ReplicaSet, Seq, ViewNumber};

impl Replica {
    /// Data that replica `id` should have sent did not arrive.
    pub(in crate::core::replica) fn note_withheld(&mut self, now: Instant, id: ReplicaId) {
        if self.detector.readmission[id.index()].keep_out(now, self.config.view_timeout) {
            tracing::warn!(
                replica = %self.me.id, peer = %id,
                "heartbeats arrive from this replica, but its data does not: check the path MTU and --max-datagram"
            );
        }
    }

    /// A view cannot be installed here. If entries are missing, the source of the chosen log may be to blame.
    pub(in crate::core::replica) fn judge_source(&mut self, now: Instant) {
        if let Status::Installing(install) = &self.status
            && self.log.ordered_through() < install.fetch.last
        {
            let View { number, start, .. } = install.new_view.view;
            self.blame(now, install.new_view.source, number, start);
        }
    }

    /// A replica that has the whole chosen log, or is no member, fetches nothing. It learns that others cannot get that log
    /// only when its own proposals fail.
    pub(in crate::core::replica) fn judge_last_proposal(&mut self, now: Instant) {
        if let Some((source, number, start)) = self.pending_change.take_failed() {
            self.blame(now, source, number, start);
        }
    }

    /// A view failed that should have begun at `start`, after the log of `source`. Blames the source, unless the view's
    /// first entry was delivered somewhere or the source is not connected. A source that has promised less than that view
    /// has lost its disk since, and is not blamed either.
    fn blame(&mut self, now: Instant, source: ReplicaId, number: ViewNumber, start: Seq) {
        let delivered = self.peers.delivered_by_members().max(self.log.delivered_through());
        let is_there = self.connected(now).contains(source);
        let holds_it = self.peers.promised_by(source) >= number;
        if delivered < start && source != self.me.id && is_there && holds_it {
            self.note_withheld(now, source);
        }
    }

    /// How often a replica withheld data lately.
    pub(in crate::core::replica) fn times_withheld(&self, id: ReplicaId, now: Instant) -> u32 {
        self.detector.readmission[id.index()].withheld.lately(now, self.config.view_timeout)
    }

    /// The replicas that withheld data lately.
    pub(in crate::core::replica) fn withholding(&self, now: Instant) -> ReplicaSet {
        let ids = self.replicas();
        ids.filter(|id| self.times_withheld(*id, now) > 0).collect()
    }

    /// The replicas that must not be members yet, because they withheld data.
    pub(in crate::core::replica) fn kept_out(&self, now: Instant) -> ReplicaSet {
        let ids = self.replicas();
        let waits = |id: &ReplicaId| {
            self.times_withheld(*id, now) > 0
                && now < self.detector.readmission[id.index()].not_before
        };
        ids.filter(waits).collect()
    }
}
