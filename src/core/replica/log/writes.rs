//! What was given to storage and what of it is durable.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use crate::core::messages::entry::{Record, Replacement};
use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::model::types::{Instant, Seq};

/// The writes of this incarnation, counted from 1.
#[derive(Debug, Default)]
pub(crate) struct Writes {
    last: u64,
    durable: u64,
    /// The writes that append entries and are not durable yet, with the entries' numbers.
    appends: VecDeque<(u64, Seq)>,
    /// The last delivered number that was written.
    delivered: Seq,
    /// The write after which all fences are durable.
    fences: u64,
    /// Since when writes have been pending without any becoming durable.
    waiting: Option<Instant>,
    /// Whether that has lasted longer than the timeout.
    overdue: bool,
}

impl Writes {
    /// The last write.
    pub(crate) fn last(&self) -> u64 {
        self.last
    }

    /// The last write that is durable, and so are all before it.
    pub(crate) fn durable(&self) -> u64 {
        self.durable
    }

    /// Whether all that was written is durable.
    pub(crate) fn all_durable(&self) -> bool {
        self.durable == self.last
    }

    /// The last write holds fences.
    pub(crate) fn wrote_fences(&mut self) {
        self.fences = self.last;
    }

    pub(crate) fn fences_are_durable(&self) -> bool {
        self.durable >= self.fences
    }

    /// Sees whether anything waits to become durable, and for longer than `timeout`.
    pub(crate) fn watch(&mut self, now: Instant, timeout: Duration) {
        if self.all_durable() {
            self.waiting = None;
        } else {
            let since = *self.waiting.get_or_insert(now);
            self.overdue |= now.since(since) > timeout;
        }
    }

    /// Discards the running measurement, because it was interrupted.
    pub(crate) fn reset(&mut self) {
        self.waiting = None;
    }

    /// The first `writes` writes are durable.
    fn synced(&mut self, writes: u64) {
        if writes > self.durable {
            self.durable = writes;
            (self.waiting, self.overdue) = (None, false);
        }
    }

    /// Entries past `after` are dropped: their writes make nothing durable any more.
    pub(crate) fn forget_after(&mut self, after: Seq) {
        self.appends.retain(|(_, seq)| *seq <= after);
    }

    /// Storage already knows that the entries through this one were delivered.
    pub(crate) fn knows_delivered(&mut self, through: Seq) {
        self.delivered = through;
    }
}

impl Replica {
    /// Asks storage to write a record.
    pub(in crate::core::replica) fn write(&mut self, record: Record, effects: &mut Vec<Effect>) {
        self.writes.last += 1;
        match &record {
            Record::Append(entry) => {
                assert!(entry.view <= self.promised, "an entry's view was promised");
                self.writes.appends.push_back((self.writes.last, entry.seq));
            }
            Record::Delivered(through) => self.writes.delivered = *through,
            _ => {}
        }
        effects.push(Effect::Write(record));
    }

    /// Asks storage to replace the log with a snapshot of all that was delivered. Earlier writes that are not durable yet no
    /// longer matter.
    pub(in crate::core::replica) fn write_replacement(
        &mut self,
        replacement: Arc<Replacement>,
        effects: &mut Vec<Effect>,
    ) {
        self.writes.last += 1;
        // Its fences are reported only once it is durable.
        self.writes.wrote_fences();
        self.writes.appends.clear();
        self.writes.appends.push_back((self.writes.last, replacement.last));
        self.writes.delivered = replacement.delivered;
        self.log.nothing_durable();
        effects.push(Effect::Replace(replacement));
    }

    /// All that was written is written again by the next write.
    pub(super) fn note_rewritten(&mut self) {
        self.writes.last += 1;
        self.writes.delivered = self.log.delivered_through();
    }

    /// The first `writes` records are durable: only now can the acks and promises that depend on them be sent.
    pub(in crate::core::replica) fn on_synced(
        &mut self,
        now: Instant,
        writes: u64,
        effects: &mut Vec<Effect>,
    ) {
        self.note_durable(now, writes);
        self.on_entries_durable();
        if matches!(&self.status, Status::Changing(change) if !change.durable && change.write <= self.writes.durable)
        {
            self.on_promise_durable(now, effects);
        }
    }

    fn note_durable(&mut self, now: Instant, writes: u64) {
        assert!(writes <= self.writes.last, "only what was written can be synced");
        let was_durable = self.own_disk_is_durable();
        let hung = self.disk_hangs();
        self.writes.synced(writes);
        if !was_durable && self.own_disk_is_durable() || hung {
            // The others wait for it.
            self.detector.hurry_heartbeat(now);
        }
        while let Some((write, seq)) = self.writes.appends.front().copied()
            && write <= self.writes.durable
        {
            self.writes.appends.pop_front();
            self.log.synced(seq);
        }
        self.promise_time.synced(now, writes);
    }

    /// Whether the disk has finished no write for so long that it may never do so again. Until it does, this replica can
    /// promise nothing, and asks for a view without it.
    pub(in crate::core::replica) fn disk_hangs(&self) -> bool {
        self.writes.overdue && !planted!(self, NoAckTimeout)
    }

    /// Records how far the log is delivered, so that a restart knows it without asking. The record goes along with other
    /// writes, or alone when all is quiet.
    pub(in crate::core::replica) fn write_delivered(&mut self, effects: &mut Vec<Effect>) {
        if self.writes.delivered < self.log.delivered_through() {
            self.write(Record::Delivered(self.log.delivered_through()), effects);
        }
    }
}
