//! The log of a stopped replica, read without executing it to its end: a bug can make that impossible.

use super::contents::STATE;
use super::snapshot::Snapshot;
use crate::core::jobs::service::{ServiceState, Stored};
use crate::core::messages::entry::{Body, DiskState, Entry, Record, Replay};
use crate::core::panics::Place;
use crate::model::codec::Malformed;
use crate::model::operation::{Command, InternalOp, decode_message};
use crate::model::types::{Member, Quorum, ReplicaId, ReplicaSet, Seq, ViewNumber};

/// A log, cut before one operation.
pub(crate) struct StoppedLog {
    log: Snapshot,
    cut: Place,
    /// Without this, it has no state.
    executes: bool,
    /// The last entry that its snapshot stands for.
    pub(crate) snapshot_through: Seq,
    /// The last entry that its replica has recorded as delivered.
    pub(crate) delivered_through: Seq,
    /// The voters of its last view. None if they are those of the first start.
    quorum: Option<Quorum>,
    /// How many calls it has from the cut on, besides those in its snapshot.
    pub(crate) calls_cut: u64,
    /// The operation that is being executed, or that cannot be read. Nothing after it is executed.
    pub(crate) stuck_at: Option<Place>,
}

impl StoppedLog {
    /// Executes nothing, and only learns what is needed to choose among logs.
    pub(crate) fn outline(cut: Place) -> Self {
        Self { executes: false, ..Self::executing(cut, Stored::default()) }
    }

    /// Executes all before `cut`. It keeps the bodies that are not `stored`.
    pub(crate) fn executing(cut: Place, stored: Stored) -> Self {
        Self {
            log: Snapshot::default().beside(stored),
            cut,
            executes: true,
            snapshot_through: Seq(0),
            delivered_through: Seq(0),
            quorum: None,
            calls_cut: 0,
            stuck_at: None,
        }
    }

    /// All records were read. The undelivered entries count too, as in a new view: another replica may have answered them.
    pub(crate) fn finish(&mut self) {
        let Snapshot { undelivered, configuration, delivered_through, .. } = &self.log;
        let delivered = (!configuration.is_first()).then_some(Quorum::of(configuration.voters));
        self.quorum = undelivered.iter().fold(delivered, |earlier, entry| match entry.body {
            Body::View(_, quorum) => quorum,
            Body::Message { .. } => earlier,
        });
        self.delivered_through = *delivered_through;
        self.deliver_through(Seq(u64::MAX));
    }

    pub(crate) fn state(&self) -> &ServiceState {
        &self.log.state
    }

    /// Whether its state is known to differ from a majority's.
    pub(crate) fn is_outvoted(&self, holder: ReplicaId) -> bool {
        self.log.is_outvoted(holder)
    }

    /// The view and the number of its last entry. A change of view continues the greatest.
    pub(crate) fn end(&self) -> (ViewNumber, Seq) {
        (self.log.boundaries.last_view(), self.log.delivered_through)
    }

    /// The last entry that it shares with the greatest log.
    pub(crate) fn shared_with(&self, greatest: &Self) -> Seq {
        let last = self.end().1.min(greatest.end().1);
        let common = self.log.boundaries.common_with(&greatest.log.boundaries, Seq(0), last);
        common.unwrap_or_else(|| self.delivered_through.min(last))
    }

    /// Whether it has another first start than the greatest log, or has delivered what that lacks.
    pub(crate) fn contradicts(&self, greatest: &Self) -> bool {
        let (own, other) = (&self.log.first_disks, &greatest.log.first_disks);
        !(own.is_empty() || other.is_empty() || own.iter().any(|disk| other.contains(disk)))
            || self.shared_with(greatest) < self.delivered_through
    }

    /// Whether it holds all that its replica has acked, as far as it knows itself.
    pub(crate) fn is_sound(&self) -> bool {
        matches!(self.log.disk, DiskState::Sound | DiskState::Accepted)
    }

    /// Whether it knows of a later start in that slot, of a later machine, or of a promise that `its` log lacks.
    pub(crate) fn outdates(&self, Member { id, incarnation }: Member, its: &Self) -> bool {
        let is_fence = |fence: &Member| fence.id == id && incarnation < fence.incarnation;
        self.log.incarnations.fences().iter().any(is_fence)
            || incarnation.generation() < self.log.generation_of(id)
            // A view names only replicas that have promised it.
            || its.log.promised() < self.log.incarnations.of(id).view
    }

    /// Whose logs are needed to continue this one. None in a restored cluster, where only the command line says so.
    pub(crate) fn quorum(&self) -> Option<Quorum> {
        let first = ReplicaSet::below(self.log.first_disks.len());
        self.quorum.or_else(|| (!first.is_empty()).then_some(Quorum::of(first)))
    }

    fn deliver_through(&mut self, through: Seq) {
        while self.log.delivered_through < through
            && let Some(entry) = self.log.undelivered.pop_front()
        {
            self.log.delivered_through = entry.seq;
            self.deliver(&entry);
            self.log.drop_bodies();
        }
    }

    fn deliver(&mut self, entry: &Entry) {
        let first = Place::first_of(entry.seq);
        match &entry.body {
            Body::View(members, quorum) => {
                self.log.configuration.begin_view(entry.view, *quorum);
                self.execute(first, |state| state.begin_view(entry.view, members));
            }
            Body::Message { name, payload } => {
                let Ok(operations) = decode_message(payload) else {
                    self.stuck_at = self.stuck_at.or_else(|| (first < self.cut).then_some(first));
                    return;
                };
                for (number, operation) in (1..).zip(&operations) {
                    let place = Place { operation: number, ..first };
                    self.log.configuration.execute(entry.view, &operation.command);
                    self.calls_cut += u64::from(place >= self.cut && is_call(&operation.command));
                    self.execute(place, |state| state.replay(name.member(), operation));
                }
            }
        }
    }

    fn execute(&mut self, place: Place, step: impl FnOnce(&mut ServiceState)) {
        if self.executes && place < self.cut && self.stuck_at.is_none() {
            self.stuck_at = Some(place);
            step(&mut self.log.state);
            self.log.state.abandon_garbage();
            self.stuck_at = self.log.state.unreadable().and(Some(place));
        }
    }
}

fn is_call(command: &Command) -> bool {
    match command {
        Command::Internal(internal) => matches!(**internal, InternalOp::Whole { .. }),
        Command::InForce(_) => false,
        _ => true,
    }
}

impl Replay for StoppedLog {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        if self.executes || part.first() != Some(&STATE) { self.log.part(part) } else { Ok(()) }
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.snapshot_through = self.log.delivered_through;
        if self.executes { self.log.parts_end() } else { Ok(()) }
    }

    fn record(&mut self, record: Record) {
        match record {
            Record::Delivered(through) => self.deliver_through(through),
            other => self.log.record(other),
        }
    }
}
