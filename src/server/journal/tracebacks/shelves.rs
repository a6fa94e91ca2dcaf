//! The folder of tracebacks: which queues have some, and whose must go.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::PathBuf;

use super::shelf::{Ends, Shelf};
use crate::core::jobs::queue::AddedTracebacks;
use crate::model::operation::work::Traceback;
use crate::model::operation::work::job_event::QueueTag;

/// A file ends at this length in bytes, or at this part of the space or the time, because only whole files are deleted.
const FILE: u64 = 256 << 10;
const PARTS: u64 = 16;

/// What all tracebacks together must keep to.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    /// Of the disk, and of memory.
    pub(super) bytes: u64,
    pub(super) memory: u64,
    /// In milliseconds.
    pub(super) time: u64,
}

impl Bounds {
    /// How many bytes of the disk a byte of memory is worth. So one sum keeps both bounds.
    fn weight(self) -> u64 {
        self.bytes.div_ceil(self.memory)
    }

    fn ends(self) -> Ends {
        Ends { length: (self.bytes / PARTS).clamp(4 << 10, FILE), age: self.time / PARTS }
    }
}

pub(super) struct Shelves {
    folder: PathBuf,
    pub(super) all: HashMap<QueueTag, Shelf>,
}

impl Shelves {
    /// Reads the folder, or with `clears` deletes it.
    pub(super) fn load(folder: PathBuf, clears: bool) -> Self {
        if clears {
            fs::remove_dir_all(&folder).unwrap_or_default();
        }
        let entries = fs::read_dir(&folder).into_iter().flatten().flatten();
        let files = BTreeSet::from_iter(entries.filter_map(|it| parsed(it.file_name().to_str()?)));
        let mut shelves = Self { folder, all: HashMap::new() };
        for (queue, prefix, number) in files {
            shelves.of(queue, prefix).load(number);
        }
        shelves
    }

    fn of(&mut self, queue: QueueTag, prefix: u64) -> &mut Shelf {
        let stem = || self.folder.join(format!("{:x}-{:x}-{prefix:x}", queue.id, queue.check));
        self.all.entry(queue).or_insert_with(|| Shelf::new(stem(), prefix))
    }

    /// Writes a call, unless a start executes it again.
    pub(super) fn add(&mut self, call: &AddedTracebacks, now: u64, bounds: Bounds) {
        let shelf = self.of(call.queue, call.prefix);
        if call.order <= shelf.end {
            return;
        }
        let before = shelf.size(bounds.weight());
        for Traceback { leases, digest, text } in &call.tracebacks {
            let text = (u64::from_le_bytes(*digest), text.as_deref().map(str::as_bytes));
            shelf.add((now, call.order), text, leases, bounds.ends());
        }
        if shelf.size(bounds.weight()) > before {
            self.make_space(now, bounds);
        }
    }

    /// Deletes what is too old. Then the largest queue of the largest prefix loses its oldest files, until all fit.
    pub(super) fn make_space(&mut self, now: u64, bounds: Bounds) {
        for shelf in self.all.values_mut() {
            while shelf.oldest().is_some_and(|time| time < now.saturating_sub(bounds.time)) {
                shelf.delete_oldest(bounds.ends());
            }
        }
        let weight = bounds.weight();
        while self.size(weight) > bounds.bytes {
            let mut prefixes = HashMap::<u64, u64>::new();
            for shelf in self.all.values() {
                *prefixes.entry(shelf.prefix).or_default() += shelf.size(weight);
            }
            let rank = |it: &Shelf| (prefixes[&it.prefix], it.size(weight), Reverse(it.oldest()));
            let Some(largest) = self.all.values_mut().max_by_key(|it| rank(it)) else { break };
            largest.delete_oldest(bounds.ends());
        }
        self.all.retain(|_, shelf| shelf.oldest().is_some());
    }

    /// See [`Shelf::size`].
    pub(super) fn size(&self, weight: u64) -> u64 {
        self.all.values().map(|shelf| shelf.size(weight)).sum()
    }
}

/// The queue, the hash of its prefix and the number in a file's name.
fn parsed(name: &str) -> Option<(QueueTag, u64, u64)> {
    let (stem, number) = name.split_once('.')?;
    let mut parts = stem.splitn(3, '-').map(|it| u64::from_str_radix(it, 16).ok());
    let (id, check, prefix) = (parts.next()??, parts.next()??, parts.next()??);
    let queue = QueueTag { id: id.cast_signed(), check: check.try_into().ok()? };
    Some((queue, prefix, number.parse().ok()?))
}
