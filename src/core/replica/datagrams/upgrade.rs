//! While replicas are upgraded one by one, some cannot decode the operations that others know. So each operation has a
//! level, and each replica announces the highest that it knows. The service decides what follows from that.

use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Incarnation, Level, MAX_SLOTS, Member, ReplicaId};

/// What the others have told of their levels.
#[derive(Debug, Default)]
pub(super) struct Upgrade {
    told: [Option<(Incarnation, Level)>; MAX_SLOTS],
}

impl Replica {
    /// A datagram has come. A new incarnation can run the previous release, so it must tell its level again.
    pub(super) fn forget_outdated_level(&mut self, sender: Member) {
        let is_kept = planted!(self, OverlookDowngrade);
        self.datagrams.upgrade.told[sender.id.index()]
            .take_if(|(incarnation, _)| *incarnation != sender.incarnation && !is_kept);
    }

    /// A replica has said which level it knows. Datagrams can overtake each other, so the highest counts.
    pub(in crate::core::replica) fn note_level(&mut self, sender: Member, level: Level) {
        let told = &mut self.datagrams.upgrade.told[sender.id.index()];
        if told.is_none() && level < Level::PREVIOUS {
            tracing::warn!(
                replica = %self.me.id, peer = %sender.id,
                "this peer has not finished its upgrade to {}, which must come first: start it with that release or a later \
                 one, and without --hold-upgrade",
                Level::PREVIOUS.release()
            );
        }
        *told = Some((sender.incarnation, told.map_or(level, |(_, before)| before.max(level))));
    }

    /// The highest level to which a replica lets the state rise; none until it has told that. The service asks this, so it
    /// cannot look at the state.
    pub(in crate::core::replica) fn level_of(&self, id: ReplicaId) -> Option<Level> {
        if id == self.me.id {
            return Some(if self.config.holds_upgrade {
                Level::PREVIOUS
            } else {
                self.config.level
            });
        }
        self.datagrams.upgrade.told[id.index()].map(|(_, level)| level)
    }

    /// The level that this replica tells the others. It can execute all that it knows, so a hold that comes too late does no harm.
    pub(in crate::core::replica) fn announced_level(&self) -> Level {
        match self.config.holds_upgrade {
            true => Level::PREVIOUS.max(self.service.state().level()),
            false => self.config.level,
        }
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
        let mut after = |incarnation, level: Option<Level>| {
            let sender = Member { id: ReplicaId(1), incarnation: Incarnation(incarnation) };
            replica.forget_outdated_level(sender);
            level.into_iter().for_each(|level| replica.note_level(sender, level));
            replica.level_of(sender.id)
        };
        let (previous, highest) = (Some(Level::PREVIOUS), Some(Level::HIGHEST));
        assert_eq!(after(8, None), None);
        assert_eq!(after(8, highest), highest);
        assert_eq!(after(8, previous), highest, "a datagram that was overtaken");
        assert_eq!(after(9, None), None);
        assert_eq!(after(9, previous), previous);
    }
}
