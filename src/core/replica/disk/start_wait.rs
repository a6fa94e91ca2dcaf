//! The wait after a start (docs/internals/protocol.md, D5). The disk may be an old copy, and the only replica that knows
//! better may start a moment later. So no view is formed for a while without the members of the last one.
//!
//! A witness ends the wait. It has been in touch with a majority since it was a member, so no view was formed without its
//! knowledge. A running replica that is no witness waits too when another one starts: the old copy may name fewer members.

use std::time::Duration;

use crate::core::messages::entry::DiskState;
use crate::core::messages::wire::Chunk;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{
    Incarnation, Instant, Level, ReplicaId, ReplicaSet, ViewNumber, in_words,
};

/// How long a refused datagram shows that its replica is down. Linux sends such an answer at least once a second.
const REFUSAL_LASTS: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct StartWait {
    starts: Option<Starts>,
    /// Those that it waited for when it last looked.
    awaited: ReplicaSet,
    /// Whether this incarnation was a member of a view that worked.
    has_worked: bool,
    /// When this replica was last seen to be a witness.
    witnessed: Option<Instant>,
    /// When it last looked, and when its last pause ended.
    looked: Option<Instant>,
    woke: Option<Instant>,
}

/// The starts that nobody has vouched for, this replica's own included.
#[derive(Clone, Copy, Debug)]
struct Starts {
    first: Instant,
    last: Instant,
    replicas: ReplicaSet,
}

impl StartWait {
    pub(super) fn note_start(&mut self, now: Instant, id: ReplicaId) {
        let none = Starts { first: now, last: now, replicas: ReplicaSet::EMPTY };
        let starts = self.starts.get_or_insert(none);
        // A crash loop must not prolong the wait for ever.
        if !starts.replicas.contains(id) {
            starts.last = now;
            starts.replicas.insert(id);
        }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.starts.is_some()
    }
}

impl Replica {
    /// With each heartbeat: whether this replica is still a witness, or has become one.
    pub(in crate::core::replica) fn watch_witness(&mut self, now: Instant) {
        let silence = self.config.silence;
        let wait = &mut self.own_disk.start_wait;
        if wait.looked.replace(now).is_some_and(|last| now.since(last) > silence) {
            wait.woke = Some(now);
        }
        // What arrives after a pause has waited in the socket, and can show a view that has long ended.
        let is_awake = wait.woke.is_none_or(|woke| now.since(woke) > silence * 2);
        let has_begun =
            self.status.view().is_some_and(|view| self.log.delivered_through() >= view.start);
        let works = is_awake && has_begun && self.suspects(now, &self.links(now)).is_empty();
        let is_known = |id| self.peers.is_heard_or_down(id, now, silence, REFUSAL_LASTS);
        let in_touch = || self.known().filter(is_known) | ReplicaSet::of(self.me.id);
        let is_witness = works || self.is_witness(now) && self.quorum().is_met_by(in_touch());
        self.warn_of_absent(now);
        let wait = &mut self.own_disk.start_wait;
        wait.witnessed = is_witness.then_some(now);
        if works || has_begun && wait.starts.is_some_and(|it| it.last < self.status_since) {
            (wait.starts, wait.has_worked) = (None, true);
        }
    }

    /// Says once that the wait has run out.
    fn warn_of_absent(&mut self, now: Instant) {
        let awaited = self.awaited_at_start(now);
        let before = std::mem::replace(&mut self.own_disk.start_wait.awaited, awaited);
        let is_over = self.open_starts(now).is_some_and(|it| !self.start_wait_lasts(it.first, now));
        let absent: Vec<_> = (before - awaited - self.connected(now)).iter().collect();
        if is_over && !absent.is_empty() {
            tracing::warn!(
                replica = %self.me.id,
                "no longer waiting for {}: if a disk is an old copy, answered calls can now be lost", in_words(&absent)
            );
        }
    }

    fn is_witness(&self, now: Instant) -> bool {
        self.own_disk.start_wait.witnessed.is_some_and(|at| now.since(at) <= self.config.silence)
    }

    /// Another replica is heard in a new incarnation.
    pub(in crate::core::replica) fn note_start_of_other(&mut self, now: Instant, id: ReplicaId) {
        if !self.is_witness(now) {
            self.own_disk.start_wait.note_start(now, id);
        }
    }

