//! A snapshot replaces a replica's records. It holds the state that results from the delivered entries, and the later
//! entries as they are.
//!
//! ```text
//! head   1 | promised | delivered | last delivered message of each origin      first
//!          | incarnations | disk | first disks
//!          | the configuration, unless it is the first
//! views  2 | boundaries
//! entry  3 | an entry that is not delivered                                    in order
//! state  4 | a part of the state, then the loose bodies                        in order
//! ```

use std::io;

use bytes::Bytes;

use super::boundaries::Boundaries;
use super::contents::{Contents, ENTRY, HEAD, STATE, VIEWS};
use super::entries::Log;
use super::incarnations::Incarnations;
use super::last_names::LastNames;
use crate::core::blocks::Blocks;
use crate::core::jobs::service::{Limits, MAX_STATE_PART, ServiceState, Stored};
use crate::core::messages::entry::{
    Body, Configuration, DiskState, Entry, Fold, LooseBodies, MAX_MESSAGE, MAX_PART, Record,
    Replacement, Replay, Salvage, decode_disks, decode_entry, decode_view_number,
};
use crate::core::messages::wire::MAX_NUMBER;
use crate::core::panics::{Doing, Place};
use crate::core::planted::PlantedBug;
use crate::core::replica::Replica;
use crate::model::codec::{Malformed, Reader};
use crate::model::operation::decode_message;
use crate::model::types::{
    Boundary, DiskId, Incarnation, LOST_ROUNDS, Level, MAX_SLOTS, ReplicaId, Seq, Stub, ViewNumber,
};

const _: () = assert!(MAX_STATE_PART < MAX_PART && MAX_MESSAGE + 1_024 <= MAX_PART);

/// The result of a sequence of records.
#[derive(Debug)]
pub struct Snapshot {
    promised: ViewNumber,
    pub(super) delivered_through: Seq,
    /// Each origin's last delivered message.
    delivered_names: LastNames,
    pub(super) incarnations: Incarnations,
    pub(super) disk: DiskState,
    /// The disks of all replicas when the cluster was first started; none if that is not known.
    pub(super) first_disks: Vec<DiskId>,
    pub(super) configuration: Configuration,
    pub(super) state: ServiceState,
    pub(super) boundaries: Boundaries,
    /// The entries past the delivered ones.
    pub(super) undelivered: Blocks<Entry>,
    /// The kind of the last part that was read; 0 before the first.
    part: u8,
    /// The image whose state this one adopts when it reaches its entry. Until then it executes nothing.
    image: Option<Box<Self>>,
    /// Whether a part of the state was read.
    has_state: bool,
    /// Which bodies need no memory, and how many bytes of the others are kept.
    stored: Stored,
    most_loose: u64,
    /// The last body of the snapshot that was read, before the records after it.
    last_body_read: u64,
}

impl Default for Snapshot {
    /// An empty snapshot with a cluster's limits.
    fn default() -> Self {
        Self::new(Limits::DEFAULT, None)
    }
}

impl Snapshot {
    /// An empty snapshot. `planted` takes effect if it is a bug of the state machine.
    pub fn new(limits: Limits, planted: Option<PlantedBug>) -> Self {
        let state = ServiceState::new(limits, planted);
        Self {
            promised: ViewNumber::NONE,
            delivered_through: Seq(0),
            delivered_names: LastNames::default(),
            incarnations: Incarnations::default(),
            disk: DiskState::Empty,
            first_disks: Vec::new(),
            configuration: Configuration::default(),
            state,
            boundaries: Boundaries::default(),
            undelivered: Blocks::default(),
            part: 0,
            image: None,
            has_state: false,
            stored: Stored::default(),
            most_loose: u64::MAX,
            last_body_read: 0,
        }
    }

    /// The same beside body files: it keeps only the bodies that those lack.
    pub fn beside(self, stored: Stored) -> Self {
        Self { stored, ..self }
    }

