//! Who is suspected: evidence that a member cannot take part, never proof (docs/protocol.md, V1).
//! Safety rests on none of it.

use std::fmt;
use std::time::Duration;

use super::readmission::Times;
use crate::planted::planted;
use crate::replica::Replica;
use crate::types::{Instant, ReplicaId, Seq};

/// Why a replica is suspected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Suspicion {
    /// It says that it wants a view without it.
    Leaving,
    /// Datagrams to it came back refused.
    Refused,
    /// It was not heard for so long.
    Silent(Duration),
    /// It says that it does not hear this replica.
    Deaf,
    /// It was started anew.
    Restarted,
    /// This replica is connected to a majority that it is not connected to.
    CutOff,
    /// It is not in the view yet, so long after the others.
    NotInView,
    /// It promised another view, which does not come to be.
    Elsewhere,
    /// It does not give out a number though it is its turn.
    HoldsTurn(Seq),
    /// It does not ack, and everybody waits for it.
    HoldsAcks(Seq),
    /// It stands still again and again, though never for long.
    Stutters,
    /// Nothing goes on, and what it was to send did not come lately: most likely it is that again.
    Withholds,
}

impl fmt::Display for Suspicion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leaving => {
                write!(f, "it says that it cannot take part: its own status has the reason")
            }
            Self::Refused => write!(f, "nothing listens at its address"),
            Self::Silent(silence) => write!(f, "not heard for {silence:.1?}"),
            Self::Deaf => write!(f, "it does not hear this replica"),
            Self::Restarted => write!(f, "it was restarted"),
            Self::CutOff => write!(f, "it does not hear all other replicas"),
            Self::NotInView => write!(f, "it did not join the view in time"),
            Self::Elsewhere => write!(f, "it promised another view"),
            Self::HoldsTurn(seq) => write!(f, "it did not number entry {} in its turn", seq.0),
            Self::HoldsAcks(seq) => write!(f, "it did not ack entry {}", seq.0),
            Self::Stutters => write!(f, "it stands still for more than a fifth of the time"),
            Self::Withholds => write!(f, "its heartbeats arrive, but its data does not"),
        }
    }
}

/// What the ring waits for, and since when.
#[derive(Debug, Default)]
pub(super) struct Stall {
    since: Option<(Held, Instant)>,
    /// The first number that is durable here and not delivered, and since when.
    undelivered: Option<(Seq, Instant)>,
    /// Some are delivered that not all members hold.
    lag: Option<Lag>,
    /// How often this replica had a view end lately for what it waited for. Where that comes again and again, it is more
    /// likely that its own messages do not get out.
    accusations: Times,
}

impl Stall {
    /// What waits now is not measured: nobody watched all the while.
    pub(super) fn begin_anew(&mut self) {
        (self.since, self.undelivered, self.lag) = (None, None, None);
    }
}

/// Members are behind others with their acks, as disks are that hang or take long.
#[derive(Clone, Copy, Debug)]
struct Lag {
    /// The first number that not all hold.
    first: Seq,
    /// Since when, and how far was delivered then.
    since: Instant,
    delivered: Seq,
}

/// What a single member holds up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Held {
    Turn(Seq),
    Acks(Seq),
}

impl Replica {
    /// Why another replica cannot be talked with, if it cannot.
    pub(in crate::replica) fn unreachable(&self, id: ReplicaId, now: Instant) -> Option<Suspicion> {
        if self.peers.is_leaving(id) {
            return Some(Suspicion::Leaving);
        }
        self.unheard(id, now)
    }

