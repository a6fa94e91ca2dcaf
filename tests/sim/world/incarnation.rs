//! The incarnations of a replica: it starts with what its disk holds, writes and syncs, crashes or leaves, and comes back.

use std::sync::Arc;

use ftqueue::testing::{
    Append, BodyFiles, Counters, Event, Incarnation, Record, Replacement, Storage, StorageError,
    Unreadable, ViewNumber,
};

use super::machines::logs_of;
use super::node::new_replica;
use super::snapshots::Held;
use super::store::{Chore, Store};
use super::{EarlyEnd, Happening, World};
use crate::check::Said;
use crate::flows::cascades;
use crate::options::{MILLISECOND, SECOND};
use crate::workload::Outcome;

/// How soon a write is retried after the disk was full.
pub(super) const RETRY: u64 = 200 * MILLISECOND;
/// How long a replica waits at most until no view needs it any more, as the program does once all calls are answered.
const LEAVE_TIME: u64 = 2 * SECOND;

impl World {
    /// A replica starts, in a new incarnation.
    pub(super) fn start(&mut self, index: usize) {
        if self.nodes[index].replica.is_some() || self.nodes[index].gone {
            return;
        }
        self.note(&[7, index as u64]);
        let further = 1 + self.random.below(1_000);
        let seed = self.random.next();
        let (empty, limits) = (self.empty_state(), self.spill_limits(index));
        let node = &mut self.nodes[index];
        node.incarnation = Incarnation(node.incarnation.0 + further);
        node.disk.aim_well();
        let (segment, mut held) = (self.options.segment, Held::default());
        let mut opened = Storage::open(node.disk.clone(), index as u64, segment, &mut held);
        if matches!(opened, Err(StorageError::Damaged { .. })) && node.is_distrusted() {
            held = Held::default();
            if self.random.per_mille(500) {
                node.disk.fail_after(self.random.below(12));
            }
            opened = node.begin_lost(index, segment, &mut held);
            node.disk.work();
            self.probes.hit("disk_rotten_and_found_out");
        }
        let opened =
            opened.and_then(|opened| Ok((opened, BodyFiles::open(&mut node.disk.bodies())?)));
        let ((storage, recovered), files) = match opened {
            Ok(opened) => opened,
            Err(StorageError::Failed { .. }) => {
                // The disk failed; the next time it does not.
                node.disk.crash(&mut self.random);
                // What was being set aside may be gone under both of its names.
                node.readable = (ViewNumber::NONE, 0);
                self.probes.hit("disk_failed");
                return self.schedule(self.now + RETRY, Happening::Restart { node: index });
            }
            Err(error) => panic!("r{index} cannot be started: {error}"),
        };
        node.note_begun_lost(&held);
        if node.note_lost_writes(recovered.snapshot, held.records.len()) {
            self.probes.hit("durable_write_lost");
            if !self.others_know(index, &self.nodes[index].log) {
                self.early_end = Some(EarlyEnd::LostWriteWithoutWitness);
                return;
            }
        }
        self.nodes[index].began_with(recovered.snapshot, &held, empty);
        self.nodes[index].unwarned = self.unwarned(index);
        let node = &mut self.nodes[index];
        let local = node.local(self.now);
        node.machine.begin(node.incarnation);
        node.holds_upgrade = self.options.life_cycle.is_held_by(index, self.now);
        let mut replica = new_replica(
            (index, &node.machine),
            &self.options,
            self.planted,
            node.incarnation,
            seed,
            local,
            node.holds_upgrade,
        );
        node.store = Store::of(files);
        (node.has_copied_files, node.copy_has_failed) = (true, false);
        if held.replay(&mut replica, node, limits).is_err() {
            node.disk.crash(&mut self.random);
            return self.schedule(self.now + RETRY, Happening::Restart { node: index });
        }
        let loose = replica.service().queues().bodies().loose_bytes();
        assert!(
            loose <= 3 * self.options.keeping.loose_bytes || node.disk.room().is_some(),
            "r{index} starts with {loose} bytes of bodies in memory"
        );
        // Then even loose bodies are looked for after the answer.
        replica
            .service_mut()
            .set_answers_wait(self.options.backlog.is_some() && self.body_random.per_mille(200));
        let promised = replica.promised();
        assert!(
            promised >= node.promised || self.planted.is_some(),
            "r{index} forgets that it promised {}",
            node.promised
        );
        node.promised = promised;
        (node.rotten, node.may_lack_its_end) = (false, false);
        node.delivered = replica.delivered_through().0;
        node.base = node.log.len();
        let digest = Some(replica.service().queues().digest());
        let unseen = (self.ledger.last(), node.delivered);
        (node.replica, node.storage) = (Some(replica), Some(storage));
        (node.syncing, node.full, node.leaving, node.crash_in) = (false, false, None, None);
        node.hangs = false;
        node.genuine.clear();
        node.heard.fill(Said::default());
        node.resent = Default::default();
        node.pieces_taken_over = 0;
        node.late_wakes = 0;
        if unseen.0 < unseen.1 {
            // It delivered, and had that written down, in the turn in which it crashed.
            let logs = logs_of(&self.nodes);
            self.ledger.delivered(index, &logs, unseen, digest);
            self.follow_list();
        }
        if recovered.cut > 0 {
            self.probes.hit("torn_tail_cut");
        }
        self.story_line(format_args!("r{index}        starts"));
        if self.nodes[index].disk.room().is_some() {
            self.tell_space(index);
        }
        self.wake(index, self.now + 1);
        if self.options.keeping.tells_space {
            self.begin_chore(index, 10 * MILLISECOND, Chore::Look);
        }
        self.check_bodies_after(index, "a start");
    }

