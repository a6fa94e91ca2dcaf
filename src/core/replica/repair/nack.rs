//! Repair, the receiver's half: what is missing, which replica to ask, and when to ask again (docs/internals/protocol.md,
//! R6).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::core::messages::wire::{Chunk, MAX_RANGES, MessageRange, SeqRange, Subject};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::backoff::Backoff;
use crate::model::types::{Instant, MessageName, ReplicaId, Seq};

/// How many missing things are requested at a time, lowest first. The rest come later.
const MOST_WANTED: usize = 256;

/// Something that exists and is not held.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Want {
    /// Which message has this number.
    Numbering(Seq),
    /// A message.
    Message(MessageName),
}

/// What is wanted, and when each thing is asked for next.
#[derive(Debug, Default)]
pub(crate) struct Gaps {
    wanted: BTreeMap<Want, Backoff>,
}

impl Gaps {
    /// When something must be asked for next.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.wanted.values().filter_map(Backoff::due).min()
    }

    /// How many things are wanted.
    pub(crate) fn wanted(&self) -> usize {
        self.wanted.len()
    }
}

impl Replica {
    /// Compares what is known to exist with what is held. A new gap is requested only after a quarter of a round trip, since
    /// most gaps come from reordering. Gaps that were filled are forgotten.
    pub(in crate::core::replica) fn watch_for_gaps(&mut self, now: Instant) {
        let missing = self.missing();
        if missing.is_empty() && self.status.ring().gaps.wanted.is_empty() {
            return;
        }
        let mut before = std::mem::take(&mut self.status.ring_mut().gaps.wanted);
        for want in missing {
            let backoff = before.remove(&want).unwrap_or_else(|| {
                self.counters.gaps_seen += 1;
                let mut backoff = Backoff::default();
                backoff.start(now + self.peers.round_trip_to(self.source(want)).smoothed() / 4);
                backoff
            });
            self.status.ring_mut().gaps.wanted.insert(want, backoff);
        }
    }

    /// The shortest and the longest wait before retrying something that takes `round_trip`. An earlier retry would come
    /// before the last try can have worked.
    pub(in crate::core::replica) fn backoff_bounds(
        &self,
        round_trip: Duration,
    ) -> (Duration, Duration) {
        (round_trip, self.config.longest_repair_wait.max(round_trip))
    }

    /// What exists and is not held, numberings first, at most `MOST_WANTED`.
    fn missing(&self) -> Vec<Want> {
        let view = self.status.ring().view();
        let mut missing = Vec::new();
        let window = usize::try_from(self.known_window()).unwrap_or(usize::MAX);
        for (seq, name) in self.status.ring().order.beyond_log().take(window) {
            if name.is_none() && missing.len() < MOST_WANTED / 2 {
                missing.push(Want::Numbering(seq));
            }
        }
        for (index, member) in view.members.iter().enumerate() {
            // What is left is shared, so that one origin's many losses do not keep another's from being asked for.
            let share = (MOST_WANTED - missing.len()) / (view.members.len() - index);
            missing.extend(
                self.messages
                    .missing(member.id, share)
                    .map(|local| view.name(member.id, local))
                    .filter(|name| !self.incoming.has(Subject::Message(*name)))
                    .map(Want::Message),
            );
        }
        missing
    }

    /// Requests everything that is due: first from the member that made it, then from the other members in turn.
    pub(in crate::core::replica) fn ask_for_missing(&mut self, now: Instant) {
        if self.status.ring().gaps.due().is_none_or(|due| now < due) {
            return;
        }
        let mut asked: Vec<(ReplicaId, Want)> = Vec::new();
        let mut wanted = std::mem::take(&mut self.status.ring_mut().gaps.wanted);
        for (want, backoff) in &mut wanted {
            let Some(holder) = self.holder(*want, backoff.attempt()) else {
                continue;
            };
            let bounds = self.backoff_bounds(self.peers.round_trip_to(holder).bound());
            if backoff.take_due(now, bounds, &mut self.jitter) {
                asked.push((holder, *want));
            }
        }
        self.status.ring_mut().gaps.wanted = wanted;
        if planted!(self, NoNacks) {
            asked.clear();
        }
        asked.sort_unstable();
        for group in asked.chunk_by(|one, other| one.0 == other.0) {
            let wants: Vec<Want> = group.iter().map(|(_, want)| *want).collect();
            for nack in nacks(&wants) {
                self.counters.nacks_sent += 1;
                self.outbox.for_one(group[0].0, nack);
            }
        }
    }

