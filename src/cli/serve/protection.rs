//! A data directory remembers that it was served with callers, so that forgotten flags cannot open it to everybody.
//!
//! It does so by empty files. They need no block of a full disk, no crash can tear them, and earlier releases ignore them.

use std::io;
use std::path::Path;
use std::time::Duration;

use tracing::{info, warn};

use super::failure::Failure;
use crate::core::storage::{Disk as _, Folder, SERVED_WITH_CALLERS, SERVED_WITH_CLIENT_CA};

/// How soon a file is tried again that could not be made.
const RETRY: Duration = Duration::from_secs(1);

/// Who is kept out, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Protection {
    None,
    /// Callers need a certificate, and may then do everything.
    ClientCa,
    Callers,
}

/// Each protection with its file and its flag, the strongest first.
const MARKS: [(Protection, &str, &str); 2] = [
    (Protection::Callers, SERVED_WITH_CALLERS, "--callers"),
    (Protection::ClientCa, SERVED_WITH_CLIENT_CA, "--tls-client-ca"),
];

impl Protection {
    /// Refuses a directory that had a stronger protection, unless that `is_meant`. Changes nothing.
    ///
    /// # Errors
    /// Names the missing flag. Also if the directory cannot be listed.
    pub(super) fn check(self, directory: &Path, is_meant: bool) -> Result<(), Failure> {
        let path = directory.display();
        let names = Folder::new(directory).list();
        let names =
            names.map_err(|error| Failure::Start(format!("cannot list {path}: {error}")))?;
        let is_dropped = |(had, file, _): &&(Self, &str, &str)| {
            *had > self && names.iter().any(|name| name == file)
        };
        match (MARKS.iter().find(is_dropped), is_meant) {
            (Some((.., flag)), false) => {
                return Err(Failure::Usage(format!(
                    "the data directory {path} was served with {flag}, which is missing now. Start it with its earlier \
                     settings for TLS and callers (`ftqueue cluster`: with --secure). To drop them on purpose, start it \
                     once with --without-callers"
                )));
            }
            (Some((.., flag)), true) => {
                warn!("serving without {flag} from now on, as --without-callers says")
            }
            (None, true) => warn!("--without-callers is not needed for this directory: remove it"),
            (None, false) => {}
        }
        Ok(())
    }

    /// Notes it in the directory. A full disk must not stop the start, so a failure is retried in the background.
    pub(super) fn remember(self, directory: &Path) {
        let Err(error) = self.mark(directory) else { return };
        warn!(%error, "cannot note in the data directory whether it is served with callers; retrying");
        let directory = directory.to_owned();
        // A thread, because a sync can take long.
        let retry = std::thread::Builder::new().name("protection".to_owned()).spawn(move || {
            while self.mark(&directory).is_err() {
                std::thread::sleep(RETRY);
            }
            info!("noted in the data directory whether it is served with callers");
        });
        drop(retry.inspect_err(|error| warn!(%error, "no thread: the next start tries again")));
    }

    /// Leaves only its own file. That one is durable before another one goes.
    fn mark(self, directory: &Path) -> io::Result<()> {
        let mut folder = Folder::new(directory);
        let names = folder.list()?;
        let is_there = |file: &str| names.iter().any(|name| name == file);
        for (_, file, _) in MARKS.iter().filter(|(its, ..)| *its == self) {
            if !is_there(file) {
                folder.create(file)?;
            }
            folder.sync_names()?;
        }
        for (_, file, _) in MARKS.iter().filter(|(its, file, _)| *its != self && is_there(file)) {
            folder.remove(file)?;
            folder.sync_names()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Instant;

    use super::*;

    /// A missing directory stands for a full disk here: no file can be made in either.
    #[test]
    fn a_file_that_cannot_be_made_stops_nothing_and_is_made_later() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("r0");
        Protection::Callers.remember(&directory);
        fs::create_dir(&directory).unwrap();
        let began = Instant::now();
        while Protection::None.check(&directory, false).is_ok() {
            assert!(began.elapsed() < 30 * RETRY, "the file is not made");
            std::thread::sleep(RETRY / 20);
        }
    }
}
