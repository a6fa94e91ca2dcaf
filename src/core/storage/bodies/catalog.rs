//! The file and offset of each body. The catalog is built from the files' indexes at each start, so there is no manifest.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::file::{index_len, length_of};
use crate::model::types::Stub;

/// This many body numbers share a list. A tree with a node for each body would take twice the memory.
const BUCKET: u64 = 256;

/// Where a body is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Location {
    pub(super) stub: Stub,
    pub(super) file: u32,
    pub(super) offset: u32,
}

impl Location {
    fn end(self) -> u64 {
        u64::from(self.offset) + u64::from(self.stub.length)
    }
}

/// What is known of a file.
#[derive(Clone, Debug)]
pub(super) struct File {
    /// Its length on the disk, in bytes.
    pub(super) length: u64,
    /// The bytes of all its bodies, and of those that the catalog points to.
    pub(super) bytes: u64,
    pub(super) needed: u64,
    pub(super) is_damaged: bool,
    numbers: RangeInclusive<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Catalog {
    /// By number / [`BUCKET`], each list in the order of the stubs.
    locations: BTreeMap<u64, Vec<Location>>,
    pub(super) files: BTreeMap<u32, File>,
    /// The bytes of all bodies that it points to.
    pub(super) bytes: u64,
}

impl Catalog {
    /// Adds a file of `length` bytes whose index names these bodies. Each body that lies within that length replaces its
    /// duplicate.
    pub(super) fn add(&mut self, file: u32, stubs: &[Stub], length: u64, is_damaged: bool) {
        let numbers = || stubs.iter().map(|stub| stub.number);
        let numbers = numbers().min().unwrap_or(0)..=numbers().max().unwrap_or(0);
        let bytes = stubs.iter().map(|stub| u64::from(stub.length)).sum();
        let is_damaged = is_damaged || length != length_of(stubs);
        self.files.insert(file, File { length, bytes, needed: bytes, is_damaged, numbers });
        self.bytes += bytes;
        let mut offset = index_len(stubs.len());
        for neighbours in stubs.chunk_by(|one, next| one.number / BUCKET == next.number / BUCKET) {
            let bucket = neighbours.first().map_or(0, |first| first.number / BUCKET);
            let mut locations = self.locations.remove(&bucket).unwrap_or_default();
            locations.reserve_exact(neighbours.len());
            for &stub in neighbours {
                let new =
                    Location { stub, file, offset: u32::try_from(offset).unwrap_or(u32::MAX) };
                offset += u64::from(stub.length);
                let at = locations.partition_point(|location| location.stub < stub);
                match locations.get_mut(at).filter(|location| location.stub == stub) {
                    _ if new.end() > length => self.release(new),
                    Some(location) => self.release(std::mem::replace(location, new)),
                    None => locations.insert(at, new),
                }
            }
            locations.shrink_to_fit();
            self.locations.insert(bucket, locations);
        }
    }

    pub(super) fn find(&self, stub: Stub) -> Option<Location> {
        let locations = self.locations.get(&(stub.number / BUCKET))?;
        locations
            .get(locations.binary_search_by_key(&stub, |location| location.stub).ok()?)
            .copied()
    }

    /// The locations that point into this file.
    pub(super) fn locations_in(&self, file: u32) -> Vec<Location> {
        let Some(File { numbers, .. }) = self.files.get(&file) else { return Vec::new() };
        let near = self.locations.range(numbers.start() / BUCKET..=numbers.end() / BUCKET);
        near.flat_map(|(_, locations)| locations)
            .filter(|location| location.file == file)
            .copied()
            .collect()
    }

    /// The bodies with these numbers.
    pub(super) fn stubs_among(&self, numbers: &RangeInclusive<u64>) -> impl Iterator<Item = Stub> {
        let near = self.locations.range(numbers.start() / BUCKET..=numbers.end() / BUCKET);
        let stubs = near.flat_map(|(_, locations)| locations).map(|location| location.stub);
        stubs.filter(|stub| numbers.contains(&stub.number))
    }

    /// Forgets a location that cannot be read. False if the body has moved meanwhile, or was forgotten.
    pub(super) fn forget_damaged(&mut self, damaged: Location) -> bool {
        let is_known = self.find(damaged.stub) == Some(damaged);
        if is_known {
            self.forget_near(damaged.stub.number, |location| location == damaged);
            self.files.entry(damaged.file).and_modify(|file| file.is_damaged = true);
        }
        is_known
    }

    /// A file has shrunk to `length`, or to 0 if it is gone. Forgets the bodies that it has lost, and returns them.
    pub(super) fn cut(&mut self, number: u32, length: u64) -> Vec<Stub> {
        let Some(file) = self.files.get_mut(&number) else { return Vec::new() };
        (file.length, file.is_damaged) = (length, true);
        let mut lost = self.locations_in(number);
        lost.retain(|location| location.end() > length);
        for near in lost.chunk_by(|one, next| one.stub.number / BUCKET == next.stub.number / BUCKET)
        {
            let from = near.first().map_or(0, |first| first.stub.number);
            self.forget_near(from, |location| location.file == number && location.end() > length);
        }
        lost.into_iter().map(|location| location.stub).collect()
    }

    /// Forgets the locations that pass a test, in the first list with numbers from `from` on. Returns where the next list
    /// begins.
    pub(super) fn forget_near(
        &mut self,
        from: u64,
        goes: impl Fn(Location) -> bool,
    ) -> Option<u64> {
        let (&bucket, locations) = self.locations.range_mut(from / BUCKET..).next()?;
        let gone: Vec<Location> = locations.extract_if(.., |location| goes(*location)).collect();
        locations.shrink_to_fit();
        if locations.is_empty() {
            self.locations.remove(&bucket);
        }
        gone.into_iter().for_each(|location| self.release(location));
        (bucket + 1).checked_mul(BUCKET)
    }

    fn release(&mut self, location: Location) {
        let length = u64::from(location.stub.length);
        self.bytes -= length;
        self.files.entry(location.file).and_modify(|file| file.needed -= length);
    }
}