    /// Follows KNOWN. The previous release does not know the chunk.
    pub(super) fn vouch_for(&mut self, now: Instant, id: ReplicaId) {
        if let Some(incarnation) = self.peers.incarnation_of(id)
            && self.is_witness(now)
            && self.level_of(id) >= Some(Level::V0_7)
        {
            self.outbox.for_one_once(id, Chunk::Vouch { incarnation });
        }
    }

    /// A witness would know it if this replica's disk were an old copy.
    pub(in crate::core::replica) fn on_vouch(&mut self, from: ReplicaId, of: Incarnation) {
        if of == self.me.incarnation && self.disk_checked_by(from) && !self.waits_for_all() {
            self.view_attention |= self.own_disk.start_wait.starts.take().is_some();
        }
    }

    fn waits_for_all(&self) -> bool {
        self.config.waits_for_all && !self.own_disk.start_wait.has_worked
    }

    /// Whether a wait that began then still lasts. An operator who has accepted a loss knows that nobody else comes.
    fn start_wait_lasts(&self, began: Instant, now: Instant) -> bool {
        (self.waits_for_all() || now.since(began) < self.config.start_wait)
            && self.own_disk.state != DiskState::Accepted
            && !planted!(self, HastyStart)
    }

    /// None if all that have started are gone again: no old copy can take part then.
    fn open_starts(&self, now: Instant) -> Option<Starts> {
        self.own_disk.start_wait.starts.filter(|it| !(it.replicas & self.connected(now)).is_empty())
    }

    /// The replicas without which this one neither promises nor proposes yet.
    pub(in crate::core::replica) fn awaited_at_start(&self, now: Instant) -> ReplicaSet {
        let Some(Starts { first, .. }) = self.open_starts(now) else { return ReplicaSet::EMPTY };
        let wanted = if self.waits_for_all() || self.is_restored_and_unused() {
            self.quorum().all()
        } else if self.start_wait_lasts(first, now) {
            self.quorum().all() & self.log.incarnations().last_members()
        } else {
            return ReplicaSet::EMPTY;
        };
        let is_there = |id| id == self.me.id || self.disk_checked_by(id);
        wanted - self.connected(now).filter(is_there)
    }

    /// The replicas whose promises a proposal needs, however late they are: one can have the only whole log. That includes those
    /// that were heard to start, and have fallen silent again.
    pub(in crate::core::replica) fn needed_at_start(&self, now: Instant) -> ReplicaSet {
        let starts = self.open_starts(now).filter(|it| self.start_wait_lasts(it.last, now));
        let heard = starts.map_or(ReplicaSet::EMPTY, |it| it.replicas | self.connected(now));
        (heard & self.quorum().all()) - self.peers.leaving()
    }

    /// Whether `restore` made this disk, and its cluster has had no view as far as the disk knows.
    pub(super) fn is_restored_and_unused(&self) -> bool {
        self.own_disk.state == DiskState::Sound
            && self.log.last_view().is_of_restored_cluster()
            && self.log.incarnations().last_members().is_empty()
    }

    /// The replicas that were restored from another backup than this unused disk.
    pub(in crate::core::replica) fn of_other_backups(&self, now: Instant) -> ReplicaSet {
        if !self.is_restored_and_unused() {
            return ReplicaSet::EMPTY;
        }
        let differs = |promised: ViewNumber| promised.is_of_other_backup(self.log.last_view());
        self.connected(now).filter(|id| differs(self.peers.promised_by(id)))
    }

    /// For people; none if this replica waits for nobody.
    pub(super) fn describe_start_wait(&self, now: Instant) -> Option<String> {
        let awaited: Vec<_> = self.awaited_at_start(now).iter().collect();
        let first = self.open_starts(now).filter(|_| !awaited.is_empty())?.first;
        let awaited = in_words(&awaited);
        Some(if self.is_restored_and_unused() {
            format!("first start after a restore: waiting for {awaited}, since all are needed")
        } else if self.waits_for_all() {
            format!("--wait-for-all: it waits to hear from {awaited}")
        } else {
            let left = self.config.start_wait.saturating_sub(now.since(first)).as_secs_f64().ceil();
            format!("it waits up to {left} s more for {awaited}, in case a disk is an old copy")
        })
    }
}
