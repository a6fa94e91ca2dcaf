//! While replicas are upgraded one by one, some cannot decode the operations that others know. So each operation has a
//! level, and each replica announces the highest that it knows. The service decides what follows from that.

use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Incarnation, Level, MAX_SLOTS, Member, ReplicaId};

/// The first byte of the newest datagrams that release 0.2.0 opens.
const VERSION_BEFORE: u8 = 7;

/// What is known of the others' levels.
#[derive(Debug, Default)]
pub(super) struct Upgrade {
    /// The highest level that each replica has shown, and in which incarnation. Its next incarnation may run the previous
    /// release.
    known: [Option<(Incarnation, Level)>; MAX_SLOTS],
}

impl Replica {
    /// Whether this replica acts as one of release 0.2.0, which would not open this datagram.
    pub(super) fn is_too_new(&self, datagram: &[u8]) -> bool {
        self.config.level < Level::WIDE && datagram.first() > Some(&VERSION_BEFORE)
    }

    /// A replica has shown that it knows at least this level.
    pub(in crate::core::replica) fn note_level(&mut self, sender: Member, level: Level) {
        let known = &mut self.datagrams.upgrade.known[sender.id.index()];
        let before = known.filter(|(incarnation, _)| {
            *incarnation == sender.incarnation || planted!(self, OverlookDowngrade)
        });
        *known = Some((sender.incarnation, before.map_or(level, |(_, before)| before.max(level))));
    }

    /// The highest level that a replica is known to know.
    pub(in crate::core::replica) fn level_of(&self, id: ReplicaId) -> Level {
        if id == self.me.id {
            return self.config.level;
        }
        self.datagrams.upgrade.known[id.index()].map_or(Level::INTEGERS, |(_, level)| level)
    }

    /// Whether all datagrams leave in the newest version.
    pub(super) fn speaks_new(&self) -> bool {
        self.service.state().level() >= Level::WIDE
            || !self.configuration().is_first()
            || self.config.level >= Level::WIDE
                && self.replicas().all(|id| self.level_of(id) >= Level::WIDE)
    }

    /// Whether a replica takes part that knows no fragments, as far as is known.
    pub(in crate::core::replica) fn hears_release_before(&self) -> bool {
        self.service.state().level() < Level::WIDE
            && self.replicas().any(|id| self.level_of(id) == Level::WORK)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::wire::{ClusterId, ClusterKey};
    use crate::model::types::Instant;

    #[test]
    fn a_replica_that_was_put_back_to_the_release_before_is_waited_for() {
        let config = Config::new(ReplicaId(0), 3).unwrap();
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let mut after = |id, incarnation, level| {
            replica.note_level(
                Member { id: ReplicaId(id), incarnation: Incarnation(incarnation) },
                level,
            );
            Vec::from_iter(replica.replicas().filter(|id| replica.level_of(*id) < Level::WIDE))
        };
        let (one, two) = (ReplicaId(1), ReplicaId(2));
        assert_eq!(after(1, 8, Level::WIDE), [two]);
        assert_eq!(after(2, 8, Level::WIDE), []);
        // Most datagrams leave in the old version until all speak the new one.
        assert_eq!(after(2, 8, Level::WORK), []);
        assert_eq!(after(1, 9, Level::WORK), [one]);
        assert_eq!(after(1, 9, Level::WIDE), []);
    }
}
