//! Whether a member is suspected, as a function of the evidence (docs/internals/protocol.md, V1).

use std::fmt;
use std::time::Duration;

use crate::core::config::Config;
use crate::core::planted::planted;
use crate::model::types::Seq;

/// Why a replica is suspected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Suspicion {
    /// It says that it wants a view without it.
    Leaving,
    /// Datagrams to it came back refused.
    Refused,
    /// It was not heard for this long.
    Silent(Duration),
    /// It says that it does not hear this replica.
    Deaf,
    /// It was started again.
    Restarted,
    /// This replica is in a fully connected majority without it.
    CutOff,
    /// It is still not in the view, long after the others.
    NotInView,
    /// It promised another view, which has not been formed.
    Elsewhere,
    /// It does not give out a number though it is its turn.
    HoldsTurn(Seq),
    /// It does not ack, and everybody waits for it.
    HoldsAcks(Seq),
    /// The ring has stopped, and its data failed to arrive lately. That is the most likely cause again.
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
            Self::Withholds => write!(f, "its heartbeats arrive, but its data does not"),
        }
    }
}

/// What a single member holds up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum HeldUp {
    Turn(Seq),
    Acks(Seq),
}

/// The view's progress, as this replica sees it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Progress {
    /// How long this replica has been in the view.
    pub(super) in_view_for: Duration,
    /// How long its last promise took to become durable.
    pub(super) promise_time: Duration,
    /// The first entry that is durable here and lacks a majority, and for how long it has.
    pub(super) undelivered: Option<(Seq, Duration)>,
    /// What has stopped the ring for too long.
    pub(super) held: Option<HeldUp>,
    /// Whether the long datagrams of some member got lost lately.
    pub(super) some_withhold: bool,
}

/// What this replica knows about another member.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Evidence {
    pub(super) restarted: bool,
    /// Whether it asked to be removed after it promised this view.
    pub(super) leaving: bool,
    /// Why it is not heard, or does not hear this replica.
    pub(super) unheard: Option<Suspicion>,
    /// Whether this replica is in a fully connected majority without it.
    pub(super) cut_off: bool,
    /// How long it has said that it is not in the view; zero if it is.
    pub(super) absent_for: Duration,
    /// Whether it promised a later view.
    pub(super) promised_later: bool,
    pub(super) acked: Seq,
    /// Whether the turn that stopped the ring is its turn.
    pub(super) has_turn: bool,
    pub(super) withholds: bool,
}

impl Evidence {
    /// Why the member is suspected, if it is. Of several reasons, the first one here counts.
    pub(super) fn verdict(&self, progress: &Progress, config: &Config) -> Option<Suspicion> {
        if self.restarted {
            return Some(Suspicion::Restarted);
        }
        if self.leaving {
            return Some(Suspicion::Leaving);
        }
        // When a view begins, its members may so far have heard only the proposer.
        let settled = progress.in_view_for > config.silence;
        if self.unheard.is_some_and(|why| why != Suspicion::Deaf || settled) {
            return self.unheard;
        }
        if self.cut_off && settled {
            return Some(Suspicion::CutOff);
        }
        // The others must sync their promises too, each perhaps after a sync that was in progress.
        let (why, syncs) = match self.promised_later {
            true => (Suspicion::Elsewhere, (progress.promise_time * 3).min(config.ack_timeout)),
            false => (Suspicion::NotInView, Duration::ZERO),
        };
        if self.absent_for.min(progress.in_view_for) > config.view_timeout + syncs {
            return Some(why);
        }
        // A member whose disk hangs still sends heartbeats and gives out numbers.
        if let Some((seq, waited)) = progress.undelivered
            && waited.min(progress.in_view_for) > config.ack_timeout
            && self.acked < seq
            && !planted!(in config.planted, NoAckTimeout)
        {
            return Some(Suspicion::HoldsAcks(seq));
        }
        match progress.held? {
            // The member that the ring waits for probably lacks a message of the one that withholds.
            _ if progress.some_withhold => self.withholds.then_some(Suspicion::Withholds),
            HeldUp::Turn(seq) => self.has_turn.then_some(Suspicion::HoldsTurn(seq)),
            HeldUp::Acks(seq) => (self.acked < seq).then_some(Suspicion::HoldsAcks(seq)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Suspicion::*;
    use super::*;
    use crate::model::types::ReplicaId;

    #[test]
    fn verdicts() {
        let config = Config::new(ReplicaId(0), 3).unwrap();
        let (ms, seq) = (Duration::from_millis, Seq(7));
        let just_begun = Progress { in_view_for: ms(300), ..Progress::default() };
        let working = Progress { in_view_for: ms(60_000), ..just_begun };
        let slow_disks = Progress { promise_time: ms(500), ..working };
        let no_majority = |time| Progress { undelivered: Some((seq, ms(time))), ..working };
        let no_turn = Progress { held: Some(HeldUp::Turn(seq)), ..working };
        let no_acks = Progress { held: Some(HeldUp::Acks(seq)), ..working };
        let bad_link = Progress { some_withhold: true, ..no_turn };

        let fit = Evidence { acked: seq, ..Evidence::default() };
        let unheard = |why| Evidence { unheard: Some(why), ..fit };
        let absent = |time| Evidence { absent_for: ms(time), ..fit };
        let elsewhere = |time| Evidence { promised_later: true, ..absent(time) };
        let behind = Evidence { acked: Seq(6), ..fit };
        for (progress, evidence, expected) in [
            (working, fit, None),
            (working, Evidence { restarted: true, ..unheard(Deaf) }, Some(Restarted)),
            (just_begun, Evidence { leaving: true, ..fit }, Some(Leaving)),
            (just_begun, unheard(Refused), Some(Refused)),
            (just_begun, unheard(Deaf), None),
            (working, unheard(Deaf), Some(Deaf)),
            (just_begun, Evidence { cut_off: true, ..fit }, None),
            (working, Evidence { cut_off: true, ..fit }, Some(CutOff)),
            (just_begun, absent(9_000), None),
            (working, absent(1_000), None),
            (slow_disks, absent(1_001), Some(NotInView)),
            (slow_disks, elsewhere(2_500), None),
            (slow_disks, elsewhere(2_501), Some(Elsewhere)),
            (no_majority(15_000), behind, None),
            (no_majority(15_001), behind, Some(HoldsAcks(seq))),
            (no_majority(15_001), fit, None),
            (no_acks, behind, Some(HoldsAcks(seq))),
            (no_acks, fit, None),
            (no_turn, behind, None),
            (no_turn, Evidence { has_turn: true, ..fit }, Some(HoldsTurn(seq))),
            (bad_link, Evidence { has_turn: true, ..fit }, None),
            (bad_link, Evidence { withholds: true, ..fit }, Some(Withholds)),
        ] {
            assert_eq!(evidence.verdict(&progress, &config), expected, "{evidence:?} {progress:?}");
        }
    }
}
