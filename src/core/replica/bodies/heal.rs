//! A body is missing after a copy, or once it was found damaged. The replica fetches it from the others, one after the other:
//! first the bodies that callers wait for, then the oldest (docs/internals/backlog.md, B6).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use crate::core::messages::event::BodyStatus;
use crate::core::messages::wire::MAX_TRANSFER;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId, ReplicaSet, Stub};

/// How many bodies are fetched at a time, and how many bytes of them. A member leaves most of its link to the ring.
const AT_ONCE: usize = 96;
const BYTES_OUTSIDE: u64 = 2 << 20;
const BYTES_AS_MEMBER: u64 = 256 << 10;
/// How long a replica can stay silent before the next one is asked.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a pass through all missing bodies, and after one that left only lost ones.
const PAUSE: Duration = Duration::from_millis(200);
const PAUSE_IF_LOST: Duration = Duration::from_secs(10);

/// A body that is being fetched.
#[derive(Debug)]
struct Fetch {
    stub: Stub,
    holder: ReplicaId,
    since: Instant,
    /// The replicas that were asked in this pass, the holder included.
    asked: ReplicaSet,
    blocks: Vec<Option<Bytes>>,
}

#[derive(Debug, Default)]
pub(super) struct Healer {
    fetches: BTreeMap<u64, Fetch>,
    /// The numbers that callers wait for.
    urgent: BTreeSet<u64>,
    /// The number with which the pass continues, and the earliest time for that.
    next: u64,
    not_before: Instant,
    /// For missing bodies, the replicas that are sure not to have them.
    denials: BTreeMap<u64, ReplicaSet>,
    /// The replica that is asked first: the last one that sent a body.
    source: Option<ReplicaId>,
    /// When each replica last sent a part of a body.
    heard: [Instant; MAX_SLOTS],
}

impl Healer {
    pub(super) fn is_idle(&self) -> bool {
        self.fetches.is_empty()
    }

    fn deniers_of(&self, number: u64) -> ReplicaSet {
        self.denials.get(&number).copied().unwrap_or_default()
    }
}

impl Replica {
    /// A caller needs a body that was not in the files. If it is missing, it is fetched before all others.
    pub fn look_for_body(&mut self, stub: Stub) -> BodyStatus {
        let bodies = self.service.state().bodies();
        if let Some(content) = bodies.loose(stub) {
            return BodyStatus::Here(content.clone());
        }
        if !bodies.is_live(stub.number) {
            return BodyStatus::Gone;
        }
        if self.body_store.stored.has(stub) {
            return BodyStatus::Coming;
        }
        self.service.state_mut().bodies_mut().miss(stub);
        if self.is_lost(stub.number) {
            return BodyStatus::Lost;
        }
        self.body_store.healer.urgent.insert(stub.number);
        BodyStatus::Coming
    }

    /// Continues the fetches in progress, and starts more.
    pub(in crate::core::replica) fn heal(&mut self, now: Instant) {
        // What a copy that was abandoned has left.
        let damaged = self.take_damage_of_copy();
        self.miss(&damaged);
        if self.service.state().bodies().missing().is_empty() && self.body_store.healer.is_idle() {
            self.body_store.healer.denials.clear();
            return self.body_store.healer.urgent.clear();
        }
        self.end_useless_fetches(now);
        let most = if self.status.is_member() { BYTES_AS_MEMBER } else { BYTES_OUTSIDE };
        let fetches = self.body_store.healer.fetches.values();
        let mut bytes: u64 = fetches.map(|fetch| u64::from(fetch.stub.length)).sum();
        for _ in self.body_store.healer.fetches.len()..AT_ONCE {
            let Some(stub) = (bytes < most).then(|| self.next_to_fetch(now)).flatten() else {
                break;
            };
            if self.body_store.stored.has(stub) {
                // It was stored while a copy was read.
                self.service.state_mut().bodies_mut().found(stub.number);
            } else if !self.body_store.healer.fetches.contains_key(&stub.number) {
                bytes += u64::from(stub.length);
                self.ask_next_holder(now, stub, ReplicaSet::EMPTY);
            }
        }
    }