    /// The same for a copy, which keeps at most this many bytes of bodies. The others can be fetched later.
    pub fn keeping(self, most_loose: u64) -> Self {
        Self { most_loose, ..self }
    }

    /// The same for a log that leads to this snapshot.
    pub(super) fn leading_to(self, image: Option<Box<Self>>) -> Self {
        Self { image, ..self }
    }

    /// False if it has an image, and the records have not reached that image's entry. It then has no state.
    pub fn is_whole(&self) -> bool {
        self.image.is_none()
    }
}

impl Snapshot {
    /// The beginning of a cluster that starts with this state. Its first entry belongs to `view` and is delivered. So a
    /// replica without this snapshot lacks an entry, and has to copy it.
    pub(crate) fn beginning(state: ServiceState, view: ViewNumber) -> Self {
        let first = Seq(1);
        let boundaries = Boundaries::of(&[Boundary { view, first }]);
        Self {
            promised: view,
            delivered_through: first,
            disk: DiskState::Sound,
            state,
            boundaries,
            ..Self::default()
        }
    }

    /// The last delivered entry's number: the snapshot stands for the log through it.
    pub fn delivered_through(&self) -> Seq {
        self.delivered_through
    }

    /// The state as of that entry.
    pub fn state(&self) -> &ServiceState {
        &self.state
    }

    /// The generation of a slot as of that entry.
    pub fn generation_of(&self, id: ReplicaId) -> u16 {
        self.configuration.generation_of(id)
    }

    /// Whether the files can forget a body, now that this state `is_written` as a snapshot or did not fit on the disk. While
    /// a body's push is in the log, its file keeps it out of the memory of each start and fold.
    pub fn can_sweep(&self, number: u64, is_written: bool) -> bool {
        self.is_whole()
            && self.state.bodies().is_garbage(number)
            && (is_written || number <= self.last_body_read)
    }

    /// The highest promise.
    pub(in crate::core::replica) fn promised(&self) -> ViewNumber {
        self.promised
    }

    /// The last delivered entry's view, if that is known.
    pub(in crate::core::replica) fn last_view(&self) -> Option<ViewNumber> {
        self.boundaries.view_at(self.delivered_through)
    }

    /// Whether `log` has the last delivered entry too, as far as the boundaries show.
    pub(in crate::core::replica) fn agrees_with(&self, log: &Boundaries) -> bool {
        let seq = self.delivered_through;
        log.view_at(seq).is_none_or(|view| self.boundaries.view_at(seq) == Some(view))
    }

    /// For a planted bug: treats all entries as delivered.
    pub(in crate::core::replica) fn deliver_all(&mut self) {
        while self.deliver() {}
    }

    /// Whether it has numbers that no replica can send. In the first configuration, ids are below `replicas`.
    pub(in crate::core::replica) fn exceeds(&self, replicas: usize) -> bool {
        let replicas = if self.configuration.is_first() { replicas } else { MAX_SLOTS };
        self.promised.round > MAX_NUMBER || self.incarnations.exceed(replicas)
    }

    /// Discards the entries that were not delivered.
    pub(in crate::core::replica) fn forget_undelivered(&mut self) {
        self.undelivered = Blocks::default();
        self.boundaries.drop_after(self.delivered_through);
    }

    /// Whether this is the state of a replica that must replace it.
    pub(in crate::core::replica) fn is_outvoted(&self, holder: ReplicaId) -> bool {
        is_outvoted(holder, &self.state, &self.incarnations, self.disk)
    }

    /// Delivers all that `log` has delivered. False if neither of the two has one of those entries.
    pub(in crate::core::replica) fn deliver_as_far_as(&mut self, log: &Log) -> bool {
        if self.delivered_through >= log.delivered_through() {
            return true;
        }
        while self.delivered_through < log.delivered_through() {
            let view = log.boundaries().view_at(self.delivered_through.next());
            if self.undelivered.get(0).is_none_or(|entry| Some(entry.view) != view) {
                self.forget_undelivered();
                self.append_rest_of(log);
            }
            if !self.deliver() {
                return false;
            }
        }
        self.find_missing();
        true
    }

