//! While replicas are upgraded one by one, some cannot decode the operations that others know. Those are refused until every
//! replica has shown that it speaks the new version of datagrams: now and then a heartbeat leaves in that one. Once such an
//! operation was executed nothing else is spoken, so no replica of the release before takes part any more.

use crate::operation::{Command, Operation};
use crate::planted::planted;
use crate::replica::Replica;
use crate::replica::event::Unavailable;
use crate::types::{Incarnation, MAX_REPLICAS, Member, ReplicaId};

/// Every so many heartbeats one leaves in the new version. Replicas of the release before miss it, and do not need it.
const ANNOUNCED: u64 = 8;

/// The first byte of every datagram that the release before opens.
const VERSION_BEFORE: u8 = 6;

/// What is known of the others' versions.
#[derive(Debug, Default)]
pub(super) struct Upgrade {
    /// The incarnation in which each replica was heard in the new version. The next one may run the release before.
    speak_new: [Option<Incarnation>; MAX_REPLICAS],
    heartbeats: u64,
}

impl Replica {
    /// Whether this replica acts as one of the release before, which would not open this datagram.
    pub(super) fn is_too_new(&self, datagram: &[u8]) -> bool {
        self.config.old_datagrams && datagram.first() != Some(&VERSION_BEFORE)
    }

    /// Notes in which version a replica spoke.
    pub(super) fn note_version(&mut self, sender: Member, is_new: bool) {
        let known = &mut self.datagrams.upgrade.speak_new[sender.id.index()];
        if is_new || planted!(self, WorkBeforeUpgrade) {
            *known = Some(sender.incarnation);
        } else if *known != Some(sender.incarnation) && !planted!(self, OverlookDowngrade) {
            *known = None;
        }
    }

    /// Why an operation has to wait for an upgrade, if it does.
    pub(in crate::replica) fn awaits_upgrade(
        &self,
        operation: &Operation,
    ) -> Option<(Unavailable, String)> {
        if matches!(operation.command, Command::Action(_)) || self.queues.has_worked() {
            return None;
        }
        let is_old = |id: &ReplicaId| {
            *id != self.me.id && self.datagrams.upgrade.speak_new[id.index()].is_none()
        };
        let waiting_for: Vec<ReplicaId> = self.replicas().filter(is_old).collect();
        let names: Vec<String> = waiting_for.iter().map(|id| id.0.to_string()).collect();
        let detail = format!(
            "this call needs all replicas to run a version that knows it, and {} did not say so yet",
            names.join(", ")
        );
        (!waiting_for.is_empty()).then_some((Unavailable::UpgradeUnderWay { waiting_for }, detail))
    }

    /// Chooses the version in which the next heartbeat leaves.
    pub(in crate::replica) fn announce_version(&mut self) {
        let announced = self.datagrams.upgrade.heartbeats.is_multiple_of(ANNOUNCED)
            && !self.config.old_datagrams;
        self.datagrams.upgrade.heartbeats += 1;
        self.datagrams.sealer.speak_new(announced || self.queues.has_worked());
    }

    /// Chooses the version in which all else leaves.
    pub(super) fn speak_usual_version(&mut self) {
        self.datagrams.sealer.speak_new(self.queues.has_worked());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::operation::work::Work;
    use crate::types::Instant;
    use crate::wire::{ClusterId, ClusterKey};

    #[test]
    fn a_replica_that_was_put_back_to_the_release_before_is_waited_for() {
        let config = Config::new(ReplicaId(0), 3).unwrap();
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let operation = Operation::new(Work::Ack { leases: vec![1] }, None);
        let mut after = |id, life, is_new| {
            let sender = Member { id: ReplicaId(id), incarnation: Incarnation(life) };
            replica.note_version(sender, is_new);
            match replica.awaits_upgrade(&operation) {
                Some((Unavailable::UpgradeUnderWay { waiting_for }, _)) => waiting_for,
                other => other.map(|why| panic!("{why:?}")).unwrap_or_default(),
            }
        };
        let (one, two) = (ReplicaId(1), ReplicaId(2));
        assert_eq!(after(1, 8, true), [two]);
        assert_eq!(after(2, 8, true), []);
        // Most datagrams leave in the old version until all speak the new one.
        assert_eq!(after(2, 8, false), []);
        assert_eq!(after(1, 9, false), [one]);
        assert_eq!(after(1, 9, true), []);
    }
}
