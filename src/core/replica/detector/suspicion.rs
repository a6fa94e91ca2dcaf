//! Gathers the evidence against the members of a view: what is heard of them, and what the ring waits for.

use std::time::Duration;

use super::links::Links;
use super::readmission::Times;
use super::verdict::{Evidence, HeldUp, Progress, Suspicion};
use crate::core::replica::Replica;
use crate::model::types::{Instant, Member, ReplicaId, Seq};

/// What the ring waits for, and since when.
#[derive(Debug, Default)]
pub(super) struct Stall {
    since: Option<(HeldUp, Instant)>,
    /// The first number that is durable here and not delivered, and since when.
    undelivered: Option<(Seq, Instant)>,
    /// How often this replica lately ended a view because a member held up the ring. If that keeps happening, it is more
    /// likely that its own messages do not get out.
    accusations: Times,
}

impl Stall {
    /// Discards the running measurements, because they were interrupted.
    pub(super) fn reset(&mut self) {
        (self.since, self.undelivered) = (None, None);
    }
}

impl Replica {
    /// Why another replica is unreachable or leaving, if it is.
    pub(in crate::core::replica) fn unreachable(
        &self,
        id: ReplicaId,
        now: Instant,
    ) -> Option<Suspicion> {
        if self.peers.is_leaving(id) {
            return Some(Suspicion::Leaving);
        }
        self.unheard(id, now)
    }

    /// Why replica `id` cannot be heard, or does not hear this one.
    pub(super) fn unheard(&self, id: ReplicaId, now: Instant) -> Option<Suspicion> {
        if self.peers.is_refused(id) {
            return Some(Suspicion::Refused);
        }
        let unheard = self.peers.unheard_for(id, now)?;
        if unheard > self.config.silence {
            return Some(Suspicion::Silent(unheard));
        }
        // Before it was heard there is nothing to go by.
        (!self.peers.hears_me(id)).then_some(Suspicion::Deaf)
    }

    /// The other members of the present view that are suspected, in id order, and why.
    pub(in crate::core::replica) fn suspects(
        &self,
        now: Instant,
        links: &Links,
    ) -> Vec<(ReplicaId, Suspicion)> {
        let Some(ring) = self.status.as_member() else {
            return Vec::new();
        };
        let (view, peers) = (ring.view(), &self.peers);
        let best = links.best_set(view.set());
        let withholding = self.withholding(now) & view.set();
        let progress = Progress {
            in_view_for: now.since(self.status_since),
            promise_time: self.promise_time.last(),
            undelivered: self
                .detector
                .stall
                .undelivered
                .map(|(seq, since)| (seq, now.since(since))),
            held: self.held_for_too_long(now),
            some_withhold: !withholding.is_empty(),
        };
        let turn = match progress.held {
            Some(HeldUp::Turn(seq)) => Some(view.sequencer_of(seq)),
            _ => None,
        };
        let judge = |&Member { id, incarnation }: &Member| {
            let in_view = peers.view_of(id) == view.number;
            let evidence = Evidence {
                restarted: peers.incarnation_of(id) > Some(incarnation)
                    || self.is_of_earlier_generation(Member { id, incarnation }),
                leaving: peers.is_leaving_since(id, view.number),
                unheard: self.unheard(id, now),
                cut_off: best.contains(self.me.id) && !best.contains(id),
                absent_for: now.since(if in_view { now } else { peers.absent_since(id) }),
                promised_later: peers.promised_by(id) > view.number,
                acked: ring.acks.of(id),
                has_turn: turn == Some(id),
                withholds: withholding.contains(id),
            };
            Some((id, evidence.verdict(&progress, &self.config)?))
        };
        view.members.iter().filter(|member| member.id != self.me.id).filter_map(judge).collect()
    }

    /// What a single member has held up for longer than allowed.
    fn held_for_too_long(&self, now: Instant) -> Option<HeldUp> {
        let (held, since) = self.detector.stall.since?;
        let longer = self.detector.stall.accusations.wait(now, self.config.view_timeout);
        (now.since(since) > self.config.slot_timeout + longer).then_some(held)
    }

    /// Whether an entry that is durable here has waited for others' acks for longer than `long`.
    pub(super) fn is_undelivered_for(&self, now: Instant, long: Duration) -> bool {
        self.detector.stall.undelivered.is_some_and(|(_, since)| now.since(since) > long)
    }

    /// This replica proposes a view. Counts it if a member that holds up the ring may be the reason.
    pub(in crate::core::replica) fn note_accusation(&mut self, now: Instant) {
        if self.held_for_too_long(now).is_some() {
            self.detector.stall.accusations.again(now, self.config.view_timeout);
        }
    }

    /// Sees whether a single member holds up the ring, and since when.
    pub(in crate::core::replica) fn watch_stall(&mut self, now: Instant) {
        let held = self.held_up();
        match (held, &self.detector.stall.since) {
            (None, _) => self.detector.stall.since = None,
            (Some(held), Some((before, _))) if *before == held => {}
            (Some(held), _) => self.detector.stall.since = Some((held, now)),
        }
        let next = self.log.delivered_through().next();
        let waits = self.status.view().is_some() && next <= self.log.durable_through();
        let since = self.detector.stall.undelivered.filter(|(seq, _)| *seq == next);
        self.detector.stall.undelivered = waits.then(|| since.unwrap_or((next, now)));
    }

    fn held_up(&self) -> Option<HeldUp> {
        let view = self.status.view()?;
        let next = self.highest_seq().next();
        // A passive member can be far behind. The messages that wait here may then have their numbers already.
        let is_behind =
            view.passive.contains(self.me.id) && self.log.ordered_through().next() < next;
        if !self.message_waits() || is_behind {
            return None;
        }
        if !self.is_near_delivered(next) {
            // No majority acks, so removing one member would not help.
            return None;
        }
        if !self.is_near_stable(next) {
            return Some(HeldUp::Acks(self.status.ring().acks.held_by_members().next()));
        }
        (view.sequencer_of(next) != self.me.id).then_some(HeldUp::Turn(next))
    }
}
