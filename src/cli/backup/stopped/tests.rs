//! Directories that real clusters leave only by chance.

use std::fs;

use tempfile::TempDir;

use super::*;
use crate::core::jobs::queue::{Limits, Queues};
use crate::core::messages::entry::{Body, Entry, LooseBodies as _, Record, Replay as _};
use crate::core::replica::Snapshot;
use crate::core::storage::{
    Append, BODIES, BackupReader, BodyFiles, DataDirectory, Folder, Owner, SEGMENT_LENGTH, Storage,
};
use crate::model::operation::work::{Content, JobOp};
use crate::model::operation::{InternalOp, Operation};
use crate::model::types::{
    DiskId, Incarnation, LocalSeq, Member, MessageName, Quorum, ReplicaId, ReplicaSet, ViewNumber,
};

const FIRST: Member = Member { id: ReplicaId(0), incarnation: Incarnation(1) };

/// The records of one of three replicas.
#[derive(Clone)]
struct Log {
    records: Vec<Record>,
    view: ViewNumber,
    last: Seq,
}

impl Log {
    /// It has two entries.
    fn begun(disk: u64) -> Self {
        let disks = (disk..disk + 3).map(DiskId).collect();
        let records = vec![Record::New(DiskId(disk)), Record::Formatted(disks)];
        let limit = Operation::new(InternalOp::Limit { memory: 1 << 30 }, None);
        Self { records, view: ViewNumber::NONE, last: Seq(0) }.view(None).message([limit])
    }

    fn with(&self, record: Record) -> Self {
        Self { records: [&self.records[..], &[record]].concat(), ..*self }
    }

    fn entry(&self, body: Body) -> Self {
        let seq = self.last.next();
        Self { last: seq, ..self.with(Record::Append(Entry { seq, view: self.view, body })) }
    }

    fn view(&self, quorum: Option<Quorum>) -> Self {
        let view = ViewNumber { round: self.view.round + 1, proposer: FIRST.id };
        Self { view, ..self.with(Record::Promise(view)) }.entry(Body::View(vec![FIRST], quorum))
    }

    fn message(&self, operations: impl IntoIterator<Item = Operation>) -> Self {
        let mut payload = Vec::new();
        operations.into_iter().for_each(|operation| operation.encode(&mut payload));
        let name = MessageName {
            origin: FIRST.id,
            incarnation: FIRST.incarnation,
            local: LocalSeq(self.last.0),
        };
        self.entry(Body::Message { name, payload: payload.into() })
    }

    /// One entry, which pushes a long job to the queue of each letter.
    fn push(&self, letters: &str) -> Self {
        self.message(letters.chars().map(|letter| {
            let items = vec![Content::new(1, Vec::new(), &[letter as u8; 2_000])];
            Operation::new(JobOp::Push { queue: letter.to_string().into(), items }, None)
        }))
    }

    fn delivered(&self) -> Self {
        self.with(Record::Delivered(self.last))
    }

    fn at(&self, id: u8) -> TempDir {
        self.of_cluster("old", id)
    }

    fn of_cluster(&self, cluster: &str, id: u8) -> TempDir {
        let (folder, mut storage) = empty(cluster, id);
        for record in self.records.chunks(1) {
            assert_eq!(storage.append(record).unwrap(), Append::Written);
        }
        folder
    }

    /// A directory with a snapshot of all this, and without bodies unless it `has_files`.
    fn compacted_at(&self, id: u8, has_files: bool) -> TempDir {
        let ((folder, mut storage), mut state) = (empty("old", id), Snapshot::default());
        self.delivered().records.into_iter().for_each(|record| state.record(record));
        let bodies = state.oldest_loose(u64::MAX);
        if has_files {
            assert_eq!(
                BodyFiles::default()
                    .store(&mut Folder::inside(folder.path(), BODIES), &bodies)
                    .unwrap(),
                Append::Written
            );
        }
        bodies.into_iter().for_each(|(stub, _)| state.drop_loose(stub));
        assert_eq!(storage.replace(&state.make_replacement()).unwrap(), Append::Written);
        folder
    }
}

