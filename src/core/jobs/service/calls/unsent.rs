//! The operations that wait to be multicast, and which of them the next message takes (docs/internals/protocol.md, R1).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::{Discriminant, discriminant};

use bytes::Bytes;

use super::uploads::Upload;
use crate::core::messages::event::CallId;
use crate::model::operation::{Command, InternalOp, Operation, decode_operations};

/// Lengths are compared in steps of this many bytes. An operation below one step is short.
const STEP: usize = 1 << 10;

/// An operation that waits. If its length is known, it is encoded straight into its message.
#[derive(Debug)]
enum Waiting {
    Operation(Operation, usize),
    Encoded(Bytes),
}

impl Waiting {
    fn new(operation: Operation) -> Self {
        if let Some(length) = operation.known_len() {
            return Self::Operation(operation, length);
        }
        let mut encoded = Vec::new();
        operation.encode(&mut encoded);
        let is_readable = decode_operations(&encoded).is_ok();
        assert!(is_readable, "in the log, this would end every replica: {operation:?}");
        Self::Encoded(encoded.into())
    }

    fn len(&self) -> usize {
        match self {
            Self::Operation(_, length) => *length,
            Self::Encoded(encoded) => encoded.len(),
        }
    }

    fn into_bytes(self) -> Bytes {
        let mut bytes = Vec::with_capacity(self.len());
        self.write(&mut bytes);
        bytes.into()
    }

    fn write(&self, payload: &mut Vec<u8>) {
        let end = payload.len() + self.len();
        match self {
            Self::Operation(operation, _) => operation.encode(payload),
            Self::Encoded(encoded) => payload.extend_from_slice(encoded),
        }
        assert_eq!(payload.len(), end, "an operation knows its length");
    }
}

/// A message that is being packed.
pub(super) struct Packed {
    pub(super) payload: Vec<u8>,
    /// For each operation, its call, if it has one.
    pub(super) calls: Vec<Option<CallId>>,
}

/// All that waits to be multicast.
#[derive(Debug, Default)]
pub(crate) struct Unsent {
    /// Operations without a caller. They go first, since there are few.
    internal: VecDeque<Waiting>,
    /// Operations for the calendar and for rates. There can be many, so they take at most half of a message.
    timed: VecDeque<(Discriminant<InternalOp>, Waiting)>,
    /// Receives that must not leave yet, each with the time of the calendar when it came, once that is known.
    held: BTreeMap<CallId, (Operation, Option<u64>)>,
    /// Callers' operations. Ids rise with time.
    by_age: BTreeMap<CallId, Waiting>,
    by_length: BTreeSet<(usize, CallId)>,
    /// Receives that follow the other operations of the next message, because they are for the jobs that those push.
    last: BTreeMap<CallId, Waiting>,
    /// The bytes of all these, except the held ones.
    bytes: usize,
    /// The calls among them that change the list of replicas. Each travels alone and whole, so that a log shows it at a glance.
    configures: BTreeSet<CallId>,
    /// The one operation that is being cut, and the number of the last one that was.
    upload: Option<Upload>,
    last_upload: u64,
    /// The operations that have left in pieces, until they are executed: if a view lost a piece, all are sent again.
    uploaded: BTreeMap<CallId, Bytes>,
}

impl Unsent {
    pub(crate) fn add(&mut self, call: CallId, operation: Operation) {
        let configures = matches!(operation.command, Command::Configure(_));
        self.insert(call, Waiting::new(operation));
        if configures {
            self.configures.insert(call);
        }
    }

    fn insert(&mut self, call: CallId, waiting: Waiting) {
        self.remove(call);
        self.bytes += waiting.len();
        self.by_length.insert((waiting.len() / STEP, call));
        self.by_age.insert(call, waiting);
    }

    fn remove(&mut self, call: CallId) -> Option<Waiting> {
        let waiting = self.by_age.remove(&call)?;
        self.bytes -= waiting.len();
        self.configures.remove(&call);
        self.by_length.remove(&(waiting.len() / STEP, call));
        Some(waiting)
    }

    /// Moves a call's operation to the end of the next message.
    pub(super) fn put_last(&mut self, call: CallId) {
        if let Some(waiting) = self.remove(call) {
            self.bytes += waiting.len();
            self.last.insert(call, waiting);
        }
    }

    /// Lets those wait like all others, and gives their calls.
    fn requeue_last(&mut self) -> Vec<CallId> {
        let last = std::mem::take(&mut self.last);
        let requeue = |(call, waiting): (CallId, Waiting)| {
            self.bytes -= waiting.len();
            self.insert(call, waiting);
            call
        };
        Vec::from_iter(last.into_iter().map(requeue))
    }

    /// Sends an operation that has no caller.
    pub(crate) fn add_internal(&mut self, internal: InternalOp) {
        self.add_own(internal.into());
    }

