//! Backups are made beside all else, as snapshots are: a thread of low priority reads the log's files, as a start would,
//! and hands out what they come to. It never touches the replica, so no operation waits for it.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tracing::{debug, info, warn};

use super::handle::Handle;
use super::progress::Task;
use super::shared::Shared;
use super::snapshots::yield_to_others;
use crate::codec::Malformed;
use crate::entry::{Record, Replay};
use crate::queue::{Queues, body_part};
use crate::replica::{Snapshot, Whereabouts};
use crate::storage::{BackupHeader, BackupWriter, Folder, Owner, scan};
use crate::types::{ReplicaId, Stub};

/// How long a piece of a backup is, in bytes; the last one may be shorter.
const PIECE: usize = 64 << 10;
/// How many pieces may wait for the caller.
const WAITING: usize = 32;
/// How long the caller may take for the next piece. The state stays in memory until it has all.
const STALLED: Duration = Duration::from_secs(60);
/// How long it may take for a byte of the state, on average. Snapshots wait until it has all of that.
const SLOWEST_BYTE: Duration = Duration::from_micros(10);
/// How often is looked whether the caller has made room.
const LOOK: Duration = Duration::from_millis(2);
/// How long the log may take to say that what was answered is delivered, and how many readings of it: far more than it
/// does, for that is written with whatever is written next, and within a heartbeat where nothing is.
const PATIENCE: Duration = Duration::from_secs(10);
const LEAST_READINGS: u32 = 3;
/// How long is waited for that between two readings.
const PAUSE: Duration = Duration::from_millis(25);

/// How many bodies are read at a time, and how many bytes of them.
const BODIES_AT_ONCE: usize = 256;
const BYTES_AT_ONCE: u64 = 1 << 20;
/// What a part adds to a body, about, in bytes.
const PART_OVERHEAD: u64 = 25;

/// Makes backups of a replica that runs in this process, one at a time. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Backups {
    place: Arc<Semaphore>,
    source: Arc<Source>,
}

/// Whose log is read, and where.
struct Source {
    disk: Folder,
    owner: Owner,
    patience: Duration,
}

/// The right to make a backup; another one can be made once it is dropped.
pub(crate) struct Place {
    permit: OwnedSemaphorePermit,
    source: Arc<Source>,
}

/// The pieces of a backup as they are made; or why there are no more, for people.
pub(crate) type Pieces = mpsc::Receiver<Result<Piece, String>>;

/// The next bytes of a backup.
#[derive(Debug)]
pub(crate) struct Piece {
    pub(crate) bytes: Vec<u8>,
    /// About how many bytes all pieces have; 0 in all but the first.
    pub(crate) total: u64,
}

impl Backups {
    /// Of a replica whose data directory is at `path`.
    pub(crate) fn new(path: &Path, cluster: String, replica: ReplicaId) -> Self {
        let owner = Owner { cluster, replica };
        let source = Source { disk: Folder::new(path), owner, patience: PATIENCE };
        Self { place: Arc::new(Semaphore::new(1)), source: Arc::new(source) }
    }

    /// The same, but the log may take no time to say what is delivered.
    #[cfg(test)]
    pub(crate) fn impatient(path: &Path, cluster: String, replica: ReplicaId) -> Self {
        let mut backups = Self::new(path, cluster, replica);
        if let Some(source) = Arc::get_mut(&mut backups.source) {
            source.patience = Duration::ZERO;
        }
        backups
    }

    /// The right to make a backup; none while one is being made.
    pub(crate) fn take_place(&self) -> Option<Place> {
        let permit = Arc::clone(&self.place).try_acquire_owned().ok()?;
        Some(Place { permit, source: Arc::clone(&self.source) })
    }
}

