//! Paths that silently lose long datagrams: a tunnel with a small MTU, or segmentation offload that does not work. Each replica
//! finds out by probes how it can reach each other one, in the manner of RFC 8899, and splits what is too long. This happens
//! below the protocol, which sees only some lost datagrams (docs/internals/datagrams.md, "Paths").
//!
//! ```text
//! path    what passes to one peer, and when to look again
//! search  the probes that find that out
//! parts   puts split datagrams together again
//! ```

mod parts;
mod path;
mod search;

use std::net::IpAddr;

use bytes::Bytes;

use self::parts::Parts;
use self::path::Path;
use self::search::{Mode, Probes};
use crate::core::config::Config;
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{self, MIN_MAX_DATAGRAM, MIN_PATH, Notice, PathNotice};
use crate::core::replica::Replica;
use crate::model::types::{Instant, MAX_SLOTS, Member, ReplicaId};

/// The paths to and from all other replicas, by slot.
pub(super) struct Paths(Vec<Peer>);

struct Peer {
    path: Path,
    parts: Parts,
    /// How many of its datagrams above [`MIN_PATH`] bytes were accepted.
    arrived: u64,
}

impl Paths {
    pub(super) fn new(config: &Config) -> Self {
        let best = Mode { size: config.max_datagram, offload: config.offload };
        let peer = |_| Peer { path: Path::new(best), parts: Parts::default(), arrived: 0 };
        Self((0..MAX_SLOTS).map(peer).collect())
    }

    /// A datagram of this many bytes was accepted.
    pub(super) fn note_arrival(&mut self, from: Member, length: usize) {
        let peer = &mut self.0[from.id.index()];
        if peer.path.meet(from.incarnation) {
            peer.parts = Parts::default();
        }
        peer.arrived += u64::from(length > MIN_PATH);
    }

    fn to(&self, id: ReplicaId) -> &Path {
        &self.0[id.index()].path
    }
}

impl Replica {
    /// Sends a sealed datagram in the way that passes to its receiver.
    pub(super) fn transmit(&mut self, to: ReplicaId, datagram: &Bytes, effects: &mut Vec<Effect>) {
        let path = &mut self.datagrams.paths.0[to.index()].path;
        path.note_sent(datagram.len());
        // The checks count only long datagrams, so nothing would show that offload loses short ones.
        let offload = path.mode().offload && datagram.len() > MIN_PATH;
        match path.limit().filter(|size| datagram.len() > *size) {
            None => {
                self.counters.datagrams_sent += 1;
                effects.push(Effect::Send { to, datagram: datagram.clone(), offload });
            }
            Some(size) => {
                self.counters.datagrams_split += 1;
                // Without offload: if that cuts runs short, this datagram would be lost every time, and checks would miss it
                // among the others that pass.
                for part in wire::split(datagram, size) {
                    self.send_on_path(to, PathNotice::Part(part), false, effects);
                }
            }
        }
    }

    /// The size in bytes up to which datagrams for these replicas are filled, so that few must be split.
    pub(in crate::core::replica) fn datagram_size(
        &self,
        to: impl Iterator<Item = ReplicaId>,
    ) -> usize {
        let limit = to.filter_map(|id| self.datagrams.paths.to(id).limit()).min();
        limit.map_or(self.config.max_datagram, |limit| limit.max(MIN_MAX_DATAGRAM))
    }

    /// The size of the fragments of a new transfer, in bytes.
    pub(in crate::core::replica) fn fragment_size(&self) -> usize {
        wire::fragment_size(self.datagram_size(self.replicas()))
    }

    /// The largest datagram that passes to a replica, if that is less than `max_datagram`.
    pub(in crate::core::replica) fn datagram_limit(&self, to: ReplicaId) -> Option<usize> {
        self.datagrams.paths.to(to).limit()
    }

    /// Whether offload was turned off for a replica because it loses datagrams.
    pub(in crate::core::replica) fn offload_fails(&self, to: ReplicaId) -> bool {
        self.config.offload && !self.datagrams.paths.to(to).mode().offload
    }

    /// Sends the probes that are due. Called at each heartbeat.
    pub(in crate::core::replica) fn probe_paths(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if !self.uses_paths() {
            return;
        }
        for to in self.replicas() {
            // The peer need not hear this replica: under load, heartbeats travel in the long datagrams that are lost.
            if self.peers.unheard_for(to, now).is_none_or(|time| time > self.config.silence) {
                continue;
            }
            let path = &mut self.datagrams.paths.0[to.index()].path;
            let before = path.mode();
            let due = path.poll(now, self.peers.round_trip_to(to).bound());
            let after = path.mode();
            self.log_change(to, before, after);
            for Probes { id, mode: Mode { size: length, offload }, count } in due {
                for _ in 0..count {
                    self.counters.path_probes_sent += 1;
                    self.send_on_path(to, PathNotice::Probe { id, length }, offload, effects);
                }
            }
        }
    }

    /// Handles an authentic notice about a path. `number` is its counter.
    pub(super) fn on_path_notice(
        &mut self,
        now: Instant,
        (sender, from, number): (Member, IpAddr, u64),
        (to, notice): (Member, PathNotice),
        effects: &mut Vec<Effect>,
    ) {
        if !self.config.probes_paths || to != self.me {
            return;
        }
        match self.datagrams.opener.take_notice_once(sender, number) {
            Ok(true) => {}
            Ok(false) => return,
            Err(dropped) => return self.count_dropped(now, dropped),
        }
        let peer = &mut self.datagrams.paths.0[sender.id.index()];
        if !peer.path.note_understood(sender.incarnation) {
            return;
        }
        match notice {
            PathNotice::Probe { id, .. } => {
                let echo = PathNotice::Echo { id, arrived: peer.arrived };
                if self.uses_paths() && self.known().contains(sender.id) {
                    self.send_on_path(sender.id, echo, false, effects);
                }
            }
            PathNotice::Echo { id, arrived } => peer.path.on_echo(id, arrived),
            PathNotice::Part(part) => {
                // Notices are never split, so parts cannot nest.
                let whole = peer.parts.add(number, part).filter(|whole| !wire::is_notice(whole));
                if let Some(whole) = whole {
                    self.on_datagram(now, from, &whole, effects);
                }
            }
        }
    }

    fn uses_paths(&self) -> bool {
        self.config.probes_paths && !self.datagrams.id_is_taken() && !self.is_mute()
    }

    fn send_on_path(
        &mut self,
        id: ReplicaId,
        notice: PathNotice,
        offload: bool,
        effects: &mut Vec<Effect>,
    ) {
        if let Some(incarnation) = self.datagrams.paths.to(id).incarnation() {
            let datagram =
                self.seal_notice(&Notice::Path { to: Member { id, incarnation }, notice });
            effects.push(Effect::Send { to: id, datagram, offload });
        }
    }

    fn log_change(&self, peer: ReplicaId, before: Mode, after: Mode) {
        let (replica, bytes) = (self.me.id, after.size);
        if after.size < before.size {
            tracing::warn!(
                %replica, %peer, bytes,
                "the network drops long datagrams to this replica; sending shorter ones: check the path MTU"
            );
        } else if after.size > before.size {
            tracing::info!(%replica, %peer, bytes, "longer datagrams reach this replica again");
        }
        if before.offload && !after.offload {
            tracing::warn!(
                %replica, %peer,
                "UDP segmentation offload loses datagrams to this replica; sending them one by one"
            );
        } else if after.offload && !before.offload {
            tracing::info!(%replica, %peer, "UDP segmentation offload to this replica works again");
        }
    }
}

#[cfg(test)]
mod tests;
