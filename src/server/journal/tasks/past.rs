//! A task's day, in slices of time that grow with their age.

use super::tally::Tally;
use crate::model::codec::{Reader, Writer};

/// Up to each age, how long a slice is. Both are in seconds. Each length divides the next, and slices begin at its multiples.
const LENGTHS: [(u64, u64); 4] = [(60, 1), (300, 10), (1_800, 60), (10_800, 300)];
/// The length of all older slices.
pub(super) const LONGEST: u64 = 1_800;

/// The first second in which something was counted, since 1970, and the encoded tally.
pub(super) type Slice<'a> = (u64, &'a [u8]);

/// How long the slice that has this second can be by now.
pub(super) fn length_at(second: u64, now: u64) -> u64 {
    let age = now.saturating_sub(second);
    LENGTHS.iter().find(|(oldest, _)| age <= *oldest).map_or(LONGEST, |(_, length)| *length)
}

/// The start of the longest slice that has this second and is old enough as a whole.
fn start_of(second: u64, now: u64) -> u64 {
    let lengths = [LONGEST].into_iter().chain(LENGTHS.iter().rev().map(|(_, length)| *length));
    let mut slices = lengths.map(|length| (second - second % length, length));
    let fitting =
        slices.find(|(start, length)| length_at(start.saturating_add(*length), now) >= *length);
    fitting.map_or(second, |(start, _)| start)
}

pub(super) fn sum(slices: &[Slice<'_>]) -> Tally {
    Tally::sum(slices.iter().map(|(_, tally)| *tally))
}

/// Slices as bytes, which take a tenth of the memory. They have no order, so a clock that is set back does no harm.
#[derive(Clone, Default)]
pub(super) struct Past(pub(super) Vec<u8>);

impl Past {
    pub(super) fn push(&mut self, (second, tally): Slice<'_>) {
        // Doubling would waste too much.
        if self.0.capacity() - self.0.len() < tally.len() + 16 {
            self.0.reserve_exact(tally.len() + 256 + self.0.len() / 8);
        }
        let mut writer = Writer::new(&mut self.0);
        writer.varint(second);
        writer.count(tally.len());
        writer.bytes(tally);
    }

    /// The oldest first.
    pub(super) fn slices(&self) -> Vec<Slice<'_>> {
        let mut reader = Reader::new(&self.0);
        let next = || {
            let (second, length) = (reader.varint().ok()?, reader.count(usize::MAX).ok()?);
            Some((second, reader.take(length).ok()?))
        };
        let mut slices: Vec<_> = std::iter::from_fn(next).collect();
        slices.sort_by_key(|(second, _)| *second);
        slices
    }

    /// Drops what is before the second `oldest`, and joins the slices that have aged.
    pub(super) fn age(&mut self, oldest: u64, now: u64) {
        let (mut slices, mut aged) = (self.slices(), Self(Vec::with_capacity(self.0.len())));
        slices.retain(|(second, _)| *second >= oldest);
        for same in slices.chunk_by(|one, next| start_of(next.0, now) <= one.0) {
            match same {
                [only] => aged.push(*only),
                _ => aged.push((same[0].0, &sum(same).encoded())),
            }
        }
        aged.0.shrink_to_fit();
        *self = aged;
    }
}
