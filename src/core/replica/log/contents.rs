//! Encodes a snapshot. Its contents come from a snapshot that was read or folded, or from a running replica.

use std::io;

use super::boundaries::Boundaries;
use super::incarnations::Incarnations;
use super::last_names::LastNames;
use crate::core::jobs::service::ServiceState;
use crate::core::messages::entry::{
    Configuration, DiskState, EachPart, Entry, Parts, Replacement, encode_disks, encode_entry,
    encode_view_number,
};
use crate::model::codec::Writer;
use crate::model::types::{Boundary, DiskId, Level, Seq, ViewNumber};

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

impl Contents<'_> {
    /// All of it, to replace a log. The state is forked now, and encoded by the thread that writes it.
    pub(super) fn to_replacement(&self) -> Replacement {
        let mut first = Vec::new();
        let mut keep = |part: &[u8]| {
            first.push(part.to_vec());
            Ok(())
        };
        self.encode_all_but_state(&mut keep).expect("nothing fails here");
        let (state, drops_loose) = (self.state.fork(), self.drops_loose);
        let parts = Parts::new(move |each| {
            first.iter().try_for_each(|part| each(part))?;
            encode_state(&state, drops_loose, each)
        });
        let of_entries = self.undelivered.iter().map(|entry| entry.level_of_files());
        let of_list = (!self.configuration.is_first()).then_some(Level::V0_3);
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
    pub(super) fn encode(&self, each: EachPart<'_>) -> io::Result<()> {
        self.encode_all_but_state(each)?;
        encode_state(self.state, self.drops_loose, each)
    }

    fn encode_all_but_state(&self, each: EachPart<'_>) -> io::Result<()> {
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
}

/// Passes the parts of a state and its loose bodies on as parts of a snapshot.
fn encode_state(state: &ServiceState, drops_loose: bool, each: EachPart<'_>) -> io::Result<()> {
    let mut part = Vec::new();
    let mut each = |of_state: &[u8]| {
        part.clear();
        part.push(STATE);
        part.extend_from_slice(of_state);
        each(&part)
    };
    state.encode(&mut each)?;
    if drops_loose { Ok(()) } else { state.encode_loose(&mut each) }
}
