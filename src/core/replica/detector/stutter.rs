//! Replicas that pause again and again: a process that gets too little CPU, or a machine that swaps. They are never silent
//! for long. But all members wait for each of their turns, so the ring is as slow as they are.
//!
//! The rule: a member is removed if it is paused for more than a fifth of the time, that amounts to a second in all, and a
//! majority of members is four times as steady. It is added again once it has run steadily.

use std::time::Duration;

use crate::core::messages::wire::Heard;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::view::View;
use crate::model::types::{Instant, ReplicaId, Seq};

/// Pauses of up to the elapsed time divided by this are forgiven.
const FORGIVEN: u32 = 5;
/// A member counts as steady if its own pauses and lag are at most the suspect's pauses divided by this.
const STEADIER: u32 = 4;

/// For how long a condition held lately: a leaky bucket.
#[derive(Clone, Copy, Debug, Default)]
struct Lately {
    level: Duration,
    at: Instant,
}

impl Lately {
    /// The condition held for `longer`. The level never exceeds `most`.
    fn add(&mut self, now: Instant, longer: Duration, most: Duration) {
        *self = Self { level: (self.level(now) + longer).min(most), at: now };
    }

    /// Raises the present level to at least `least`, without changing when the condition last held.
    fn raise(&mut self, now: Instant, least: Duration) {
        self.level = self.level.max(least + now.since(self.at) / FORGIVEN);
    }

    fn level(self, now: Instant) -> Duration {
        self.level.saturating_sub(now.since(self.at) / FORGIVEN)
    }
}

/// How steadily all replicas run, this one included.
#[derive(Debug)]
pub(super) struct Steadiness {
    replicas: Vec<Steady>,
    /// What was delivered here at the last heartbeat.
    delivered: Seq,
}

/// How steadily one replica runs.
#[derive(Clone, Copy, Debug, Default)]
struct Steady {
    /// When any replica last heard it, as far as is known here. If only one link is bad, the others still hear it.
    heard: Instant,
    stood_still: Lately,
    /// For how long its disk lagged behind what was delivered. If a majority needed it, it would hold up all members.
    lagged: Lately,
}

impl Steadiness {
    pub(super) fn new(replicas: usize) -> Self {
        Self { replicas: vec![Steady::default(); replicas], delivered: Seq(0) }
    }

    pub(super) fn forget(&mut self, id: ReplicaId) {
        self.replicas[id.index()] = Steady::default();
    }
}

impl Replica {
    /// If this replica's heartbeat is overdue, it may have been paused itself. The others are not to blame for what it did
    /// not hear meanwhile.
    pub(in crate::core::replica) fn note_own_pause(&mut self, now: Instant) {
        let late = now.since(self.detector.heartbeat_due);
        if late <= self.config.heartbeat_interval / 2 {
            return;
        }
        let own = &mut self.detector.steadiness.replicas[self.me.id.index()];
        // All waiting events are handled before the heartbeat is sent. The pause must count only once.
        let stood_still = late.min(now.since(own.heard)).min(self.config.silence);
        own.stood_still.add(now, stood_still, self.config.view_timeout * 2);
        own.heard = now;
        let others = self.detector.steadiness.replicas.iter_mut();
        others.filter(|one| one.heard > Instant::default()).for_each(|one| one.heard = now);
    }

    /// Another replica was heard, here or by a third one. The gap since it was last heard shows whether it was paused.
    pub(in crate::core::replica) fn note_heard(
        &mut self,
        now: Instant,
        id: ReplicaId,
        at: Instant,
    ) {
        let expected = self.config.heartbeat_interval * 2;
        let one = &mut self.detector.steadiness.replicas[id.index()];
        let gap = at.since(one.heard);
        if gap > expected && one.heard > Instant::default() {
            // A gap beyond the silence timeout made it a suspect anyway.
            let stood_still = gap.min(self.config.silence) - expected;
            one.stood_still.add(now, stood_still, self.config.view_timeout * 2);
        }
        one.heard = one.heard.max(at);
    }

