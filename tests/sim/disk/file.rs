//! One file, with all that a crash may leave of it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use crate::random::Random;

/// What a disk keeps or loses as a whole.
pub(super) const SECTOR: usize = 512;
/// The error that Linux returns for an unreadable sector.
const EIO: i32 = 5;

#[derive(Clone, Default, Debug)]
pub(super) struct File {
    pub(super) present: Vec<u8>,
    /// What sectors held since they last became durable, the present contents excepted.
    before: BTreeMap<usize, Vec<Vec<u8>>>,
    /// What lengths the file had since they last became durable, the present one excepted.
    lengths: Vec<usize>,
    /// The sectors that a sync writes.
    pub(super) dirty: BTreeSet<usize>,
    /// The sectors that cannot be read until they are rewritten.
    pub(super) unreadable: BTreeSet<usize>,
}

impl File {
    /// A file of which all is durable.
    pub(super) fn of(present: Vec<u8>) -> Self {
        Self { present, ..Self::default() }
    }

    /// What the worst crash leaves: nothing that was not synced.
    pub(super) fn durable(&self) -> Self {
        let mut present = self.present.clone();
        present.resize(self.lengths.first().copied().unwrap_or(present.len()), 0);
        for (number, versions) in &self.before {
            let oldest =
                versions.first().into_iter().flatten().copied().chain(std::iter::repeat(0));
            let sector = present.iter_mut().skip(number * SECTOR).take(SECTOR);
            sector.zip(oldest).for_each(|(to, from)| *to = from);
        }
        Self { unreadable: self.unreadable.clone(), ..Self::of(present) }
    }

    fn sector(&self, number: usize) -> Vec<u8> {
        let to = ((number + 1) * SECTOR).min(self.present.len());
        self.present.get(number * SECTOR..to).unwrap_or_default().to_vec()
    }

    /// These bytes are about to change.
    pub(super) fn note(&mut self, from: usize, to: usize) {
        self.lengths.push(self.present.len());
        for number in from / SECTOR..to.div_ceil(SECTOR) {
            let was = self.sector(number);
            self.before.entry(number).or_default().push(was);
            self.dirty.insert(number);
            self.unreadable.remove(&number);
        }
    }

    pub(super) fn synced(&mut self) {
        for number in std::mem::take(&mut self.dirty) {
            self.before.remove(&number);
        }
        self.lengths.clear();
    }

    /// A sync found no space. What it should have written is gone: the file reads as the disk has it, and looks clean.
    pub(super) fn dropped(&mut self) {
        for number in std::mem::take(&mut self.dirty) {
            let (from, to) = (number * SECTOR, ((number + 1) * SECTOR).min(self.present.len()));
            let durable = self.before.get(&number).and_then(|before| before.first());
            if let Some(present) = self.present.get_mut(from..to) {
                let durable = durable.into_iter().flatten().copied().chain(std::iter::repeat(0));
                present.iter_mut().zip(durable).for_each(|(to, from)| *to = from);
            }
        }
    }

    /// Keeps only what a crash leaves. Returns whether anything was lost.
    pub(super) fn crash(&mut self, random: &mut Random) -> bool {
        let any = |random: &mut Random, count: usize| random.below(count as u64) as usize;
        let place = any(random, self.lengths.len() + 1);
        let length = self.lengths.get(place).copied().unwrap_or(self.present.len());
        let mut left = Vec::new();
        for number in 0..length.div_ceil(SECTOR) {
            let versions = self.before.get(&number).map_or(&[][..], Vec::as_slice);
            let mut kept = match versions.get(any(random, versions.len() + 1)) {
                Some(before) => before.clone(),
                None => self.sector(number),
            };
            // What never reached the disk reads as zero.
            kept.resize(SECTOR, 0);
            left.extend(kept);
        }
        left.truncate(length);
        let lost = left != self.present;
        let unreadable = std::mem::take(&mut self.unreadable);
        *self = Self { present: left, unreadable, ..Self::default() };
        lost
    }

    /// Some of the bytes, unless a sector there cannot be read.
    pub(super) fn read(&self, from: usize, to: usize) -> io::Result<Vec<u8>> {
        let (from, to) = (from.min(self.present.len()), to.min(self.present.len()));
        let sectors = from / SECTOR..to.div_ceil(SECTOR);
        if self.unreadable.range(sectors).next().is_some() {
            return Err(io::Error::from_raw_os_error(EIO));
        }
        Ok(self.present[from..to].to_vec())
    }
}
