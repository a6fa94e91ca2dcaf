//! The leases of a worker's jobs, until the cluster has confirmed how each job ended.
//!
//! They can end while the worker is cut off. A receive would then get the worker's own jobs, unless a renewal comes first.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::client::{CallError, Client};
use crate::model::operation::work::limits::MAX_IDS;

#[derive(Default)]
pub(super) struct Held {
    leases: Mutex<BTreeSet<u64>>,
    /// Whether a call has failed since the leases were last reclaimed.
    may_have_ended: AtomicBool,
}

/// A lease is held until this is dropped.
pub(super) struct Holding<'a>(&'a Held, u64);

impl Held {
    pub(super) fn hold(&self, lease: u64) -> Holding<'_> {
        self.leases().insert(lease);
        Holding(self, lease)
    }

    pub(super) fn note_failure(&self) {
        self.may_have_ended.store(true, Ordering::Relaxed);
    }

    pub(super) fn may_have_ended(&self) -> bool {
        self.may_have_ended.load(Ordering::Relaxed)
    }

    /// Renews all leases, if a call has failed. Each job finds out by itself if its lease is lost.
    pub(super) async fn reclaim(&self, client: &Client) -> Result<(), CallError> {
        if self.may_have_ended() {
            let leases = Vec::from_iter(self.leases().iter().copied());
            for some in leases.chunks(MAX_IDS) {
                client.renew(some, None).await?;
            }
            self.may_have_ended.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    fn leases(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        self.leases.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Holding<'_> {
    fn drop(&mut self) {
        self.0.leases().remove(&self.1);
    }
}
