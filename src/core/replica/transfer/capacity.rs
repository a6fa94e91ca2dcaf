//! Replicas tell each other how much they can receive. That limits the length of messages (docs/internals/protocol.md, T5).

use super::window;
use crate::core::messages::wire::{Capacity, Chunk, MAX_ASKED, fragment_size, max_payload};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, MAX_SLOTS, Member, ReplicaId};

/// What each replica reported last.
#[derive(Debug, Default)]
pub(crate) struct Capacities([Told; MAX_SLOTS]);

/// In fragments.
#[derive(Clone, Copy, Debug)]
struct Told {
    /// Its window for this replica.
    window: usize,
    /// Its largest window for any replica.
    widest: usize,
    unasked: usize,
}

impl Default for Told {
    fn default() -> Self {
        Self { window: window::FIRST, widest: window::FIRST, unasked: window::LEAST }
    }
}

impl Replica {
    /// Tells all others what this replica can take.
    pub(in crate::core::replica) fn tell_capacity(&mut self, now: Instant) {
        let small = |count: usize| u32::try_from(count).expect("a window is small");
        let capacity = Capacity {
            level: self.announced_level(),
            windows: self.incoming.windows().take(self.known().end()).map(small).collect(),
            unasked: small(self.incoming.share(self.known().len() - 1)),
            throttle: self.wanted_throttle(now),
            space: self.space_report_of(self.me.id).expect("it knows its own"),
            clock: self.own_clock(now),
        };
        self.outbox.for_all(Chunk::Capacity(Box::new(capacity)));
    }

    pub(in crate::core::replica) fn on_capacity(
        &mut self,
        now: Instant,
        from: Member,
        capacity: &Capacity,
    ) {
        let within = |told: Option<&u32>| {
            told.map_or(0, |told| *told as usize).clamp(window::LEAST, window::MOST)
        };
        self.capacities.0[from.id.index()] = Told {
            window: within(capacity.windows.get(self.me.id.index())),
            widest: within(capacity.windows.iter().max()),
            unasked: (capacity.unasked as usize).clamp(1, MAX_ASKED),
        };
        self.incoming.note_round_trip(from.id, self.peers.round_trip_to(from.id));
        self.incoming_bodies.note_round_trip(from.id, self.peers.round_trip_to(from.id));
        self.note_space_report(now, from.id, Some(capacity.space));
        self.note_clock(now, from.id, capacity.clock);
        self.note_level(from, capacity.level);
        self.note_throttle(from.id, capacity.throttle);
    }

    /// How long this replica's next message can be, in bytes. Two windows take about two round trips on any link, so no
    /// message holds up a turn for long.
    pub(in crate::core::replica) fn message_limit(&self) -> usize {
        let (least, most) = (max_payload(self.config.max_datagram), self.config.max_message);
        let window = self.told_by_members().map(|told| told.window).min();
        let window = window.filter(|_| !planted!(self, FixedLimit)).unwrap_or(window::MOST);
        (2 * window * fragment_size(self.config.max_datagram)).min(most).max(least)
    }

    /// How many fragments of a message all members can take unasked; at least 1.
    pub(super) fn unasked_fragments(&self) -> usize {
        self.told_by_members().map(|told| told.window.min(told.unasked)).min().unwrap_or(1)
    }

    /// How many bytes a replica can fetch in a round trip.
    pub(in crate::core::replica) fn window_bytes_of(&self, id: ReplicaId) -> usize {
        self.capacities.0[id.index()].widest * fragment_size(self.config.max_datagram)
    }

    fn told_by_members(&self) -> impl Iterator<Item = Told> {
        let members = self.status.ring().view().members.iter();
        members
            .filter(|member| member.id != self.me.id)
            .map(|member| self.capacities.0[member.id.index()])
    }
}