    /// Ends the fetches of bodies whose items have left. Moves those of silent holders to the next replica.
    fn end_useless_fetches(&mut self, now: Instant) {
        let Healer { fetches, heard, .. } = &self.body_store.healer;
        let is_missing =
            |stub: Stub| self.service.state().bodies().missing().get(&stub.number) == Some(&stub);
        let is_silent =
            |fetch: &Fetch| now.since(fetch.since.max(heard[fetch.holder.index()])) > TIMEOUT;
        let useless = fetches.values().filter(|fetch| !is_missing(fetch.stub) || is_silent(fetch));
        let useless: Vec<_> = useless.map(|fetch| (fetch.stub, is_missing(fetch.stub))).collect();
        for (stub, is_missing) in useless {
            if let Some(fetch) = self.end_fetch(stub).filter(|_| is_missing) {
                self.ask_next_holder(now, stub, fetch.asked);
            }
        }
    }

    fn next_to_fetch(&mut self, now: Instant) -> Option<Stub> {
        if self.has_too_much_loose() || self.connected(now).len() == 1 {
            return None;
        }
        // A lost disk needs all bodies before it votes, and the others can have filled a part of their reserve with those.
        let uses_reserve =
            self.has_lost_disk() && self.service.headroom().shares_shortage && !self.cannot_spill();
        let (missing, is_short) =
            (self.service.state().bodies().missing(), self.disk_is_short() && !uses_reserve);
        let healer = &mut self.body_store.healer;
        while let Some(number) = healer.urgent.pop_first() {
            if let Some(stub) = missing.get(&number) {
                return Some(*stub);
            }
        }
        if is_short || now < healer.not_before {
            return None;
        }
        if let Some((number, stub)) = missing.range(healer.next..).next() {
            healer.next = number + 1;
            return Some(*stub);
        }
        healer.denials.retain(|number, _| missing.contains_key(number));
        let are_lost = self.lost_bodies() == missing.len();
        self.body_store.healer.next = 0;
        self.body_store.healer.not_before = now + if are_lost { PAUSE_IF_LOST } else { PAUSE };
        None
    }

    /// Asks a replica that was not `asked` yet. If there is none, the body waits for the next pass.
    fn ask_next_holder(&mut self, now: Instant, stub: Stub, mut asked: ReplicaSet) {
        let others = self.connected(now) - ReplicaSet::of(self.me.id) - asked;
        let source = self.body_store.healer.source.filter(|source| others.contains(*source));
        let Some(holder) = source.or_else(|| others.iter().next()) else { return };
        asked.insert(holder);
        let blocks = vec![None; (stub.length as usize).div_ceil(MAX_TRANSFER)];
        let fetch = Fetch { stub, holder, since: now, asked, blocks };
        self.body_store.healer.fetches.insert(stub.number, fetch);
        self.begin_body_transfers(now, holder, stub);
    }

    fn end_fetch(&mut self, stub: Stub) -> Option<Fetch> {
        self.end_body_transfers(stub);
        self.body_store.healer.fetches.remove(&stub.number)
    }

    /// Whether that replica was asked for this body.
    pub(in crate::core::replica) fn wants_body(&self, from: ReplicaId, stub: Stub) -> bool {
        let fetch = self.body_store.healer.fetches.get(&stub.number);
        fetch.is_some_and(|fetch| (fetch.stub, fetch.holder) == (stub, from))
    }

    /// This many new bytes of a body arrived.
    pub(in crate::core::replica) fn note_body_progress(
        &mut self,
        now: Instant,
        from: ReplicaId,
        bytes: usize,
    ) {
        self.body_store.healer.heard[from.index()] = now;
        self.throttle.received(now, bytes);
    }

