//! Whether calls can be answered here, and why not.

use super::Replica;
use super::status::Status;
use crate::core::messages::event::{Readiness, Reason, Unavailable};
use crate::core::messages::wire::Dropped;
use crate::model::types::{Instant, in_words};

impl Replica {
    /// Why calls are refused on arrival, if they are.
    pub(super) fn cannot_answer(&self, now: Instant) -> Option<(Unavailable, String)> {
        if self.leaving {
            return Some((Unavailable::ShuttingDown, "it is stopping".to_owned()));
        }
        if let Some(why) = self.describe_removal() {
            return Some((Unavailable::Removed, why));
        }
        if let Some(why) = self.describe_id_in_use() {
            return Some((Unavailable::NoView, why));
        }
        if let Some((refusal, detail)) = self.lacks_majority(now) {
            // The others may run, and be as silent as this one.
            return Some(match &self.readiness {
                Readiness::NotReady(Reason::Joining, why) => (refusal, why.clone()),
                _ => (refusal, detail),
            });
        }
        match (&self.status, &self.readiness) {
            (Status::Outside(_), Readiness::NotReady(_, why)) => {
                Some((Unavailable::NoView, why.clone()))
            }
            _ => None,
        }
    }

    /// The refusal, if this replica does not reach a majority that can take part. It lists the replicas that it reaches.
    pub(super) fn lacks_majority(&self, now: Instant) -> Option<(Unavailable, String)> {
        let (connected, leaving, quorum) =
            (self.connected(now), self.peers.leaving(), self.quorum());
        if quorum.is_met_by(connected - leaving) {
            return None;
        }
        let voters = if quorum.voters.has_majority_in(connected - leaving) {
            quorum.before
        } else {
            quorum.voters
        };
        let reachable: Vec<_> = (connected & voters).iter().collect();
        let unable: Vec<_> = (connected & voters & leaving).iter().collect();
        let (reached, replicas, needed) = (reachable.len(), voters.len(), voters.majority());
        let mut detail =
            format!("no majority: it reaches {reached} of {replicas} replicas and needs {needed}");
        if !unable.is_empty() {
            detail += &format!(", but {} cannot take part", in_words(&unable));
        }
        detail += &self.describe_rejected(now);
        Some((Unavailable::NoMajority { reachable }, detail))
    }

    /// Why datagrams were rejected lately, as the end of a sentence for people; empty if none were.
    pub(super) fn describe_rejected(&self, now: Instant) -> String {
        let rejected = |dropped: Dropped| format!("; it rejects datagrams {}", dropped.in_words());
        self.rejects(now).map(rejected).unwrap_or_default()
    }

    /// Whether the connected replicas are a majority without those that are still catching up.
    fn has_majority_of_use(&self, now: Instant) -> bool {
        self.quorum().is_met_by(self.connected(now) & self.of_use())
    }

    /// Why calls cannot be answered, if they cannot.
    fn obstacle(&self, now: Instant) -> Option<(Reason, String)> {
        let because = |reason, why: &str| Some((reason, why.to_owned()));
        if self.leaving {
            return because(Reason::Stopping, "it is stopping");
        }
        if let Some(why) = self.describe_removal() {
            return Some((Reason::Removed, why));
        }
        if self.is_mute() {
            let why = "its data directory is empty: if it had data, check its mount; otherwise it waits for 'ftqueue init', or \
                       to be added by 'ftqueue replicas set'";
            let added = "it waits to be added to the cluster: see 'ftqueue replicas set --help'";
            let why = if self.has_new_disk() { why } else { added };
            return Some((Reason::Joining, why.to_owned() + &self.describe_rejected(now)));
        }
        if self.own_disk.is_full() {
            return because(Reason::StorageFull, "its disk is full");
        }
        match self.lacks_space() {
            Some(reason @ Reason::MemoryFull) => {
                return because(
                    reason,
                    "its memory is too small for the queues: give it more, or let workers drain them",
                );
            }
            Some(reason) => return because(reason, "its disk is nearly full"),
            None => {}
        }
        if self.disk_hangs() {
            let seconds = self.config.ack_timeout.as_secs();
            let why = format!("its disk hangs: no write has finished for over {seconds} s");
            return Some((Reason::DiskStalled, why));
        }
        if matches!(self.status, Status::Outside(_))
            && let Some(obstacle) = self.why_no_part(now)
        {
            return Some(obstacle);
        }
        if let Some((_, detail)) = self.lacks_majority(now) {
            return Some((Reason::NoMajority, detail));
        }
        match &self.status {
            Status::Member(_) if !self.has_majority_of_use(now) => {
                because(Reason::NoMajority, "no majority yet: other replicas are still catching up")
            }
            Status::Member(ring) if self.log.delivered_through() >= ring.view().start => None,
            Status::Member(ring) => {
                let why = format!("view {} is beginning", ring.view().number);
                Some((Reason::ChangingView, why))
            }
            Status::Outside(_) if self.counters.impossible_views > 0 => because(
                Reason::Diverged,
                "it has operations that the other replicas lack: was a loss accepted without it? see 'ftqueue recover --help'",
            ),
            Status::Outside(learner) => Some(match self.copies.in_progress() {
                Some(copying) => (Reason::CatchingUp, copying.describe()),
                None => learner.describe(),
            }),
            // It tries to join again and again. Only a view that takes it shows that this is over.
            Status::Changing(_) | Status::Installing(_)
                if let Readiness::NotReady(Reason::Diverged, why) = &self.readiness =>
            {
                because(Reason::Diverged, why)
            }
            Status::Changing(change) => {
                let why = format!("the replicas are agreeing on view {}", change.number);
                Some((Reason::ChangingView, why))
            }
            Status::Installing(install) => {
                let why = format!("installing view {}", install.new_view.view.number);
                Some((Reason::ChangingView, why))
            }
        }
    }

    /// Judges again whether calls can be answered.
    pub(super) fn assess_readiness(&mut self, now: Instant) {
        let readiness = match self.obstacle(now) {
            Some((reason, why)) => Readiness::NotReady(reason, why),
            None => Readiness::Ready,
        };
        // Calls wait while the view changes. That is no reason to send callers away.
        let passing =
            matches!(self.status, Status::Changing(_) | Status::Installing(_) | Status::Member(_))
                && self.readiness == Readiness::Ready
                && !self.leaving
                && !matches!(readiness, Readiness::NotReady(Reason::Removed, _))
                && self.lacks_space().is_none()
                && !self.disk_hangs()
                && self.lacks_majority(now).is_none()
                && now.since(self.status_since) < self.config.view_timeout;
        if self.readiness != readiness && !passing {
            if (self.readiness == Readiness::Ready) != (readiness == Readiness::Ready) {
                // Only a switch between ready and not ready restarts the time. The reason and its progress can change
                // constantly.
                self.readiness_since = now;
            }
            self.readiness = readiness;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::model::types::{Incarnation, ReplicaId};

    #[test]
    fn another_reason_is_no_other_time_since_when_it_does_not_serve() {
        let config = Config::new(ReplicaId(0), 3).unwrap();
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let began = Instant(1);
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, began);
        let before = replica.readiness().clone();
        let later = began + Duration::from_secs(9);
        replica.own_disk.set_full(true);
        replica.assess_readiness(later);
        assert_ne!(*replica.readiness(), before);
        assert_eq!(replica.report(later).readiness_for, Duration::from_secs(9));
    }
}
