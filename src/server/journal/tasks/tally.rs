//! What the jobs of one task did in some time.

use std::cmp::Reverse;

use crate::model::codec::{Malformed, Reader, Writer};

/// Four buckets for each doubling, up to six days. The middle of a bucket is within 12 % of its times.
const BUCKETS: usize = 112;
/// How many kinds of errors are counted, and how many of them are encoded.
const ERRORS: (usize, usize) = (32, 4);

/// A histogram of times in milliseconds. It ends with its last bucket that is not empty.
#[derive(Clone, Default)]
pub(super) struct Times(Vec<u64>);

impl Times {
    pub(super) fn count(&mut self, milliseconds: u64) {
        let shift = (milliseconds | 4).ilog2() - 2;
        let bucket = 4 * shift as usize + (milliseconds >> shift) as usize;
        self.add_to(bucket.min(BUCKETS - 1), 1);
    }

    fn add_to(&mut self, bucket: usize, count: u64) {
        if self.0.len() <= bucket {
            self.0.resize(bucket + 1, 0);
        }
        self.0[bucket] = self.0[bucket].saturating_add(count);
    }

    /// The middle and the count of each bucket that is not empty.
    pub(super) fn buckets(&self) -> impl Iterator<Item = (u64, f64)> {
        self.0.iter().enumerate().filter(|(_, count)| **count > 0).map(|(bucket, count)| {
            let shift = (bucket / 4).saturating_sub(1);
            ((((bucket - 4 * shift) as u64) << shift) + (1 << shift) / 2, *count as f64)
        })
    }

    /// The time that this share of all does not exceed. None if there are no times.
    pub(super) fn quantile(&self, share: f64) -> Option<u64> {
        let mut left = share * self.buckets().map(|(_, count)| count).sum::<f64>();
        self.buckets().find_map(|(time, count)| {
            left -= count;
            (left <= 0.0).then_some(time)
        })
    }

    fn encode(&self, writer: &mut Writer<'_>) {
        let first = self.0.iter().position(|count| *count > 0).unwrap_or(0);
        writer.bytes(&[first as u8, self.0.len() as u8]);
        self.0[first..].iter().for_each(|count| writer.varint(*count));
    }

    fn add(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        for bucket in reader.u8()?.into()..BUCKETS.min(reader.u8()?.into()) {
            self.add_to(bucket, reader.varint()?);
        }
        Ok(())
    }
}

#[derive(Clone, Default)]
pub(super) struct Tally {
    pub(super) done: u64,
    pub(super) failed: u64,
    pub(super) died: u64,
    pub(super) waited: Times,
    pub(super) ran: Times,
    /// The hash of each pattern, and at least how often it came.
    errors: Vec<(u32, u64)>,
}

impl Tally {
    /// The sum of encoded tallies.
    pub(super) fn sum<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut sum = Self::default();
        parts.into_iter().for_each(|part| sum.add(&mut Reader::new(part)).unwrap_or_default());
        sum
    }

    fn add(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        for count in [&mut self.done, &mut self.failed, &mut self.died] {
            *count = count.saturating_add(reader.varint()?);
        }
        self.waited.add(reader)?;
        self.ran.add(reader)?;
        while !reader.is_empty() {
            self.count_error(reader.u32()?, reader.varint()?);
        }
        Ok(())
    }

    pub(super) fn encoded(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(128);
        let mut writer = Writer::new(&mut bytes);
        [self.done, self.failed, self.died].into_iter().for_each(|count| writer.varint(count));
        self.waited.encode(&mut writer);
        self.ran.encode(&mut writer);
        for (hash, count) in self.errors().take(ERRORS.1) {
            writer.u32(hash);
            writer.varint(count);
        }
        bytes
    }

    pub(super) fn count_error(&mut self, hash: u32, more: u64) {
        if let Some((_, count)) = self.errors.iter_mut().find(|(known, _)| *known == hash) {
            *count = count.saturating_add(more);
            return;
        }
        if self.errors.len() == ERRORS.0 {
            self.errors = self.errors().take(ERRORS.0 / 2).collect();
        }
        self.errors.push((hash, more));
    }

    /// The most common first. Of equally common ones, the newest is the most likely to still have its text.
    pub(super) fn errors(&self) -> impl Iterator<Item = (u32, u64)> + use<> {
        let mut errors: Vec<_> = self.errors.iter().rev().copied().collect();
        errors.sort_by_key(|(_, count)| Reverse(*count));
        errors.into_iter()
    }
}
