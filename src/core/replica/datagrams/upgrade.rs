//! While replicas are upgraded one by one, some cannot decode the operations that others know. So each operation has a
//! level, and each replica announces the highest that it knows. The service decides what follows from that.

use std::net::IpAddr;

use crate::core::messages::wire::Chunk;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Incarnation, Level, MAX_SLOTS, Member, ReplicaId};

/// Each heartbeat comes with `CAPACITY`, except from release 0.2.0. Losses do not explain this many without one.
const HEARTBEATS_WITHOUT_LEVEL: u32 = 100;

/// What is known of the others' levels.
#[derive(Debug, Default)]
pub(super) struct Upgrade {
    known: [Known; MAX_SLOTS],
}

/// What one incarnation has shown. The next one may run the previous release.
#[derive(Clone, Copy, Debug, Default)]
struct Known {
    incarnation: Option<Incarnation>,
    level: Level,
    /// Whether the level is from `CAPACITY`. The version of a datagram shows only a lower bound.
    is_told: bool,
    /// How many heartbeats it sent before it showed a supported level.
    heartbeats: u32,
    is_too_old: bool,
}

impl Replica {
    /// A replica has shown that it knows at least this level.
    pub(in crate::core::replica) fn note_level(&mut self, sender: Member, level: Level) {
        let known = &mut self.datagrams.upgrade.known[sender.id.index()];
        if known.incarnation != Some(sender.incarnation) && !planted!(self, OverlookDowngrade) {
            *known = Known { incarnation: Some(sender.incarnation), ..Known::default() };
        }
        known.level = known.level.max(level);
    }

    /// A replica has said which level it knows.
    pub(in crate::core::replica) fn note_told_level(&mut self, sender: Member, level: Level) {
        self.note_level(sender, level);
        self.datagrams.upgrade.known[sender.id.index()].is_told = true;
    }

    pub(in crate::core::replica) fn has_told_level(&self, id: ReplicaId) -> bool {
        id == self.me.id || self.datagrams.upgrade.known[id.index()].is_told
    }

    /// The highest level to which a replica lets the state rise. The service asks this, so it cannot look at the state.
    pub(in crate::core::replica) fn level_of(&self, id: ReplicaId) -> Level {
        if id == self.me.id {
            return if self.config.holds_upgrade { Level::PREVIOUS } else { self.config.level };
        }
        self.datagrams.upgrade.known[id.index()].level
    }

    /// The level that this replica tells the others. It can execute all that it knows, so a hold that comes too late does no harm.
    pub(in crate::core::replica) fn announced_level(&self) -> Level {
        match self.config.holds_upgrade {
            true => Level::PREVIOUS.max(self.service.state().level()),
            false => self.config.level,
        }
    }

    /// Names a replica that is older than the previous release, once for each of its starts. The version of its datagrams
    /// does not tell: a replica of 0.4.0 with an empty disk begins in that of 0.2.0.
    pub(super) fn warn_if_too_old(&mut self, peer: ReplicaId, address: IpAddr, chunks: &[Chunk]) {
        let known = &mut self.datagrams.upgrade.known[peer.index()];
        if known.level >= Level::PREVIOUS || known.is_too_old {
            return;
        }
        known.is_too_old = chunks.iter().any(|chunk| match chunk {
            Chunk::Capacity(capacity) => capacity.level < Level::PREVIOUS,
            Chunk::Heartbeat { .. } => {
                known.heartbeats += 1;
                known.heartbeats >= HEARTBEATS_WITHOUT_LEVEL
            }
            _ => false,
        });
        if known.is_too_old {
            tracing::warn!(
                replica = %self.me.id, %peer, %address,
                "this peer runs FTQueue 0.4.0 or earlier, which is not supported beside this version: stop it, and start \
                 it with this version"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::config::Config;
    use crate::core::messages::wire::{
        self, Capacity, ClusterId, ClusterKey, Header, Sealer, SpaceReport,
    };
    use crate::model::types::{Instant, LocalSeq, Seq, ViewNumber};

    /// Whether a peer is named that sends so many heartbeats in version 7, and tells its level after the first.
    fn is_named(heartbeats: u32, level: Option<Level>) -> bool {
        let (key, now) = (ClusterKey::new(0, &[1; 32], ClusterId(1)), Instant(1));
        let config = Config::new(ReplicaId(0), 3).unwrap();
        let mut replica = Replica::new(config, Incarnation(7), &key, 1, now);
        let (sender, incarnation, view) = (ReplicaId(1), Incarnation(8), ViewNumber::NONE);
        let (highest_seq, highest_local) = (Seq(0), LocalSeq(0));
        let header =
            Header { sender, incarnation, view, promised: view, highest_seq, highest_local };
        let mut chunks = vec![replica.heartbeat(now); heartbeats as usize];
        if let Some(level) = level {
            let space = SpaceReport {
                memory: 1 << 30,
                state: 0,
                bodies: 0,
                is_short: false,
                is_tight: false,
                disk_limit: None,
            };
            let windows = vec![16; 3];
            let told = Capacity { level, windows, unasked: 8, throttle: 0, space, clock: 0 };
            chunks.insert(1, Chunk::Capacity(Box::new(told)));
        }
        let mut sealer = Sealer::new(&key, sender, incarnation);
        for chunk in chunks {
            sealer.imitate_version_7(matches!(chunk, Chunk::Heartbeat { .. }));
            let datagram = wire::pack(&mut sealer, &header, &[chunk], 1_400).remove(0);
            replica.on_datagram(now, IpAddr::from([192, 0, 2, 1]), &datagram, &mut Vec::new());
        }
        assert_eq!(replica.counters.datagrams_dropped, 0);
        replica.datagrams.upgrade.known[1].is_too_old
    }

    #[test]
    fn older_releases_are_named_but_not_a_wiped_replica_of_the_previous_one() {
        assert!(is_named(HEARTBEATS_WITHOUT_LEVEL, None), "0.2.0");
        assert!(is_named(1, Some(Level::V0_3)), "0.3.0");
        assert!(!is_named(2 * HEARTBEATS_WITHOUT_LEVEL, Some(Level::PREVIOUS)));
    }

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
            Vec::from_iter(replica.replicas().filter(|id| replica.level_of(*id) < Level::HIGHEST))
        };
        let (one, two) = (ReplicaId(1), ReplicaId(2));
        assert_eq!(after(1, 8, Level::HIGHEST), [two]);
        assert_eq!(after(2, 8, Level::HIGHEST), []);
        // A datagram's version shows less than CAPACITY has.
        assert_eq!(after(2, 8, Level::V0_2), []);
        assert_eq!(after(1, 9, Level::PREVIOUS), [one]);
        assert_eq!(after(1, 9, Level::HIGHEST), []);
    }
}
