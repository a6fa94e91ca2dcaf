//! Operations that are longer than a message leave in pieces, each in what room a message has left. So the operations of
//! others wait for a datagram at most, never for a whole upload.
//!
//! Uploads wait in two lanes, so that a batch of small items never waits behind a megabyte.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;

use crate::operation::{Operation, Upkeep};
use crate::queue::check_of;
use crate::replica::event::CallId;
use crate::types::{Instant, LocalSeq};

/// The longest upload of the short lane, in bytes.
const SHORT: usize = 64 << 10;
/// How many messages with pieces of one lane may be undelivered: enough to keep the ring busy during a sync.
const UNDELIVERED: usize = 64;
/// How many messages with pieces may be unnumbered. Small operations of this replica wait for their turns.
const UNNUMBERED: u64 = 2;
/// Not worth a piece.
const LEAST_PIECE: usize = 64;
/// While other calls are executed, each long upload earns its lane a piece in this time. A piece costs every replica about
/// as much as a message full of calls.
const PIECE_EVERY: Duration = Duration::from_micros(1_500);
/// How long such a piece waits for a message that leaves anyway: then it takes no turn of the ring.
const WAIT_FOR_RIDE: Duration = Duration::from_millis(4);
/// How long after the last executed call that limit ends, and how much time a lane can save up.
const BUSY_FOR: Duration = Duration::from_millis(10);

/// The uploads of this replica.
#[derive(Debug, Default)]
pub(crate) struct Uploads {
    /// The number of the last one that began to leave.
    last: u64,
    short: Lane,
    long: Lane,
    /// Those that have left whole, until they are executed: if a piece was lost with a view, all are sent again.
    left: BTreeMap<CallId, Upload>,
    /// The bytes of all.
    bytes: usize,
    /// The sequence of the last call that was executed, and until when long uploads give way because of it.
    executed: u64,
    busy_until: Instant,
    /// When the long lane has earned its next piece.
    earned_at: Instant,
    /// The last message of small operations that took a piece of the long lane along.
    last_ride: LocalSeq,
}

#[derive(Debug, Default)]
struct Lane {
    /// The uploads that have not left whole. Only the first one leaves.
    leaving: VecDeque<Upload>,
    /// The messages with its pieces that are not delivered yet.
    messages: VecDeque<LocalSeq>,
}

#[derive(Debug)]
struct Upload {
    call: CallId,
    /// Given with its first piece: of too many unfinished uploads the state machine drops the one with the lowest number.
    number: Option<u64>,
    operation: Bytes,
    /// How many bytes have left.
    sent: usize,
    late_at: Instant,
}

impl Lane {
    /// The upload that leaves now. One that is late begins only if all are: otherwise, under overload, each would begin
    /// just before its deadline, and none would end.
    fn next(&mut self, now: Instant) -> Option<&mut Upload> {
        let is_next = |upload: &Upload| upload.number.is_some() || now < upload.late_at;
        self.leaving.rotate_left(self.leaving.iter().position(is_next).unwrap_or(0));
        self.leaving.front_mut()
    }

    fn may_send(&self) -> bool {
        !self.leaving.is_empty() && self.messages.len() < UNDELIVERED
    }
}

impl Upload {
    /// Appends the next piece, as far as there is room. Says whether it did.
    fn pack_piece(&mut self, upload: u64, largest: usize, payload: &mut Vec<u8>) -> bool {
        let rest = self.operation.len() - self.sent;
        let room = largest.saturating_sub(payload.len() + Upkeep::PIECE_OVERHEAD);
        if rest == 0 || room < LEAST_PIECE.min(rest) {
            return false;
        }
        let bytes = self.operation.slice(self.sent..self.sent + rest.min(room));
        self.sent += bytes.len();
        Operation::new(Upkeep::Piece { upload, bytes }, None).encode(payload);
        true
    }

    /// Appends the end, if all pieces have left and there is room. Says whether it did.
    fn pack_end(&self, upload: u64, largest: usize, payload: &mut Vec<u8>) -> bool {
        if self.sent < self.operation.len() || payload.len() + Upkeep::WHOLE_LEN > largest {
            return false;
        }
        let (length, check) = (self.operation.len() as u64, check_of(&self.operation));
        Operation::new(Upkeep::Whole { upload, length, check }, None).encode(payload);
        true
    }
}

