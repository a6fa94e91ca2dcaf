//! What comparisons of the replicas need from outside the core: a thread that hashes, and room on the disk.

use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Instant;

use tracing::{debug, error};

use super::{EventLoop, Failure};
use crate::model::types::BACKGROUND_STACK;
use crate::server::runtime::snapshots::yield_to_others;

impl EventLoop {
    /// Starts to hash an image, or passes its hash on. The thread takes no lock and no file, so nothing waits for it.
    pub(super) fn drive_hasher(&mut self) -> Result<(), Failure> {
        if let Some(hasher) = self.hasher.take_if(|hasher| hasher.is_finished()) {
            let (hash, took) = hasher.join().unwrap_or_else(|panic| {
error!("a bug stopped the hashing of the state: start with --no-compare, and see docs/operations/crash-loops.md");
std::panic::resume_unwind(panic)});
            debug!(hash, milliseconds = took.as_millis(), "state hashed");
            self.replica.service_mut().on_hashed(hash, took);
        }
        if let Some(image) = self.replica.service_mut().take_unhashed() {
            let thread =
                thread::Builder::new().stack_size(BACKGROUND_STACK).name("hasher".to_owned());
            self.hasher = Some(thread.spawn(|| {
                yield_to_others();
                let began = Instant::now();
                (image.hash(), began.elapsed())
            })?);
        }
        Ok(())
    }

    /// Tells backups whether the state differs. Gives up the files of one that did, well before the disk is short.
    pub(super) fn follow_difference(&mut self) {
        if self.shared.sound_period().is_none() != self.replica.differs() {
            self.shared.verdicts.fetch_add(1, Relaxed);
        }
        let reserve = self.replica.service().disk_reserve();
        if self.full || self.space.is_some_and(|space| space.free / 2 < reserve) {
            self.copies.remove_differed();
        }
    }
}