    /// A replica's process ends, whatever it was about to do. If the power fails too, part of what was not synced is lost.
    pub(super) fn crash(&mut self, index: usize, power: bool) {
        if self.nodes[index].replica.is_none() {
            return;
        }
        self.note(&[8, index as u64, u64::from(power)]);
        let node = &mut self.nodes[index];
        if node.syncing {
            self.probes.hit("crash_while_syncing");
        }
        if let Some(replica) = &node.replica {
            let counted = Counters::each(replica.counters());
            counted.for_each(|(name, count)| self.probes.add(name, count));
            if replica.counters().copy_pieces_taken > node.pieces_taken_over {
                self.probes.hit("crash_while_copying");
            }
            if self.options.flows || self.options.handlers {
                let probes = ["crash_during_cancel", "crash_during_retry"];
                cascades(replica.service().queues(), probes).for_each(|it| self.probes.hit(it));
            }
        }
        if power && node.disk.crash(&mut self.random) {
            self.probes.hit("writes_lost_in_crash");
        }
        // What was promised and not durable may be forgotten, and nobody was told.
        node.promised = node.log.promised().1;
        (node.replica, node.storage) = (None, None);
        node.unwritten.clear();
        (node.unsynced, node.replacement) = (false, None);
        node.inbox.clear();
        (node.wake_at, node.paused_until) = (u64::MAX, 0);
        self.story_line(format_args!("r{index}        crashes"));
        for call in std::mem::take(&mut self.nodes[index].open) {
            self.end_call(call, Outcome::Unknown);
        }
        for call in std::mem::take(&mut self.nodes[index].working) {
            self.end_work(call, Outcome::Unknown);
        }
    }

    /// A replica has stopped cleanly, with everything written, and ends. It also ends if its wait to leave the view times out.
    pub(super) fn end_if_left(&mut self, index: usize) {
        let node = &self.nodes[index];
        let (Some(replica), Some(since)) = (&node.replica, node.leaving) else {
            return;
        };
        if replica.has_left(node.local(self.now))
            && !node.syncing
            && node.unwritten.is_empty()
            && node.replacement.is_none()
        {
            self.probes.hit("left_in_order");
            self.crash(index, false);
            let back = self.now + self.random.below(500 * MILLISECOND);
            self.schedule(back, Happening::Restart { node: index });
        } else if self.now > since + LEAVE_TIME {
            assert!(self.story.is_none(), "r{index} does not leave");
            self.probes.hit("left_though_needed");
            self.crash(index, false);
            self.schedule(self.now + RETRY, Happening::Restart { node: index });
        }
    }