impl Place {
    /// Begins to make a backup that has all operations up to `sequence`, which this replica has answered, and perhaps
    /// some more. It ends when the pieces are dropped.
    ///
    /// # Errors
    /// When the system has no thread left.
    pub(crate) fn begin(self, sequence: u64, replica: Handle) -> io::Result<Pieces> {
        let Self { permit, source } = self;
        let replica =
            Replica { handle: replica, runtime: tokio::runtime::Handle::try_current().ok() };
        let (to, pieces) = mpsc::channel(WAITING);
        thread::Builder::new().name("backup".to_owned()).spawn(move || {
            yield_to_others();
            let made = make(&source, &replica, sequence, &to);
            // Before the caller learns of the end, who may ask for another one at once.
            drop(permit);
            match made {
                Ok(()) => {}
                Err(Ended::HungUp) => debug!("the caller of the backup is gone"),
                Err(Ended::Failed(why)) => {
                    warn!(%why, "backup failed");
                    // Where there is no room for it the pieces end early, which tells enough.
                    to.try_send(Err(why)).ok();
                }
            }
        })?;
        Ok(pieces)
    }
}

/// Why a backup was not made.
enum Ended {
    /// The caller wants it no more.
    HungUp,
    /// For people.
    Failed(String),
}

impl From<io::Error> for Ended {
    /// Of the [`PieceWriter`].
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::TimedOut => {
                Self::Failed(format!("nothing of it was taken for {STALLED:?}"))
            }
            _ => Self::HungUp,
        }
    }
}

type Caller = mpsc::Sender<Result<Piece, String>>;

/// The running replica, for the bodies that its files lack.
struct Replica {
    handle: Handle,
    runtime: Option<tokio::runtime::Handle>,
}

fn make(source: &Source, replica: &Replica, sequence: u64, to: &Caller) -> Result<(), Ended> {
    let (began, shared) = (Instant::now(), &replica.handle.shared);
    if shared.is_oversized.load(Relaxed) {
        return Err(Ended::Failed(
            "the queues do not fit its memory twice: let workers drain them, or raise --memory"
                .to_owned(),
        ));
    }
    let folding = shared.begin_fold();
    let hold = shared.files.hold();
    let reading = shared.backup.begin(0);
    let state = read_through(source, shared, sequence, to)?;
    drop(reading);
    let queues = state.queues();
    hold.narrow(queues.bodies().last());
    let mut stored: Vec<Stub> =
        queues.stubs().filter(|stub| queues.bodies().loose(*stub).is_none()).collect();
    stored.sort_unstable();
    let header = header_of(source, queues);
    let mut total = queues.bodies().bytes() + PART_OVERHEAD * stored.len() as u64;
    queues.encode(&mut |part| {
        total += PART_OVERHEAD + part.len() as u64;
        Ok::<_, Ended>(())
    })?;
    let out = PieceWriter { to, piece: Vec::new(), total, task: shared.backup.begin(total) };
    let mut backup = BackupWriter::begin(out, &header, queues.level())?;
    let mut deadline = Instant::now() + STALLED;
    let mut write = |part: &[u8]| {
        deadline += SLOWEST_BYTE * u32::try_from(part.len()).unwrap_or(u32::MAX);
        backup.part(part)?;
        match Instant::now() <= deadline {
            true => Ok(()),
            false => Err(Ended::Failed("its caller takes less than 100 kB a second".to_owned())),
        }
    };
    queues.encode(&mut write)?;
    queues.encode_loose(&mut write)?;
    // The bodies take far longer, and snapshots must go on meanwhile.
    drop((state, folding));
    let lost = write_bodies(replica, &stored, &mut backup)?;
    backup.end()?;
    if lost > 0 {
        warn!(items = lost, "the backup has items without their bodies, which no replica has");
    }
    info!(
        sequence = header.sequence,
        queues = header.queues,
        items = header.items,
        milliseconds = began.elapsed().as_millis(),
        "backup made"
    );
    Ok(())
}

fn header_of(source: &Source, state: &Queues) -> BackupHeader {
    let (queues, items) = state.counts();
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    BackupHeader {
        cluster: source.owner.cluster.clone(),
        replica: source.owner.replica,
        unix_milliseconds: u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX),
        sequence: state.sequence(),
        queues,
        items,
    }
}

