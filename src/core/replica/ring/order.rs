//! Order: which message gets the next entry number, and the numbers that are known past the log's end.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::core::messages::wire::MAX_NAMES;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::model::types::{Instant, LocalSeq, MessageName, ReplicaId, Seq};

/// How many earlier numberings a SEQUENCE repeats, so that the next one makes up for a lost one.
const REPEATED: u64 = 3;
const _: () = assert!(REPEATED < MAX_NAMES as u64);

impl Replica {
    /// The message with number `seq`, if both its SEQUENCE and its DATA have arrived. The caller must append it.
    pub(super) fn take_numbered_message(&mut self, seq: Seq) -> Option<(MessageName, Bytes)> {
        let order = &mut self.status.ring_mut().order;
        let name = order.numbered(seq)?;
        if name.local != order.next_local(name.origin) {
            // Cannot come from a member that keeps the rules: it would break an origin's order.
            self.counters.conflicting_numberings += 1;
            order.forget(seq);
            return None;
        }
        let payload = self.messages.get(name.origin, name.local)?.clone();
        order.appended(seq, name);
        Some((name, payload))
    }

    /// Records a number that this replica gives out. `repair` repeats it until it is acked.
    pub(super) fn note_own_numbering(&mut self, now: Instant, seq: Seq, name: MessageName) {
        let acks_due = now + self.ack_time();
        let ring = self.status.ring_mut();
        ring.order.note_numbering(seq, name);
        ring.handover.gave(seq, acks_due);
        self.counters.numbers_given += 1;
    }

    /// Whether `seq` is near enough to what is delivered, and to what all members have acked.
    pub(super) fn flow_control_allows(&mut self, seq: Seq) -> bool {
        let within = (self.is_near_delivered(seq) || planted!(self, NoUndeliveredWindow))
            && (self.is_near_stable(seq) || planted!(self, NoUnstableWindow));
        self.counters.turns_held_by_window += u64::from(!within);
        within
    }

    pub(in crate::core::replica) fn is_near_delivered(&self, seq: Seq) -> bool {
        self.weight(self.log.delivered_through(), seq) <= self.config.undelivered_window
    }

    pub(in crate::core::replica) fn is_near_stable(&self, seq: Seq) -> bool {
        self.weight(self.status.ring().acks.held_by_members(), seq) <= self.config.unstable_window
    }

    fn weight(&self, after: Seq, through: Seq) -> u64 {
        if planted!(self, CountNotWeigh) {
            return through.0.saturating_sub(after.0);
        }
        self.log.weights().between(after, through)
    }

    /// The message to number next. Origins take turns, and each one's messages keep their order.
    ///
    /// This replica's own message comes last if it is not full. Its callers wait for acks: another sequencer's ack follows
    /// the number at once, while acks of this replica's own number take a round trip. The origins come round again before
    /// the turn does, so the message is passed over only once. That needs all origins to take turns.
    pub(super) fn next_unnumbered_message(&self) -> Option<MessageName> {
        let ring = self.status.ring();
        let members = &ring.view().members;
        let last = ring.order.last_origin;
        let after = members.iter().filter(|member| Some(member.id) > last);
        let before = members.iter().filter(|member| Some(member.id) <= last);
        let yields = ring.order.next_local(self.me.id) == ring.last_partial
            && ring.view().passive.is_empty();
        let in_turn = after.chain(before).filter(|member| member.id != self.me.id || !yields);
        in_turn.chain([&self.me]).find_map(|member| {
            let next = ring.order.next_local(member.id);
            self.messages.get(member.id, next).map(|_| ring.view().name(member.id, next))
        })
    }

    /// The numberings of `seq` and the few entries before it, as far as they are held. That of `seq` always is.
    pub(in crate::core::replica) fn numberings_up_to(&self, seq: Seq) -> (Seq, Vec<MessageName>) {
        let start = self.status.ring().view().start;
        let held_from = self.log.trimmed_through().max(start).next();
        let first = Seq(seq.0.saturating_sub(REPEATED)).max(held_from).min(seq);
        let names = (first.0..=seq.0).map_while(|seq| self.numbering(Seq(seq))).collect();
        (first, names)
    }

    /// Which message has `seq`, if it is known and held.
    pub(in crate::core::replica) fn numbering(&self, seq: Seq) -> Option<MessageName> {
        match self.log.get(seq) {
            Some(entry) => entry.name(),
            None => self.status.ring().order.numbered(seq),
        }
    }

    /// Records a number that another member gave out, if it is new and possible.
    pub(super) fn note_numbering(&mut self, seq: Seq, name: MessageName) {
        let view = self.status.ring().view();
        if !view.contains(name.origin, name.incarnation) {
            self.counters.foreign_names += 1;
            return;
        }
        if seq <= self.log.trimmed_through() || seq <= view.start {
            return;
        }
        match self.numbering(seq) {
            Some(known) if known == name => {}
            Some(_) => self.counters.conflicting_numberings += 1,
            None if seq.0 > self.log.ordered_through().0 + self.known_window()
                || !self.may_be_numbered(name) =>
            {
                self.counters.beyond_window += 1;
            }
            None => {
                self.messages.note_highest(name.origin, name.local);
                self.status.ring_mut().order.note_numbering(seq, name);
            }
        }
    }