    /// The member that is known to have had it.
    fn source(&self, want: Want) -> ReplicaId {
        match want {
            Want::Numbering(seq) => self.status.ring().view().sequencer_of(seq),
            Want::Message(name) => name.origin,
        }
    }

    /// The replica to ask at the `attempt`-th try: all other members in turn, starting with the source.
    fn holder(&self, want: Want, attempt: u32) -> Option<ReplicaId> {
        let view = self.status.ring().view();
        let source = self.source(want);
        let others = view.members.iter().map(|member| member.id).filter(|id| *id != self.me.id);
        let (after, before): (Vec<_>, Vec<_>) = others.partition(|id| *id >= source);
        let candidates: Vec<ReplicaId> = after.into_iter().chain(before).collect();
        candidates.get(attempt as usize % candidates.len().max(1)).copied()
    }
}

/// The NACK chunks that ask for `wants`, which are sorted: neighbours become ranges.
fn nacks(wants: &[Want]) -> Vec<Chunk> {
    let mut sequences: Vec<SeqRange> = Vec::new();
    let mut messages: Vec<MessageRange> = Vec::new();
    for want in wants {
        match *want {
            Want::Numbering(seq) => match sequences.last_mut() {
                Some(range) if range.to.next() == seq => range.to = seq,
                _ => sequences.push(SeqRange { from: seq, to: seq }),
            },
            Want::Message(MessageName { origin, incarnation, local }) => {
                match messages.last_mut() {
                    Some(range) if (range.origin, range.to.next()) == (origin, local) => {
                        range.to = local
                    }
                    _ => {
                        messages.push(MessageRange { origin, incarnation, from: local, to: local })
                    }
                }
            }
        }
    }
    let mut nacks = Vec::new();
    let (mut sequences, mut messages) = (sequences.as_slice(), messages.as_slice());
    while !sequences.is_empty() || !messages.is_empty() {
        let (some, others) = sequences.split_at(sequences.len().min(MAX_RANGES));
        let left = MAX_RANGES - some.len();
        let (named, unnamed) = messages.split_at(messages.len().min(left));
        nacks.push(Chunk::Nack { sequences: some.to_vec(), messages: named.to_vec() });
        (sequences, messages) = (others, unnamed);
    }
    nacks
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::types::{Incarnation, LocalSeq};

    #[test]
    fn neighbours_are_asked_for_as_ranges() {
        let message = |local| {
            let (origin, incarnation) = (ReplicaId(2), Incarnation(7));
            Want::Message(MessageName { origin, incarnation, local: LocalSeq(local) })
        };
        let wants: Vec<Want> = [3, 4, 5, 9]
            .map(|seq| Want::Numbering(Seq(seq)))
            .into_iter()
            .chain([1, 2].map(message))
            .collect();
        let chunks = nacks(&wants);
        let [Chunk::Nack { sequences, messages }] = chunks.as_slice() else {
            panic!("one NACK");
        };
        let range = |from, to| SeqRange { from: Seq(from), to: Seq(to) };
        assert_eq!(sequences.as_slice(), [range(3, 5), range(9, 9)]);
        assert_eq!((messages[0].from, messages[0].to), (LocalSeq(1), LocalSeq(2)));
    }

    #[test]
    fn many_gaps_are_split_over_chunks() {
        let wants: Vec<Want> = (0..100).map(|index| Want::Numbering(Seq(1 + 2 * index))).collect();
        let asked: usize = nacks(&wants)
            .iter()
            .map(|nack| match nack {
                Chunk::Nack { sequences, messages } => {
                    assert!((1..=MAX_RANGES).contains(&(sequences.len() + messages.len())));
                    sequences.len()
                }
                _ => panic!("a NACK"),
            })
            .sum();
        assert_eq!(asked, 100);
    }
}