    /// A block of a wanted body is whole.
    pub(in crate::core::replica) fn on_body_block(
        &mut self,
        now: Instant,
        stub: Stub,
        block: u8,
        bytes: Bytes,
    ) {
        let Some(fetch) = self.body_store.healer.fetches.get_mut(&stub.number) else { return };
        fetch.blocks[usize::from(block)] = Some(bytes);
        let Some(blocks) = fetch.blocks.iter().cloned().collect::<Option<Vec<Bytes>>>() else {
            return;
        };
        let body = if let [only] = &*blocks { only.clone() } else { blocks.concat().into() };
        let Some(Fetch { holder, asked, .. }) = self.end_fetch(stub) else { return };
        let Some(was_missing) = self.service.state_mut().bodies_mut().supply_fetched(stub, body)
        else {
            return self.ask_next_holder(now, stub, asked);
        };
        self.body_store.healer.source = Some(holder);
        self.body_store.healer.denials.remove(&stub.number);
        if was_missing {
            self.counters.bodies_fetched += 1;
            let through = &mut self.body_store.spill.healed_through;
            *through = stub.number.max(*through);
        }
    }

    /// A replica cannot send a body.
    pub(in crate::core::replica) fn on_no_body(
        &mut self,
        now: Instant,
        from: ReplicaId,
        stub: Stub,
        is_sure: bool,
    ) {
        let Some(fetch) = self.wants_body(from, stub).then(|| self.end_fetch(stub)).flatten()
        else {
            return;
        };
        self.counters.bodies_denied += 1;
        if is_sure {
            self.body_store.healer.denials.entry(stub.number).or_default().insert(from);
        }
        self.ask_next_holder(now, stub, fetch.asked);
    }

    /// The other replicas that can have a body which this one misses: the voters, and the former ones.
    fn other_holders(&self) -> ReplicaSet {
        (self.quorum().all() | self.configuration().former) - ReplicaSet::of(self.me.id)
    }

    /// Whether all of them are sure not to have it.
    fn is_lost(&self, number: u64) -> bool {
        self.body_store.healer.deniers_of(number).includes(self.other_holders())
    }

    /// How many of the missing bodies no replica has.
    pub(in crate::core::replica) fn lost_bodies(&self) -> usize {
        let missing = self.service.state().bodies().missing();
        if self.other_holders().is_empty() {
            return missing.len();
        }
        let denied = self.body_store.healer.denials.keys();
        denied.filter(|number| self.is_lost(**number) && missing.contains_key(number)).count()
    }

    /// Whether it still fetches or stores bodies that were missing.
    pub(in crate::core::replica) fn is_healing(&self) -> bool {
        self.has_unstored_healed()
            || self.lost_bodies() < self.service.state().bodies().missing().len()
    }

    /// Whether each live body is durable here, or enough others deny having it.
    pub(in crate::core::replica) fn has_bodies_unless_denied(
        &self,
        are_enough: impl Fn(ReplicaSet) -> bool,
    ) -> bool {
        let (missing, healer) = (self.service.state().bodies().missing(), &self.body_store.healer);
        planted!(self, RecoveredWithoutBodies)
            || !self.has_unstored_healed()
                && missing.keys().all(|number| are_enough(healer.deniers_of(*number)))
    }

    /// Whether this replica has each body that a change of the list must keep. A body is given up only if all replicas that
    /// can answer deny having it, and a majority of those that should have it lacks it. A dead machine must not hold up its
    /// own replacement.
    pub(in crate::core::replica) fn has_bodies_that_others_have(&self, now: Instant) -> bool {
        let (former, me) = (self.log.configuration().former, ReplicaSet::of(self.me.id));
        let holders = if former.is_empty() { self.quorum().voters } else { former };
        let present = self.other_holders() & (self.connected(now) - self.peers.leaving());
        self.has_bodies_unless_denied(|deniers| {
            deniers.includes(present) && holders.has_majority_in(deniers | me)
        })
    }

    /// How much of the live bodies this replica has, in percent; none if it misses nothing.
    pub(in crate::core::replica) fn percent_of_bodies(&self) -> Option<u8> {
        let bodies = self.service.state().bodies();
        let present = bodies.bytes().saturating_sub(bodies.missing_bytes());
        (!bodies.missing().is_empty()).then(|| (present * 100 / bodies.bytes().max(1)) as u8)
    }
}
