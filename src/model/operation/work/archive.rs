//! A job's archive: what has outgrown its checkpoint. It only grows, and stays on disk (docs/internals/flows.md).
//!
//! ```text
//! archive  how many pieces | their stubs
//! ```

use std::sync::Arc;

use super::limits::{MAX_ARCHIVE, MAX_PIECES};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::types::Stub;

/// A piece is a content with only a body. So many bytes say that it has no time and no headers.
const HEAD: u32 = 2;

/// The stubs of its pieces, in order. They are in the job's record, so they move with it. Cheap to clone.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Archive(Option<Arc<[Stub]>>);

impl Archive {
    /// Its pieces; none if the job has never appended.
    pub fn pieces(&self) -> &[Stub] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Its length, in bytes.
    pub fn bytes(&self) -> u64 {
        self.pieces().iter().copied().map(Self::bytes_of).sum()
    }

    /// What one piece adds to that.
    pub(crate) fn bytes_of(piece: Stub) -> u64 {
        piece.length.saturating_sub(HEAD).into()
    }

    /// The same with more pieces. None if that exceeds its limits.
    pub(crate) fn with(&self, more: &[Stub]) -> Option<Self> {
        if more.is_empty() {
            return Some(self.clone());
        }
        let all = Self(Some([self.pieces(), more].concat().into()));
        (all.pieces().len() <= MAX_PIECES && all.bytes() <= MAX_ARCHIVE).then_some(all)
    }

    /// Writes one that has pieces.
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.count(self.pieces().len());
        self.pieces().iter().for_each(|piece| piece.encode(writer));
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let pieces = (0..reader.count(MAX_PIECES)?).map(|_| Stub::decode(reader));
        let archive = Self::default().with(&pieces.collect::<Result<Vec<_>, _>>()?);
        archive.filter(|it| it.0.is_some()).ok_or(Malformed("an archive is empty or too long"))
    }
}