impl Uploads {
    /// An operation must leave in pieces. Half of its caller's time is over at `late_at`.
    pub(crate) fn begin(&mut self, call: CallId, operation: Bytes, late_at: Instant) {
        self.bytes += operation.len();
        let lane = if operation.len() <= SHORT { &mut self.short } else { &mut self.long };
        lane.leaving.push_back(Upload { call, number: None, operation, sent: 0, late_at });
    }

    /// How many have not left whole.
    pub(crate) fn leaving(&self) -> usize {
        self.short.leaving.len() + self.long.leaving.len()
    }

    /// The bytes of all operations that are kept here.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Notes the sequence of the last executed call: while it rises, long uploads give way.
    pub(crate) fn watch_others(&mut self, now: Instant, executed: u64) {
        if executed != self.executed {
            (self.executed, self.busy_until) = (executed, now + BUSY_FOR);
        }
    }

    /// Whether a message with a piece may leave, if messages through `numbered` have their numbers. `rides`: whether
    /// that message leaves anyway, with small operations.
    pub(crate) fn may_send(&self, now: Instant, numbered: LocalSeq, rides: bool) -> bool {
        (self.short.may_send() || self.long_may_send(now, rides))
            && self.unnumbered(numbered) < UNNUMBERED
    }

    /// One piece may always be in flight: its delivery sends the next one, so no timer is needed.
    fn long_may_send(&self, now: Instant, rides: bool) -> bool {
        let due = if rides { self.earned_at } else { self.earned_at + WAIT_FOR_RIDE };
        let gives_way = now < self.busy_until && now < due;
        self.long.may_send() && (!gives_way || self.long.messages.is_empty())
    }

    /// Whether small operations must wait for one of so many unnumbered messages. They never wait for a message that left
    /// for the sake of a piece.
    pub(crate) fn hold_up_small(&self, unnumbered: u64, numbered: LocalSeq) -> bool {
        unnumbered > self.unnumbered(numbered) || self.last_ride > numbered
    }

    /// How many messages with pieces have no number yet.
    fn unnumbered(&self, numbered: LocalSeq) -> u64 {
        let of = |lane: &Lane| lane.messages.iter().rev().take_while(|it| **it > numbered).count();
        (of(&self.short) + of(&self.long)) as u64
    }

    /// Fills the rest of message `local` with pieces and ends. Gives the call of each operation that was appended: only an
    /// end is a call's.
    pub(crate) fn pack(
        &mut self,
        now: Instant,
        local: LocalSeq,
        largest: usize,
        payload: &mut Vec<u8>,
    ) -> Vec<Option<CallId>> {
        let rides = !payload.is_empty();
        // The lanes take turns.
        let short_is_next = self.short.messages.back() < self.long.messages.back();
        let is_long = self.long_may_send(now, rides) && !(self.short.may_send() && short_is_next);
        let lane = if is_long { &mut self.long } else { &mut self.short };
        let callers = u32::try_from(lane.leaving.len()).unwrap_or(u32::MAX);
        let mut calls = Vec::new();
        while let Some(upload) = lane.next(now) {
            let number = *upload.number.get_or_insert(self.last + 1);
            self.last = self.last.max(number);
            if upload.pack_piece(number, largest, payload) {
                calls.push(None);
            }
            if !upload.pack_end(number, largest, payload) {
                break;
            }
            calls.push(Some(upload.call));
            self.left.extend(lane.leaving.pop_front().map(|upload| (upload.call, upload)));
        }
        if !calls.is_empty() {
            lane.messages.push_back(local);
            if is_long && rides {
                self.last_ride = local;
            }
            if is_long {
                self.earned_at = self.earned_at.clamp(now - BUSY_FOR, now) + PIECE_EVERY / callers;
            }
        }
        calls
    }

    /// This replica's messages through this one are delivered.
    pub(crate) fn delivered(&mut self, local: LocalSeq) {
        for lane in [&mut self.short, &mut self.long] {
            while lane.messages.front().is_some_and(|first| *first <= local) {
                lane.messages.pop_front();
            }
        }
    }