    /// Appends the later entries that `log` has in memory. That log must have this one's last entry.
    pub(in crate::core::replica) fn append_rest_of(&mut self, log: &Log) {
        while let Some(entry) = log.get(self.ordered_through().next()) {
            self.append(entry.clone());
        }
    }

    /// Promises what was promised elsewhere, if that is more.
    pub(in crate::core::replica) fn raise_promise(&mut self, promised: ViewNumber) {
        self.promised = self.promised.max(promised);
    }

    /// Adapts a copy to this replica: it takes over the disk's state, the known incarnations and, if it has none, the first
    /// disks.
    pub(in crate::core::replica) fn keep(
        &mut self,
        disk: DiskState,
        incarnations: &Incarnations,
        first_disks: &[DiskId],
    ) {
        self.disk = disk;
        self.state.change_holder();
        self.incarnations.merge(incarnations);
        if self.first_disks.is_empty() {
            self.first_disks = first_disks.to_vec();
        }
    }

    /// Notes which bodies are missing. That reads the whole state, so a replica's turn must not wait for it.
    pub fn find_missing(&mut self) {
        self.state.find_missing(&self.stored);
    }

    /// These bodies have left the files since [`Self::find_missing`].
    pub(in crate::core::replica) fn miss(&mut self, stubs: Vec<Stub>) {
        stubs.into_iter().for_each(|stub| self.state.bodies_mut().miss(stub));
    }

