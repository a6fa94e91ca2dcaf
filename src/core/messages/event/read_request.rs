//! What a replica that copies this one's storage has asked for, and the chunks that answer it.

use bytes::Bytes;

use crate::core::messages::wire::{Chunk, CopyPosition, FragmentNack};

/// What must be read from a file for another replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadRequest {
    /// Pieces, which also give the file's length. If there is a newer snapshot, they come from its beginning instead.
    Pieces {
        /// Where the first begins.
        at: CopyPosition,
        /// How many at most.
        count: usize,
        /// The length of each piece but the last, in bytes.
        length: usize,
    },
    /// Fragments of a block.
    Fragments {
        /// Where the block begins.
        at: CopyPosition,
        /// Which.
        nack: FragmentNack,
    },
}

impl ReadRequest {
    /// Where to read, and how many bytes at most.
    pub fn span(&self) -> (CopyPosition, usize) {
        match *self {
            Self::Pieces { at, count, length } => (at, count * length),
            Self::Fragments { at, nack } => (
                CopyPosition { offset: at.offset + nack.span().start as u64, ..at },
                nack.span().len(),
            ),
        }
    }

    /// The answer, if these bytes were read from `at` on. `file` is how long the file is, and which segment is the last.
    pub fn answer(&self, at: CopyPosition, file: (u64, u64), bytes: Bytes) -> Vec<Chunk> {
        match *self {
            Self::Pieces { length: each, .. } => {
                let (length, last_segment) = file;
                let piece = |from: usize| {
                    let at = CopyPosition { offset: at.offset + from as u64, ..at };
                    let bytes = bytes.slice(from..bytes.len().min(from + each));
                    Chunk::Copy { at, length, last_segment, bytes }
                };
                // An empty piece marks the end of a file.
                (0..bytes.len().max(1)).step_by(each).map(piece).collect()
            }
            Self::Fragments { nack, .. } if (at, bytes.len()) == self.span() => {
                nack.answer(bytes).map(Chunk::from).collect()
            }
            // The asker learns what became of the file when it asks for a piece again.
            Self::Fragments { .. } => Vec::new(),
        }
    }
}
