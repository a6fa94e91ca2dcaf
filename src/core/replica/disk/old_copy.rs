//! Replicas track what the others must have on their disks, and tell those that are not in their view. So a replica that was
//! started with an old copy of its disk finds out before it takes part again.
//!
//! This is exact, not a guess. A replica says that it promised, proposes or is in a view only once that promise is durable.
//! And it keeps all that it acked in a view until it promises a later one. What a replica knows from its log survives a
//! restart; what it only heard lasts as long as it runs.

use super::own_disk::Began;
use crate::core::messages::entry::DiskState;
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, Header, Known};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Incarnation, Instant, MAX_SLOTS, Member, ReplicaId, Seq, ViewNumber};

/// What each replica has reported as durable during this incarnation.
#[derive(Debug)]
pub(crate) struct Heard([Said; MAX_SLOTS]);

/// What one replica reported.
#[derive(Clone, Copy, Debug)]
struct Said {
    /// The highest view that it was in, how far it acked in that, and in which incarnation.
    acked: (ViewNumber, Seq, Incarnation),
    /// Its last incarnation that reported a promise, and the highest promise of that incarnation. A replica that has
    /// recovered from a lost disk may promise less than before.
    promised: (Incarnation, ViewNumber),
}

impl Default for Heard {
    fn default() -> Self {
        let (incarnation, view) = (Incarnation(0), ViewNumber::NONE);
        Self(
            [Said { acked: (view, Seq(0), incarnation), promised: (incarnation, view) }; MAX_SLOTS],
        )
    }
}

impl Heard {
    /// Notes what a datagram proves. A replica that is in a view, or proposes one, has promised it.
    pub(crate) fn listen(&mut self, header: &Header, chunks: &[Chunk]) {
        let incarnation = header.incarnation;
        let said = &mut self.0[header.sender.index()];
        let mut note_view =
            |through| said.acked = said.acked.max((header.view, through, incarnation));
        if header.view != ViewNumber::NONE {
            note_view(Seq(0));
        }
        for chunk in chunks {
            match chunk {
                Chunk::Ack { through, .. } => note_view(*through),
                Chunk::Prepare { number } | Chunk::Promise { number, .. } => {
                    said.promised = said.promised.max((incarnation, *number));
                }
                _ => {}
            }
        }
    }
}

impl Heard {
    /// The highest view that a replica promised durably, as far as was heard, in its last incarnation that promised any.
    pub(crate) fn promised_by(&self, id: ReplicaId) -> ViewNumber {
        self.0[id.index()].promised.1
    }

    /// Another replica passes on what it heard or logged, because the replica concerned may not hear it.
    fn learn(&mut self, known: &Known) {
        let said = &mut self.0[known.member.id.index()];
        said.acked = said.acked.max((known.view, known.acked, known.in_incarnation));
        // A later incarnation that promised less may have had an old copy of the disk. So it does not replace a higher
        // promise.
        let (incarnation, promised) = said.promised;
        if known.promised_in >= incarnation && known.promised >= promised {
            said.promised = (known.promised_in, known.promised);
        }
    }
}

impl Replica {
    /// Sends what is known of all replicas to those outside this replica's view. Members that are not heard get it too: they
    /// may have restarted, and may still hear this replica.
    pub(in crate::core::replica) fn tell_known(&mut self, now: Instant) {
        // Before they suspect this replica of being silent.
        let long = self.config.silence / 2;
        let incarnations: Vec<Known> = self.replicas().filter_map(|id| self.known_of(id)).collect();
        let me = self.me.id;
        for id in self.replicas().filter(|id| *id != me) {
            let view = self.status.view_number();
            let unheard = self.peers.unheard_for(id, now).is_some_and(|time| time > long);
            if view == ViewNumber::NONE || self.peers.view_of(id) != view || unheard {
                self.tell_first_disks(id);
                self.outbox.for_one_once(id, Chunk::Known { incarnations: incarnations.clone() });
                self.vouch_for(now, id);
            }
        }
    }

    fn known_of(&self, id: ReplicaId) -> Option<Known> {
        let logged = self.log.incarnations().of(id);
        let Said { acked, promised } = self.own_disk.heard.0[id.index()];
        let (view, acked, in_incarnation) = acked.max((logged.view, Seq(0), logged.named));
        let (promised_in, promised) = promised;
        // Names the latest known incarnation, because a report to an earlier one does not count as a check.
        let incarnation = logged.fence.max(self.peers.incarnation_of(id).unwrap_or(logged.fence));
        let known = incarnation.0 > 0 || view != ViewNumber::NONE;
        let member = Member { id, incarnation };
        known.then_some(Known { member, view, in_incarnation, acked, promised, promised_in })
    }