    /// Why the same cannot be heard, or does not hear this one.
    pub(in crate::replica) fn unheard(&self, id: ReplicaId, now: Instant) -> Option<Suspicion> {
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

    /// Why another member of the present view is suspected, if it is.
    pub(in crate::replica) fn suspicion(&self, id: ReplicaId, now: Instant) -> Option<Suspicion> {
        let view = self.status.view()?;
        let life = view.incarnation_of(id)?;
        if self.peers.incarnation_of(id).is_some_and(|heard| heard > life) {
            return Some(Suspicion::Restarted);
        }
        let in_view_for = now.since(self.status_since);
        // What it wanted before it promised this view is past: a disk that was new then is sound now.
        if self.peers.is_leaving_since(id, view.number) {
            return Some(Suspicion::Leaving);
        }
        match self.unheard(id, now) {
            // What it said last may be of before it heard this replica for the first time: at a start who was asked for a
            // promise by one replica need not have heard more of another.
            Some(Suspicion::Deaf) if in_view_for <= self.config.silence => {}
            None => {}
            unheard => return unheard,
        }
        if self.stutters(id, view, now) {
            return Some(Suspicion::Stutters);
        }
        let best = self.best_set(now, view.set());
        let (mine, its) = (1 << self.me.id.0, 1 << id.0);
        if best & mine != 0 && best & its == 0 && in_view_for > self.config.silence {
            return Some(Suspicion::CutOff);
        }
        if self.peers.view_of(id) != view.number && in_view_for > self.config.view_timeout {
            let elsewhere = self.peers.promised_by(id) > view.number;
            let since = self.peers.absent_since(id).max(self.status_since);
            // Others sync their promises, too, each perhaps after a sync that was under way.
            let syncs = (self.promise_time.last() * 3).min(self.config.ack_timeout);
            let syncs = if elsewhere { syncs } else { Duration::ZERO };
            if now.since(since) > self.config.view_timeout + syncs {
                return Some(if elsewhere { Suspicion::Elsewhere } else { Suspicion::NotInView });
            }
        }
        // One whose disk hangs gives out numbers as ever, and heartbeats.
        if let Some((seq, since)) = self.detector.stall.undelivered
            && !planted!(self, NoAckTimeout)
            && now.since(since.max(self.status_since)) > self.config.ack_timeout
            && self.status.ring().acks.of(id) < seq
        {
            return Some(Suspicion::HoldsAcks(seq));
        }
        // Heartbeats say how much it holds, too: its acks may not get here.
        let holds = self.status.ring().acks.of(id).max(self.peers.delivered_by(id));
        if let Some(first) = self.is_about_to_wait(now).filter(|first| holds < *first) {
            return Some(Suspicion::HoldsAcks(first));
        }
        let held = self.held_for_too_long(now)?;
        let withholding = self.withholding(now);
        if withholding & view.set() != 0 {
            return (withholding & its != 0).then_some(Suspicion::Withholds);
        }
        match held {
            Held::Turn(seq) if view.sequencer_of(seq) == id => Some(Suspicion::HoldsTurn(seq)),
            Held::Acks(seq) if self.status.ring().acks.of(id) < seq => {
                Some(Suspicion::HoldsAcks(seq))
            }
            _ => None,
        }
    }

    /// What a single member has held up for longer than it may.
    fn held_for_too_long(&self, now: Instant) -> Option<Held> {
        let (held, since) = self.detector.stall.since?;
        self.is_too_long(since, now).then_some(held)
    }

    /// Whether something has been held up since then for longer than it may.
    fn is_too_long(&self, since: Instant, now: Instant) -> bool {
        let longer = self.detector.stall.accusations.wait(now, self.config.view_timeout);
        now.since(since) > self.config.slot_timeout + longer
    }

    /// The first number that a member has not acked for so long that all will have to wait for it in a moment: at the rate of that
    /// time the numbers that may be given out past it are used up.
    fn is_about_to_wait(&self, now: Instant) -> Option<Seq> {
        let Lag { first, since, delivered } = self.detector.stall.lag?;
        let given_out = self.highest_seq().next().0.saturating_sub(first.0);
        let left = self.config.unstable_window.saturating_sub(given_out);
        let (took, moment) =
            (now.since(since).as_micros(), self.config.view_timeout.as_micros() / 4);
        let went_on = u128::from(self.log.delivered_through().0.saturating_sub(delivered.0));
        (self.is_too_long(since, now) && u128::from(left) * took <= went_on * moment)
            .then_some(first)
    }

    /// Whether what is durable here waits for others' acks for longer than that.
    pub(super) fn is_undelivered_for(&self, now: Instant, long: Duration) -> bool {
        self.detector.stall.undelivered.is_some_and(|(_, since)| now.since(since) > long)
    }

    /// This replica proposes a view: it may be for what it waits for.
    pub(in crate::replica) fn note_accusation(&mut self, now: Instant) {
        if self.held_for_too_long(now).is_some() || self.is_about_to_wait(now).is_some() {
            self.detector.stall.accusations.again(now, self.config.view_timeout);
        }
    }

    /// Sees whether a single member holds up the ring, and since when.
    pub(in crate::replica) fn watch_stall(&mut self, now: Instant) {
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
        let (first, delivered) =
            (self.marks().held_by_members.next(), self.log.delivered_through());
        let lags = self.status.view().is_some() && first <= delivered;
        let lag = self.detector.stall.lag.filter(|lag| lag.first == first);
        self.detector.stall.lag = lags.then(|| lag.unwrap_or(Lag { first, since: now, delivered }));
    }

    fn held_up(&self) -> Option<Held> {
        let view = self.status.view()?;
        let next = self.highest_seq().next();
        if !self.message_waits() {
            return None;
        }
        let undelivered = next.0.saturating_sub(self.log.delivered_through().0);
        if undelivered > self.config.undelivered_window {
            // A majority does not ack: there is nobody to go on with.
            return None;
        }
        if next.0.saturating_sub(self.status.ring().acks.held_by_members().0)
            > self.config.unstable_window
        {
            return Some(Held::Acks(self.status.ring().acks.held_by_members().next()));
        }
        (view.sequencer_of(next) != self.me.id).then_some(Held::Turn(next))
    }
}
