//! The memory of deleted queues is freed in slices, between other work.

use std::time::Duration;

use super::Service;
use crate::core::planted::planted;
use crate::model::types::Instant;

/// No caller waits for deleted queues to be freed. So each slice is followed by a rest this many times as long as the slice
/// took. On a slow or busy machine freeing is slow too, and leaves the processor to others.
const REST: u32 = 3;
/// The bounds of that rest. The process can have been paused.
const SHORTEST_REST: Duration = Duration::from_millis(1);
const LONGEST_REST: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Freeing {
    /// When the last slice began, if it left deleted items. The next turn shows how long it took.
    began: Option<Instant>,
    not_before: Instant,
}

impl Freeing {
    pub(super) fn needs_turn(&self) -> bool {
        self.began.is_some()
    }
}

impl Service {
    /// Frees some items of deleted queues if it is time. Returns the steps that it took.
    pub(super) fn free_some(&mut self, now: Instant) -> u64 {
        let before = self.state.queues.steps();
        if let Some(began) = self.freeing.began.take() {
            let rest = (now.since(began) * REST).clamp(SHORTEST_REST, LONGEST_REST);
            self.freeing.not_before = now + rest;
        } else if self.freeing_due().is_some_and(|due| due <= now) {
            let most = if planted!(self, FreeWithoutPause) { u64::MAX } else { self.config.slice };
            self.state.queues.free_deleted(most);
            self.freeing.began = self.state.queues.has_deleted().then_some(now);
        }
        self.state.queues.steps() - before
    }

    /// When more items of deleted queues are freed.
    pub(super) fn freeing_due(&self) -> Option<Instant> {
        let rests = self.state.queues.has_deleted() && self.freeing.began.is_none();
        rests.then_some(self.freeing.not_before)
    }
}
