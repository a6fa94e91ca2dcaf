use std::fs;

use tempfile::TempDir;

use super::*;
use crate::core::jobs::queue::Limits;
use crate::core::messages::entry::{Body, Entry};
use crate::core::storage::{Append, BackupReader, SEGMENT_LENGTH, Storage};
use crate::model::operation::{IntegerOp, Operation};
use crate::model::types::{Incarnation, LocalSeq, MessageName, Seq, ViewNumber};

const VIEW: ViewNumber = ViewNumber { round: 1, proposer: ReplicaId(0) };
/// Enough to fill the caller's channel several times: an item takes nine bytes.
const ITEMS: i64 = 800_000;
/// How many operations a message has.
const PACKED: usize = 1_000;

/// A replica's log, with a queue and its pushed items. Their delivery is a separate record.
struct Running {
    data: TempDir,
    storage: Storage<Folder>,
    queues: Queues,
    last: u64,
}

impl Running {
    fn new() -> Self {
        let data = tempfile::tempdir().unwrap();
        let owner = owner().hash();
        let ignored = &mut |_: Record| {};
        let folder = Folder::new(data.path());
        let (storage, _) = Storage::open(folder, owner, SEGMENT_LENGTH, ignored).unwrap();
        let mut running = Self { data, storage, queues: Queues::new(Limits::DEFAULT), last: 0 };
        running.write(Record::Promise(VIEW));
        let create = IntegerOp::Create { label: 7 };
        let push = (0..ITEMS).map(|item| IntegerOp::Push { queue: 1, item: i64::MAX - item });
        let all: Vec<_> = [create].into_iter().chain(push).collect();
        all.chunks(PACKED).for_each(|some| running.append(some));
        running
    }

    fn write(&mut self, record: Record) {
        assert_eq!(self.storage.append(&[record]).unwrap(), Append::Written);
    }

    fn append(&mut self, actions: &[IntegerOp]) {
        self.last += 1;
        let mut payload = Vec::new();
        for action in actions {
            let operation = Operation::new(*action, None);
            operation.encode(&mut payload);
            self.queues.apply(&operation);
        }
        let name = MessageName {
            origin: ReplicaId(0),
            incarnation: Incarnation(1),
            local: LocalSeq(self.last),
        };
        let body = Body::Message { name, payload: payload.into() };
        self.write(Record::Append(Entry { seq: Seq(self.last), view: VIEW, body }));
    }

    fn deliver(&mut self) {
        self.write(Record::Delivered(Seq(self.last)));
    }

    fn backups(&self) -> Backups {
        Backups::new(self.data.path(), owner().cluster, owner().replica)
    }
}

/// A replica without body files.
fn without_files() -> Handle {
    let ready = tokio::sync::watch::channel(crate::core::replica::Readiness::Ready).1;
    Handle::new(mpsc::channel(1).0, mpsc::channel(1).0, ready)
}

fn owner() -> Owner {
    Owner { cluster: "running".to_owned(), replica: ReplicaId(2) }
}

fn all(mut pieces: Pieces) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    while let Some(piece) = pieces.blocking_recv() {
        let piece = piece?.bytes;
        assert!((1..=PIECE).contains(&piece.len()));
        bytes.extend(piece);
    }
    Ok(bytes)
}

/// What a backup holds.
fn read(bytes: &[u8]) -> (BackupHeader, Queues) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    fs::write(&file, bytes).unwrap();
    let (mut backup, header) = BackupReader::open(&file).unwrap();
    let mut queues = Queues::new(Limits::DEFAULT);
    while let Some(part) = backup.part().unwrap() {
        queues.read_part(&part).unwrap();
    }
    queues.parts_end().unwrap();
    (header, queues)
}

#[test]
fn a_backup_waits_until_the_log_says_that_all_of_it_is_delivered() {
    let mut running = Running::new();
    let sequence = running.queues.sequence();
    let pieces = running.backups().take_place().unwrap().begin(sequence, without_files()).unwrap();
    // It may have read the log by now, or not.
    running.deliver();
    let bytes = all(pieces).unwrap();
    assert!(bytes.len() > 3 * WAITING * PIECE, "{} bytes", bytes.len());
    let (header, queues) = read(&bytes);
    assert_eq!(queues.digest(), running.queues.digest());
    assert_eq!((header.sequence, header.items), (sequence, ITEMS.cast_unsigned()));
    assert_eq!((header.cluster, header.replica), (owner().cluster, owner().replica));
}

#[test]
fn what_is_not_said_to_be_delivered_is_not_backed_up() {
    let mut running = Running::new();
    running.deliver();
    let (sequence, delivered) = (running.queues.sequence(), running.queues.digest());
    running.append(&[IntegerOp::Push { queue: 1, item: 5 }]);
    let pieces = running.backups().take_place().unwrap().begin(sequence, without_files()).unwrap();
    let (header, queues) = read(&all(pieces).unwrap());
    assert_eq!((header.sequence, queues.digest()), (sequence, delivered));
}

#[test]
fn a_log_that_does_not_say_so_or_is_damaged_is_told() {
    let running = Running::new();
    let Owner { cluster, replica } = owner();
    let backups = Backups::impatient(running.data.path(), cluster, replica);
    let why = all(backups.take_place().unwrap().begin(1, without_files()).unwrap()).unwrap_err();
    assert_eq!(why, "the log says only that 0 of 1 were delivered");

    let log = running.data.path().join(format!("log-{:020}", 1));
    let mut bytes = fs::read(&log).unwrap();
    bytes[1_000] ^= 1;
    fs::write(&log, bytes).unwrap();
    let why = all(backups.take_place().unwrap().begin(1, without_files()).unwrap()).unwrap_err();
    assert!(why.contains("is damaged: at byte "), "{why}");
}

#[test]
fn a_caller_that_hangs_up_midway_releases_the_permit() {
    let mut running = Running::new();
    running.deliver();
    let backups = running.backups();
    let mut pieces = backups.take_place().unwrap().begin(1, without_files()).unwrap();
    assert!(pieces.blocking_recv().unwrap().is_ok());
    assert!(backups.take_place().is_none(), "more is to come, and there is no room for it");
    drop(pieces);
    while backups.take_place().is_none() {
        thread::yield_now();
    }
}
