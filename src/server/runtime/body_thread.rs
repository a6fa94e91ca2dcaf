//! The thread that writes files of bodies.

use std::io;
use std::sync::mpsc::{self as std_mpsc, Receiver, Sender};
use std::thread;

use bytes::Bytes;
use tokio::sync::mpsc;

use super::shared::Shared;
use crate::core::storage::{Append, Error};
use crate::model::types::Stub;

type Bodies = Vec<(Stub, Bytes)>;

/// The event loop's side of the thread, which ends when this is dropped.
pub(super) struct BodyThread {
    jobs: Sender<Bodies>,
    done: mpsc::Receiver<Result<Append, Error>>,
}

impl BodyThread {
    /// Starts the thread.
    ///
    /// # Errors
    /// If the thread cannot be spawned.
    pub(super) fn start(shared: Shared) -> io::Result<Self> {
        let (jobs, given) = std_mpsc::channel();
        let (tell, done) = mpsc::channel(1);
        thread::Builder::new()
            .stack_size(crate::model::types::BACKGROUND_STACK)
            .name("bodies".to_owned())
            .spawn(move || run(&shared, &given, &tell))?;
        Ok(Self { jobs, done })
    }

    /// Has a file written. The replica asks for one at a time.
    pub(super) fn store(&self, bodies: Bodies) {
        // If the thread has ended, `stored` panics.
        self.jobs.send(bodies).ok();
    }

    /// The result of that write. Cancel safe.
    pub(super) async fn stored(&mut self) -> Result<Append, Error> {
        // A broken invariant ends the process, wherever it was found.
        self.done.recv().await.expect("the thread for bodies has ended")
    }
}

fn run(shared: &Shared, given: &Receiver<Bodies>, tell: &mpsc::Sender<Result<Append, Error>>) {
    let mut disk = shared.bodies();
    for bodies in given {
        let stored = shared.files.store(&mut disk, &bodies);
        drop(bodies);
        if tell.blocking_send(stored).is_err() {
            return;
        }
    }
}
