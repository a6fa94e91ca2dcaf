//! Replicas that are slow: far away, or paused again and again, as under a CPU limit. The ring would wait for each of their
//! turns. So a view can make them passive: they store and ack, but take no turns (docs/internals/protocol.md, V9).
//!
//! A turn takes a round trip, and the time until the replica runs. Heartbeats measure both, also for a passive member and on
//! an idle cluster.

use std::mem::take;
use std::time::Duration;

use crate::core::messages::wire::Chunk;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::view::View;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId, ReplicaSet};

/// A replica lags if its delay is more than 1.5 times that of a majority, plus this. Less is not worth a change of view.
const MARGIN: Duration = Duration::from_millis(4);
/// It is slow once it has lagged in this many periods more than it kept up.
const SLOW_AFTER: u8 = 4;
/// It then stays slow until it has kept up in this many periods more than it lagged.
const STEADY_AFTER: u8 = 20;

/// What this replica has measured of the others, and whom they find slow.
#[derive(Debug, Default)]
pub(super) struct Slowness {
    replicas: [Observed; MAX_SLOTS],
    /// The replicas that this one finds slow.
    slow: ReplicaSet,
    period_began: Instant,
}

#[derive(Clone, Copy, Debug, Default)]
struct Observed {
    /// Its heartbeats in this period, and how late they were in all.
    heartbeats: u32,
    late: Duration,
    /// The quickest round trip in this period. The others may have waited for a pause of this replica.
    distance: Option<Duration>,
    /// Rises with each period in which it lags, and falls with each other one.
    score: u8,
    /// The replicas that it finds slow, and when it said so.
    says: (ReplicaSet, Instant),
}

impl Slowness {
    /// The slot now has another machine, or none.
    pub(super) fn forget(&mut self, id: ReplicaId) {
        self.replicas[id.index()] = Observed::default();
        self.slow = self.slow - ReplicaSet::of(id);
    }

    /// A heartbeat has arrived. `round_trip` is the latest one that was measured.
    pub(super) fn note_heartbeat(&mut self, from: ReplicaId, round_trip: Option<Duration>) {
        let one = &mut self.replicas[from.index()];
        one.heartbeats += 1;
        one.distance = one.distance.into_iter().chain(round_trip).min();
    }

    /// Compares each replica with the nearest voters that make a majority with this one. If this replica is the far one, or
    /// all are slow, then all delays are alike, and nobody lags.
    fn end_period(&mut self, me: ReplicaId, voters: ReplicaSet) {
        let delays = self.replicas.each_mut().map(|one| {
            let late = take(&mut one.late).checked_div(take(&mut one.heartbeats));
            Some(one.distance.take()? + late?)
        });
        let others = voters - ReplicaSet::of(me);
        let mut nearest: Vec<_> = others.iter().filter_map(|id| delays[id.index()]).collect();
        nearest.sort_unstable();
        let Some(usual) = voters.majority().checked_sub(2).and_then(|last| nearest.get(last))
        else {
            return;
        };
        for id in ReplicaSet::ANY.iter() {
            let (Some(delay), score) = (delays[id.index()], &mut self.replicas[id.index()].score)
            else {
                continue;
            };
            let lags = delay > *usual * 3 / 2 + MARGIN;
            *score = if lags { (*score + 1).min(STEADY_AFTER) } else { score.saturating_sub(1) };
            if *score == 0 {
                self.slow = self.slow - ReplicaSet::of(id);
            } else if *score == SLOW_AFTER && !self.slow.contains(id) {
                *score = STEADY_AFTER;
                self.slow.insert(id);
            }
        }
    }
}

impl Replica {
    /// A heartbeat is due. Tells the others how late it is and which replicas are slow, if there is anything to tell.
    pub(in crate::core::replica) fn tell_slowness(&mut self, now: Instant) {
        let (voters, slowness) = (self.quorum().voters, &mut self.detector.slowness);
        if now.since(slowness.period_began) >= self.config.slowness_period {
            slowness.period_began = now;
            slowness.end_period(self.me.id, voters);
        }
        let late = now.since(self.detector.heartbeat_due);
        let (late_ms, slow) = (u8::try_from(late.as_millis()).unwrap_or(u8::MAX), slowness.slow);
        if late_ms > 0 || !slow.is_empty() {
            self.outbox.for_all(Chunk::Slowness { late_ms, slow });
        }
    }

