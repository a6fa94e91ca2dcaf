//! How the events and the tracebacks share the journal's space.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Tracebacks get this part of the journal's space, up to so many bytes. A start reads them all.
const PART: u64 = 16;
const MOST: u64 = 128 << 20;

/// Events never use the space of tracebacks. So a storm of failures cannot push them out.
pub(in crate::server::journal) struct Budget {
    allowed: AtomicU64,
    used: AtomicU64,
}

impl Budget {
    pub(super) fn new() -> Self {
        Self { allowed: MOST.into(), used: 0.into() }
    }

    /// What is left for events, of so many bytes.
    pub(in crate::server::journal) fn rest_of(space: u64) -> u64 {
        space - (space / PART).min(MOST)
    }

    /// The whole journal can now take so many bytes.
    pub(in crate::server::journal) fn set_space(&self, space: u64) {
        self.allowed.store(space - Self::rest_of(space), Relaxed);
    }

    /// How many bytes tracebacks can take.
    pub(super) fn allowed(&self) -> u64 {
        self.allowed.load(Relaxed)
    }

    /// How many they do take.
    pub(in crate::server::journal) fn used(&self) -> u64 {
        self.used.load(Relaxed)
    }

    pub(super) fn set_used(&self, bytes: u64) {
        self.used.store(bytes, Relaxed);
    }
}