    /// A replica that cannot read what the others execute ends until it is upgraded. Returns whether it ended.
    pub(super) fn end_if_unreadable(&mut self, index: usize) -> bool {
        let unreadable =
            self.nodes[index].replica.as_ref().and_then(|replica| replica.unreadable());
        if let Some(Unreadable { seq, why }) = unreadable {
            assert!(
                self.story.is_some() && self.options.not_upgraded.contains(&index),
                "r{index} cannot read {seq}: {why}"
            );
            self.story_line(format_args!("r{index}        cannot read {seq}"));
            self.crash(index, false);
        }
        unreadable.is_some()
    }

    /// Gives storage the pending writes, unless a sync is in progress. Their sync ends later.
    pub(super) fn sync(&mut self, index: usize) {
        if self.nodes[index].hangs || self.nodes[index].syncing || !self.append(index) {
            return;
        }
        let node = &mut self.nodes[index];
        node.syncing = true;
        let (incarnation, through) = (node.incarnation.0, node.log.len());
        let (least, most) = self.options.sync[index];
        let at = self.now + self.random.between(least, most);
        self.schedule(at, Happening::Synced { node: index, incarnation, through });
    }

    /// The same, with a disk that takes no time.
    pub(super) fn sync_at_once(&mut self, index: usize) -> Option<Event> {
        if self.nodes[index].hangs || self.nodes[index].syncing || !self.append(index) {
            return None;
        }
        let through = self.nodes[index].log.len();
        self.make_durable(index, through)
    }

    /// Writes all that is pending. Returns whether there is anything to sync, and space for it.
    fn append(&mut self, index: usize) -> bool {
        let replaces = self.nodes[index].replacement.is_some();
        let crash = if replaces { self.cut_short() } else { None };
        let node = &mut self.nodes[index];
        let Some(storage) = &mut node.storage else {
            return false;
        };
        if node.unwritten.is_empty() && node.replacement.is_none() {
            return node.unsynced;
        }
        let replaced = match &node.replacement {
            None => Ok(Append::Written),
            Some(replacement) => {
                // After a replacement, the log continues in this segment or the next.
                let (segment, past) = (storage.segment(), node.replaced);
                if node.snapshot != segment {
                    node.snapshots.insert(segment, past);
                }
                node.snapshots.insert(segment + 1, past);
                crash.into_iter().for_each(|operations| node.disk.fail_after(operations));
                let misdirects = node.disk.misdirects();
                storage.replace(replacement).inspect(|done| {
                    if crash.is_some() {
                        node.disk.work();
                    }
                    if *done == Append::Written {
                        node.replacement = None;
                        node.snapshot = storage.segment();
                        // Snapshots that were requested of the old log are abandoned.
                        node.snapshot_busy = false;
                        let misdirected = misdirects && !node.disk.misdirects();
                        if node.snapshot > segment && !misdirected {
                            // All old files are gone, and no new write was misdirected.
                            (node.rotten, node.may_lack_its_end) = (false, false);
                            node.disk.aim_well();
                        }
                        node.snapshots.insert(node.snapshot, past);
                    }
                })
            }
        };
        let done = match replaced {
            Ok(Append::Written) if !node.unwritten.is_empty() => storage.append(&node.unwritten),
            other => other,
        };
        match done {
            Ok(Append::Written) => {
                node.unwritten.clear();
                self.keep_image_for_cut(index);
                if replaces {
                    self.check_bodies_after(index, "a replacement of the log");
                }
                true
            }
            Ok(Append::Full) => {
                self.probes.hit("storage_full");
                self.wait_for_space(index);
                false
            }
            Err(_) => {
                if replaces {
                    self.probes.hit("replacement_cut_short");
                }
                self.disk_failed(index);
                false
            }
        }
    }