fn empty(cluster: &str, id: u8) -> (TempDir, Storage<Folder>) {
    let folder = tempfile::tempdir().unwrap();
    let owner = Owner { cluster: cluster.to_owned(), replica: ReplicaId(id) };
    let directory = DataDirectory::open(folder.path()).unwrap();
    directory.begin_incarnation(&owner, directory.last_incarnation(&owner).unwrap(), 70).unwrap();
    let opened =
        Storage::open(directory.folder(), owner.hash(), SEGMENT_LENGTH, &mut |_: Record| {});
    (folder, opened.unwrap().0)
}

/// The letters of the backup's queues and its report, or why there is none.
fn backed_up(from: &[&TempDir], before: &str) -> Result<(String, Report), String> {
    let from = from.iter().map(|it| it.path().to_owned()).collect();
    let arguments = StoppedArguments { from, before: before.parse().ok(), ..Default::default() };
    let (mut bytes, mut state) = (Vec::new(), Queues::new(Limits::DEFAULT));
    let report = write(&arguments, &mut bytes).map_err(|not_made| object(&not_made).to_string())?;
    let (mut backup, _) = BackupReader::begin(&bytes[..], Path::new("-")).unwrap();
    while let Some(part) = backup.part().unwrap() {
        state.read_part(&part).unwrap();
    }
    state.parts_end().unwrap();
    assert_eq!(state.without_bodies(&Stored::default()).count(), report.bodies);
    Ok((('a'..='z').filter(|it| state.find(&it.to_string()).is_some()).collect(), report))
}

#[test]
fn a_later_view_beats_a_longer_log_and_is_cut_at_any_operation() {
    let stem = Log::begun(1).push("a").delivered();
    let abandoned = stem.push("w").push("x").push("y").push("z");
    let dropped = Log { last: stem.last, ..abandoned.with(Record::Drop { after: stem.last }) };
    let (longer, later) = (abandoned.at(1), dropped.view(None).push("bcd").push("e").at(0));
    for (before, held, calls) in
        [("", "abcde", 0), ("5:3", "abc", 2), ("5", "a", 4), ("5:9", "abcd", 1)]
    {
        for from in [[&longer, &later], [&later, &longer]] {
            let (letters, report) = backed_up(&from, before).unwrap();
            assert_eq!((&*letters, report.calls), (held, Some(calls)));
            assert!(report.has_majority && report.warnings.is_empty(), "{report:?}");
        }
    }
    let (_, report) = backed_up(&[&longer, &later], "7").unwrap();
    assert_eq!(report.warnings, ["--before has no effect: the logs end with entry 6"]);
}

#[test]
fn lost_disks_old_copies_and_former_voters_make_no_majority() {
    let log = Log::begun(1).push("a");
    let fence = Record::Fence(Member { incarnation: Incarnation(1 << 40), ..FIRST });
    let growing = Quorum { voters: ReplicaSet::below(5), before: ReplicaSet::below(3) };
    let (later, grown) = (log.view(None), log.view(Some(growing)));
    for (one, other) in [
        (&log, &log.with(Record::Lost)),
        (&log, &log.with(fence)),
        (&log, &later),
        (&grown, &grown),
    ] {
        let (_, report) = backed_up(&[&one.at(0), &other.at(1)], "").unwrap();
        assert!(!report.has_majority, "{report:?}");
        assert!(report.warnings.last().unwrap().contains("answered calls can be missing"));
    }
}

#[test]
fn directories_that_do_not_belong_together_are_refused() {
    let log = Log::begun(1);
    let one = log.push("a").delivered().at(0);
    for other in [log.of_cluster("other", 1), Log::begun(7).at(1), log.view(None).at(1)] {
        assert!(backed_up(&[&one, &other], "").unwrap_err().contains("different clusters"));
    }
    assert!(backed_up(&[&one, &one], "").unwrap_err().contains("both of replica 0"));
}