/// Writes the bodies of these stubs. Gives how many were left out because no replica has them.
fn write_bodies(
    replica: &Replica,
    mut stubs: &[Stub],
    backup: &mut BackupWriter<PieceWriter<'_>>,
) -> Result<u64, Ended> {
    let shared = &replica.handle.shared;
    let (disk, mut part, mut lost) = (shared.bodies(), Vec::new(), 0);
    while !stubs.is_empty() {
        let mut bytes = 0;
        let fitting = stubs.iter().take(BODIES_AT_ONCE).take_while(|stub| {
            let has_room = bytes < BYTES_AT_ONCE;
            bytes += u64::from(stub.length);
            has_room
        });
        let some;
        (some, stubs) = stubs.split_at(fitting.count());
        let read =
            shared.files.read(&disk, some).map_err(|error| Ended::Failed(error.to_string()))?;
        let absent = some.iter().zip(&read).filter(|(_, body)| body.is_none());
        let mut found =
            replica.find(&absent.map(|(stub, _)| *stub).collect::<Vec<_>>()).into_iter();
        for (stub, body) in some.iter().zip(read) {
            let body = match body.ok_or_else(|| found.next()) {
                Ok(body) => body,
                Err(Some(Whereabouts::Here(content))) => content.shared(),
                Err(Some(Whereabouts::Lost)) => {
                    lost += 1;
                    continue;
                }
                Err(_) => {
                    return Err(Ended::Failed(
                        "it lacks a body that the other replicas did not send".to_owned(),
                    ));
                }
            };
            body_part(stub.number, &body, &mut part);
            backup.part(&part)?;
        }
    }
    Ok(lost)
}

impl Replica {
    fn find(&self, stubs: &[Stub]) -> Vec<Whereabouts> {
        let runtime = self.runtime.as_ref().filter(|_| !stubs.is_empty());
        runtime.map(|it| it.block_on(self.handle.find_bodies(stubs, PATIENCE))).unwrap_or_default()
    }
}

/// Reads the log until it is known to be delivered through an operation. What follows the last number that it says was
/// delivered does not count, whatever it is: it may never have been.
///
/// Each reading is of the whole log. A second one is the exception where that takes long: its end is read last.
fn read_through(
    source: &Source,
    shared: &Shared,
    sequence: u64,
    to: &Caller,
) -> Result<Box<Snapshot>, Ended> {
    let began = Instant::now();
    for reading in 1.. {
        let mut state = Reading { state: Box::new(shared.empty_state()), to };
        let read = scan(&source.disk, Some(source.owner.hash()), &mut state);
        if to.is_closed() {
            return Err(Ended::HungUp);
        }
        let reached = state.state.queues().sequence();
        let why = match read {
            Ok(_) if reached >= sequence => return Ok(state.state),
            Ok(_) => format!("the log says only that {reached} of {sequence} were delivered"),
            // Files go when a snapshot takes their place, perhaps between the look at their names and at themselves.
            Err(error) => error.to_string(),
        };
        if reading >= LEAST_READINGS && began.elapsed() > source.patience {
            return Err(Ended::Failed(why));
        }
        debug!(%why, reading, "reading the log again");
        thread::sleep(PAUSE);
    }
    unreachable!("it is read again and again")
}

/// Takes in what storage holds, as long as somebody waits for it.
struct Reading<'a> {
    state: Box<Snapshot>,
    to: &'a Caller,
}

impl Replay for Reading<'_> {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        if self.to.is_closed() {
            return Err(Malformed("nobody waits for it any more"));
        }
        self.state.part(part)
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.state.parts_end()
    }

    fn record(&mut self, record: Record) {
        if !self.to.is_closed() {
            self.state.record(record);
        }
    }
}

