//! Files that are read again when they change: certificates, callers and the cluster key.
//!
//! A thread of its own reads them, because a disk that hangs must not stop the ring. It compares contents and not times, so it
//! also follows the symbolic links that Kubernetes swaps.

mod file;
mod group;
mod mounts;

use std::io;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::thread;
use std::time::{Duration, Instant};

pub(crate) use file::File;
use group::Group;
use mounts::Mounted;
use tracing::{error, warn};

/// How often the files are read.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time between the two readings after [`Watching::read_now`].
const SHORT_INTERVAL: Duration = Duration::from_millis(50);
/// After how long without a reading the disk is said to hang.
const HANGS_AFTER: Duration = Duration::from_secs(10);

/// What was made of the last good content of some files.
pub(crate) struct Watched<T>(Arc<RwLock<T>>);

impl<T> Watched<T> {
    /// A value that no file changes.
    pub(crate) fn fixed(value: T) -> Self {
        Self(Arc::new(RwLock::new(value)))
    }

    /// The value in force. This never waits for a disk.
    pub(crate) fn get(&self) -> RwLockReadGuard<'_, T> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the old value back, so that it is dropped outside the lock.
    fn replace(&self, value: T) -> T {
        std::mem::replace(&mut self.0.write().unwrap_or_else(PoisonError::into_inner), value)
    }
}

impl<T> Clone for Watched<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// Collects the files to watch.
#[derive(Default)]
pub(crate) struct Watcher {
    groups: Vec<Group>,
    mounted: Vec<Mounted>,
}

impl Watcher {
    /// Reads files that belong together. `parse` gets them in this order, now and after each change.
    ///
    /// # Errors
    /// If a file cannot be read now, or `parse` refuses it.
    pub(crate) fn watch<T: Send + Sync + 'static>(
        &mut self,
        paths: &[&Path],
        parse: impl Fn(&[File]) -> Result<T, String> + Send + 'static,
    ) -> Result<Watched<T>, String> {
        self.watch_and_tell(paths, parse, |_, _| {})
    }

    /// The same, and `tell` gets the old and the new value once a change is in force.
    ///
    /// # Errors
    /// As [`Self::watch`].
    pub(crate) fn watch_and_tell<T: Send + Sync + 'static>(
        &mut self,
        paths: &[&Path],
        parse: impl Fn(&[File]) -> Result<T, String> + Send + 'static,
        tell: fn(&T, &T),
    ) -> Result<Watched<T>, String> {
        let files = File::read_all(paths)?;
        let watched = Watched::fixed(parse(&files)?);
        let shared = watched.clone();
        let apply = move |files: &[File]| {
            parse(files).map(|value| {
                let old = shared.replace(value);
                tell(&old, &shared.get());
            })
        };
        for mounted in paths.iter().copied().filter_map(Mounted::find) {
            warn!("{}", mounted.warning());
            self.mounted.push(mounted);
        }
        if !files.iter().all(File::is_once) {
            self.groups.push(Group::new(files, Box::new(apply)));
        }
        Ok(watched)
    }

    /// Starts the thread, if there is anything to watch. It ends with the last clone of the result.
    ///
    /// # Errors
    /// If the system gives no thread.
    pub(crate) fn start(self) -> io::Result<Option<Watching>> {
        if self.groups.is_empty() {
            return Ok(None);
        }
        let (wake, woken) = mpsc::sync_channel(1);
        let last = Arc::new(Mutex::new(Round { at: Instant::now(), problems: Vec::new() }));
        let watching =
            Watching { wake, last: Arc::clone(&last), mounted: self.mounted.as_slice().into() };
        thread::Builder::new().name("files".to_owned()).spawn(move || self.run(&woken, &last))?;
        Ok(Some(watching))
    }

    fn run(mut self, woken: &mpsc::Receiver<()>, last: &Mutex<Round>) {
        let mut replaced = Vec::new();
        loop {
            match woken.recv_timeout(INTERVAL) {
                Ok(()) => {
                    self.groups.iter_mut().for_each(Group::look);
                    thread::sleep(SHORT_INTERVAL);
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            self.groups.iter_mut().for_each(Group::look);
            let problems = self.groups.iter().filter_map(|group| group.problem.clone());
            for problem in self.mounted.iter().filter_map(Mounted::problem) {
                if !replaced.contains(&problem) {
                    error!("{problem}");
                    replaced.push(problem);
                }
            }
            let problems = problems.chain(replaced.iter().cloned()).collect();
            *last.lock().unwrap_or_else(PoisonError::into_inner) =
                Round { at: Instant::now(), problems };
        }
    }
}

/// The result of reading all files once.
struct Round {
    at: Instant,
    problems: Vec<String>,
}

/// The thread that reads the files.
#[derive(Clone)]
pub(crate) struct Watching {
    wake: mpsc::SyncSender<()>,
    last: Arc<Mutex<Round>>,
    mounted: Arc<[Mounted]>,
}

impl Watching {
    /// Has the files read at once. It does not wait for that.
    pub(crate) fn read_now(&self) {
        // If the channel is full, the thread was already woken.
        self.wake.try_send(()).ok();
    }

    /// Which changes would go unnoticed, for people.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = String> {
        self.mounted.iter().map(Mounted::warning)
    }

    /// Why what is in force may differ from what the files hold, for people.
    pub(crate) fn problems(&self) -> Vec<String> {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let mut problems = last.problems.clone();
        if last.at.elapsed() > HANGS_AFTER {
            let hangs =
                "reading the certificates, callers or cluster key hangs: changes have no effect";
            problems.push(hangs.to_owned());
        }
        problems
    }
}
