//! One operation, from its call to its answer, in the order of its steps.
//!
//! ```text
//! the replica that was called    DATA      "here is a message of operations"    steps 1 and 2
//! the member whose turn it is    SEQUENCE  "that message is entry k"            step 3
//! every member                   ACK       "my log is durable through k"        steps 4 and 5
//! every member                   executes entry k once a majority has acked it  steps 6 and 7
//! ```
//!
//! Each of the three goes to all replicas. `on_chunk` drops those of another view. The handlers here only record what
//! arrived; `run_ring`, at the end, acts on it.

use bytes::Bytes;

use crate::core::jobs::service::Call;
use crate::core::messages::entry::{Body, Entry, Record};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::Chunk;
use crate::core::replica::Replica;
use crate::model::types::{Instant, MessageName, ReplicaId, Seq};

impl Replica {
    /// Step 1, on `Event::Call`: the service keeps the operation for the next message.
    pub(in crate::core::replica) fn on_call(
        &mut self,
        now: Instant,
        call: Call,
        effects: &mut Vec<Effect>,
    ) {
        self.with_service(|service, cluster| service.call(cluster, now, call, effects));
    }

    /// Step 2: waiting operations leave as one message, named by this member (its origin) and a counter.
    fn multicast(&mut self, now: Instant) -> bool {
        let Some((name, payload)) = self.pack_message(now) else { return false };
        self.keep_message(name, payload.clone());
        self.send_message(name, payload); // DATA, or fragments if it is long.
        true
    }

    pub(in crate::core::replica) fn on_data(&mut self, name: MessageName, payload: Bytes) {
        if self.is_of_other_member(name) {
            self.keep_message(name, payload);
        }
    }

    /// Step 3: of the m members that take turns, only number `seq mod m` gives out the entry number `seq`, and only once. So all logs of a view agree.
    fn take_turn(&mut self, now: Instant) {
        let ring = self.status.ring();
        let seq = self.log.ordered_through().next();
        if ring.view().sequencer_of(seq) == self.me.id
            && seq > ring.order.highest_seq()
            && self.flow_control_allows(seq)
            && let Some(name) = self.next_unnumbered_message()
        {
            self.note_own_numbering(now, seq, name);
            // The last few numbers go along, in case their own SEQUENCE was lost.
            let (first, names) = self.numberings_up_to(seq);
            self.outbox.for_all(Chunk::Sequence { first, names });
        }
    }

    pub(in crate::core::replica) fn on_sequence(&mut self, first: Seq, names: &[MessageName]) {
        for (offset, name) in (0..).zip(names) {
            self.note_numbering(Seq(first.0.saturating_add(offset)), *name);
        }
    }

    /// Step 4: a member that has the next number and its message appends the entry, and emits `Effect::Write`.
    fn append(&mut self, effects: &mut Vec<Effect>) -> bool {
        let seq = self.log.ordered_through().next();
        let Some((name, payload)) = self.take_numbered_message(seq) else { return false };
        let view = self.status.view_number();
        let entry = Entry { seq, view, body: Body::Message { name, payload } };
        self.log.append(entry.clone());
        self.write(Record::Append(entry), effects);
        true
    }

    /// Step 5, when `Event::Synced` answers that write: a member acks only what is on its disk. That must include
    /// the view's first entry.
    pub(in crate::core::replica) fn on_entries_durable(&mut self) {
        let durable = self.log.durable_through();
        if self.status.view().is_some_and(|view| durable >= view.start) {
            self.status.ring_mut().acks.note(self.me.id, durable);
        }
    }

    /// `send` calls this after each batch of events, so one ACK covers many entries.
    pub(in crate::core::replica) fn send_ack(&mut self) {
        if let Some(through) = self.status.ring_mut().acks.take_unsent(self.me.id) {
            self.outbox.for_all(Chunk::Ack { through, reply: false });
        }
    }

    pub(in crate::core::replica) fn on_ack(&mut self, from: ReplicaId, through: Seq, reply: bool) {
        self.status.ring_mut().acks.note(from, through);
        self.note_ack_for_repair(from, through, reply);
    }

    /// Step 6: an entry is committed once a majority of the voters has acked it in this view. Each member counts for itself.
    fn deliver(&mut self, effects: &mut Vec<Effect>) -> bool {
        let (before, steps) = (self.log.delivered_through(), self.steps());
        let committed = self.status.ring().acks.committed_through();
        self.deliver_through(committed.min(self.log.ordered_through()), effects);
        self.note_if_view_began(before);
        self.log.delivered_through() > before || self.steps() > steps
    }

    /// Step 7: every member executes every message, in the log's order. So does a replica that catches up. The service of the
    /// origin answers its callers. After much work, a message pauses until the next turn.
    pub(in crate::core::replica) fn deliver_through(
        &mut self,
        through: Seq,
        effects: &mut Vec<Effect>,
    ) {
        while let Some(mut message) = self.next_message_through(through) {
            let most_steps = self.rest_of_slice();
            let configure = |command: &_| self.log.configure(command);
            self.slices.steps += self.service.execute(&mut message, most_steps, configure, effects);
            self.slices.paused = Some(message).filter(|message| !message.is_done());
        }
    }

    /// `settle` runs this after each batch of events, until no step can go on.
    pub(in crate::core::replica) fn run_ring(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        while self.status.is_member() {
            let mut moved = self.deliver(effects); // Steps 6 and 7 open the window for more entries.
            self.take_turn(now);
            while self.append(effects) {
                moved = true;
                self.take_turn(now);
            }
            moved |= self.multicast(now);
            if !moved {
                return;
            }
            self.follow_up(now); // What was executed can call for more operations.
        }
    }
}
