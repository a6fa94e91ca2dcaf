//! The thread for both sides of a copy. It reads the log and bodies for other replicas, and it writes and reads what this
//! replica copies. Disks may be slow, and copies long.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self as std_mpsc, Sender};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tracing::{debug, info, warn};

use super::shared::Shared;
use crate::core::messages::wire::{Chunk, CopyPosition, FragmentNack};
use crate::core::replica::{Copied, Event, ReadRequest, Snapshot};
use crate::core::storage::{self, Folder, Piece, differed, keep_piece, read_piece};
use crate::model::types::{ReplicaId, Seq, Stub};

/// How many read requests can wait: several full windows. A replica that is not served asks again.
const WAITING: usize = 256;
/// How many results may wait. Each can hold a whole body.
const DONE: usize = 16;
/// The pause after a copy found no space, so that it is not tried at the speed of the network.
const PAUSE_IF_FAILED: Duration = Duration::from_secs(1);

/// A job for the thread.
pub(super) enum Job {
    /// Read pieces for another replica.
    ServeCopy { to: ReplicaId, request: ReadRequest },
    /// Read a body for another replica.
    ServeBody { to: ReplicaId, stub: Stub, nack: FragmentNack },
    /// Add bytes to the files of a copy.
    Keep { at: CopyPosition, bytes: Bytes },
    /// Read those files. They replace the state at this entry. If either state is in doubt, keep the old one's files.
    Read { copied: Arc<Copied>, entry: Seq, is_doubted: bool },
    /// Remove them.
    Discard,
    /// Remove the files of a state that differed.
    RemoveDiffered,
    /// Free the state that a copy has replaced, or a copy that came too late.
    Free(Box<dyn Send>),
}

/// The result of a job.
pub(super) enum CopyResult {
    Event(Event),
    /// The state that results from a copy.
    Read(Box<Snapshot>),
}

/// The event loop's side of the thread, which ends when this is dropped.
pub(super) struct CopyThread {
    jobs: Sender<(Job, Option<OwnedSemaphorePermit>)>,
    read_permits: Arc<Semaphore>,
    done: mpsc::Receiver<CopyResult>,
    /// Whether there may be files of a copy.
    has_files: bool,
    /// The same for a state that differed.
    has_differed: bool,
}

impl CopyThread {
    /// Starts the thread. Of a copy's bodies it keeps at most `most_loose` bytes.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub(super) fn start(shared: Shared, most_loose: u64) -> io::Result<Self> {
        let (jobs, given) = std_mpsc::channel();
        let (tell, done) = mpsc::channel(DONE);
        let copy = shared.copy();
        let mut worker =
            Worker { shared, copy, most_loose, tell, has_failed: false, last_body: None };
        thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name("copies".to_owned())
            .spawn(move || given.iter().try_for_each(|(job, _permit)| worker.work(job)))?;
        Ok(Self {
            jobs,
            read_permits: Arc::new(Semaphore::new(WAITING)),
            done,
            has_files: true,
            has_differed: true,
        })
    }

    /// Submits a job. A read request is dropped if too many wait; the replica bounds the other jobs itself.
    pub(super) fn give(&mut self, job: Job) {
        self.has_files |= matches!(job, Job::Keep { .. });
        self.has_differed |= matches!(job, Job::Read { .. });
        let permit = Arc::clone(&self.read_permits).try_acquire_owned().ok();
        if permit.is_some() || !matches!(job, Job::ServeCopy { .. } | Job::ServeBody { .. }) {
            // If the thread has ended, `done` panics.
            self.jobs.send((job, permit)).ok();
        }
    }

    /// No copy is in progress, so its files can go.
    pub(super) fn discard(&mut self) {
        if std::mem::take(&mut self.has_files) {
            self.give(Job::Discard);
        }
    }

    /// The disk needs the space of the files that were kept for study.
    pub(super) fn remove_differed(&mut self) {
        if std::mem::take(&mut self.has_differed) {
            self.give(Job::RemoveDiffered);
        }
    }

    /// The next result. Cancel safe.
    pub(super) async fn done(&mut self) -> CopyResult {
        // A broken invariant ends the process, wherever it was found.
        self.done.recv().await.expect("the thread for copies has ended")
    }

    /// The same, if it is there already.
    pub(super) fn try_done(&mut self) -> Option<CopyResult> {
        self.done.try_recv().ok()
    }
}

/// What the thread owns.
struct Worker {
    shared: Shared,
    copy: Folder,
    most_loose: u64,
    tell: mpsc::Sender<CopyResult>,
    /// Whether the copy in progress could not be written.
    has_failed: bool,
    /// The last body that was read. It is cached because a long body is fetched in many requests.
    last_body: Option<(Stub, Bytes)>,
}

