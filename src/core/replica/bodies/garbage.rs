//! A replica whose disk is full cannot catch up, so it never sees the acks that would free that disk. It asks a member which
//! bodies are garbage instead. Deleting those needs no write (docs/internals/backlog.md, B8).

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::core::messages::event::{Effect, Reason};
use crate::core::messages::wire::{Chunk, MAX_NUMBER, MAX_RANGES};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, ReplicaId};

/// The pause after the last page of runs, and the timeout of a request.
const INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Collector {
    /// The member whose answer is expected.
    asked: Option<ReplicaId>,
    /// The next request is for the numbers past `after`, and is not sent before `not_before`.
    after: u64,
    not_before: Instant,
}

impl Replica {
    /// Asks for the next page, if this replica lacks disk space and its files hold more than a member's queues.
    pub(in crate::core::replica) fn ask_for_garbage(&mut self, now: Instant, stored: u64) {
        if self.lacks_space() != Some(Reason::StorageFull)
            || now < self.body_store.collector.not_before
            || planted!(self, KeepGarbageWhenFull)
        {
            return;
        }
        let members = self.peers.members_heard(now, self.config.silence);
        let mut emptier = members.into_iter().filter(|id| {
            self.peers.delivered_by(*id) >= self.log.delivered_through()
                && self.space_report_of(*id).is_some_and(|report| report.bodies < stored)
        });
        // The member that did not answer may not hear this replica.
        let silent = self.body_store.collector.asked;
        let Some(member) = emptier.clone().find(|id| Some(*id) > silent).or_else(|| emptier.next())
        else {
            return;
        };
        let collector = &mut self.body_store.collector;
        (collector.asked, collector.not_before) = (Some(member), now + INTERVAL);
        self.outbox.for_one_once(member, Chunk::GarbageRequest { from: collector.after + 1 });
    }

    /// What this replica has delivered is final, so an item that has left here has left for good.
    pub(in crate::core::replica) fn on_garbage_request(&mut self, asker: ReplicaId, from: u64) {
        if self.is_doubted() {
            return;
        }
        let runs = self.service.state().bodies().garbage_from(from).take(MAX_RANGES).collect();
        self.outbox.for_one_once(asker, Chunk::Garbage { runs });
    }

    /// Discards the bodies. They stay live in this replica's state, but are not marked missing, or it would fetch them
    /// again.
    pub(in crate::core::replica) fn on_garbage(
        &mut self,
        now: Instant,
        from: ReplicaId,
        runs: Vec<RangeInclusive<u64>>,
        effects: &mut Vec<Effect>,
    ) {
        let collector = &mut self.body_store.collector;
        if collector.asked.take_if(|asked| *asked == from).is_none() {
            return;
        }
        match runs.get(MAX_RANGES - 1).map(|last| *last.end()).filter(|end| *end < MAX_NUMBER) {
            Some(end) => (collector.after, collector.not_before) = (end, now),
            None => collector.after = 0,
        }
        if !runs.is_empty() {
            effects.push(Effect::DiscardBodies(runs));
        }
    }
}
