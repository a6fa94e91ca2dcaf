//! When a replica outside is added to the view. It must be near enough, and must wait longer after each failed attempt.

use std::time::Duration;

use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::view::View;
use crate::model::types::{Instant, ReplicaId, ReplicaSet, Seq};

/// An attempt to join has failed if the replica is removed again within this many view timeouts.
const MOMENT: u32 = 10;

/// How many round trips a view waits for a replica that fetches long entries. On a slow link, `join_bound` alone would be
/// seconds.
const JOIN_ROUND_TRIPS: u64 = 8;

/// When a replica may be added again.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Readmission {
    /// Its failed attempts to join: it was reachable but was not added, or was removed again soon.
    failed: Times,
    /// How often data that it should have sent did not arrive ([`super::withholding`]).
    pub(super) withheld: Times,
    member_since: Option<Instant>,
    pub(super) not_before: Instant,
    /// How far it had delivered when it was first left out of a view although it was reachable.
    left_with: Option<Seq>,
}

/// How often something happened lately.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Times {
    count: u32,
    last: Instant,
}

impl Times {
    /// The count, or 0 after a long time without another occurrence.
    pub(super) fn lately(self, now: Instant, unit: Duration) -> u32 {
        if now.since(self.last) > unit * 30 { 0 } else { self.count }
    }

    /// It happened again. Returns how long to wait before the next try: not at all after the first two, then twice as long
    /// each time.
    pub(super) fn again(&mut self, now: Instant, unit: Duration) -> Duration {
        *self = Self { count: self.lately(now, unit) + 1, last: now };
        self.wait(now, unit)
    }

    /// How long to wait at the present count.
    pub(super) fn wait(self, now: Instant, unit: Duration) -> Duration {
        match self.lately(now, unit).saturating_sub(2).min(6) {
            0 => Duration::ZERO,
            doublings => unit / 4 * (1 << doublings),
        }
    }
}

impl Readmission {
    /// Data that it should have sent did not arrive. It is kept out for a while, and longer the next time. Returns whether
    /// this was counted, which happens at most once in `unit`.
    pub(super) fn keep_out(&mut self, now: Instant, unit: Duration) -> bool {
        let news = self.withheld.count == 0 || now.since(self.withheld.last) > unit;
        if news {
            self.withheld.again(now, unit);
            self.not_before = self.not_before.max(now + unit * (4 << self.withheld.count.min(2)));
        }
        news
    }

    /// Notes whether it is a member of a new view. `there` says that it was reachable and near enough.
    fn note(&mut self, now: Instant, unit: Duration, is_member: bool, there: bool) {
        if is_member {
            self.member_since.get_or_insert(now);
            return;
        }
        let moment = |since| now.since(since) < unit * MOMENT;
        let was_member = self.member_since.take();
        let left_soon = was_member.is_some_and(moment);
        if there && was_member.is_some() && self.withheld.lately(now, unit) > 0 {
            // Another member had it removed, although it is reachable.
            self.keep_out(now, unit);
        }
        // A view without a replica that must still wait is no further failure. It starts the wait again, though, so that all
        // members end theirs together.
        if left_soon || there && self.not_before <= now {
            self.failed.again(now, unit);
        }
        if left_soon || there {
            self.not_before = self.not_before.max(now + self.failed.wait(now, unit));
        }
    }
}

impl Replica {
    /// Whether a replica outside can be added: it is near, and has waited after its failed attempts.
    pub(super) fn is_welcome(&self, id: ReplicaId, now: Instant) -> bool {
        self.is_near(id) && self.shows_that_it_learns(id, now) && self.can_be_tried(id, now)
    }

    /// Whether the next view can have a replica: it is a member now, or can be added.
    pub(in crate::core::replica) fn is_candidate(&self, id: ReplicaId, now: Instant) -> bool {
        self.status.view().is_some_and(|view| view.set().contains(id)) || self.is_welcome(id, now)
    }

    /// Whether a replica stays outside only because it is behind.
    pub(in crate::core::replica) fn must_only_catch_up(&self, id: ReplicaId, now: Instant) -> bool {
        let hears: ReplicaSet = self.peers.hears(id).into_iter().collect();
        !self.is_near(id)
            && self.can_be_tried(id, now)
            && self.status.view().is_some_and(|view| hears.includes(view.set()))
    }

    fn can_be_tried(&self, id: ReplicaId, now: Instant) -> bool {
        self.detector.readmission[id.index()].not_before <= now
    }

    /// Whether a replica that failed to join has delivered anything since. Otherwise, a replica whose disk hangs, or that
    /// receives no long datagrams, would stop all members again and again. One that proposed a later view cannot learn
    /// meanwhile, so it is tried once without this.
    fn shows_that_it_learns(&self, id: ReplicaId, now: Instant) -> bool {
        let Some(view) =
            self.status.view().filter(|view| view.start <= self.log.delivered_through())
        else {
            return true;
        };
        let before = self.detector.readmission[id.index()].left_with;
        let (promised, failed) = (self.own_disk.promised_by(id), self.failed_joins(id, now));
        before.filter(|_| failed > 0).is_none_or(|before| {
            self.peers.delivered_by(id) > before
                || failed == 1 && promised.proposer == id && promised > view.number
        })
    }