#[test]
fn a_torn_tail_is_left_out_and_left_alone() {
    let torn = Log::begun(1).push("a").push("b").at(0);
    let file =
        fs::File::options().write(true).open(torn.path().join(format!("log-{:020}", 1))).unwrap();
    let length = file.metadata().unwrap().len() - 700;
    file.set_len(length).unwrap();
    assert_eq!(backed_up(&[&torn], "").unwrap().0, "a");
    assert_eq!(file.metadata().unwrap().len(), length);
}

#[test]
fn a_snapshot_beyond_the_cut_needs_another_directory() {
    let log = Log::begun(1).push("a");
    let beyond = log.push("b").compacted_at(0, true);
    let refusal = backed_up(&[&beyond, &Log::begun(1).at(1)], "4").unwrap_err();
    assert!(refusal.contains("already includes entry 4"), "{refusal}");
    let (letters, report) = backed_up(&[&beyond, &log.at(1)], "4").unwrap();
    assert_eq!((&*letters, report.calls), ("a", None));
    assert!(report.warnings[0].ends_with("may have been answered"));
}

#[test]
fn bodies_come_from_the_files_and_logs_of_any_directory() {
    let log = Log::begun(1).push("a");
    let (files, logged) = (log.compacted_at(1, true), log.push("b").at(2));
    let copied = log.push("b").push("c").compacted_at(0, false);
    for (from, lost) in [(&[&copied][..], 3), (&[&copied, &files], 2), (&[&copied, &logged], 1)] {
        let (letters, report) = backed_up(from, "").unwrap();
        assert_eq!((&*letters, report.bodies), ("abc", lost));
    }
}

#[test]
fn directories_are_compared_as_far_as_both_reach() {
    let stem = Log::begun(1).push("a");
    let long = stem.push("b").push("c");
    let places = |from: &[&TempDir], before| {
        let compared = backed_up(from, before).unwrap().1.compared;
        Vec::from_iter(
            compared.iter().map(|(_, at)| at.map(|it| it.to_string()).unwrap_or_default()),
        )
    };
    let (logged, compacted, behind) = (long.at(0), long.compacted_at(1, true), stem.at(2));
    assert_eq!(places(&[&logged, &compacted, &behind], ""), ["6:1", "4:1"]);
    // A snapshot cannot go back.
    assert_eq!(places(&[&compacted, &behind], ""), [""]);
    assert_eq!(places(&[&logged, &compacted, &behind], "5"), ["", "4:1"]);
}

#[test]
fn a_difference_stops_the_backup_and_is_named() {
    let stem = Log::begun(1).push("a");
    let (right, wrong) = (stem.push("c").push("b"), stem.push("c").push("bb"));
    let (one, two) = (right.at(0), right.compacted_at(1, true));
    for odd in [wrong.at(2), wrong.compacted_at(2, true)] {
        let [first, second, third] = [&one, &two, &odd].map(|it| it.path().display());
        let refusal = backed_up(&[&one, &two, &odd], "").unwrap_err();
        let expected = format!(
            "{first} and {third} differ before operation 6:1, in the queue b. {second} agrees with {first}."
        );
        assert!(refusal.contains(&expected), "{refusal}");
        let refusal = backed_up(&[&odd, &one, &two], "").unwrap_err();
        assert!(refusal.contains(&format!("{second} agrees with {first}.")), "{refusal}");
    }
    assert_eq!(backed_up(&[&one, &two], "").unwrap().0, "abc");
    // What is left out can differ.
    assert_eq!(backed_up(&[&one, &wrong.at(2)], "4").unwrap().0, "a");
}

#[test]
fn a_place_counts_from_one() {
    assert_eq!("12".parse::<Place>().unwrap().to_string(), "12:1");
    assert!(
        ["", "0", "1:0", "1:", ":1", "-1", "1:2:3"].iter().all(|it| it.parse::<Place>().is_err())
    );
}