    /// Takes the bodies that it misses from a state that it replaces, and from that state's undelivered entries. A replica
    /// must keep what it has acked: it may be one of the few that have it (docs/internals/backlog.md, B5).
    pub(in crate::core::replica) fn keep_bodies_of<'a>(
        &mut self,
        old: &mut ServiceState,
        undelivered: impl Iterator<Item = &'a Entry>,
    ) {
        let bodies = self.state.bodies_mut();
        old.bodies_mut().hand_over(bodies);
        let mut unused = Configuration::default();
        for entry in undelivered {
            // After each operation: the next one may be an ack that was never committed.
            execute(old, &mut unused, entry, |old| old.bodies_mut().hand_over(bodies));
        }
    }

    /// This snapshot as a replacement for a log.
    pub(crate) fn make_replacement(&self) -> Replacement {
        self.contents().to_replacement()
    }

    /// A snapshot that shares the memory of these contents.
    pub(super) fn of(contents: &Contents<'_>) -> Self {
        let mut undelivered = Blocks::default();
        contents.undelivered.iter().for_each(|entry| undelivered.push_back((*entry).clone()));
        Self {
            promised: contents.promised,
            delivered_through: contents.delivered_through,
            delivered_names: contents.delivered_names.clone(),
            incarnations: contents.incarnations.clone(),
            disk: contents.disk,
            first_disks: contents.first_disks.to_vec(),
            configuration: contents.configuration.clone(),
            state: contents.state.fork(),
            boundaries: contents.boundaries.clone(),
            undelivered,
            ..Self::default()
        }
    }

    pub(super) fn contents(&self) -> Contents<'_> {
        Contents {
            promised: self.promised,
            delivered_through: self.delivered_through,
            delivered_names: &self.delivered_names,
            incarnations: &self.incarnations,
            disk: self.disk,
            first_disks: &self.first_disks,
            configuration: &self.configuration,
            boundaries: &self.boundaries,
            undelivered: self.undelivered.iter().collect(),
            state: &self.state,
            drops_loose: false,
        }
    }

    fn ordered_through(&self) -> Seq {
        Seq(self.delivered_through.0 + self.undelivered.len() as u64)
    }

    fn append(&mut self, entry: Entry) {
        self.boundaries.append(entry.seq, entry.view);
        self.incarnations.note(&entry);
        self.undelivered.push_back(entry);
    }

    /// Delivers the first undelivered entry. False if there is none, or if it cannot be read. An unreadable entry stays, and
    /// a replica that reaches it exits.
    fn deliver(&mut self) -> bool {
        let Self { undelivered, state, configuration, image, .. } = self;
        let executes =
            |entry: &Entry| image.is_some() || execute(state, configuration, entry, |_| {});
        if !undelivered.get(0).is_some_and(executes) {
            return false;
        }
        let entry = self.undelivered.pop_front().expect("it was just read");
        self.delivered_through = entry.seq;
        self.boundaries.trim(entry.seq);
        if let Some(name) = entry.name() {
            self.delivered_names.note(name);
        }
        self.settle_state();
        true
    }

    /// Adopts the image if its entry is reached, and frees what the state does not need.
    pub(super) fn settle_state(&mut self) {
        if let Some(image) =
            self.image.take_if(|image| image.delivered_through == self.delivered_through)
        {
            (self.state, self.configuration) = (image.state, image.configuration);
        }
        self.state.free_garbage(self.delivered_through);
        self.drop_bodies();
    }

    pub(super) fn drop_bodies(&mut self) {
        self.state.bodies_mut().drop_stored(&self.stored);
        self.state.bodies_mut().drop_loose_beyond(self.most_loose);
    }

    fn take_part(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let kind = reader.u8()?;
        let once = kind == HEAD || kind == VIEWS;
        if kind < self.part || once && kind == self.part || self.part == 0 && kind != HEAD {
            return Err(Malformed("a part is out of order"));
        }
        self.part = kind;
        match kind {
            HEAD => {
                self.promised = decode_view_number(reader)?;
                self.delivered_through = Seq(reader.varint()?);
                self.delivered_names = LastNames::decode(reader)?;
                if self.promised.round > MAX_NUMBER || self.delivered_through.0 > MAX_NUMBER {
                    return Err(Malformed("a number is too great"));
                }
                self.incarnations = Incarnations::decode(reader)?;
                self.disk = DiskState::decode(reader)?;
                self.first_disks = decode_disks(reader)?;
                if !reader.is_empty() {
                    self.configuration = Configuration::decode(reader)?;
                }
            }
            VIEWS => {
                let mut before = Seq(0);
                for _ in 0..reader.count(MAX_PART)? {
                    let view = decode_view_number(reader)?;
                    let first = Seq(reader.varint()?);
                    let rises = before < first && self.boundaries.last_view() < view;
                    if !rises || view > self.promised || first.0 > MAX_NUMBER {
                        return Err(Malformed("views are out of order"));
                    }
                    before = first;
                    self.boundaries.append(first, view);
                }
            }
            ENTRY => {
                let entry = decode_entry(reader)?;
                let follows = entry.seq == self.ordered_through().next();
                if !follows || self.boundaries.view_at(entry.seq) != Some(entry.view) {
                    return Err(Malformed("an entry does not follow the one before it"));
                }
                self.incarnations.note(&entry);
                self.undelivered.push_back(entry);
            }
            // Of a state that an image replaces, only the last body's number is needed. The first part has that.
            STATE if std::mem::replace(&mut self.has_state, true) && !self.is_whole() => {
                return Ok(());
            }
            STATE => return self.state.read_part(reader).map(|()| self.drop_bodies()),
            _ => return Err(Malformed("a part's kind is unknown")),
        }
        if reader.is_empty() { Ok(()) } else { Err(Malformed("bytes follow a part")) }
    }
}

/// Whether the replica that holds this state must replace it. A verdict lapses once its disk is lost, or a later incarnation has
/// recovered or joined a view: a replica that builds its state again passes the old verdicts in the log.
pub(in crate::core::replica) fn is_outvoted(
    holder: ReplicaId,
    state: &ServiceState,
    incarnations: &Incarnations,
    disk: DiskState,
) -> bool {
    state.outvoted_as(holder).is_some_and(|it| it >= incarnations.of(holder).fence)
        && disk != DiskState::Lost
}