    /// Whether a message can have a number that is not known here. It must not be behind its origin's next message, or
    /// beyond the window. If it is this replica's, it must have been sent.
    fn may_be_numbered(&self, name: MessageName) -> bool {
        let next = self.status.ring().order.next_local(name.origin);
        let last = if name.origin == self.me.id {
            self.last_local
        } else {
            LocalSeq(next.0 + self.message_window())
        };
        (next..=last).contains(&name.local)
    }

    /// How far past an origin's next unnumbered message this replica accepts messages.
    pub(in crate::core::replica) fn message_window(&self) -> u64 {
        self.config.unnumbered_window + self.known_window()
    }

    /// See [`crate::core::replica::known_window`].
    pub(in crate::core::replica) fn known_window(&self) -> u64 {
        crate::core::replica::known_window(&self.config)
    }
}

/// Numberings past the log's end, and what the log's end says of whose message is next.
#[derive(Debug)]
pub(crate) struct Order {
    me: ReplicaId,
    /// The log's last number; `beyond[i]` is the numbering of `ordered_through + 1 + i`.
    ordered_through: Seq,
    beyond: VecDeque<Option<MessageName>>,
    /// The highest number known to be given out in this view.
    highest_seq: Seq,
    /// Each origin's next message to be numbered, judged by the log's end.
    next_local: Vec<LocalSeq>,
    /// The origin of the log's last entry.
    last_origin: Option<ReplicaId>,
    /// This replica's own messages through this one are known to be numbered.
    own_numbered_through: LocalSeq,
}

impl Order {
    /// At a log's end: `last_local` is each origin's last message in the log, of its present incarnation.
    pub(crate) fn new(me: ReplicaId, ordered_through: Seq, last_local: &[LocalSeq]) -> Self {
        Self {
            me,
            ordered_through,
            beyond: VecDeque::new(),
            highest_seq: ordered_through,
            next_local: last_local.iter().map(|last| last.next()).collect(),
            last_origin: None,
            own_numbered_through: last_local[me.index()],
        }
    }

    /// The highest number known to be given out in this view.
    pub(crate) fn highest_seq(&self) -> Seq {
        self.highest_seq
    }

    /// Notes that `seq` was given out. A claim of more than `window` past the log's end is ignored: flow control
    /// would have waited for this replica.
    pub(crate) fn note_highest(&mut self, seq: Seq, window: u64) {
        if seq.0 <= self.ordered_through.0 + window {
            self.highest_seq = self.highest_seq.max(seq);
        }
    }

    /// The origin's next message to be numbered, judged by the log's end.
    pub(crate) fn next_local(&self, origin: ReplicaId) -> LocalSeq {
        self.next_local[origin.index()]
    }

    /// This replica's messages through this one are known to be numbered, since an origin's messages are numbered in order.
    pub(super) fn own_numbered_through(&self) -> LocalSeq {
        self.own_numbered_through
    }

    /// Which message has `seq`, if `seq` is past the log's end and its numbering is known.
    fn numbered(&self, seq: Seq) -> Option<MessageName> {
        *self.beyond.get(self.index_of(seq)?)?
    }

    fn index_of(&self, seq: Seq) -> Option<usize> {
        usize::try_from(seq.0.checked_sub(self.ordered_through.0 + 1)?).ok()
    }

    /// Records a numbering. `seq` is past the log's end, within the window.
    fn note_numbering(&mut self, seq: Seq, name: MessageName) {
        let index = self.index_of(seq).expect("past the log's end");
        if self.beyond.len() <= index {
            self.beyond.resize(index + 1, None);
        }
        self.beyond[index] = Some(name);
        self.highest_seq = self.highest_seq.max(seq);
        if name.origin == self.me {
            self.own_numbered_through = self.own_numbered_through.max(name.local);
        }
    }

    /// Forgets a numbering past the log's end.
    fn forget(&mut self, seq: Seq) {
        if let Some(name) = self.index_of(seq).and_then(|index| self.beyond.get_mut(index)) {
            *name = None;
        }
        let own = self.beyond.iter().flatten().filter(|name| name.origin == self.me);
        let in_log = LocalSeq(self.next_local[self.me.index()].0 - 1);
        self.own_numbered_through = own.map(|name| name.local).fold(in_log, LocalSeq::max);
    }

    /// Notes that the log has a new last entry.
    fn appended(&mut self, seq: Seq, name: MessageName) {
        assert_eq!(name.local, self.next_local(name.origin), "an origin's order holds");
        self.beyond.pop_front();
        self.ordered_through = seq;
        self.last_origin = Some(name.origin);
        self.next_local[name.origin.index()] = name.local.next();
    }

    /// The numbers past the log's end that are known to be given out, with their messages if those are known.
    pub(crate) fn beyond_log(&self) -> impl Iterator<Item = (Seq, Option<MessageName>)> + '_ {
        (self.ordered_through.0 + 1..=self.highest_seq.0)
            .map(|seq| (Seq(seq), self.numbered(Seq(seq))))
    }
}