    /// A call's operation was executed, or nobody waits for it any more.
    pub(crate) fn end(&mut self, call: CallId) {
        if let Some(upload) = self.left.remove(&call) {
            self.bytes -= upload.operation.len();
        }
    }

    /// A call's operation left whole, but lacked pieces when its end was delivered: all of it leaves again.
    pub(crate) fn begin_again(&mut self, call: CallId) {
        if let Some(upload) = self.left.remove(&call) {
            self.bytes -= upload.operation.len();
            self.begin(call, upload.operation, upload.late_at);
        }
    }

    /// Takes back an operation that has not left whole: it will never be executed.
    pub(super) fn withdraw(&mut self, call: CallId) {
        for lane in [&mut self.short, &mut self.long] {
            if let Some(place) = lane.leaving.iter().position(|upload| upload.call == call)
                && let Some(upload) = lane.leaving.remove(place)
            {
                self.bytes -= upload.operation.len();
            }
        }
    }

    /// Takes back all operations that have not left whole; gives their calls.
    pub(super) fn take_leaving(&mut self) -> Vec<CallId> {
        let uploads = self.short.leaving.drain(..).chain(self.long.leaving.drain(..));
        let uploads = uploads.inspect(|upload| self.bytes -= upload.operation.len());
        uploads.map(|upload| upload.call).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LARGEST: usize = 1_200;

    /// Uploads of these lengths, on a ring that numbers a message every 10 µs and delivers it 10 messages later. Gives their
    /// calls in the order in which they end, each with its message and time.
    fn send(lengths: &[usize], others_call: bool) -> Vec<(u64, u64, Duration)> {
        let mut uploads = Uploads::default();
        for (call, length) in (0..).zip(lengths) {
            uploads.begin(CallId(call), vec![0; *length].into(), Instant(u64::MAX));
        }
        let (mut ended, mut last, mut step) = (Vec::new(), LocalSeq(0), 0);
        while uploads.leaving() > 0 {
            step += 1;
            let now = Instant(step * 10_000);
            uploads.watch_others(now, if others_call { step } else { 0 });
            uploads.delivered(LocalSeq(last.0.saturating_sub(10)));
            if uploads.may_send(now, last, false) {
                last = last.next();
                let mut payload = Vec::new();
                let calls = uploads.pack(now, last, LARGEST, &mut payload).into_iter().flatten();
                assert!((1..=LARGEST).contains(&payload.len()));
                ended.extend(calls.map(|call| (call.0, last.0, now.since(Instant(0)))));
            }
        }
        ended
    }

    #[test]
    fn an_upload_that_is_late_lets_others_pass() {
        let mut uploads = Uploads::default();
        for (call, late_at) in [(0, 5), (1, 20), (2, 20)] {
            uploads.begin(CallId(call), vec![0; 100].into(), Instant(late_at));
        }
        let calls = uploads.pack(Instant(10), LocalSeq(1), LARGEST, &mut Vec::new());
        assert_eq!(calls.into_iter().flatten().collect::<Vec<_>>(), [1, 2, 0].map(CallId));
    }

    #[test]
    fn neither_lane_waits_for_the_other() {
        let ended = send(&[1 << 20, 10_000], false);
        assert!(matches!(ended[0], (1, ..=18, _)), "{ended:?}");
        let ended = send(&[SHORT, SHORT, SHORT, SHORT + 1], false);
        assert_ne!(ended[3].0, 3, "{ended:?}");
    }

    #[test]
    fn an_upload_begins_in_the_message_in_which_another_ends() {
        let ended = send(&[LARGEST + 1; 10], false);
        assert!(matches!(ended[9], (9, 11, _)), "{ended:?}");
    }

    #[test]
    fn a_long_upload_gives_way_only_while_others_call() {
        let [(_, pieces, alone), (_, _, busy)] =
            [false, true].map(|busy| send(&[1 << 20], busy)[0]);
        let pieces = u32::try_from(pieces).unwrap();
        assert_eq!(alone, Duration::from_micros(10) * pieces);
        assert!(busy >= PIECE_EVERY * (pieces - 1), "{busy:?}");
    }
}
