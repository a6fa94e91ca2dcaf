//! An operation that is longer than a message leaves in pieces, each in the space that a message has left. So other
//! operations wait for one message at most, never for a whole upload.

use bytes::Bytes;

use crate::core::jobs::queue::check_of;
use crate::core::messages::event::CallId;
use crate::model::operation::{InternalOp, Operation};
use crate::model::types::Level;

/// A shorter piece is not worth sending, unless it is the last.
const LEAST_PIECE: usize = 64;

/// An operation that is being cut into pieces.
#[derive(Debug)]
pub(super) struct Upload {
    pub(super) call: CallId,
    /// Rises with each upload. If too many are unfinished, the state machine drops the one with the lowest number.
    number: u64,
    pub(super) operation: Bytes,
    /// How many bytes have left.
    sent: usize,
}

impl Upload {
    pub(super) fn new(call: CallId, number: u64, operation: Bytes) -> Self {
        Self { call, number, operation, sent: 0 }
    }

    /// How many bytes have yet to leave, the end included.
    pub(super) fn rest(&self) -> usize {
        self.operation.len() - self.sent + InternalOp::PIECE_OVERHEAD + InternalOp::WHOLE_LEN
    }

    /// Appends as long a piece as fits. Returns whether it did.
    pub(super) fn pack_piece(&mut self, limit: usize, payload: &mut Vec<u8>) -> bool {
        let rest = self.operation.len() - self.sent;
        let space = limit.saturating_sub(payload.len() + InternalOp::PIECE_OVERHEAD);
        if rest == 0 || space < LEAST_PIECE.min(rest) {
            return false;
        }
        let bytes = self.operation.slice(self.sent..self.sent + rest.min(space));
        self.sent += bytes.len();
        Operation::new(InternalOp::Piece { upload: self.number, bytes }, None).encode(payload);
        true
    }

    /// Appends the end, if all pieces have left and it fits. Returns whether it did.
    pub(super) fn pack_end(&self, limit: usize, payload: &mut Vec<u8>) -> bool {
        if self.sent < self.operation.len() || payload.len() + InternalOp::WHOLE_LEN > limit {
            return false;
        }
        let (length, check) =
            (self.operation.len() as u64, check_of(&self.operation, Level::HIGHEST));
        Operation::new(InternalOp::Whole { upload: self.number, length, check }, None)
            .encode(payload);
        true
    }
}
