//! Replicas whose messages and entries do not get out, though all that is short does: a tunnel or a wrong MTU on the way
//! drops long datagrams. Such a one seems whole. Its log may be the greatest, since nobody else can get its last entries, and
//! each view that is to begin after that log fails (docs/internals/protocol.md, V8).

use crate::replica::Replica;
use crate::replica::status::Status;
use crate::replica::view::View;
use crate::types::{Instant, ReplicaId, ReplicaSet, Seq, ViewNumber};

impl Replica {
    /// What this replica was to send did not come.
    pub(in crate::replica) fn note_withheld(&mut self, now: Instant, id: ReplicaId) {
        if self.detector.readmission[id.index()].keep_out(now, self.config.view_timeout) {
            tracing::warn!(
                replica = %self.me.id, peer = %id,
                "heartbeats arrive from this replica, but its data does not: check the path MTU and --max-datagram"
            );
        }
    }

    /// A view cannot be installed here: where entries are lacking, a replica that surely had them may be the reason.
    pub(in crate::replica) fn judge_source(&mut self, now: Instant) {
        if let Status::Installing(install) = &self.status
            && self.log.ordered_through() < install.fetch.last
        {
            let View { number, start, .. } = install.new_view.view;
            self.blame(now, install.new_view.source, number, start);
        }
    }

    /// A replica that lacks nothing of the chosen log itself, or is no member, learns only by own proposals that fail that
    /// others cannot get it.
    pub(in crate::replica) fn judge_last_proposal(&mut self, now: Instant) {
        if let Some((source, number, start)) = self.pending_change.take_failed() {
            self.blame(now, source, number, start);
        }
    }

    /// A view that was to begin at `start`, after the log of `source`, failed: unless others have that log, or its
    /// holder is not there any more, it cannot be had. One that has promised less than that view has lost its disk since.
    fn blame(&mut self, now: Instant, source: ReplicaId, number: ViewNumber, start: Seq) {
        let delivered = self.peers.delivered_by_members().max(self.log.delivered_through());
        let is_there = self.connected(now).contains(source);
        let holds_it = self.peers.promised_by(source) >= number;
        if delivered < start && source != self.me.id && is_there && holds_it {
            self.note_withheld(now, source);
        }
    }

    /// How often that was so lately.
    pub(in crate::replica) fn times_withheld(&self, id: ReplicaId, now: Instant) -> u32 {
        self.detector.readmission[id.index()].withheld.lately(now, self.config.view_timeout)
    }

    /// Those of which it was so lately.
    pub(in crate::replica) fn withholding(&self, now: Instant) -> ReplicaSet {
        let ids = self.replicas();
        ids.filter(|id| self.times_withheld(*id, now) > 0).collect()
    }

    /// Those that are to be no members yet, because of that.
    pub(in crate::replica) fn kept_out(&self, now: Instant) -> ReplicaSet {
        let ids = self.replicas();
        let waits = |id: &ReplicaId| {
            self.times_withheld(*id, now) > 0
                && now < self.detector.readmission[id.index()].not_before
        };
        ids.filter(waits).collect()
    }
}
