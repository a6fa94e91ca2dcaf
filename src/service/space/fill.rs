//! One rule serves memory and disk. A replica that lacks room steps aside while a majority of the others has room. Otherwise
//! it stays, and pushes are refused.

use std::time::Duration;

use crate::event::{Effect, Reason, Refusal, Space};
use crate::operation::Upkeep;
use crate::planted::planted;
use crate::queue::Queues;
use crate::replica::Replica;
use crate::types::{Instant, Level, ReplicaId, ReplicaSet};
use crate::wire::Fill;

/// How soon a limit is sent again: it can get lost with a view.
const LIMIT_INTERVAL: Duration = Duration::from_secs(1);

/// Machines of one size differ by some megabytes. So a state can be this much too large for a memory, without consequences.
pub(super) fn slack(memory: u64) -> u64 {
    memory / 32
}

impl Replica {
    /// How full this replica is.
    pub(in crate::replica) fn fill(&self) -> Fill {
        Fill {
            memory: self.config.memory,
            state: self.queues.state_memory(),
            bodies: self.queues.bodies().bytes(),
            is_short: self.disk_is_short(),
            is_tight: self.disk_is_tight(),
        }
    }

    pub(in crate::replica) fn note_fill(&mut self, now: Instant, from: ReplicaId, fill: Fill) {
        self.fills.told[from.index()] = Some(fill);
        // Before it asks for a copy that it cannot hold.
        self.consider_stepping_aside(now);
    }

    /// Storage tells how much room there is.
    pub(in crate::replica) fn on_space(&mut self, space: Space) {
        self.fills.space = Some(space);
        self.judge_disk();
    }

    fn judge_disk(&mut self) {
        let Some(space) = self.fills.space else { return };
        // A quarter more ends the shortage, so that it does not come and go with each write.
        let needed = self.reserve() + if self.fills.is_short { self.reserve() / 4 } else { 0 };
        let is_short = space.free < needed && !planted!(self, NoReserve);
        if std::mem::replace(&mut self.fills.is_short, is_short) == is_short {
            return;
        }
        let (replica, free) = (self.me.id, space.free);
        match is_short {
            true => {
                tracing::warn!(%replica, free, "the disk is nearly full: add workers, purge queues, or free some space")
            }
            false => tracing::info!(%replica, free, "the disk is no longer nearly full"),
        }
    }

    /// How much of the disk must stay free, in bytes: room for the next snapshot, and for the log until then.
    pub(super) fn reserve(&self) -> u64 {
        let Some(Space { size, .. }) = self.fills.space else { return 0 };
        let snapshot = self.queues.state_memory() + self.queues.bodies().loose_bytes();
        snapshot + self.log_reserve(size)
    }

    fn log_reserve(&self, disk_size: u64) -> u64 {
        self.config.log_bytes.min(disk_size / 8)
    }

    /// Whether a file of so many bytes leaves the log a quarter of its reserve. Without room for acks, nothing drains.
    pub(in crate::replica) fn has_room_for_file(&self, bytes: u64) -> bool {
        self.fills.space.is_none_or(|it| it.free >= bytes + self.log_reserve(it.size) / 4)
    }

    /// How many bytes of pushes can be in progress here before the disk is tight. Each voter may have as many, and each byte
    /// goes to the log and to a file.
    pub(in crate::replica) fn room_for_pushes(&self) -> usize {
        let Some(Space { size, free, .. }) = self.fills.space else { return usize::MAX };
        let room = free.saturating_add(self.log_reserve(size) / 2).saturating_sub(self.reserve());
        usize::try_from(room).unwrap_or(usize::MAX) / (2 * self.quorum().voters.len())
    }

    /// Whether half of the log's part of the reserve is gone too.
    fn disk_is_tight(&self) -> bool {
        let is_tight =
            |space: Space| space.free + self.log_reserve(space.size) / 2 < self.reserve();
        self.fills.is_short && self.fills.space.is_some_and(is_tight) || self.cannot_spill()
    }

    /// Whether its disk is nearly full.
    pub(in crate::replica) fn disk_is_short(&self) -> bool {
        self.fills.is_short || self.cannot_spill()
    }

    /// Why this replica wants a view without it, if it lacks room.
    pub(in crate::replica) fn lacks_room(&self) -> Option<Reason> {
        if self.own_disk.is_full() { Some(Reason::StorageFull) } else { self.fills.aside }
    }

    /// Whether it has no room for the entries that it lacks.
    pub(in crate::replica) fn cannot_learn(&self) -> bool {
        let is_stuck =
            self.status.new_view().is_none() && self.cannot_spill() && self.has_too_much_loose();
        self.own_disk.is_full()
            || self.fills.aside.is_some() && !self.fills.learns_to_free
            || is_stuck
    }

    /// Whether the entries that it missed while it stood aside hold more than it has room for.
    pub(in crate::replica) fn missed_too_much(&self) -> bool {
        self.fills.learns_to_free || self.fills.was_outgrown
    }

