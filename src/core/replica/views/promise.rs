//! Which proposals a replica ignores, and how it writes a promise (docs/internals/protocol.md, V3).

use crate::core::messages::entry::Record;
use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::core::replica::view::View;
use crate::model::types::{Instant, Member, ReplicaId, ViewNumber};

impl Replica {
    /// Whether a PREPARE gets no answer: this replica cannot trust its disk yet, or it declines the proposal.
    pub(super) fn ignores_prepare(
        &mut self,
        now: Instant,
        from: Member,
        number: ViewNumber,
    ) -> bool {
        if number.proposer != from.id {
            self.counters.impossible_views += 1;
            return true;
        }
        if !self.takes_part() || !self.disk_checked_by(from.id) || !self.disk_is_checked(now) {
            return true;
        }
        let declines = number > self.promised && self.declines(now, from, number);
        self.counters.prepares_declined += u64::from(declines);
        declines
    }

    /// As with pre-vote in etcd, a replica outside must not end a view that works. Nor must one whose data gets lost,
    /// but once a majority has promised its view, declining would only leave this replica out.
    fn declines(&self, now: Instant, proposer: Member, number: ViewNumber) -> bool {
        let health = self.judge(now);
        let works = self.quorum().is_met_by(health.connected) && health.suspects.is_empty();
        let is_outside = |view: &View| !view.contains(proposer.id, proposer.incarnation);
        let promised = health.connected.filter(|id| self.peers.promised_by(id) == number);
        works && self.status.view().is_some_and(is_outside)
            || health.declined.contains(proposer.id) && !self.quorum().is_met_by(promised)
    }

    /// Raises the promise, and emits its `Effect::Write`.
    pub(in crate::core::replica) fn write_promise(
        &mut self,
        now: Instant,
        number: ViewNumber,
        effects: &mut Vec<Effect>,
    ) {
        assert!(number > self.promised, "promises rise");
        self.promised = number;
        self.own_disk.note_promise();
        if planted!(self, ForgetPromise) {
            return;
        }
        self.write(Record::Promise(number), effects);
        self.promise_time.begin(now, self.writes.last());
    }

    /// The promise is durable, with the log as it is: now others can know of it.
    pub(in crate::core::replica) fn on_promise_durable(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let Status::Changing(change) = &mut self.status else { return };
        change.durable = true;
        if change.proposal.is_some() {
            self.send_prepare(now, effects);
        } else {
            self.send_promise();
        }
    }

    /// The header of any datagram has the promise, so a heartbeat will do.
    pub(super) fn tell_of_higher_promise(&mut self, now: Instant, to: ReplicaId) {
        let heartbeat = self.heartbeat(now);
        self.outbox.for_one_once(to, heartbeat);
    }
}