    /// The disk is full. The replica is told, and storage retries soon.
    fn wait_for_space(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.syncing = true;
        if !std::mem::replace(&mut node.full, true) {
            node.inbox.push(Event::StorageFull(true));
            self.wake_soon(index);
        }
        let incarnation = self.nodes[index].incarnation.0;
        self.schedule(self.now + RETRY, Happening::Retry { node: index, incarnation });
    }

    /// Makes the writes durable. The replica must then be told.
    pub(super) fn make_durable(&mut self, index: usize, through: usize) -> Option<Event> {
        let node = &mut self.nodes[index];
        let storage = node.storage.as_mut()?;
        let synced = storage.sync();
        node.unsynced = matches!(synced, Ok(Append::Full));
        match synced {
            Ok(Append::Written) => {}
            Ok(Append::Full) => {
                self.probes.hit("storage_full_at_sync");
                self.wait_for_space(index);
                return None;
            }
            Err(_) => {
                self.disk_failed(index);
                return None;
            }
        }
        node.log.synced(through);
        if node.disk.has_misdirected() {
            self.end_after_misdirected(index);
        }
        self.watch_snapshots(index);
        self.tell_space(index);
        let node = &mut self.nodes[index];
        // The disk may have failed meanwhile.
        node.replica.as_ref()?;
        if std::mem::take(&mut node.full) {
            node.inbox.push(Event::StorageFull(false));
        }
        Some(Event::Synced { writes: (through - node.base) as u64 })
    }

    /// A failing disk ends the process. It restarts with a disk that works.
    pub(super) fn disk_failed(&mut self, index: usize) {
        self.probes.hit("disk_failed");
        self.crash(index, true);
        let back = self.now + self.random.below(500 * MILLISECOND);
        self.schedule(back, Happening::Restart { node: index });
    }

    /// Replaces a replica's log with what others delivered.
    pub(super) fn replaced(&mut self, index: usize, replacement: Arc<Replacement>) {
        let delivered = replacement.delivered.0;
        assert!(delivered <= self.ledger.last(), "r{index} copies what nobody delivered");
        let entries = self.ledger.entries()[..delivered as usize].into();
        let node = &mut self.nodes[index];
        // A copy never shortens a log that has its last entry. Only a replica that differs takes such a copy.
        let last = self.ledger.entries()[..delivered as usize].last();
        if self.options.differs == Some(index) && node.log.get(delivered) == last {
            node.log.repair(Arc::clone(&replacement));
            self.probes.add("entries_kept_in_repair", replacement.last.0 - delivered);
        } else {
            node.log.replace(Arc::clone(&replacement), entries);
        }
        node.unwritten.clear();
        node.replaced = node.log.len();
        node.replacement = Some(replacement);
        self.probes.hit("log_replaced");
    }

    /// Rewrites a replica's log from memory.
    pub(super) fn rewritten(&mut self, index: usize, replacement: Arc<Replacement>) {
        let node = &mut self.nodes[index];
        node.log.rewrite(Arc::clone(&replacement));
        node.unwritten.clear();
        node.replaced = node.log.len();
        node.replacement = Some(replacement);
        self.probes.hit("log_rewritten");
    }

    /// Takes a record that a replica wants written.
    pub(super) fn written(&mut self, index: usize, record: Record) {
        if self.options.changes_from.is_some() {
            self.check_votes_before(index, &record);
        }
        if record == Record::Lost {
            self.nodes[index].unwarned = None;
        }
        if let Record::Drop { after } = &record {
            self.probes.hit("entries_dropped_by_record");
            let (after, until) = (after.0, self.nodes[index].log.last());
            self.nodes[index].log.write(record.clone());
            let logs = logs_of(&self.nodes);
            self.ledger.check_held(&logs, (after, until));
        } else {
            self.nodes[index].log.write(record.clone());
        }
        self.nodes[index].unwritten.push(record);
    }
}