    /// The refusal of a push, if disks are too full for one. A push that also acks can use some of the reserve: otherwise, the
    /// first stage of a pipeline could never drain its backlog.
    pub(in crate::replica) fn refusal_for_disks(
        &self,
        now: Instant,
        acks: bool,
    ) -> Option<Refusal> {
        let is_full = |fill: Fill| if acks { fill.is_tight } else { fill.is_short };
        let voters = self.quorum().voters;
        let short =
            (self.connected(now) & voters).filter(|id| self.fill_of(id).is_some_and(is_full));
        (!short.is_empty() && !voters.has_majority_in(self.able(now) - short))
            .then(|| Refusal::DisksShort { replicas: short.iter().collect() })
    }

    /// With each heartbeat.
    pub(in crate::replica) fn watch_room(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        self.judge_disk();
        self.note_peak();
        self.consider_stepping_aside(now);
        self.send_limit(now);
        self.ask_for_snapshot(now, effects);
        self.ask_for_garbage(now, self.fills.space.map_or(0, |space| space.stored));
        self.rewrite_if_shrunk(effects);
    }

    /// The fullest state that this replica may have to catch up with. None for a member.
    fn fill_ahead(&self, now: Instant) -> Option<Fill> {
        if self.status.is_member() {
            return None;
        }
        let mut sources: ReplicaSet =
            self.peers.members_heard(now, self.config.silence).into_iter().collect();
        if sources.is_empty() {
            // A replica that is behind may still hold a backlog that the others have drained.
            let is_ahead = |id| self.peers.delivered_by(id) >= self.log.delivered_through();
            sources = self.connected(now).filter(|id| id == self.me.id || is_ahead(id));
        }
        sources.iter().filter_map(|id| self.fill_of(id)).max_by_key(|fill| fill.state)
    }

    fn consider_stepping_aside(&mut self, now: Instant) {
        let own = self.fill();
        let cluster = self.fill_ahead(now).unwrap_or(own);
        let holds =
            |memory: u64, slack: u64| cluster.state <= Queues::largest_state(memory) + slack;
        let has_room = |fill: Fill| !fill.is_short && holds(fill.memory, 0);
        let others = self.able(now) - ReplicaSet::of(self.me.id);
        let others = others.filter(|id| self.fill_of(id).is_some_and(has_room));
        let slack = if self.fills.aside.is_some() { 0 } else { slack(own.memory) };
        // A copy is held twice, decoded and encoded, beside the state that it replaces.
        let largest = Queues::largest_state(own.memory);
        let is_crowded =
            !self.status.is_member() && own.state > largest + slack && cluster.state > largest / 2;
        let lack = match holds(own.memory, slack) && !is_crowded {
            true => own.is_short.then_some(Reason::StorageFull),
            false => Some(Reason::MemoryFull),
        };
        // Even if it is needed, it cannot help by dying of a state that is far larger than its own.
        let is_outgrown =
            lack == Some(Reason::MemoryFull) && cluster.state > own.state + own.memory / 16;
        let is_spare = self.quorum().is_met_by(others) && !planted!(self, NeverStepAside);
        let aside = lack.filter(|_| is_spare || is_outgrown);
        let held = |fill: Fill| fill.state + fill.bodies;
        self.fills.learns_to_free =
            aside == Some(Reason::StorageFull) && held(cluster) < held(own) / 4 * 3;
        self.fills.was_outgrown = aside == Some(Reason::MemoryFull)
            || self.fills.was_outgrown && !self.status.is_member();
        self.view_attention |= std::mem::replace(&mut self.fills.aside, aside) != aside;
    }

    /// The first member keeps the state's limit at the memory that a majority of the voters has.
    fn send_limit(&mut self, now: Instant) {
        let first = self.status.view().and_then(|view| view.members.first());
        if first != Some(&self.me)
            || self.queues.level() < Level::WIDE
            || now < self.fills.next_limit
        {
            return;
        }
        let voters = self.quorum().voters;
        let mut memories: Vec<u64> = (self.connected(now) & voters)
            .iter()
            .filter_map(|id| Some(self.fill_of(id)?.memory))
            .collect();
        memories.sort_unstable_by(|one, other| other.cmp(one));
        if let Some(&memory) = memories.get(voters.majority() - 1).filter(|memory| **memory > 0)
            && self.queues.memory_limit() != Some(memory)
        {
            self.calls.unsent.add_upkeep(Upkeep::Limit { memory });
            self.fills.next_limit = now + LIMIT_INTERVAL;
        }
    }

    /// The replicas that could be members now.
    fn able(&self, now: Instant) -> ReplicaSet {
        (self.connected(now) & self.of_use()) - self.peers.leaving()
    }

    /// None for a replica that has told nothing, such as one of the release before.
    pub(in crate::replica) fn fill_of(&self, id: ReplicaId) -> Option<Fill> {
        if id == self.me.id { Some(self.fill()) } else { self.fills.told[id.index()] }
    }
}
