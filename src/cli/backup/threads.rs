//! Work on files, off the thread of the connection.
//!
//! A disk or a pipe can stall, and a large backup takes minutes to read. Meanwhile the command must answer the replica's
//! pings, and Ctrl-C must end it.

use std::thread;

use tokio::sync::{mpsc, oneshot};

use super::check::NotMade;
use crate::cli::output::progress::Progress;
use crate::client::Answers;
use crate::net::proto::BackupResponse;

/// How many pieces can wait to be written.
const WAITING: usize = 2;

/// Begins work on a thread that nobody waits for when the command ends.
pub(super) fn spawn<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, NotMade> + Send + 'static,
) -> impl Future<Output = Result<T, NotMade>> {
    let (tell, told) = oneshot::channel();
    let spawned = thread::Builder::new().spawn(move || drop(tell.send(work())));
    async {
        spawned?;
        told.await.unwrap_or_else(|_| Err(NotMade::Here("its thread has ended".to_owned())))
    }
}

/// Hands the pieces to `write` as they come.
///
/// # Errors
/// When the replica breaks off, or `write` fails.
pub(super) async fn feed<T: Send + 'static>(
    mut pieces: Answers,
    progress: &Progress,
    write: impl FnOnce(mpsc::Receiver<Vec<u8>>) -> Result<T, NotMade> + Send + 'static,
) -> Result<T, NotMade> {
    let (send, received) = mpsc::channel(WAITING);
    let written = spawn(move || write(received));
    while let Some(BackupResponse { piece, total_bytes }) =
        pieces.next().await.map_err(NotMade::Call)?
    {
        progress.expect(total_bytes);
        progress.advance(piece.len());
        if send.send(piece).await.is_err() {
            // The thread's result says why it stopped receiving.
            break;
        }
    }
    drop(send);
    written.await
}