    pub(in crate::core::replica) fn on_slowness(
        &mut self,
        now: Instant,
        from: ReplicaId,
        late_ms: u8,
        slow: ReplicaSet,
    ) {
        let one = &mut self.detector.slowness.replicas[from.index()];
        one.late += Duration::from_millis(late_ms.into());
        one.says = (slow, now);
    }

    /// Which of these members should take no turns. A majority must find a member slow, and then all must find it steady
    /// again. So members that disagree cannot undo each other's views.
    pub(in crate::core::replica) fn passive_among(
        &self,
        now: Instant,
        members: ReplicaSet,
        voters: ReplicaSet,
    ) -> ReplicaSet {
        if planted!(self, PatientWithSlow) {
            return ReplicaSet::EMPTY;
        }
        let slowness = &self.detector.slowness;
        let says = |id: ReplicaId| match slowness.replicas[id.index()].says {
            _ if id == self.me.id => slowness.slow,
            (slow, at) if now.since(at) <= self.config.view_timeout => slow,
            _ => ReplicaSet::EMPTY,
        };
        let before = self.latest_ring().map_or(ReplicaSet::EMPTY, |ring| ring.view().passive);
        let passive = members.filter(|id| {
            let accusers = members.filter(|other| says(other).contains(id));
            let one_suffices = before.contains(id) || planted!(self, OneFindsSlow);
            voters.has_majority_in(accusers) || one_suffices && !accusers.is_empty()
        });
        if voters.has_majority_in(members - passive) { passive } else { ReplicaSet::EMPTY }
    }

    /// The passive members that the view should have instead, if a change is worth its cost. It is not while syncs take long.
    pub(super) fn other_passive(&self, now: Instant, view: &View) -> Option<ReplicaSet> {
        let passive = self.passive_among(now, view.set(), view.quorum.voters);
        (passive != view.passive
            && now.since(self.status_since) > self.config.slowness_period
            && self.log.delivered_through() >= view.start
            && self.sync_time.bound() <= self.config.view_timeout / 4
            && !self.is_undelivered_for(now, self.config.view_timeout))
        .then_some(passive)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which of replicas 1 and up are slow after so many periods with these delays, in milliseconds.
    fn slow_after(slowness: &mut Slowness, periods: u8, delays: &[u64]) -> Vec<u8> {
        let voters = ReplicaSet::below(delays.len() + 1);
        for _ in 0..periods {
            for (id, delay) in voters.iter().skip(1).zip(delays).filter(|(_, delay)| **delay > 0) {
                slowness.note_heartbeat(id, Some(Duration::from_millis(*delay)));
            }
            slowness.end_period(ReplicaId(0), voters);
        }
        slowness.slow.iter().map(|id| id.0).collect()
    }

    #[test]
    fn only_a_minority_that_is_far_behind_the_rest_is_slow() {
        for (case, delays, slow) in [
            ("one is far", &[2, 40][..], &[2][..]),
            ("all are far", &[40, 40], &[]),
            ("three regions", &[60, 90], &[]),
            ("one is a little busy", &[1, 5], &[]),
            ("two of five are far", &[2, 40, 2, 40], &[2, 4]),
            ("a far one is needed", &[2, 40, 40, 40], &[]),
            ("the near one is down", &[0, 40], &[]),
        ] {
            assert_eq!(slow_after(&mut Slowness::default(), 30, delays), slow, "{case}");
        }
    }

    #[test]
    fn a_verdict_takes_seconds_and_lasts_longer() {
        let (slowness, none) = (&mut Slowness::default(), [0; 0]);
        for _ in 0..10 {
            assert_eq!(slow_after(slowness, SLOW_AFTER - 1, &[2, 40]), none, "a short spell");
            slow_after(slowness, SLOW_AFTER - 1, &[2, 2]);
        }
        assert_eq!(slow_after(slowness, SLOW_AFTER, &[2, 40]), [2]);
        assert_eq!(slow_after(slowness, 100, &[2, 0]), [2], "silence is no steadiness");
        assert_eq!(slow_after(slowness, STEADY_AFTER - 1, &[2, 2]), [2]);
        assert_eq!(slow_after(slowness, 1, &[2, 2]), none);
    }
}
