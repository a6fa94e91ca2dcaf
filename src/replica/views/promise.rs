//! The promiser's half of a change of view: what is promised is durable before it is told (docs/protocol.md, V3).

use crate::entry::Record;
use crate::planted::planted;
use crate::replica::Replica;
use crate::replica::event::Effect;
use crate::replica::status::Status;
use crate::replica::view::View;
use crate::types::{Instant, Member, ReplicaId, ViewNumber};
use crate::wire::Chunk;

impl Replica {
    /// A view is proposed.
    pub(in crate::replica) fn on_prepare(
        &mut self,
        now: Instant,
        from: Member,
        number: ViewNumber,
        effects: &mut Vec<Effect>,
    ) {
        if number.proposer != from.id {
            self.counters.impossible_views += 1;
            return;
        }
        let checked = self.disk_checked_by(from.id) && self.disk_is_checked(now);
        if !self.takes_part() || !checked && !planted!(self, TrustOldCopy) {
            return;
        }
        if planted!(self, GoOnAfterPromise) && number >= self.promised && self.status.is_member() {
            return self.plant_promise_in_view(now, number, effects);
        }
        if number > self.promised {
            // One outside may not know of the view yet; the next heartbeats tell it.
            if self.declines(now, from) {
                self.counters.prepares_declined += 1;
                return;
            }
            self.enter_changing(now, number, None, effects);
            if planted!(self, PromiseBeforeSync) {
                self.promise_is_durable(now, effects);
            }
        } else if number == self.promised {
            // The same PREPARE again gets the same PROMISE, as long as the log is the one that was promised with.
            self.send_promise();
        } else {
            // A heartbeat tells what was promised.
            self.tell_of_promise(now, from.id);
        }
    }

    /// Whether a proposal is ignored. As with pre-vote in etcd, a replica outside must not end a view that works.
    fn declines(&self, now: Instant, proposer: Member) -> bool {
        let standing = self.judge(now);
        let works = standing.connected.len() >= self.quorum.size() && standing.suspects.is_empty();
        let is_outside = |view: &View| !view.contains(proposer.id, proposer.incarnation);
        works && self.status.view().is_some_and(is_outside)
            || standing.declined.contains(proposer.id)
    }

    /// Promises are durable before anything that follows from them.
    pub(in crate::replica) fn raise_promise(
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

    /// The promise that this replica waited for is durable, with the log as it is.
    pub(in crate::replica) fn promise_is_durable(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let Status::Changing(change) = &mut self.status else {
            return;
        };
        change.durable = true;
        if change.proposal.is_some() {
            self.send_prepare(now, effects);
        } else {
            self.send_promise();
        }
    }

    /// Tells the proposer, once it is durable.
    fn send_promise(&mut self) {
        let Status::Changing(change) = &self.status else {
            return;
        };
        if !change.durable || change.proposal.is_some() {
            return;
        }
        let number = change.number;
        let log = Box::new(self.log_end());
        self.counters.promises_sent += 1;
        self.outbox.for_one_once(number.proposer, Chunk::Promise { number, log });
    }

    fn tell_of_promise(&mut self, now: Instant, to: ReplicaId) {
        let heartbeat = self.heartbeat(now);
        self.outbox.for_one_once(to, heartbeat);
    }
}
