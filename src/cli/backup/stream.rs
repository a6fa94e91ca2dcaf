//! A backup that is checked as it passes, because standard output cannot be read back.

use std::fs::File;
use std::io::{self, Cursor, IsTerminal as _, Read, Write};
use std::os::fd::AsFd as _;
use std::path::Path;

use tokio::sync::mpsc;

use super::check::{NotMade, check};
use super::summary::Summary;
use super::threads::{feed, spawn};
use crate::cli::output::progress::Progress;
use crate::client::Answers;
use crate::core::storage::BackupReader;

/// Writes the pieces of a backup as they come, and says what it is.
///
/// # Errors
/// When the replica breaks off, the output fails, or what was written is no backup.
pub(super) async fn pass_on(
    pieces: Answers,
    out: File,
    progress: &Progress,
) -> Result<Summary, NotMade> {
    feed(pieces, progress, |pieces| pass(Passing::new(pieces, out))).await
}

/// As [`pass_on`], for a backup that `make` writes on a thread of this process.
///
/// # Errors
/// Those of the output, and of `make`.
pub(super) async fn pass_written<T: Send + 'static>(
    make: impl FnOnce(&mut dyn Write) -> Result<T, NotMade> + Send + 'static,
    out: File,
) -> Result<(Summary, T), NotMade> {
    let (send, pieces) = mpsc::channel(2);
    let passed = spawn(move || pass(Passing::new(pieces, out)));
    let made = spawn(move || make(&mut Pieces(send))).await;
    // A failure of either side fails the other too.
    match (passed.await, made) {
        (Err(NotMade::Damaged(_)), Err(cause)) => Err(cause),
        (passed, made) => Ok((passed?, made?)),
    }
}

/// Sends each write as a piece.
struct Pieces(mpsc::Sender<Vec<u8>>);

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.blocking_send(bytes.to_vec()).map_err(io::Error::other)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Standard output as a file.
///
/// # Errors
/// If it is a terminal.
pub(super) fn standard_output() -> Result<File, NotMade> {
    if io::stdout().is_terminal() {
        let why = "a backup is not text for a terminal: name a file, or send it to a pipe";
        return Err(NotMade::Here(why.to_owned()));
    }
    Ok(io::stdout().as_fd().try_clone_to_owned()?.into())
}

/// Writes and checks all pieces.
fn pass(mut passing: Passing) -> Result<Summary, NotMade> {
    let file = Path::new("-");
    let checked = check(BackupReader::begin(&mut passing, file), file, drop);
    match passing.failed.map_or_else(|| sync(&passing.out), Err) {
        Ok(()) => checked,
        Err(error) => Err(error.into()),
    }
}

/// Makes durable what was written, if it went to a file.
fn sync(out: &File) -> io::Result<()> {
    // Each system has its own error for a pipe or a socket.
    if out.metadata()?.is_file() { out.sync_all() } else { Ok(()) }
}

/// Pieces that are written before they can be read.
struct Passing {
    pieces: mpsc::Receiver<Vec<u8>>,
    /// The last piece that was written.
    written: Cursor<Vec<u8>>,
    out: File,
    /// Why no more can be written.
    failed: Option<io::Error>,
}

impl Passing {
    fn new(pieces: mpsc::Receiver<Vec<u8>>, out: File) -> Self {
        Self { pieces, written: Cursor::default(), out, failed: None }
    }
}

impl Read for Passing {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.written.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            let Some(piece) = self.pieces.blocking_recv() else { return Ok(0) };
            if let Err(error) = self.out.write_all(&piece) {
                self.failed = Some(error);
                return Err(io::Error::other("the output failed"));
            }
            self.written = Cursor::new(piece);
        }
    }
}
