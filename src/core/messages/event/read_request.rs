//! What a replica that copies this one's storage has asked for, and the chunks that answer it.

use bytes::Bytes;

use crate::core::messages::wire::{Chunk, CopyPosition, FragmentNack};

/// What must be read from a file for another replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadRequest {
    /// A piece, which also gives the file's length. If there is a newer snapshot, it comes from its beginning instead.
    Piece {
        /// Where it begins.
        at: CopyPosition,
        /// How many bytes at most.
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
            Self::Piece { at, length } => (at, length),
            Self::Fragments { at, nack } => (
                CopyPosition { offset: at.offset + nack.span().start as u64, ..at },
                nack.span().len(),
            ),
        }
    }

    /// The answer, if these bytes were read from `at` on. `file` is how long the file is, and which segment is the last.
    pub fn answer(&self, at: CopyPosition, file: (u64, u64), bytes: Bytes) -> Vec<Chunk> {
        match *self {
            // An empty piece marks the end of a file.
            Self::Piece { .. } => {
                vec![Chunk::Copy { at, length: file.0, last_segment: file.1, bytes }]
            }
            Self::Fragments { nack, .. } if (at, bytes.len()) == self.span() => {
                nack.answer(bytes).map(Chunk::from).collect()
            }
            // The asker learns what became of the file when it asks for a piece again.
            Self::Fragments { .. } => Vec::new(),
        }
    }
}
