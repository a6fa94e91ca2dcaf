//! Reading a log drops each body that a file has. If files are gone, their bodies would fill the memory. So the reader writes
//! them to new files as it goes (docs/internals/backlog.md, B3).

use std::io;

use super::BodyFiles;
use crate::core::config::Config;
use crate::core::messages::entry::{Fold, LooseBodies, Record, Replay};
use crate::core::storage::disk::Disk;
use crate::core::storage::error::Error;
use crate::core::storage::log::Append;
use crate::model::codec::Malformed;
use crate::model::types::Stub;

/// How much memory the bodies can take while a log is read, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct SpillLimits {
    /// Beyond this, the oldest move to a file.
    above: u64,
    file_length: u64,
    /// Beyond this, reading fails if the disk has no space for them.
    most: u64,
}

impl SpillLimits {
    /// For a start. A running replica holds up to twice `loose_bytes`, so a log with all its files needs no new one.
    pub fn of_start(config: &Config) -> Self {
        let (above, file_length) = (3 * config.loose_bytes, config.body_file_bytes());
        Self { above, file_length, most: config.memory / 2 }
    }

    /// For a snapshot or a backup, which share the memory with the running replica.
    pub fn beside_replica(self) -> Self {
        Self { most: self.most / 2, ..self }
    }
}

impl Default for SpillLimits {
    /// All bodies stay in memory.
    fn default() -> Self {
        Self { above: u64::MAX, file_length: 1, most: u64::MAX }
    }
}

/// A state that reads a log, and whose oldest bodies move to files meanwhile.
pub struct Spilling<S, D> {
    state: S,
    files: BodyFiles,
    disk: D,
    limits: SpillLimits,
    /// The error that caused bodies to be dropped without a file. The queues are still right, but the state must not replace
    /// a log.
    failure: Option<io::ErrorKind>,
}

impl<S: LooseBodies, D: Disk> Spilling<S, D> {
    /// `disk` is the folder of `files`.
    pub fn new(state: S, files: BodyFiles, disk: D, limits: SpillLimits) -> Self {
        Self { state, files, disk, limits, failure: None }
    }

    /// The state, and whether each body of the log is in it or in a file.
    pub fn finish(self) -> (S, Result<(), Error>) {
        let path = self.disk.path("");
        let failed = |kind: io::ErrorKind| {
            Err(Error::Failed { doing: "writing bodies to", path, source: kind.into() })
        };
        (self.state, self.failure.map_or(Ok(()), failed))
    }

    fn spill(&mut self) {
        while self.state.loose_bytes() > self.limits.above {
            let mut bodies = self.state.oldest_loose(self.limits.file_length);
            // Writing discarded bodies again would take the space that their deletion has freed.
            let is_discarded =
                |(stub, _): &mut (Stub, _)| self.files.lock().discarded.contains(stub);
            bodies.extract_if(.., is_discarded).for_each(|(stub, _)| self.state.drop_loose(stub));
            if self.failure.is_none() {
                match self.files.store(&mut self.disk, &bodies) {
                    Ok(Append::Written) => {}
                    Ok(Append::Full) if self.limits.above < self.limits.most => {
                        self.limits.above = self.limits.most;
                        continue;
                    }
                    Ok(Append::Full) => self.failure = Some(io::ErrorKind::StorageFull),
                    Err(Error::Failed { source, .. }) => self.failure = Some(source.kind()),
                    Err(_) => self.failure = Some(io::ErrorKind::Other),
                }
            }
            bodies.into_iter().for_each(|(stub, _)| self.state.drop_loose(stub));
        }
    }
}

impl<S: Replay + LooseBodies, D: Disk> Replay for Spilling<S, D> {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.state.part(part).map(|()| self.spill())
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.state.parts_end()
    }

    fn record(&mut self, record: Record) {
        self.state.record(record);
        self.spill();
    }
}

impl<S: Fold + LooseBodies, D: Disk> Fold for Spilling<S, D> {
    fn encode(&self, each: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        self.failure.map_or_else(|| self.state.encode(each), |kind| Err(kind.into()))
    }
}
