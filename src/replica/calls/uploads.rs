//! Operations that are longer than a message leave in pieces, each in what room a message has left. So the operations of
//! others wait for a datagram at most, never for a whole upload.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::queue::{Operation, Upkeep, check_of};
use crate::replica::event::CallId;
use crate::types::LocalSeq;

/// How many messages with pieces may be undelivered. More carry hardly more bytes, and hold up the small operations that come
/// after them.
const UNDELIVERED: usize = 16;
/// Not worth a piece.
const LEAST_PIECE: usize = 64;

/// The uploads of this replica.
#[derive(Debug, Default)]
pub(crate) struct Uploads {
    /// The number of the last one.
    last: u64,
    /// Those that have not left whole, in the order of their calls. Only the first one leaves.
    leaving: VecDeque<Upload>,
    /// Those that have left whole, until they are executed: where a piece was lost with a view, all are sent again.
    left: BTreeMap<CallId, Bytes>,
    /// The bytes of all.
    bytes: usize,
    /// The messages with pieces that are not delivered yet.
    messages: VecDeque<LocalSeq>,
}

#[derive(Debug)]
struct Upload {
    call: CallId,
    number: u64,
    operation: Bytes,
    /// How many bytes have left.
    sent: usize,
}

impl Uploads {
    /// An operation is to leave in pieces.
    pub(crate) fn begin(&mut self, call: CallId, operation: Bytes) {
        self.last += 1;
        self.bytes += operation.len();
        self.leaving.push_back(Upload { call, number: self.last, operation, sent: 0 });
    }

    /// How many have not left whole.
    pub(crate) fn leaving(&self) -> usize {
        self.leaving.len()
    }

    /// The bytes of all operations that are kept here.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether a message with a piece may leave, where messages through `numbered` have their numbers.
    pub(crate) fn may_send(&self, numbered: LocalSeq) -> bool {
        !self.leaving.is_empty()
            && self.messages.len() < UNDELIVERED
            && self.unnumbered(numbered) == 0
    }

    /// How many messages with pieces have no number yet.
    pub(crate) fn unnumbered(&self, numbered: LocalSeq) -> u64 {
        self.messages.iter().filter(|local| **local > numbered).count() as u64
    }

    /// Appends the next piece to message `local`, as far as there is room, and the end, if nothing is left. Gives the call
    /// of each operation that was appended: only the end is one's.
    pub(crate) fn pack(
        &mut self,
        local: LocalSeq,
        largest: usize,
        payload: &mut Vec<u8>,
    ) -> Vec<Option<CallId>> {
        let mut calls = Vec::new();
        let Some(upload) = self.leaving.front_mut() else {
            return calls;
        };
        let number = upload.number;
        let rest = upload.operation.len() - upload.sent;
        let room = largest.saturating_sub(payload.len() + Upkeep::PIECE_OVERHEAD);
        if rest > 0 && room >= LEAST_PIECE.min(rest) {
            let end = upload.sent + rest.min(room);
            let bytes = upload.operation.slice(upload.sent..end);
            Operation::new(Upkeep::Piece { upload: number, bytes }, None).encode(payload);
            upload.sent = end;
            calls.push(None);
        }
        if upload.sent == upload.operation.len() && payload.len() + Upkeep::WHOLE_LEN <= largest {
            let (length, check) = (upload.operation.len() as u64, check_of(&upload.operation));
            Operation::new(Upkeep::Whole { upload: number, length, check }, None).encode(payload);
            calls.push(Some(upload.call));
            if let Some(Upload { call, operation, .. }) = self.leaving.pop_front() {
                self.left.insert(call, operation);
            }
        }
        if !calls.is_empty() {
            self.messages.push_back(local);
        }
        calls
    }

    /// Own messages through this one are delivered.
    pub(crate) fn delivered(&mut self, local: LocalSeq) {
        while self.messages.front().is_some_and(|first| *first <= local) {
            self.messages.pop_front();
        }
    }

    /// A call's operation was executed, or nobody waits for it any more.
    pub(crate) fn end(&mut self, call: CallId) {
        if let Some(operation) = self.left.remove(&call) {
            self.bytes -= operation.len();
        }
    }

    /// A call's operation left whole and lacked pieces where it was to be executed: all of it leaves again.
    pub(crate) fn begin_again(&mut self, call: CallId) {
        if let Some(operation) = self.left.remove(&call) {
            self.bytes -= operation.len();
            self.begin(call, operation);
        }
    }

    /// Takes back an operation that has not left whole: it never will be executed.
    pub(super) fn withdraw(&mut self, call: CallId) {
        if let Some(place) = self.leaving.iter().position(|upload| upload.call == call)
            && let Some(upload) = self.leaving.remove(place)
        {
            self.bytes -= upload.operation.len();
        }
    }

    /// The calls whose operations have not left whole; none of them is to leave any more.
    pub(super) fn take_leaving(&mut self) -> Vec<CallId> {
        let uploads = std::mem::take(&mut self.leaving);
        self.bytes -= uploads.iter().map(|upload| upload.operation.len()).sum::<usize>();
        uploads.into_iter().map(|upload| upload.call).collect()
    }
}