    /// Another replica says what it knows of this one.
    pub(in crate::core::replica) fn on_known(
        &mut self,
        now: Instant,
        from: ReplicaId,
        incarnations: &[Known],
        effects: &mut Vec<Effect>,
    ) {
        incarnations.iter().for_each(|known| self.own_disk.heard.learn(known));
        let Some(known) = incarnations.iter().find(|known| known.member.id == self.me.id) else {
            return;
        };
        if known.member.incarnation == self.me.incarnation {
            // Any other report may be a late one for an earlier incarnation, and older than what this one must have.
            self.own_disk.checked_by.insert(from);
        }
        let is_of_generation =
            known.member.incarnation.generation() == self.me.incarnation.generation();
        if known.member.incarnation > self.me.incarnation && is_of_generation {
            // Only a configuration leads to a later generation: the disk must count as lost first.
            self.own_disk.outlived_by =
                self.own_disk.outlived_by.max(Some(known.member.incarnation));
        }
        let Some(Began { at, promised, end, .. }) = self.own_disk.began else {
            return;
        };
        // An operator may have said that it does not count.
        let accepted = self.own_disk.state == DiskState::Accepted;
        let trusted = planted!(self, TrustOldCopy)
            || planted!(self, TrustEmptyDisk)
            || planted!(self, IgnoreLateWarning) && now.since(at) > self.config.silence;
        if accepted || self.own_disk.settled || trusted {
            return;
        }
        // What this incarnation said proves nothing about earlier ones.
        let earlier = |incarnation| incarnation < self.me.incarnation;
        let lacks_promise = earlier(known.promised_in) && promised < known.promised;
        let lacks_view = earlier(known.in_incarnation) && promised < known.view;
        let lacks_acked = earlier(known.in_incarnation)
            && promised == known.view
            && known.acked > Seq(0)
            && end < (known.view, known.acked);
        if lacks_promise || lacks_view || lacks_acked {
            let Known { view, acked, promised, .. } = known;
            let why = format!(
                "{from} knows that it was in {view} and acked {acked} in it, and promised {promised}"
            );
            self.lose_disk(now, &why, effects);
        }
    }

    /// Whether replica `id` has told this incarnation what must be on its disk. Until then no promise goes to that
    /// replica, and none from it counts: it may be the only one that knows that this disk is outdated.
    pub(in crate::core::replica) fn disk_checked_by(&self, id: ReplicaId) -> bool {
        self.own_disk.checked_by.contains(id) || planted!(self, TrustOldCopy)
    }

    /// Whether all other voters have done so, or have had the time for it. Those in `start_wait.rs` get longer.
    pub(in crate::core::replica) fn disk_is_checked(&self, now: Instant) -> bool {
        let all = self.quorum().all().iter().all(|id| id == self.me.id || self.disk_checked_by(id));
        let waited = |began: &Began| now.since(began.at) > self.config.silence;
        // What is left of a lost disk may not name all voters. They need time to send the configuration.
        let has_listened = all && self.own_disk.state != DiskState::Accepted
            || self.own_disk.began.as_ref().is_some_and(waited);
        has_listened && (self.awaited_at_start(now) | self.of_other_backups(now)).is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::model::types::LocalSeq;

    fn view(round: u64) -> ViewNumber {
        ViewNumber { round, proposer: ReplicaId(1) }
    }

    /// A datagram of replica 1, in this incarnation and view.
    fn header(incarnation: u64, of_view: ViewNumber) -> Header {
        Header {
            sender: ReplicaId(1),
            incarnation: Incarnation(incarnation),
            view: of_view,
            promised: view(99),
            highest_seq: Seq(0),
            highest_local: LocalSeq(0),
        }
    }

    fn ack(through: u64) -> Chunk {
        Chunk::Ack { through: Seq(through), reply: false }
    }

    #[test]
    fn what_anybody_says_is_remembered_and_what_is_not_durable_is_not() {
        let mut heard = Heard::default();
        let mut listen = |header, chunks: &[Chunk]| {
            heard.listen(&header, chunks);
            heard.0[1]
        };
        // The header's promise may not be durable yet.
        let said = listen(header(7, ViewNumber::NONE), &[]);
        assert_eq!(said.acked.0.max(said.promised.1), ViewNumber::NONE);
        assert_eq!(listen(header(7, view(3)), &[]).acked, (view(3), Seq(0), Incarnation(7)));
        let said = listen(header(7, view(3)), &[ack(12), ack(11)]);
        assert_eq!(said.acked, (view(3), Seq(12), Incarnation(7)));
        let said = listen(header(7, ViewNumber::NONE), &[Chunk::Prepare { number: view(5) }]);
        assert_eq!(said.promised, (Incarnation(7), view(5)));
        assert_eq!(said.acked.1, Seq(12));
        // A later incarnation that promises less had lost its disk, so the earlier promise no longer counts. Its proposal
        // does not hide what the earlier incarnation acked.
        let said = listen(header(8, ViewNumber::NONE), &[Chunk::Prepare { number: view(4) }]);
        assert_eq!(said.promised, (Incarnation(8), view(4)));
        assert_eq!(said.acked, (view(3), Seq(12), Incarnation(7)));
        assert_eq!(listen(header(8, view(4)), &[]).acked, (view(4), Seq(0), Incarnation(8)));
    }

    #[test]
    fn a_report_to_an_earlier_incarnation_does_not_check_this_disk() {
        let (me, other) = (ReplicaId(0), ReplicaId(1));
        let config = Config::new(me, 3).unwrap();
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let mut told = |id, incarnation| {
            let member = Member { id, incarnation: Incarnation(incarnation) };
            let (in_incarnation, acked) = (Incarnation(0), Seq(0));
            let (view, promised, promised_in) =
                (ViewNumber::NONE, ViewNumber::NONE, in_incarnation);
            let known = Known { member, view, in_incarnation, acked, promised, promised_in };
            replica.on_known(Instant(2), other, &[known], &mut Vec::new());
            replica.disk_checked_by(other)
        };
        // To an earlier incarnation; to another replica, before it heard of this one at all; to this incarnation.
        assert!(!told(me, 6));
        assert!(!told(ReplicaId(2), 7));
        assert!(told(me, 7));
    }
}
