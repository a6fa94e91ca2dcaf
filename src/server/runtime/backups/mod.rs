//! Backups are made in the background, like snapshots: a low-priority thread reads the log's files and an image of the state,
//! and streams the result. Operations wait only while the image is made.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tracing::{debug, info, warn};

use super::handle::{Handle, Query};
use super::log_room::BackupTurn;
use super::progress::Task;
use super::snapshots::yield_to_others;
use crate::core::jobs::queue::{Queues, body_part};
use crate::core::messages::entry::{Record, Replay};
use crate::core::replica::{BodyStatus, Image, Snapshot};
use crate::core::storage::{BackupHeader, BackupWriter, Folder, Owner, Spilling, guard_of, scan};
use crate::model::codec::Malformed;
use crate::model::types::{ReplicaId, Stub};

/// How long a piece of a backup is, in bytes; the last one may be shorter.
const PIECE: usize = 64 << 10;
/// How many pieces may wait for the caller.
const WAITING: usize = 32;
/// How long the caller can take to accept the next piece. The state stays in memory until the caller has all of it.
const STALLED: Duration = Duration::from_secs(60);
/// How long the caller can take for each byte of the state, on average. Snapshots wait until it has the whole state.
const SLOWEST_BYTE: Duration = Duration::from_micros(10);
/// How often to check whether the caller has taken a piece.
const LOOK: Duration = Duration::from_millis(2);
/// How long to wait for the log to record that the answered operations are delivered, and how often to read it at least. It
/// normally takes far less: that record goes with the next write, or within 50 ms if there is none.
const TIMEOUT: Duration = Duration::from_secs(10);
const LEAST_READINGS: u32 = 3;
/// The pause before the first reading. It doubles with each further one.
const PAUSE: Duration = Duration::from_millis(50);

/// How many bodies are read at a time, and how many bytes of them.
const BODIES_AT_ONCE: usize = 256;
const BYTES_AT_ONCE: u64 = 1 << 20;
/// What a part adds to a body, about, in bytes.
const PART_OVERHEAD: u64 = 25;

const NO_ROOM: &str = "the disk is nearly full, and the backup held up the snapshot that frees it: try again with less load, \
                       or give the replica more disk space";

/// Makes backups of a replica that runs in this process, one at a time. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Backups {
    permits: Arc<Semaphore>,
    source: Arc<Source>,
}

/// Whose log is read, and where.
struct Source {
    disk: Folder,
    owner: Owner,
    timeout: Duration,
}

/// The right to make a backup; another one can be made once it is dropped.
pub(crate) struct BackupPermit {
    permit: OwnedSemaphorePermit,
    source: Arc<Source>,
}

/// The pieces of a backup as they are made, or an error message for users.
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
        let source = Source { disk: Folder::new(path), owner, timeout: TIMEOUT };
        Self { permits: Arc::new(Semaphore::new(1)), source: Arc::new(source) }
    }

    /// The name that its backups bear.
    pub(crate) fn cluster_name(&self) -> &str {
        &self.source.owner.cluster
    }

    /// As [`Self::new`], with a timeout of zero for the log to record what is delivered.
    #[cfg(test)]
    pub(crate) fn impatient(path: &Path, cluster: String, replica: ReplicaId) -> Self {
        let mut backups = Self::new(path, cluster, replica);
        if let Some(source) = Arc::get_mut(&mut backups.source) {
            source.timeout = Duration::ZERO;
        }
        backups
    }

    /// The right to make a backup; none while one is being made.
    pub(crate) fn take_place(&self) -> Option<BackupPermit> {
        let permit = Arc::clone(&self.permits).try_acquire_owned().ok()?;
        Some(BackupPermit { permit, source: Arc::clone(&self.source) })
    }
}