/// Executes an entry, and calls `after` after each operation. False if it cannot be read: then nothing was executed.
fn execute(
    state: &mut ServiceState,
    configuration: &mut Configuration,
    entry: &Entry,
    mut after: impl FnMut(&mut ServiceState),
) -> bool {
    match &entry.body {
        Body::View(members, quorum) => {
            state.begin_view(entry.view, members);
            configuration.begin_view(entry.view, *quorum);
        }
        Body::Message { name, payload } => {
            let Ok(operations) = decode_message(payload) else { return false };
            for (number, operation) in (1..).zip(&operations) {
                let place = Place { entry: entry.seq, operation: number };
                let _doing = Doing::Executing(place, &operation.command);
                state.replay(name.member(), operation);
                configuration.execute(entry.view, &operation.command);
                after(state);
            }
        }
    }
    true
}

impl Replay for Snapshot {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.take_part(&mut Reader::new(part))
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        if self.part != STATE {
            return Err(Malformed("it has no state"));
        }
        self.last_body_read = self.state.bodies().last();
        if self.is_whole() {
            return self.state.parts_end(self.last_view().unwrap_or(ViewNumber::NONE));
        }
        self.settle_state();
        Ok(())
    }

    fn record(&mut self, record: Record) {
        self.disk = self.disk.after(&record);
        match record {
            Record::Append(entry) => self.append(entry),
            Record::Drop { after } => {
                // Delivered entries stay. Storage's rules forbid dropping them, but a bad copy must not cause a panic.
                while self.ordered_through() > after && self.undelivered.pop_back().is_some() {}
                self.boundaries.drop_after(after);
            }
            Record::Promise(view) => self.promised = view,
            Record::Delivered(through) => {
                while self.delivered_through < through && self.deliver() {}
            }
            Record::Fence(member) => drop(self.incarnations.raise_fence(member)),
            Record::Formatted(disks) => self.first_disks = disks,
            Record::New(_) | Record::Lost | Record::Recovered | Record::Accepted => {}
        }
    }
}

impl Salvage for Snapshot {
    fn end(&self) -> (ViewNumber, Seq) {
        (self.boundaries.last_view(), self.ordered_through())
    }

    fn add_from(&mut self, mut other: Self) {
        self.raise_promise(other.promised);
        self.incarnations.merge(&other.incarnations);
        self.state.find_missing(&self.stored);
        self.keep_bodies_of(&mut other.state, other.undelivered.iter());
    }

    fn promise_beyond_lost(&mut self, incarnation: Incarnation) {
        // The incarnation's number is the time in milliseconds. A round ahead of it could hide the next loss.
        let (clock, known) = (incarnation.within_generation(), self.promised.round);
        // What is left of a disk does not tell the cluster's level.
        let gap = 2 * self.promised.gap_of_loss(Level::HIGHEST);
        // But the clock may be wrong.
        let is_ahead = clock >= known.saturating_add(gap);
        let round = if is_ahead { clock } else { known.saturating_add(LOST_ROUNDS) };
        self.raise_promise(ViewNumber { round: round.min(MAX_NUMBER / 2), ..self.promised });
    }

    fn to_replacement(&mut self, disk: DiskState) -> Replacement {
        self.disk = disk;
        self.make_replacement()
    }
}

impl Fold for Snapshot {
    fn encode(&self, each: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        // Writes that waited for space keep a log from reaching its image.
        if self.is_whole() {
            self.contents().encode(each)
        } else {
            Err(io::ErrorKind::StorageFull.into())
        }
    }
}

impl LooseBodies for Snapshot {
    fn loose_bytes(&self) -> u64 {
        self.state.bodies().loose_bytes()
    }