    /// Another replica says which replicas it heard, and how long ago.
    pub(super) fn note_heard_by_others(&mut self, now: Instant, heard: &[Heard]) {
        for Heard { replica, held_for, .. } in heard {
            if *replica != self.me.id {
                self.note_heard(now, *replica, now - Duration::from_micros((*held_for).into()));
            }
        }
    }

    /// Once in each heartbeat interval, notes the members whose disks are behind what was delivered an interval ago.
    pub(in crate::core::replica) fn watch_disks(&mut self, now: Instant) {
        let Some(view) = self.status.view() else {
            return;
        };
        for member in &view.members {
            let own = member.id == self.me.id;
            let durable = if own {
                self.log.durable_through()
            } else {
                self.status.ring().acks.of(member.id)
            };
            if durable < self.detector.steadiness.delivered {
                let lagged = &mut self.detector.steadiness.replicas[member.id.index()].lagged;
                lagged.add(now, self.config.heartbeat_interval, self.config.view_timeout * 2);
            }
        }
        self.detector.steadiness.delivered = self.log.delivered_through();
    }

    /// Whether a member must be removed because it pauses again and again, and has just done so.
    pub(super) fn stutters(&self, id: ReplicaId, view: &View, now: Instant) -> bool {
        // If syncs take long, a change of view costs more than it gains.
        let bound = self.config.view_timeout.max(self.sync_time.bound() * 10);
        let last = self.detector.steadiness.replicas[id.index()].stood_still.at;
        now.since(last) < self.config.view_timeout / 2 && self.is_unsteady(id, view, now, bound)
    }

    /// A member was removed. If this replica saw it pause just now, its level is raised: too high to be added, but too low
    /// to be removed. Other members may have watched it for longer, and would remove it again at once.
    pub(super) fn take_for_unsteady(&mut self, id: ReplicaId, now: Instant) {
        let unit = self.config.view_timeout;
        let stood_still = &mut self.detector.steadiness.replicas[id.index()].stood_still;
        if now.since(stood_still.at) < unit / 2 && stood_still.level(now) > unit / STEADIER {
            stood_still.raise(now, unit * 3 / 4);
        }
    }

    /// Whether a replica was paused for more than `bound` lately, while a majority of the members runs steadily and makes
    /// progress without it.
    pub(super) fn is_unsteady(
        &self,
        id: ReplicaId,
        view: &View,
        now: Instant,
        bound: Duration,
    ) -> bool {
        let of = |id: ReplicaId| self.detector.steadiness.replicas[id.index()];
        let level = of(id).stood_still.level(now);
        if level <= bound
            || self.is_undelivered_for(now, self.config.view_timeout)
            || planted!(self, PatientWithStutter)
        {
            return false;
        }
        let is_steady = |other: &ReplicaId| {
            let amiss = of(*other).stood_still.level(now).max(of(*other).lagged.level(now));
            *other != id
                && view.incarnation_of(*other).is_some()
                && amiss <= level / STEADIER
                && (*other == self.me.id || self.unreachable(*other, now).is_none())
        };
        self.quorum().is_met_by(self.replicas().filter(is_steady).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standing_still_now_and_then_is_forgiven() {
        let ms = Duration::from_millis;
        let most = ms(2_000);
        let after = |stands: u64, each: u64, times: u64| {
            let (mut lately, mut now) = (Lately::default(), Instant(0) + ms(10_000));
            for _ in 0..times {
                now = now + ms(each);
                lately.add(now, ms(stands), most);
            }
            (lately, now)
        };
        assert!(after(200, 10_000, 100).0.level <= ms(200), "a long pause now and then");
        assert!(after(19, 100, 1_000).0.level <= ms(20), "short ones, for less than a fifth");
        let (lately, now) = after(50, 100, 60);
        assert!(lately.level(now) > ms(1_000), "half of the time, for 6 s");
        assert_eq!(after(50, 100, 1_000).0.level, most, "no more is remembered");
        assert_eq!(lately.level(now + 5 * most), ms(0), "and not for longer");
    }
}
