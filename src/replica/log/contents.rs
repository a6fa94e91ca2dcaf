//! Encodes a snapshot. Its contents come from a snapshot that was read or folded, or from a running replica.

use std::io;

use super::boundaries::Boundaries;
use super::incarnations::Incarnations;
use super::last_names::LastNames;
use crate::codec::Writer;
use crate::entry::{
    Configuration, DiskState, Entry, Replacement, encode_disks, encode_entry, encode_view_number,
};
use crate::service::ServiceState;
use crate::types::{Boundary, DiskId, Level, Seq, ViewNumber};

pub(super) const HEAD: u8 = 1;
pub(super) const VIEWS: u8 = 2;
pub(super) const ENTRY: u8 = 3;
pub(super) const STATE: u8 = 4;

/// What a snapshot holds; the fields are those of [`super::snapshot::Snapshot`].
pub(super) struct Contents<'a> {
    pub(super) promised: ViewNumber,
    pub(super) delivered_through: Seq,
    pub(super) delivered_names: &'a LastNames,
    pub(super) incarnations: &'a Incarnations,
    pub(super) disk: DiskState,
    pub(super) first_disks: &'a [DiskId],
    pub(super) configuration: &'a Configuration,
    pub(super) boundaries: &'a Boundaries,
    pub(super) undelivered: Vec<&'a Entry>,
    pub(super) state: &'a ServiceState,
    /// A planted bug.
    pub(super) drops_loose: bool,
}

/// The callback that receives each part.
type Each<'a> = &'a mut dyn FnMut(&[u8]) -> io::Result<()>;

impl Contents<'_> {
    /// Encodes everything as a replacement for a log. `state` has the state's parts, if they were encoded ahead.
    pub(super) fn to_replacement(&self, state: Vec<Vec<u8>>) -> Replacement {
        let mut parts = in_memory(|each| self.encode_all_but_state(each));
        parts.extend(if state.is_empty() { self.state_in_parts() } else { state });
        parts.extend(in_memory(|each| self.encode_loose(each)));
        let of_entries = self.undelivered.iter().map(|entry| entry.level_of_files());
        let of_list = (!self.configuration.is_first()).then_some(Level::WIDE);
        Replacement {
            promised: self.promised,
            delivered: self.delivered_through,
            last: Seq(self.delivered_through.0 + self.undelivered.len() as u64),
            disk: self.disk,
            boundaries: self.boundaries.last(usize::MAX),
            parts,
            level: of_entries.chain(of_list).fold(self.state.level(), Level::max),
        }
    }

    /// Passes everything to `each`, in the parts that `snapshot` describes.
    ///
    /// # Errors
    /// Those of `each`.
    pub(super) fn encode(&self, each: Each<'_>) -> io::Result<()> {
        self.encode_all_but_state(each)?;
        self.encode_state(each)?;
        self.encode_loose(each)
    }

    /// The parts of the state, without long bodies.
    pub(super) fn state_in_parts(&self) -> Vec<Vec<u8>> {
        in_memory(|each| self.encode_state(each))
    }

    fn encode_all_but_state(&self, each: Each<'_>) -> io::Result<()> {
        let mut part = vec![HEAD];
        let mut writer = Writer::new(&mut part);
        encode_view_number(self.promised, &mut writer);
        writer.varint(self.delivered_through.0);
        self.delivered_names.encode(&mut writer);
        self.incarnations.encode(&mut writer);
        self.disk.encode(&mut writer);
        encode_disks(self.first_disks, &mut writer);
        if !self.configuration.is_first() {
            self.configuration.encode(&mut writer);
        }
        each(&part)?;
        part = vec![VIEWS];
        let mut writer = Writer::new(&mut part);
        let boundaries = self.boundaries.last(usize::MAX);
        writer.count(boundaries.len());
        for Boundary { view, first } in boundaries {
            encode_view_number(view, &mut writer);
            writer.varint(first.0);
        }
        each(&part)?;
        for entry in &self.undelivered {
            part = vec![ENTRY];
            encode_entry(entry, &mut part);
            each(&part)?;
        }
        Ok(())
    }

    fn encode_state(&self, each: Each<'_>) -> io::Result<()> {
        self.state.encode(&mut of_state(each))
    }

    fn encode_loose(&self, each: Each<'_>) -> io::Result<()> {
        if self.drops_loose { Ok(()) } else { self.state.encode_loose(&mut of_state(each)) }
    }
}

/// Passes parts of the state on as parts of a snapshot.
fn of_state(each: Each<'_>) -> impl FnMut(&[u8]) -> io::Result<()> {
    let mut part = Vec::new();
    move |state| {
        part.clear();
        part.push(STATE);
        part.extend_from_slice(state);
        each(&part)
    }
}

/// Collects the parts that `encode` produces.
fn in_memory(encode: impl FnOnce(Each<'_>) -> io::Result<()>) -> Vec<Vec<u8>> {
    let mut parts = Vec::new();
    let mut each = |part: &[u8]| {
        parts.push(part.to_vec());
        Ok(())
    };
    encode(&mut each).expect("nothing fails here");
    parts
}