impl Worker {
    /// None once the event loop is gone.
    fn work(&mut self, job: Job) -> Option<()> {
        let event = match job {
            Job::Free(state) => {
                drop(state);
                None
            }
            Job::ServeCopy { to, request } => match serve(&self.shared.log(), request) {
                Ok(pieces) => Some(Event::CopyRead { to, pieces }),
                Err(error) => {
                    match error.kind() {
                        io::ErrorKind::NotFound => {
                            debug!(%to, "a newer snapshot has replaced what was asked for")
                        }
                        _ => {
                            warn!(peer = %to, %error, "cannot read the log to copy it to another replica: check the disk")
                        }
                    }
                    None
                }
            },
            Job::ServeBody { to, stub, nack } => {
                let read = self.body(stub).inspect_err(|error| warn!(%error, "cannot read bodies"));
                read.ok().map(|body| Event::BodyRead { to, nack, body })
            }
            Job::Keep { at, bytes } => {
                self.keep(at, &bytes)?;
                Some(Event::CopyKept(bytes.len()))
            }
            Job::Read { copied, entry, is_doubted } => {
                return self.tell.clone().blocking_send(self.read(&copied, entry, is_doubted)).ok();
            }
            Job::RemoveDiffered => {
                self.remove_differed();
                None
            }
            Job::Discard => {
                self.discard();
                None
            }
        };
        event.map_or(Some(()), |event| self.tell.blocking_send(CopyResult::Event(event)).ok())
    }

    fn body(&mut self, stub: Stub) -> io::Result<Option<Bytes>> {
        if self.last_body.as_ref().is_none_or(|(last, _)| *last != stub) {
            let read = self.shared.files.read(&self.shared.bodies(), &[stub])?;
            self.last_body = read.into_iter().flatten().next().map(|body| (stub, body));
        }
        Ok(self.last_body.as_ref().map(|(_, body)| body.clone()))
    }

    fn keep(&mut self, at: CopyPosition, bytes: &[u8]) -> Option<()> {
        // Each copy begins with the snapshot, or with the first segment if there is none.
        self.has_failed &= at.offset > 0 || at.segment > 1;
        if !self.has_failed
            && let Err(error) =
                keep_piece(&mut self.copy, at.snapshot, (at.segment, at.offset), bytes)
        {
            warn!(%error, "cannot store the copy from another replica: free some space outside the data directory");
            self.has_failed = true;
            self.discard();
            self.remove_differed();
            thread::sleep(PAUSE_IF_FAILED);
            self.tell.blocking_send(CopyResult::Event(Event::CopyUnreadable)).ok()?;
        }
        Some(())
    }

    fn read(
        &mut self,
        Copied { snapshot, segments }: &Copied,
        entry: Seq,
        is_doubted: bool,
    ) -> CopyResult {
        let shared = self.shared.clone();
        let _folding = shared.begin_fold();
        let mut state = Box::new(shared.empty_state().keeping(self.most_loose));
        let read = storage::read_copy(&mut self.copy, *snapshot, segments, state.as_mut());
        // The replacement needs the space.
        self.discard();
        match read {
            Ok(()) if !self.has_failed => {
                state.find_missing();
                // No snapshot removes files now, since this thread has the right to fold.
                if is_doubted || state.state().is_disputed() {
                    self.keep_differed(entry);
                }
                CopyResult::Read(state)
            }
            Ok(()) => CopyResult::Event(Event::CopyUnreadable),
            Err(error) => {
                info!(%error, "the copy from another replica cannot be read");
                CopyResult::Event(Event::CopyUnreadable)
            }
        }
    }

    fn keep_differed(&self, entry: Seq) {
        match differed::keep(&self.shared.directory, entry) {
            Ok(folder) => warn!(?folder, "kept the files of the state that differed"),
            Err(error) => warn!(%error, "cannot keep the files of the state that differed"),
        }
    }

    fn remove_differed(&self) {
        match differed::remove(&self.shared.directory) {
            Ok(false) => {}
            Ok(true) => {
                warn!("removed the files of the state that differed: their space is needed")
            }
            Err(error) => warn!(%error, "cannot remove the files of the state that differed"),
        }
    }

    fn discard(&mut self) {
        if let Err(error) = self.copy.remove_all() {
            warn!(%error, "cannot remove the files of a copy");
        }
    }
}

/// Reads pieces that follow each other in a file.
fn serve(disk: &Folder, request: ReadRequest) -> io::Result<Vec<Chunk>> {
    let (at, most) = request.span();
    let read = read_piece(disk, at.snapshot, (at.segment, at.offset), most)?;
    let Piece { snapshot, segment, offset, length: file, last_segment, bytes } = read;
    let at = CopyPosition { snapshot, segment, offset };
    Ok(request.answer(at, (file, last_segment), bytes.into()))
}
