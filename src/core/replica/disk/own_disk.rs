//! The state of this replica's disk. If the disk is new, or may lack what the replica once promised or acked, the replica
//! takes no part: it does not promise, number, ack or propose.

use std::time::Duration;

use super::OwnDisk;
use crate::core::messages::entry::{DiskState, Record};
use crate::core::messages::event::{Effect, Reason};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::model::types::{DiskId, Incarnation, Instant, Seq, ViewNumber, in_words};

/// How often a pause can restart the wait for the others' reports. A replica that pauses all the time must still take part.
const MOST_STALLS: u8 = 8;

/// What the disk held when an incarnation began, as far as others can know of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Began {
    /// When it began to wait for what the others know.
    pub(super) at: Instant,
    /// How often it was paused meanwhile.
    pub(super) stalls: u8,
    pub(super) promised: ViewNumber,
    /// The last entry's view and number.
    pub(super) end: (ViewNumber, Seq),
}

impl OwnDisk {
    /// What a snapshot says of it.
    pub(crate) fn begin_with(&mut self, state: DiskState, first_disks: Vec<DiskId>) {
        self.state = state;
        self.first_disks = first_disks;
    }

    /// Applies a record to the disk's state.
    pub(crate) fn replay(&mut self, record: &Record) {
        self.state = self.state.after(record);
        match record {
            Record::New(id) => self.id = Some(*id),
            Record::Formatted(disks) => self.first_disks.clone_from(disks),
            _ => {}
        }
    }

    /// The replica was paused from `since` on. If it was still waiting for the others' reports, it has listened for less
    /// time than it seems, so the wait starts again.
    pub(crate) fn stood_still(&mut self, now: Instant, since: Instant, silence: Duration) {
        let waits = |began: &&mut Began| {
            since.since(began.at) <= silence && began.at != now && began.stalls < MOST_STALLS
        };
        if let Some(began) = self.began.as_mut().filter(waits) {
            began.at = now;
            began.stalls += 1;
        }
    }
}

impl Replica {
    /// A later incarnation of this replica that others know of. This replica's disk or clock was set back, so the others
    /// ignore all that it sends. It must start an incarnation above that one. None while another replica holds its id,
    /// because the next incarnation would displace that replica.
    pub fn outlived_by(&self) -> Option<Incarnation> {
        self.own_disk.outlived_by.filter(|_| !self.datagrams.id_is_taken())
    }

    /// How many replicas the cluster was first started with; none if storage does not tell, or the list has changed.
    pub fn first_replicas(&self) -> Option<usize> {
        let count = self.own_disk.first_disks.len();
        (count > 0 && self.log.configuration().is_first()).then_some(count)
    }

    /// Whether this replica can promise, number, ack and propose: its disk is certainly sound, its state was not outvoted, and no
    /// other replica has its slot.
    pub(in crate::core::replica) fn takes_part(&self) -> bool {
        let sound = matches!(self.own_disk.state, DiskState::Sound | DiskState::Accepted)
            || planted!(self, LostDiskTakesPart) && self.own_disk.state == DiskState::Lost;
        sound
            && self.own_disk_is_durable()
            && !self.differs()
            && !self.datagrams.id_is_taken()
            && !self.is_shut_out()
            && !self.awaits_configuration()
    }

    /// Whether the disk's state is durable.
    pub(in crate::core::replica) fn own_disk_is_durable(&self) -> bool {
        self.writes.durable() >= self.own_disk.since
    }

    /// Changes the disk's state, and writes the record.
    pub(super) fn set_disk(&mut self, record: Record, effects: &mut Vec<Effect>) {
        self.own_disk.replay(&record);
        self.write(record, effects);
        self.own_disk.since = self.writes.last();
        self.view_attention = true;
    }

    /// The disk may lack what this replica once said it has.
    pub(super) fn lose_disk(&mut self, now: Instant, why: &str, effects: &mut Vec<Effect>) {
        if self.own_disk.state == DiskState::Lost {
            return;
        }
        tracing::warn!(replica = %self.me.id, why, "local state is lost or outdated; recovering from the other replicas");
        self.counters.disks_lost += 1;
        self.set_disk(Record::Lost, effects);
        if !matches!(self.status, Status::Outside(_)) {
            self.enter_outside(now, "its disk is lost");
        }
    }

    /// Advances the first start of a new disk, or the recovery of a lost one.
    pub(in crate::core::replica) fn watch_own_disk(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        if self.own_disk.began.is_none() {
            let end = (self.log.last_view(), self.log.ordered_through());
            self.own_disk.began = Some(Began { at: now, stalls: 0, promised: self.promised, end });
            self.own_disk.start_wait.note_start(now, self.me.id);
        }
        if self.own_disk.start_wait.has_begun() && self.status.is_member() {
            // The wait must be over by the time that the replica serves.
            self.watch_witness(now);
        }
        match self.own_disk.state {
            DiskState::Sound if self.new_generation().is_some() => {
                self.lose_disk(now, "another machine may have had its place meanwhile", effects);
            }
            DiskState::Sound | DiskState::Accepted => {}
            DiskState::Empty | DiskState::New if self.is_joining() => {
                self.set_disk(Record::Lost, effects)
            }
            DiskState::Lost if self.is_mute() => {}
            DiskState::Lost if planted!(self, JoinAsNew) && self.is_joining() => {
                self.set_disk(Record::Recovered, effects);
                self.own_disk.settled = true;
            }
            DiskState::Empty | DiskState::New => self.watch_new_disk(effects),
            DiskState::Lost => self.watch_recovery(now, effects),
        }
    }

    /// Whether nothing was ever on the disk, as far as is known. Then it must not even store what others delivered.
    pub(in crate::core::replica) fn has_new_disk(&self) -> bool {
        matches!(self.own_disk.state, DiskState::Empty | DiskState::New)
    }

    pub(in crate::core::replica) fn has_lost_disk(&self) -> bool {
        self.own_disk.state == DiskState::Lost
    }

    /// Why this replica cannot take part, if it cannot.
    pub(in crate::core::replica) fn why_no_part(&self, now: Instant) -> Option<(Reason, String)> {
        if let Some(why) = self.describe_id_in_use() {
            return Some((Reason::IdInUse, why));
        }
        let rejected = self.describe_rejected(now);
        let others: Vec<_> = self.of_other_backups(now).iter().collect();
        match self.own_disk.state {
            _ if !others.is_empty() => {
                let why = format!("its backup differs from that of {}", in_words(&others));
                Some((Reason::OtherBackup, why))
            }
            _ if self.takes_part() => {
                let is_first = self.is_restored_and_unused();
                let reason = if is_first { Reason::FirstStart } else { Reason::Starting };
                Some((reason, self.describe_start_wait(now)? + &rejected))
            }
            _ if self.differs() => Some((Reason::StateDiffers, self.describe_difference())),
            DiskState::Sound | DiskState::Accepted => {
                Some((Reason::Starting, "starting: its disk is being written".to_owned()))
            }
            DiskState::Empty | DiskState::New => {
                Some((Reason::FirstStart, self.describe_new_disk() + &rejected))
            }
            DiskState::Lost => Some((Reason::Recovering, self.describe_recovery(now) + &rejected)),
        }
    }
}
