//! Lending what storage holds to a replica that copies it: piece by piece, at a part of the budget of resends.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;

use super::copying::PIECES;
use crate::planted::planted;
use crate::replica::Replica;
use crate::replica::event::Effect;
use crate::types::{Instant, ReplicaId};
use crate::wire::{Chunk, CopyPlace, max_payload};

/// What a piece counts in the budget of resends: a copy is long, and the ring goes first.
const PIECE_COST: u32 = 4;
/// How often there is a new budget.
pub(super) const BUDGET_EACH: Duration = Duration::from_millis(1);

/// What other replicas asked for and was not read yet: a window is more than a budget. One of each replica, in turn.
#[derive(Debug, Default)]
pub(super) struct Lending {
    owed: VecDeque<Owed>,
    /// When there is more budget for it.
    due: Instant,
}

#[derive(Debug)]
struct Owed {
    to: ReplicaId,
    at: CopyPlace,
    pieces: u64,
}

impl Lending {
    /// When more must be read.
    pub(super) fn due(&self) -> Option<Instant> {
        (!self.owed.is_empty()).then_some(self.due)
    }
}

impl Replica {
    /// A replica copies what storage holds here. A replica that has it lends: what was delivered anywhere is the cluster's.
    pub(in crate::replica) fn on_copy_request(
        &mut self,
        now: Instant,
        to: ReplicaId,
        at: CopyPlace,
        effects: &mut Vec<Effect>,
    ) {
        // What it asks for now it has not, and what it asked for before it has, or asks for again.
        self.copies.lending.owed.retain(|owed| owed.to != to);
        self.copies.lending.owed.push_back(Owed { to, at, pieces: PIECES });
        self.lend(now, effects);
    }

    /// Reads more pieces once there is a new budget.
    pub(in crate::replica) fn go_on_lending(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        if self.copies.lending.due().is_some_and(|due| due <= now) {
            self.lend(now, effects);
        }
    }

    /// Has pieces read for others, as many as the budget allows.
    pub(in crate::replica) fn lend(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let length = max_payload(self.config.max_datagram);
        for _ in 0..self.copies.lending.owed.len() {
            let Some(Owed { to, mut at, pieces: owed }) = self.copies.lending.owed.pop_front()
            else {
                break;
            };
            let mut pieces = 0;
            while pieces < owed && (!self.budget_is_half_spent(now) || planted!(self, LendAtOnce)) {
                (0..PIECE_COST).for_each(|_| self.resend.spend());
                pieces += 1;
            }
            if pieces > 0 {
                effects.push(Effect::Lend { to, at, pieces, length });
                at.offset += pieces * length as u64;
            } else {
                self.counters.resends_held_back += 1;
            }
            if pieces < owed {
                self.copies.lending.owed.push_back(Owed { to, at, pieces: owed - pieces });
            }
        }
        self.copies.lending.due = now + BUDGET_EACH;
    }

    /// Pieces were read: they are sent.
    pub(in crate::replica) fn on_lent(&mut self, to: ReplicaId, pieces: Vec<Chunk>) {
        for piece in pieces {
            if let Chunk::Copy { at, length, bytes, .. } = &piece {
                // A replica that copies asks again where the file ends here, or went with a newer snapshot.
                let ends = at.offset + bytes.len() as u64 >= *length;
                let goes_on = |owed: &Owed| {
                    owed.at.snapshot == at.snapshot && !(ends && owed.at.segment == at.segment)
                };
                self.copies.lending.owed.retain(|owed| owed.to != to || goes_on(owed));
            }
            self.counters.copy_pieces_sent += 1;
            self.outbox.for_one(to, piece);
        }
    }
}

/// What was read of a file from `at` on, as pieces of at most `length` bytes; at least one. `file` is how long the file is,
/// and which segment is the last.
pub fn pieces_of(at: CopyPlace, file: (u64, u64), bytes: Bytes, length: usize) -> Vec<Chunk> {
    let mut pieces = Vec::new();
    let mut from = 0;
    while from < bytes.len() || pieces.is_empty() {
        let to = (from + length).min(bytes.len());
        let at = CopyPlace { offset: at.offset + from as u64, ..at };
        let (length, last_segment) = file;
        pieces.push(Chunk::Copy { at, length, last_segment, bytes: bytes.slice(from..to) });
        from = to;
    }
    pieces
}