/// Cuts what is written into pieces, and hands them over as fast as they are taken.
struct PieceWriter<'a> {
    to: &'a Caller,
    piece: Vec<u8>,
    /// The length of the whole backup, until the first piece has told it.
    total: u64,
    task: Task,
}

impl PieceWriter<'_> {
    fn hand_over(&mut self) -> io::Result<()> {
        self.task.add(self.piece.len());
        let bytes = std::mem::replace(&mut self.piece, Vec::with_capacity(PIECE));
        let mut piece = Ok(Piece { bytes, total: std::mem::take(&mut self.total) });
        let began = Instant::now();
        loop {
            piece = match self.to.try_send(piece) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Closed(_)) => return Err(io::ErrorKind::BrokenPipe.into()),
                Err(TrySendError::Full(_)) if began.elapsed() > STALLED => {
                    return Err(io::ErrorKind::TimedOut.into());
                }
                Err(TrySendError::Full(piece)) => piece,
            };
            thread::sleep(LOOK);
        }
    }
}

impl io::Write for PieceWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let room = PIECE - self.piece.len();
        let taken = bytes.len().min(room);
        self.piece.extend_from_slice(&bytes[..taken]);
        if self.piece.len() == PIECE {
            self.hand_over()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.piece.is_empty() { Ok(()) } else { self.hand_over() }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tempfile::TempDir;

    use super::*;
    use crate::entry::{Body, Entry};
    use crate::operation::{Action, Operation};
    use crate::queue::Limits;
    use crate::storage::{Append, BackupReader, SEGMENT_LENGTH, Storage};
    use crate::types::{Incarnation, LocalSeq, MessageName, Seq, ViewNumber};

    const VIEW: ViewNumber = ViewNumber { round: 1, proposer: ReplicaId(0) };
    /// Several times what may wait for a caller: the items have nine bytes.
    const ITEMS: i64 = 800_000;
    /// How many operations a message has.
    const PACKED: usize = 1_000;

    /// A replica's log: a queue and its items are pushed; and what is delivered says a record of its own.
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
            let create = Action::Create { label: 7 };
            let push = (0..ITEMS).map(|item| Action::Push { queue: 1, item: i64::MAX - item });
            let all: Vec<_> = [create].into_iter().chain(push).collect();
            all.chunks(PACKED).for_each(|some| running.append(some));
            running
        }

        fn write(&mut self, record: Record) {
            assert_eq!(self.storage.append(&[record]).unwrap(), Append::Written);
        }

        fn append(&mut self, actions: &[Action]) {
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
        let ready = tokio::sync::watch::channel(crate::replica::Readiness::Ready).1;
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
        let pieces =
            running.backups().take_place().unwrap().begin(sequence, without_files()).unwrap();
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
        running.append(&[Action::Push { queue: 1, item: 5 }]);
        let pieces =
            running.backups().take_place().unwrap().begin(sequence, without_files()).unwrap();
        let (header, queues) = read(&all(pieces).unwrap());
        assert_eq!((header.sequence, queues.digest()), (sequence, delivered));
    }

    #[test]
    fn a_log_that_does_not_say_so_or_is_damaged_is_told() {
        let running = Running::new();
        let Owner { cluster, replica } = owner();
        let backups = Backups::impatient(running.data.path(), cluster, replica);
        let why =
            all(backups.take_place().unwrap().begin(1, without_files()).unwrap()).unwrap_err();
        assert_eq!(why, "the log says only that 0 of 1 were delivered");

        let log = running.data.path().join(format!("log-{:020}", 1));
        let mut bytes = fs::read(&log).unwrap();
        bytes[1_000] ^= 1;
        fs::write(&log, bytes).unwrap();
        let why =
            all(backups.take_place().unwrap().begin(1, without_files()).unwrap()).unwrap_err();
        assert!(why.contains("is damaged: at byte "), "{why}");
    }

    #[test]
    fn whoever_hangs_up_in_the_middle_makes_room_for_another() {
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
}