impl BackupPermit {
    /// Begins to make a backup that has all operations up to `sequence`, which this replica has answered, and perhaps
    /// some more. It ends when the pieces are dropped.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub(crate) fn begin(self, sequence: u64, replica: Handle) -> io::Result<Pieces> {
        let Self { permit, source } = self;
        let replica =
            Replica { handle: replica, runtime: tokio::runtime::Handle::try_current().ok() };
        let (to, pieces) = mpsc::channel(WAITING + 1);
        // A slow caller must learn the reason too.
        let last = to.clone().try_reserve_owned().expect("the channel is new");
        thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name("backup".to_owned())
            .spawn(move || {
                yield_to_others();
                let made = make(&source, &replica, sequence, &to);
                // Release the permit before the caller sees the end: it may ask for another backup at once.
                drop(permit);
                match made {
                    Ok(()) => {}
                    Err(Ended::HungUp) => debug!("the caller of the backup is gone"),
                    Err(Ended::Failed(why)) => {
                        warn!(%why, "backup failed");
                        last.send(Err(why));
                    }
                }
            })?;
        Ok(pieces)
    }
}

/// Why a backup was not made.
enum Ended {
    /// The caller has hung up.
    HungUp,
    /// A message for users.
    Failed(String),
}

impl From<io::Error> for Ended {
    /// Converts an error of the [`PieceWriter`].
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::TimedOut => {
                Self::Failed(format!("nothing of it was taken for {STALLED:?}"))
            }
            io::ErrorKind::StorageFull => Self::Failed(NO_ROOM.to_owned()),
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
    let period = shared.sound_period();
    let sequence = replica.until_bodies_are_whole(to)?.max(sequence);
    let turn = &*shared.backup_turn;
    let folding = (shared.begin_fold(), turn.hold());
    let hold = shared.files.hold();
    let reading = shared.backup.begin(0);
    let state = read_through(source, replica, sequence, to)?;
    drop(reading);
    let queues = state.state().queues();
    hold.narrow(queues.bodies().last());
    let mut stored: Vec<Stub> =
        queues.stubs().filter(|stub| queues.bodies().loose(*stub).is_none()).collect();
    stored.sort_unstable();
    let guard = guard_of(&source.disk)
        .map_err(|error| Ended::Failed(format!("cannot list the data directory: {error}")))?;
    let header = header_of(source, queues, guard);
    let mut total = queues.bodies().bytes() + PART_OVERHEAD * stored.len() as u64;
    queues.encode(&mut |part| {
        total += PART_OVERHEAD + part.len() as u64;
        Ok::<_, Ended>(())
    })?;
    let out = PieceWriter { to, turn, piece: Vec::new(), total, task: shared.backup.begin(total) };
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
    if period.is_none() || period != shared.sound_period() {
        return Err(Ended::Failed("its state differed from that of a majority".to_owned()));
    }
    backup.end()?;
    if lost > 0 {
        warn!(items = lost, "the backup has jobs without their bodies, which no replica has");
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

fn header_of(source: &Source, state: &Queues, guard: Option<&'static str>) -> BackupHeader {
    let (queues, items) = state.counts();
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    BackupHeader {
        cluster: source.owner.cluster.clone(),
        cluster_id: state.cluster_id(),
        replica: source.owner.replica,
        unix_milliseconds: u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX),
        sequence: state.sequence(),
        queues,
        items,
        guard,
    }
}

/// Writes the bodies of these stubs. Returns how many were left out because no replica has them.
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
            let has_capacity = bytes < BYTES_AT_ONCE;
            bytes += u64::from(stub.length);
            has_capacity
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
                Err(Some(BodyStatus::Here(content))) => content.shared(),
                Err(Some(BodyStatus::Lost)) => {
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
    /// Checks all bodies, and waits until the damaged ones are fetched. If damage were found later, the body might be gone
    /// from every replica because its job has finished. Returns a sequence from which on all bodies are here. If the repair
    /// makes no progress, as on a nearly full disk, the backup continues without it.
    fn until_bodies_are_whole(&self, to: &Caller) -> Result<u64, Ended> {
        let Some(runtime) = &self.runtime else { return Ok(0) };
        runtime.block_on(self.handle.ask_in_turn(Query::CheckBodies));
        let (mut last, mut since) = (None, Instant::now());
        while since.elapsed() < TIMEOUT {
            let Some((report, _)) = runtime.block_on(self.handle.ask_in_turn(Query::Report)) else {
                break;
            };
            if report.service.usage.check_percent.is_none() && !report.service.usage.is_healing {
                return Ok(report.service.sequence);
            }
            let progress =
                (self.handle.shared.files.check_progress(), report.service.usage.missing_bodies);
            if last.replace(progress) != Some(progress) {
                since = Instant::now();
            }
            if to.is_closed() {
                return Err(Ended::HungUp);
            }
            thread::sleep(PAUSE);
        }
        Ok(0)
    }

    /// The wait has a limit: a replica that starts again waits for this thread's right to fold before it answers.
    fn image(&self) -> Result<Option<Image>, Ended> {
        let Some(runtime) = &self.runtime else { return Ok(None) };
        let asked =
            async { tokio::time::timeout(TIMEOUT, self.handle.ask_in_turn(Query::Image)).await };
        let image = runtime
            .block_on(asked)
            .map_err(|_| Ended::Failed("the replica is busy or starts again".to_owned()))?;
        Ok(image.and_then(|image| image.if_useful(true)))
    }

    fn find(&self, stubs: &[Stub]) -> Vec<BodyStatus> {
        let runtime = self.runtime.as_ref().filter(|_| !stubs.is_empty());
        runtime.map(|it| it.block_on(self.handle.find_bodies(stubs, TIMEOUT))).unwrap_or_default()
    }
}

/// Reads the log until it records the delivery of operation `sequence`. Entries after the last one recorded as delivered are
/// ignored: they may never have been delivered.
///
/// Each attempt reads the whole log. A long log rarely needs a second attempt, since its end is read last.
fn read_through(
    source: &Source,
    replica: &Replica,
    sequence: u64,
    to: &Caller,
) -> Result<Snapshot, Ended> {
    let (began, turn) = (Instant::now(), &*replica.handle.shared.backup_turn);
    for reading in 1.. {
        let mut state =
            Reading { state: replica.handle.shared.spilling_state(replica.image()?), to, turn };
        // The log must say that the image's entry is delivered. A slow disk takes a while to write that.
        thread::sleep(PAUSE * (1 << (reading - 1).min(5)));
        let read = scan(&source.disk, Some(source.owner.hash()), &mut state);
        if to.is_closed() {
            return Err(Ended::HungUp);
        }
        if turn.must_end() {
            return Err(Ended::Failed(NO_ROOM.to_owned()));
        }
        let (state, has_bodies) = state.state.finish();
        has_bodies.map_err(|error| Ended::Failed(error.to_string()))?;
        let reached = state.state().queues().sequence();
        let why = match read {
            Ok(_) if !state.is_whole() => "the log lacks entries that were delivered".to_owned(),
            Ok(_) if reached >= sequence => return Ok(state),
            Ok(_) => format!("the log says only that {reached} of {sequence} were delivered"),
            // A snapshot may have replaced a file between listing it and reading it.
            Err(error) => error.to_string(),
        };
        if reading >= LEAST_READINGS && began.elapsed() > source.timeout {
            return Err(Ended::Failed(why));
        }
        debug!(%why, reading, "reading the log again");
    }
    unreachable!("it is read again and again")
}

/// Replays the log for as long as the caller waits for the backup.
struct Reading<'a> {
    state: Spilling<Snapshot, Folder>,
    to: &'a Caller,
    turn: &'a BackupTurn,
}

impl Replay for Reading<'_> {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        if self.to.is_closed() || self.turn.must_end() {
            return Err(Malformed("nobody waits for it any more"));
        }
        self.state.part(part)
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.state.parts_end()
    }

    fn record(&mut self, record: Record) {
        if !self.to.is_closed() && !self.turn.must_end() {
            self.state.record(record);
        }
    }
}

/// Cuts what is written into pieces, and hands them over as fast as they are taken.
struct PieceWriter<'a> {
    to: &'a Caller,
    turn: &'a BackupTurn,
    piece: Vec<u8>,
    /// The length of the whole backup, until the first piece has carried it.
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
            if self.turn.must_end() {
                return Err(io::ErrorKind::StorageFull.into());
            }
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
        let space_left = PIECE - self.piece.len();
        let taken = bytes.len().min(space_left);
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
mod tests;