    /// Whether a replica can fetch what it lacks while a view waits: few entries, all of them still in memory.
    fn is_near(&self, id: ReplicaId) -> bool {
        let (its, own) = (self.peers.delivered_by(id), self.log.delivered_through());
        let weights = self.log.weights();
        weights.between(its, own) <= self.config.join_bound
            && weights.long_bytes_between(its, own)
                <= JOIN_ROUND_TRIPS * self.window_bytes_of(id) as u64
            && its >= self.log.trimmed_through()
    }

    /// Whether a replica can be a member of the next view without a long wait: it is one now, or near enough.
    pub(in crate::core::replica) fn is_at_hand(&self, id: ReplicaId) -> bool {
        let member = self.status.view().is_some_and(|view| view.incarnation_of(id).is_some());
        member || self.is_near(id)
    }

    /// The replicas that can count towards a majority now. While a view works, those that are far behind do not: a new view
    /// would wait for them.
    pub(in crate::core::replica) fn of_use(&self) -> ReplicaSet {
        let works =
            self.status.view().is_some_and(|view| self.log.delivered_through() >= view.start);
        let of_use = |id: &ReplicaId| *id == self.me.id || !works || self.is_at_hand(*id);
        let ids = self.replicas().filter(of_use);
        ids.collect()
    }

    /// How much longer a replica outside the view must wait, because its attempts to join failed lately.
    pub(super) fn kept_out_for(&self, id: ReplicaId, now: Instant) -> Option<Duration> {
        let view = self.status.view()?;
        let waits = self.detector.readmission[id.index()].not_before.since(now);
        (view.incarnation_of(id).is_none() && !waits.is_zero()).then_some(waits)
    }

    /// How many of a replica's attempts to join failed lately.
    pub(super) fn failed_joins(&self, id: ReplicaId, now: Instant) -> u32 {
        self.detector.readmission[id.index()].failed.lately(now, self.config.view_timeout)
    }

    /// Notes which voters are not members of the new view. If that happens repeatedly, their waits double.
    pub(in crate::core::replica) fn note_absent(&mut self, now: Instant, view: &View) {
        if planted!(self, EagerReadmission) {
            return;
        }
        let me = self.me.id;
        for id in view.quorum.voters.iter().filter(|id| *id != me) {
            let is_member = view.incarnation_of(id).is_some();
            let there = self.unreachable(id, now).is_none() && self.is_near(id);
            let (unit, delivered) = (self.config.view_timeout, self.peers.delivered_by(id));
            let readmission = &mut self.detector.readmission[id.index()];
            if is_member || there && readmission.failed.lately(now, unit) == 0 {
                readmission.left_with = None;
            }
            if there && !is_member {
                readmission.left_with.get_or_insert(delivered);
            }
            readmission.note(now, unit, is_member, there);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members that saw different failures must admit a replica at the same time, because each attempt stops all of them.
    #[test]
    fn one_that_is_kept_out_waits_with_all_and_not_for_ever() {
        let second = Duration::from_secs(1);
        let (mut one, mut now) = (Readmission::default(), Instant(0) + 100 * second);
        for _ in 0..5 {
            one.note(now, second, false, true);
            now = now.max(one.not_before);
        }
        assert_eq!(one.failed.count, 5);
        one.note(now, second, false, true);
        let wait = one.not_before.since(now);
        // Others have another view now and then, and remove it.
        for moment in 1..40 {
            let later = now + moment * second;
            let before = one.not_before;
            if later < before {
                one.note(later, second, false, true);
                assert_eq!(one.failed.count, 6, "it is kept out");
                assert!(one.not_before >= before && one.not_before <= later + wait);
            }
        }
        assert!(one.not_before < now + 40 * second);
    }

    #[test]
    fn one_that_is_a_member_for_a_moment_again_and_again_waits_longer_each_time() {
        let second = Duration::from_secs(1);
        let (mut one, mut now) = (Readmission::default(), Instant(0) + 100 * second);
        let mut stay = |one: &mut Readmission, lasts: Duration| {
            one.note(now, second, true, false);
            now = now + lasts;
            one.note(now, second, false, false);
            let wait = one.not_before.since(now);
            now = now + wait;
            wait.as_millis()
        };
        let waits: Vec<_> = (0..9).map(|_| stay(&mut one, second)).collect();
        assert_eq!(waits, [0, 0, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 16_000]);
        assert_eq!(stay(&mut one, 11 * second), 0, "that was no moment");
        assert_eq!(stay(&mut one, 40 * second), 0);
        assert_eq!(stay(&mut one, second), 0, "long quiet forgives");
    }
}