    /// The same for any command.
    pub(crate) fn add_own(&mut self, command: Command) {
        let raises =
            matches!(&command, Command::Internal(it) if matches!(**it, InternalOp::Raise { .. }));
        let index = if raises { 0 } else { self.internal.len() };
        let waiting = Waiting::new(Operation::new(command, None));
        self.bytes += waiting.len();
        self.internal.insert(index, waiting);
    }

    /// Sends `Due`, `Fire`, `Refill` or `Compare`. Unlike other internal operations, they hold up no tick.
    pub(crate) fn add_timed(&mut self, internal: InternalOp) {
        let (kind, waiting) =
            (discriminant(&internal), Waiting::new(Operation::new(internal, None)));
        self.bytes += waiting.len();
        self.timed.push_back((kind, waiting));
    }

    /// Whether one of that kind waits.
    pub(crate) fn has_timed(&self, like: &InternalOp) -> bool {
        self.timed.iter().any(|(kind, _)| *kind == discriminant(like))
    }

    /// Keeps a call's operation until [`Self::release`] lets it go.
    pub(crate) fn hold(&mut self, call: CallId, operation: Operation, since: Option<u64>) {
        self.held.insert(call, (operation, since));
    }

    pub(crate) fn holds_any(&self) -> bool {
        !self.held.is_empty()
    }

    /// The operations that are held back.
    pub(super) fn held(&self) -> impl Iterator<Item = &Operation> {
        self.held.values().map(|(operation, _)| operation)
    }

    /// Lets the held operations go that pass a test.
    pub(crate) fn release(
        &mut self,
        mut is_free: impl FnMut(&Operation, &mut Option<u64>) -> bool,
    ) {
        let free = self.held.extract_if(.., |_, (operation, since)| is_free(operation, since));
        for (call, (operation, _)) in free.collect::<Vec<_>>() {
            self.add(call, operation);
        }
    }

    /// Whether an operation without a caller waits, other than a timed one.
    pub(crate) fn has_internal(&self) -> bool {
        !self.internal.is_empty()
    }

    /// The lowest limit at which [`Self::pack`] takes something while long operations must wait, in bytes. None if only
    /// those wait.
    pub(crate) fn least_message(&self) -> Option<usize> {
        if self.has_internal() || !self.timed.is_empty() {
            return Some(0);
        }
        self.shortest_first().next().map(|(_, length)| length).filter(|length| *length < STEP)
    }

    /// How many callers' operations have not left whole.
    pub(super) fn len(&self) -> usize {
        self.by_age.len() + self.held.len() + self.last.len() + usize::from(self.upload.is_some())
    }

    /// Their calls.
    pub(super) fn calls(&self) -> Vec<CallId> {
        let uploading = self.upload.iter().map(|upload| &upload.call);
        let waiting = self.by_age.keys().chain(self.held.keys()).chain(self.last.keys());
        waiting.chain(uploading).copied().collect()
    }