    fn oldest_loose(&self, bytes: u64) -> Vec<(Stub, Bytes)> {
        self.state.bodies().oldest_loose(u64::MAX, bytes)
    }

    fn drop_loose(&mut self, stub: Stub) {
        self.state.bodies_mut().drop_loose(stub);
    }
}

impl Replica {
    /// Loads a snapshot: the one that storage held before its records, or a copy that replaces the log.
    pub(in crate::core::replica) fn begin_with(&mut self, snapshot: Snapshot) {
        let Snapshot {
            promised,
            delivered_through,
            delivered_names,
            incarnations,
            disk,
            first_disks,
            configuration,
            state,
            boundaries,
            undelivered,
            ..
        } = snapshot;
        self.promised = self.promised.max(promised);
        self.writes.knows_delivered(delivered_through);
        let log = Log::with(
            delivered_through,
            boundaries,
            &delivered_names,
            undelivered,
            incarnations,
            configuration,
        );
        self.own_disk.begin_with(disk, first_disks);
        let old = (std::mem::replace(&mut self.log, log), self.service.restore(state));
        self.discard(old);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::{IntegerOp, Operation};
    use crate::model::types::{Incarnation, LocalSeq, MessageName, ReplicaId};

    const VIEW: ViewNumber = ViewNumber { round: 1, proposer: ReplicaId(0) };

    /// Reads entries that each create a queue, all delivered.
    fn read(mut snapshot: Snapshot, entries: std::ops::RangeInclusive<u64>) -> Snapshot {
        snapshot.record(Record::Promise(VIEW));
        for seq in entries {
            let mut payload = Vec::new();
            Operation::new(IntegerOp::Create { label: seq.cast_signed() }, None)
                .encode(&mut payload);
            let name = MessageName {
                origin: ReplicaId(0),
                incarnation: Incarnation(1),
                local: LocalSeq(seq),
            };
            let body = Body::Message { name, payload: payload.into() };
            snapshot.record(Record::Append(Entry { seq: Seq(seq), view: VIEW, body }));
            snapshot.record(Record::Delivered(Seq(seq)));
        }
        snapshot
    }

    /// Reads a snapshot through entry 2, and then the entries 3 and 4.
    fn with_image_of(seq: u64) -> Snapshot {
        let image = Box::new(read(Snapshot::default(), 1..=seq));
        let mut snapshot = Snapshot::default().leading_to(Some(image));
        let parts = read(Snapshot::default(), 1..=2).make_replacement().parts.to_vec();
        parts.iter().for_each(|part| snapshot.part(part).unwrap());
        snapshot.parts_end().unwrap();
        read(snapshot, 3..=4)
    }

    #[test]
    fn the_round_after_a_loss_is_ahead_of_the_clock_only_if_it_must_be() {
        let now = 1_800_000_000_000;
        for (known, clock, round) in [
            (12, now, now),
            (12, 5000, 12 + LOST_ROUNDS),
            (now, now + 5000, now + 5000),
            (now, now - 5000, now + LOST_ROUNDS),
        ] {
            let mut snapshot = Snapshot::default();
            snapshot.raise_promise(ViewNumber { round: known, ..VIEW });
            snapshot.promise_beyond_lost(Incarnation(clock));
            assert_eq!(snapshot.promised.round, round);
        }
    }

    #[test]
    fn an_image_of_any_entry_in_the_log_gives_the_same_snapshot() {
        let executed = read(Snapshot::default(), 1..=4).make_replacement();
        (2..=4)
            .for_each(|seq| assert_eq!(with_image_of(seq).make_replacement(), executed, "{seq}"));
    }

    #[test]
    fn an_image_from_before_or_after_the_log_gives_none() {
        for seq in [1, 5] {
            assert!(with_image_of(seq).encode(&mut |_| Ok(())).is_err(), "{seq}");
        }
    }
}
