//! While replicas are upgraded one by one, some cannot decode the operations that others know. So each operation has a level,
//! and each replica tells the highest that it knows. Once all know a higher one, the members raise the level of the state. From
//! then on no replica of the release before takes part.

use crate::event::Unavailable;
use crate::operation::{Operation, Upkeep};
use crate::planted::planted;
use crate::replica::Replica;
use crate::types::{Incarnation, Level, MAX_PLACES, Member, ReplicaId};

/// The first byte of the newest datagrams that release 0.2.0 opens.
const VERSION_BEFORE: u8 = 7;

/// What is known of the others' levels.
#[derive(Debug, Default)]
pub(super) struct Upgrade {
    /// The highest level that each replica has shown, and in which incarnation. The next one may run the release before.
    known: [Option<(Incarnation, Level)>; MAX_PLACES],
    /// The level to which this replica has asked to raise the state.
    asked: Option<Level>,
}

impl Replica {
    /// Whether this replica acts as one of release 0.2.0, which would not open this datagram.
    pub(super) fn is_too_new(&self, datagram: &[u8]) -> bool {
        self.config.level < Level::WIDE && datagram.first() > Some(&VERSION_BEFORE)
    }

    /// A replica has shown that it knows at least this level.
    pub(in crate::replica) fn note_level(&mut self, sender: Member, level: Level) {
        let known = &mut self.datagrams.upgrade.known[sender.id.index()];
        let before = known
            .filter(|(life, _)| *life == sender.incarnation || planted!(self, OverlookDowngrade));
        *known = Some((sender.incarnation, before.map_or(level, |(_, before)| before.max(level))));
    }

    /// The highest level that a replica is known to know.
    pub(in crate::replica) fn level_of(&self, id: ReplicaId) -> Level {
        if id == self.me.id {
            return self.config.level;
        }
        self.datagrams.upgrade.known[id.index()].map_or(Level::INTEGERS, |(_, level)| level)
    }

    /// The highest level that can be used: the state has it, or all replicas know it.
    fn usable_level(&self) -> Level {
        let of_all =
            self.replicas().map(|id| self.level_of(id)).fold(self.config.level, Level::min);
        of_all.max(self.queues.level())
    }

    /// Whether all datagrams leave in the newest version.
    pub(super) fn speaks_new(&self) -> bool {
        self.queues.level() >= Level::WIDE
            || !self.configuration().is_first()
            || self.usable_level() >= Level::WIDE
    }

    /// Whether a replica takes part that knows no fragments, as far as is known.
    pub(in crate::replica) fn hears_release_before(&self) -> bool {
        self.queues.level() < Level::WIDE
            && self.replicas().any(|id| self.level_of(id) == Level::WORK)
    }

    /// A replica that is away may be on its way back to the release before.
    pub(in crate::replica) fn raise_level_if_all_take_part(&mut self) {
        if let Some(ring) = self.status.membership()
            && ring.view().set() == self.known()
            && ring.acks.held_by_members() >= ring.view().start
        {
            self.raise_level();
        }
    }

    /// Asks to raise the level of the state, if all replicas know a higher one. That leaves before all operations that wait, so
    /// it is in every log before those that need it.
    pub(in crate::replica) fn raise_level(&mut self) {
        // The first call of `Queues` raises it to `WORK` by itself.
        let reached = self.datagrams.upgrade.asked.unwrap_or(Level::WORK).max(self.queues.level());
        if reached >= self.config.level || !self.config.raises_level {
            return;
        }
        let level =
            if planted!(self, WidenEarly) { self.config.level } else { self.usable_level() };
        if level > reached {
            self.datagrams.upgrade.asked = Some(level);
            self.calls.unsent.add_upkeep(Upkeep::Raise { level });
        }
    }

    /// Why an operation has to wait for an upgrade, if it does.
    pub(in crate::replica) fn awaits_upgrade(
        &self,
        operation: &Operation,
    ) -> Option<(Unavailable, String)> {
        let needed = operation.level();
        if needed <= self.queues.level() {
            return None;
        }
        let waiting_for: Vec<_> =
            self.replicas().filter(|id| self.level_of(*id) < needed).collect();
        let names: Vec<String> = waiting_for.iter().map(|id| id.0.to_string()).collect();
        let detail = format!(
            "this call needs all replicas to run a version that knows it, and {} did not say so yet",
            names.join(", ")
        );
        (!waiting_for.is_empty()).then_some((Unavailable::UpgradeUnderWay { waiting_for }, detail))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::types::Instant;
    use crate::wire::{ClusterId, ClusterKey};

    #[test]
    fn a_replica_that_was_put_back_to_the_release_before_is_waited_for() {
        let config = Config::new(ReplicaId(0), 3).unwrap();
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, Instant(1));
        let operation = Operation::new(Upkeep::Raise { level: Level::WIDE }, None);
        let mut after = |id, life, level| {
            replica.note_level(Member { id: ReplicaId(id), incarnation: Incarnation(life) }, level);
            match replica.awaits_upgrade(&operation) {
                Some((Unavailable::UpgradeUnderWay { waiting_for }, _)) => waiting_for,
                other => other.map(|why| panic!("{why:?}")).unwrap_or_default(),
            }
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
