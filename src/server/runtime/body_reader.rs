//! Finds the bodies that an answer or a backup needs: in the files, in memory, or at other replicas.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::warn;

use super::handle::{Handle, Query};
use crate::core::replica::BodyStatus;
use crate::model::operation::work::Content;
use crate::model::types::Stub;

/// How many threads read for callers at a time.
static READERS: Semaphore = Semaphore::const_new(4);
/// How long to wait for bodies that other replicas send, at first and at most.
const FIRST_PAUSE: Duration = Duration::from_millis(2);
const LONGEST_PAUSE: Duration = Duration::from_millis(50);

/// Counts as an answer that waits for space, until it is dropped.
pub(crate) struct WaitingAnswer<'a>(&'a AtomicUsize);

impl Drop for WaitingAnswer<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

impl Handle {
    /// Tells the replica that an answer may have to wait for space.
    pub(crate) fn waiting_answer(&self) -> WaitingAnswer<'_> {
        self.shared.waiting_answers.fetch_add(1, Relaxed);
        WaitingAnswer(&self.shared.waiting_answers)
    }

    /// The bodies of these stubs, as far as they come within `timeout`. Each was checked against its stub.
    pub(crate) async fn find_bodies(&self, stubs: &[Stub], timeout: Duration) -> Vec<BodyStatus> {
        let mut found = vec![BodyStatus::Coming; stubs.len()];
        timeout_at(Instant::now() + timeout, self.look_until_found(stubs, &mut found)).await.ok();
        found
    }

    async fn look_until_found(&self, stubs: &[Stub], found: &mut [BodyStatus]) {
        let mut pause = FIRST_PAUSE;
        loop {
            let read = self.read_files(open(stubs, found)).await;
            settle(found, read);
            let missing = open(stubs, found);
            if !missing.is_empty() {
                let told = self.ask_in_turn(|answer| Query::Bodies(missing, answer)).await;
                settle(found, told.unwrap_or_default());
            }
            if !found.contains(&BodyStatus::Coming) {
                return;
            }
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }

    async fn read_files(&self, stubs: Vec<Stub>) -> Vec<BodyStatus> {
        let (permit, shared) = (READERS.acquire().await, self.shared.clone());
        let read = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            let bodies = shared.files.read(&shared.bodies(), &stubs);
            let bodies = bodies.inspect_err(|error| warn!(%error, "cannot read bodies"));
            let contents = bodies.into_iter().flatten().map(|body| Content::share(body?).ok());
            contents.map(|content| content.map_or(BodyStatus::Coming, BodyStatus::Here)).collect()
        });
        read.await.unwrap_or_default()
    }
}

/// The stubs that are still looked for.
fn open(stubs: &[Stub], found: &[BodyStatus]) -> Vec<Stub> {
    let both = stubs.iter().zip(found);
    both.filter(|(_, found)| **found == BodyStatus::Coming).map(|(stub, _)| *stub).collect()
}

/// Records the statuses of those stubs, in the same order.
fn settle(found: &mut [BodyStatus], learnt: Vec<BodyStatus>) {
    let open = found.iter_mut().filter(|found| **found == BodyStatus::Coming);
    open.zip(learnt).for_each(|(found, learnt)| *found = learnt);
}
