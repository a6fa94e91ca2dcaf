//! When leases were handed out, and from that how long attempts ran. It saves a time in each job's record.

use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::job_event::{EventKind, JobEvent, Stamp};

/// With so many times, they are thinned out. A duration is then too long by about this part of itself.
const MOST: usize = 4_096;
const PRECISION: u64 = 32;
/// Stands for the time of hand-outs that the replica did not see as they happened.
const UNKNOWN: u64 = 0;

/// What an event says of its job, in milliseconds.
#[derive(Clone, Copy)]
pub(super) enum Took {
    /// From when it was due until its first hand-out.
    Waiting(u64),
    /// From a hand-out until the ack or the failure.
    Running(u64),
}

#[derive(Default)]
pub(super) struct HandOuts {
    /// A lease, and when it was handed out. So were the higher ones, up to the next entry.
    times: Vec<(u64, u64)>,
    /// The lease after the last that was seen.
    next: u64,
}

impl HandOuts {
    /// Takes each event in its order.
    pub(super) fn follow(&mut self, stamp: Stamp, event: &JobEvent<'_>) -> Option<Took> {
        match event.kind {
            EventKind::HandedOut => {
                self.note(event.lease, if stamp.is_late { UNKNOWN } else { stamp.time });
                waited(stamp, event).map(Took::Waiting)
            }
            EventKind::Done | EventKind::Failed if !stamp.is_late => {
                Some(Took::Running(stamp.time.saturating_sub(self.time_of(event.lease)?)))
            }
            _ => None,
        }
    }

    /// Some events are missing.
    pub(super) fn skip(&mut self) {
        self.note(self.next, UNKNOWN);
    }

    fn time_of(&self, lease: u64) -> Option<u64> {
        let after = self.times.partition_point(|(first, _)| *first <= lease);
        self.times[..after].last().map(|(_, time)| *time).filter(|time| *time != UNKNOWN)
    }

    fn note(&mut self, lease: u64, now: u64) {
        // After an accepted loss, leases come again.
        while self.times.pop_if(|(first, _)| *first >= lease).is_some() {}
        self.next = lease.saturating_add(1);
        if self.times.last().is_some_and(|(_, time)| *time == now) {
            return;
        }
        if self.times.len() >= MOST {
            // A lease then gets the time of an earlier one, which is that much more distant the older both are.
            let latest = now.max(self.times[MOST - 1].1);
            self.times.dedup_by(|(_, time), (_, kept)| {
                time.abs_diff(*kept) < latest.saturating_sub(*time) / PRECISION
            });
            self.times.drain(..self.times.len().saturating_sub(MOST / 2));
        }
        self.times.push((lease, now));
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.varint(self.next);
        writer.count(self.times.len());
        self.times.iter().flat_map(|it| [it.0, it.1]).for_each(|number| writer.varint(number));
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let next = reader.varint()?;
        let times = (0..reader.count(MOST)?).map(|_| Ok((reader.varint()?, reader.varint()?)));
        Ok(Self { times: times.collect::<Result<_, _>>()?, next })
    }
}

/// How long the job of a hand-out has waited, in milliseconds, if that is its first.
pub(super) fn waited(stamp: Stamp, event: &JobEvent<'_>) -> Option<u64> {
    (event.waits_since > 0 && !stamp.is_late).then(|| stamp.time.saturating_sub(event.waits_since))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_of_hand_outs_is_kept_in_few_entries_and_nearly_exactly() {
        let (mut hand_outs, day) = (HandOuts::default(), 86_400_000);
        (1..=day / 50).for_each(|lease| hand_outs.note(lease, 50 * lease));
        assert!(hand_outs.times.len() <= MOST);
        for lease in (1..day / 50).step_by(997) {
            let (told, real) = (day - hand_outs.time_of(lease).unwrap(), day - 50 * lease);
            assert!((real..=real + real / 12).contains(&told), "{told} ms instead of {real}");
        }
    }

    #[test]
    fn a_gap_takes_only_the_times_of_its_own_leases() {
        let mut hand_outs = HandOuts::default();
        hand_outs.note(1, 100);
        hand_outs.skip();
        hand_outs.note(4, 900);
        assert_eq!(
            [1, 2, 3, 4].map(|it| hand_outs.time_of(it)),
            [Some(100), None, None, Some(900)]
        );
    }
}