    /// How many bytes have yet to leave.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes + self.rest_of_upload()
    }

    /// How many of them belong to the operation that is being cut.
    pub(super) fn rest_of_upload(&self) -> usize {
        self.upload.as_ref().map_or(0, Upload::rest)
    }

    /// How many operations have left in pieces and may have to be sent again.
    pub(crate) fn uploads(&self) -> usize {
        self.uploaded.len()
    }

    /// The calls of which nothing has left, with their bytes.
    pub(super) fn shortest_first(&self) -> impl Iterator<Item = (CallId, usize)> {
        self.by_length.iter().map(|(_, call)| (*call, self.by_age[call].len()))
    }

    /// Takes the operations of a message of at most `limit` bytes. Half of it goes to the shortest, so that they never wait
    /// behind megabytes. The rest goes to the oldest, so that none waits for ever.
    pub(super) fn pack(&mut self, limit: usize, only_short: bool) -> Packed {
        let capacity = if only_short { 0 } else { limit.min(self.bytes()) };
        let mut message = Packed { payload: Vec::with_capacity(capacity), calls: Vec::new() };
        while let Some(next) = self.internal.front()
            && (message.payload.len() + next.len() <= limit || message.calls.is_empty())
        {
            next.write(&mut message.payload);
            message.calls.push(None);
            self.bytes -= next.len();
            self.internal.pop_front();
        }
        if let Some(&call) = self.configures.first() {
            if message.calls.is_empty() {
                self.pack_whole(call, usize::MAX, &mut message);
            }
            return message;
        }
        while message.payload.len() < limit / 2
            && let Some((_, next)) = self.timed.pop_front()
        {
            next.write(&mut message.payload);
            message.calls.push(None);
            self.bytes -= next.len();
        }
        if self.by_age.is_empty() {
            // Their pushes have ended, and a message must not be empty.
            self.requeue_last();
        }
        let for_shortest = if only_short { limit } else { limit / 2 };
        while let Some(&(steps, call)) = self.by_length.first()
            && (steps == 0 || !only_short)
            && self.pack_whole(call, for_shortest, &mut message)
        {}
        if !only_short {
            self.pack_oldest(limit, &mut message);
        }
        for call in self.requeue_last() {
            self.pack_whole(call, limit, &mut message);
        }
        message
    }

    fn pack_oldest(&mut self, limit: usize, message: &mut Packed) {
        let before = message.payload.len();
        while self.pack_upload(limit, message)
            && let Some((&call, oldest)) = self.by_age.first_key_value()
        {
            // Pieces cost every replica a copy. So an operation rather waits for the next message, where it is the oldest.
            let is_cut =
                oldest.len() > limit || oldest.len() > limit / 2 && message.payload.len() == before;
            if self.pack_whole(call, limit, message) {
                continue;
            }

            if !is_cut {
                return;
            }
            self.last_upload += 1;
            self.upload = self
                .remove(call)
                .map(|oldest| Upload::new(call, self.last_upload, oldest.into_bytes()));
        }
    }

    /// Returns whether the operation fitted.
    fn pack_whole(&mut self, call: CallId, limit: usize, message: &mut Packed) -> bool {
        let fits = message.payload.len() + self.by_age[&call].len() <= limit;
        if fits && let Some(waiting) = self.remove(call) {
            waiting.write(&mut message.payload);
            message.calls.push(Some(call));
        }
        fits
    }

    /// Continues the operation that is being cut. Returns true if no upload remains.
    fn pack_upload(&mut self, limit: usize, message: &mut Packed) -> bool {
        let Some(upload) = &mut self.upload else { return true };
        if upload.pack_piece(limit, &mut message.payload) {
            message.calls.push(None);
        }
        if upload.pack_end(limit, &mut message.payload) {
            message.calls.push(Some(upload.call));
            self.uploaded.insert(upload.call, upload.operation.clone());
            self.upload = None;
        }
        self.upload.is_none()
    }

    /// A call's operation lacked pieces when its end was delivered: all of it leaves again.
    pub(super) fn upload_again(&mut self, call: CallId) {
        if let Some(operation) = self.uploaded.remove(&call) {
            self.insert(call, Waiting::Encoded(operation));
        }
    }

    /// A call has ended. If its operation has not left whole, it never will.
    pub(super) fn forget(&mut self, call: CallId) {
        self.remove(call);
        self.held.remove(&call);
        self.bytes -= self.last.remove(&call).map_or(0, |waiting| waiting.len());
        self.upload.take_if(|upload| upload.call == call);
        self.uploaded.remove(&call);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: usize = 64 << 10;

    fn add(unsent: &mut Unsent, call: u64, length: usize) {
        unsent.insert(CallId(call), Waiting::Encoded(vec![0; length].into()));
    }

    /// The calls that end in the next message.
    fn next(unsent: &mut Unsent, only_short: bool) -> Vec<u64> {
        let message = unsent.pack(LIMIT, only_short);
        assert!((1..=LIMIT).contains(&message.payload.len()));
        message.calls.into_iter().flatten().map(|call| call.0).collect()
    }

    #[test]
    fn short_operations_pass_a_long_one_and_cannot_starve_it() {
        let mut unsent = Unsent::default();
        add(&mut unsent, 0, 2 * LIMIT);
        (1..1_000).for_each(|call| add(&mut unsent, call, 10_000));
        add(&mut unsent, 1_000, 50);
        assert_eq!(next(&mut unsent, false), [1_000, 1, 2, 3]);
        assert!((0..3).any(|_| next(&mut unsent, false).contains(&0)));
    }

    #[test]
    fn what_fits_the_next_message_is_not_cut() {
        let mut unsent = Unsent::default();
        (0..3).for_each(|call| add(&mut unsent, call, 50_000));
        (0..3).for_each(|call| assert_eq!(next(&mut unsent, false), [call]));
        assert_eq!((unsent.uploads(), unsent.bytes()), (0, 0));
    }

    #[test]
    fn a_receive_follows_its_push_and_outlasts_it() {
        let mut unsent = Unsent::default();
        for (call, length) in [(0, 20), (1, 5_000)] {
            add(&mut unsent, call, length);
        }
        unsent.put_last(CallId(0));
        assert_eq!((unsent.len(), unsent.bytes()), (2, 5_020));
        assert_eq!(next(&mut unsent, false), [1, 0]);

        (2..4).for_each(|call| add(&mut unsent, call, 20));
        unsent.put_last(CallId(2));
        unsent.forget(CallId(3));
        assert_eq!(next(&mut unsent, false), [2]);
        assert_eq!((unsent.len(), unsent.bytes()), (0, 0));
    }

    #[test]
    fn under_a_throttle_only_short_operations_leave() {
        let mut unsent = Unsent::default();
        add(&mut unsent, 0, 2_000);
        add(&mut unsent, 1, 900);
        assert_eq!(next(&mut unsent, true), [1]);
        assert_eq!(unsent.least_message(), None);
    }
}
